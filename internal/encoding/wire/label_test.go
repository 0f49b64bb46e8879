package wire

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"unique"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// Label reads only a part of the metadata. It must agree with the API's decoder, for any
// order and encoding of labels that protobuf allows.
func TestLabel_agreesWithTheDecoder(t *testing.T) {
	rng := randtest.New(t)
	c := new(Compactor)
	for range 3000 {
		raw, names := objectWithLabels(rng)
		whole, err := NewObject(Protobuf, raw)
		if err != nil {
			t.Fatal(err)
		}
		small := c.keep(whole)

		for _, name := range names {
			var decoded metav1.PartialObjectMetadata
			if err := decoded.Unmarshal(raw); err != nil {
				t.Fatal(err)
			}
			if got := small.Labels().Map(); !maps.Equal(got, decoded.Labels) {
				t.Fatalf("the labels of %q are %q; want %q", raw, got, decoded.Labels)
			}

			want, exists := decoded.Labels[name]
			for form, o := range map[string]*Object{
				"whole":   whole,
				"read":    cloned(t, whole),
				"compact": small,
			} {
				if value, ok := o.Label(name); value != want || ok != exists {
					t.Fatalf("%s: label %q of %q = %q, %t; want %q, %t",
						form, name, raw, value, ok, want, exists)
				}
			}
		}
	}
}

// cloned returns an equal object that was made by a reader.
func cloned(t *testing.T, o *Object) *Object {
	t.Helper()
	r := reader{encoding: Protobuf, frame: frame{object: o.AppendBytes(nil)}}
	c, err := r.readObject()
	if err != nil {
		t.Fatal(err)
	}
	return c.Clone()
}

// objectWithLabels returns an object with random labels, and names of labels to look for.
func objectWithLabels(rng *rand.Rand) (raw []byte, names []string) {
	names = []string{"", "absent", "l30", "z"}
	meta := fields{}.add(metaName, []byte("a"))
	sorted := rng.IntN(2) == 0 // as encoders do
	for i := range rng.IntN(9) {
		switch rng.IntN(20) {
		case 0:
			meta = meta.add(metaUID, []byte("u"))
		case 1:
			meta = meta.add(metaAnnotations, fields{}.add(entryKey, []byte("k")).add(entryValue, []byte("v")))
		default:
			name := fmt.Sprintf("l%d", rng.IntN(5))
			if sorted {
				name = fmt.Sprintf("l%d%d", i, rng.IntN(2))
			}
			value := strings.Repeat("v", rng.IntN(9)*rng.IntN(9)*rng.IntN(9)) + fmt.Sprint(rng.IntN(100))
			meta = meta.add(metaLabels, labelEntry(rng, name, value))
			names = append(names, name)
		}
	}

	object := fields{}.add(objectMetadata, meta)
	switch rng.IntN(4) {
	case 0: // the metadata is the end
	case 1: // the next field looks like a label
		object = object.add(metaLabels,
			fields{}.add(entryKey, []byte("l1")).add(entryValue, []byte("not one")))
	case 2:
		object = object.add(2, []byte(strings.Repeat("spec", rng.IntN(2000))))
	case 3: // metadata in two parts
		object = object.add(2, []byte("spec")).
			add(objectMetadata, fields{}.add(metaLabels, labelEntry(rng, "l2", "second")))
	}
	return object, names
}

// labelEntry returns a map entry. Usually it has the form that encoders write.
func labelEntry(rng *rand.Rand, name, value string) []byte {
	entry := fields{}.add(entryKey, []byte(name)).add(entryValue, []byte(value))
	switch rng.IntN(12) {
	case 0:
		return fields{}.add(entryValue, []byte(value)).add(entryKey, []byte(name))
	case 1:
		return fields{}.add(entryKey, []byte(name))
	case 2:
		return fields{}.add(entryValue, []byte(value))
	case 3:
		return entry.add(entryValue, []byte("again"))
	case 4:
		return entry.add(7, []byte("unknown"))
	}
	return entry
}

// A field number may have more bytes than necessary, and a label's name may be empty.
func TestLabel_findsUnusualEncodings(t *testing.T) {
	entry := func(name, value string) []byte {
		return fields{}.add(entryKey, []byte(name)).add(entryValue, []byte(value))
	}
	plain := fields{}.add(metaLabels, entry("b", "plain"))
	long := append([]byte{metaLabels<<3 | 2 | 0x80, 0}, plain[1:]...) // the same field

	for name, labels := range map[string][]byte{
		"first":  append(long, fields{}.add(metaLabels, entry("c", "1"))...),
		"second": append(fields{}.add(metaLabels, entry("a", "1")), long...),
		"last":   append(fields{}.add(metaLabels, entry("", "empty")), long...),
	} {
		meta := append(fields{}.add(metaName, []byte("a")), labels...)
		raw := fields{}.add(objectMetadata, meta)
		o, err := NewObject(Protobuf, raw)
		if err != nil {
			t.Fatal(err)
		}
		checkLabels(t, name, o)
	}

	o, err := NewObject(JSON, []byte(`{"metadata":{"name":"a","labels":{"":"empty","b":"plain"}}}`))
	if err != nil {
		t.Fatal(err)
	}
	checkLabels(t, "JSON", o)
}

func checkLabels(t *testing.T, name string, o *Object) {
	t.Helper()
	if got, ok := o.Label("b"); got != "plain" || !ok {
		t.Errorf("%s: label b = %q, %t; want plain", name, got, ok)
	}
	if got, ok := o.Label("d"); got != "" || ok {
		t.Errorf("%s: label d = %q, %t; want none", name, got, ok)
	}
}

func TestLabel_ofJSONAgreesWithADecoder(t *testing.T) {
	for labels, want := range map[string]string{
		`{"b":"1","b":"2"}`:                           "2",
		`{"b":"1"},"labels":{"a":"2"}`:                "1",
		`{"b":"1"},"labels":null`:                     "none",
		`{"b":"1"},"labels":null,"labels":{"b":null}`: "",
		`[]`:                                "none",
		`{"b":1}`:                           "none",
		`{"\u0062":"\u0000` + "\xff" + `"}`: "\x00\ufffd",
	} {
		o, err := NewObject(JSON, []byte(`{"metadata":{"name":"a","labels":`+labels+`}}`))
		if err != nil {
			t.Fatal(err)
		}

		got, ok := o.Label("b")
		if !ok {
			got = "none"
		}
		if got != want {
			t.Errorf("label b of %s = %q; want %q", labels, got, want)
		}
	}
}

// A selector looks up each of its terms, and a tenant can choose how many terms
// and labels there are. A scan for each term would take quadratic time.
func TestLabels_lookUpManyLabelsWithoutAScan(t *testing.T) {
	for _, count := range []int{maxScannedLabels + 1, 1000} {
		labels := numberedLabels(count)
		labels.Has("first")

		// Only a scan can find an entry that is added after the first lookup.
		labels.names = unique.Make(labels.names.Value() + "\x04late")
		labels.values += "\x00"
		if labels.Get("l7") != "7" || labels.Has("late") {
			t.Errorf("%d labels were scanned again, or l7 is not found", count)
		}
	}
}

// numberedLabels returns the labels l0=0, l1=1 and so on.
func numberedLabels(count int) *Labels {
	var entries []byte
	for n := range count {
		entries = appendEntry(entries, fmt.Sprint("l", n), fmt.Sprint(n))
	}
	return newLabels(stringEntries(entries))
}

// The names are not sorted, and may repeat.
func TestLabels_agreeWithAMap(t *testing.T) {
	rng := randtest.New(t)
	drawName := func() string { return strings.Repeat("n", rng.IntN(3)*rng.IntN(2)*100) + "abcdef"[rng.IntN(7):] }
	for range 1000 {
		var entries []byte
		byName := map[string]string{}
		for n := range rng.IntN(4 * maxScannedLabels) {
			name := drawName()
			byName[name] = strings.Repeat("v", 10*n)
			entries = appendEntry(entries, name, byName[name])
		}

		labels := newLabels(stringEntries(entries))
		for range 20 {
			name := drawName()
			want, exists := byName[name]
			if got, ok := labels.Lookup(name); got != want || ok != exists {
				t.Fatalf("%q in %q is %q, %t; want %q, %t", name, entries, got, ok, want, exists)
			}
		}
	}
}

func TestLabels_shareTheirNames(t *testing.T) {
	name := strings.Repeat("n", 300)
	before := heaptest.Live()
	all := make([]*Labels, 1000)
	for i := range all {
		all[i] = newLabels(stringEntries(appendEntry(nil, name, fmt.Sprint(i))))
	}

	if each := (heaptest.Live() - before) / len(all); each > len(name)/2 {
		t.Errorf("a label with a name of %d bytes takes %d", len(name), each)
	}
	runtime.KeepAlive(all)
}

// Nodes often have dozens of labels.
func TestLabels_takeLittleMemoryForLookups(t *testing.T) {
	for count, want := range map[int]int{maxScannedLabels: 0, 60: 540} {
		all := make([]*Object, 1000)
		for i := range all {
			all[i] = &Object{labels: numberedLabels(count)}
		}
		bytesEach := func(lookUp func(*Object)) int {
			return heaptest.Allocated(func() {
				for _, o := range all {
					lookUp(o)
				}
			}) / len(all)
		}

		if got := bytesEach(func(o *Object) { o.Label("l1") }); got > 8 {
			t.Errorf("an index takes %d bytes for %d labels; want none", got, count)
		}
		if got := bytesEach(func(o *Object) { o.Labels().Has("l1") }); got > want+8 {
			t.Errorf("a selector takes %d bytes for %d labels; want at most %d", got, count, want)
		}
	}
}
