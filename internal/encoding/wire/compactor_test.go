package wire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/support/podgen"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// podOf returns pod number i as an uncompacted object.
func podOf(tb testing.TB, encoding Encoding, i int, o podgen.Options) *Object {
	tb.Helper()
	pod := podgen.Pod(i, o)
	pod.ManagedFields = nil
	return objectOf(tb, encoding, encoded(tb, encoding, pod))
}

func objectOf(tb testing.TB, encoding Encoding, raw []byte) *Object {
	tb.Helper()
	o, err := NewObject(encoding, raw)
	if err != nil {
		tb.Fatalf("%q: %v", raw, err)
	}
	return o
}

// keep compacts the first version of an object.
func (c *Compactor) keep(o *Object) *Object { return c.Compact(o, nil) }

// expectSame fails the test if the methods of got and want return different results.
func expectSame(tb testing.TB, got, want *Object) {
	tb.Helper()
	raw := want.AppendBytes(nil)
	if !bytes.Equal(got.AppendBytes(nil), raw) {
		tb.Fatalf("reads %q\n stored %q", got.AppendBytes(nil), raw)
	}

	type results struct {
		UID, ResourceVersion, Text        string
		Label, Annotation                 string
		Version                           uint64
		Size                              int
		Deleting, HasLabel, HasAnnotation bool
		Encoding                          Encoding
		Owner                             Owner
	}
	read := func(o *Object) (t results) {
		t.UID, t.ResourceVersion, t.Text, t.Size = o.UID(), o.ResourceVersion(), o.String(), o.Size()
		t.Deleting, t.Encoding, t.Owner = o.Deleting(), o.Encoding(), o.Owner()
		t.Version = o.Version().Number()
		t.Label, t.HasLabel = o.Label("app")
		t.Annotation, t.HasAnnotation = o.Annotation("checksum/config")
		return t
	}

	if diff := cmp.Diff(read(want), read(got)); diff != "" {
		tb.Fatalf("%q (-want +got)\n%s", raw, diff)
	}
	if !got.Equal(want) || !want.Equal(got) {
		tb.Fatalf("%q: not equal", raw)
	}
}

func TestCompactor_keepsObjectsAsTheyWereStored(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		for _, siblings := range []int{50, 3, 1} {
			c := new(Compactor)
			var small, want []*Object
			for i := range 200 {
				o := podOf(t, encoding, i, podgen.Options{Siblings: siblings})
				small, want = append(small, c.keep(o)), append(want, o)
			}

			for i := range small {
				expectSame(t, small[i], want[i])
				if other := (i + 1) % len(small); small[i].Equal(small[other]) ||
					small[i].Equal(want[other]) {
					t.Errorf("%s equals %s", small[i], want[other])
				}
			}
		}
	})
}

// keptBytes returns the bytes that the objects and their bases take, and the bytes that the
// objects would take uncompacted.
func keptBytes(objects []*Object) (kept, whole int) {
	counted := map[*Object]bool{}
	for _, o := range objects {
		for whole += o.Size(); o != nil && !counted[o]; o = o.currentBase() {
			kept, counted[o] = kept+o.StoredSize(), true
		}
	}
	return kept, whole
}

func TestCompactor_savesMostBytesOfPods(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		for siblings, share := range map[int]float64{50: 0.2, 1: 0.35} {
			c := new(Compactor)
			var objects []*Object
			for i := range 400 {
				objects = append(objects, c.keep(podOf(t, encoding, i, podgen.Options{Siblings: siblings})))
			}

			if kept, whole := keptBytes(objects); float64(kept) > share*float64(whole) {
				t.Errorf("pods with %d in a ReplicaSet take %d of %d bytes; want at most %.2f of them",
					siblings, kept, whole, share)
			}
		}
	})
}

// The objects are random JSON, and protobuf with random fields.
func TestCompactor_keepsRandomObjects(t *testing.T) {
	r := &random{Rand: randtest.New(t)}
	c := new(Compactor)
	var held [100]*Object
	stored := 0
	for range 20_000 {
		encoding, raw := JSON, []byte(r.object())
		if r.IntN(2) == 0 {
			encoding, raw = Protobuf, r.protobuf()
		}
		o, err := NewObject(encoding, raw)
		if err != nil {
			continue
		}

		at := r.IntN(len(held))
		small := c.Compact(o, held[at])
		held[at] = small
		expectSame(t, small, o)
		stored++

		// This is the promise of Compact.
		if kept, whole := keptBytes(held[at : at+1]); kept > min(2*whole, whole*3/2+1024) || small.depth() > maxBases {
			t.Fatalf("%d bytes keep %d, in %d bases", whole, kept, small.depth())
		}
	}

	if stored < 1000 {
		t.Errorf("only %d were objects", stored)
	}
}

// protobuf returns an object with metadata and random fields. The fields are similar, so that
// objects have common bytes.
func (r *random) protobuf() []byte {
	field := func(dst []byte, num byte, content []byte) []byte {
		dst = append(dst, num<<3|2)
		for n := len(content); ; n >>= 7 {
			if n < 0x80 {
				return append(append(dst, byte(n)), content...)
			}
			dst = append(dst, byte(n)|0x80)
		}
	}

	letters := strings.Repeat("the same again and again ", 20)
	content := func() []byte {
		start := r.IntN(100)
		b := []byte(letters[start : start+r.IntN(300)])
		for range r.IntN(4) {
			if len(b) > 0 {
				b[r.IntN(len(b))] = byte(r.Uint32())
			}
		}
		return b
	}

	meta := field(nil, metaName, fmt.Appendf(nil, "n%d", r.IntN(100)))
	meta = field(meta, metaNamespace, []byte("ns"))
	meta = field(meta, metaUID,
		fmt.Appendf(nil, "uid-%d%s", r.Uint32(), strings.Repeat("x", r.IntN(2)*r.IntN(300))))
	meta = field(meta, metaResourceVersion, fmt.Append(nil, r.Uint32()))
	if r.IntN(2) == 0 {
		owner := field([]byte{ownerController << 3, 1}, ownerUID, fmt.Appendf(nil, "owner-%d", r.IntN(5)))
		meta = field(meta, metaOwnerReferences, owner)
	}

	raw := field(nil, objectMetadata, meta)
	for range r.IntN(6) {
		raw = field(raw, 2+byte(r.IntN(3)), content())
	}
	if r.IntN(10) == 0 {
		raw = field(raw, objectMetadata, field(nil, metaUID, []byte("another"))) // a second part
	}
	return raw
}

func FuzzPatch(f *testing.F) {
	f.Add([]byte("the same text, and another one"), []byte("the same TEXT, and another one"))
	f.Add([]byte(""), []byte("new"))
	f.Add([]byte("sha256:"), []byte("sha256:0123456789abcdef0 0123456789ABCDEF fedcba98765432100f"))
	f.Add([]byte("abcdefgh"), []byte("abcdefghabcdefgh"))
	f.Add(bytes.Repeat([]byte("abcd"), 50), bytes.Repeat([]byte("abcd"), 60))

	var m patchEncoder // used again for each input, to test that no state is left
	f.Fuzz(func(t *testing.T, base, raw []byte) {
		for _, limit := range []effort{fullEffort, {dense: len(base) / 8, probes: len(raw) / 4}} {
			patch := m.appendPatch(nil, slices.Concat(base, raw), len(base)*3/4, len(base), limit)
			window := append([]byte("x"), base...)
			if got := appendPatched(window, 1, patch, len(raw))[len(window):]; !bytes.Equal(got, raw) {
				t.Fatalf("base %q, patch %q: %q; want %q", base, patch, got, raw)
			}
		}
	})
}

func FuzzCompactObject(f *testing.F) {
	for _, encoding := range []Encoding{Protobuf, JSON} {
		for _, raw := range seeds(f, encoding) {
			f.Add(uint8(encoding), raw)
		}
	}

	var c Compactor
	f.Fuzz(func(t *testing.T, encoding uint8, raw []byte) {
		o, err := NewObject(Encoding(encoding), raw)
		if err != nil {
			return
		}
		if len(raw)%2 == 0 {
			o.MarkText()
		}

		small := c.Compact(o, nil)
		expectSame(t, small, o)
		again := c.Compact(small, nil)
		expectSame(t, again, o)
	})
}

// All pods of a ReplicaSet get the same new annotation. The patches must not repeat it.
func TestCompactor_replacesTheBaseWhenAllSiblingsChange(t *testing.T) {
	c := new(Compactor)
	note := "the new annotation: " + text(1, 2000)
	held := map[int]*Object{}
	last := 0

	for round := range 2 {
		for i := range 50 {
			pod := podgen.Pod(i, podgen.Options{Generation: round})
			pod.ManagedFields = nil
			if round == 1 {
				pod.Annotations["note"] = note
			}

			o := objectOf(t, JSON, encoded(t, JSON, pod))
			small := c.Compact(o, held[i])
			held[i] = small
			expectSame(t, small, o)
			last = len(small.data)
		}
	}

	if last > len(note)/2 {
		t.Errorf("the last patch has %d bytes: it repeats the annotation of %d bytes", last, len(note))
	}
}

// Objects without common bytes may take 5 % more memory than without a Compactor.
func TestCompactor_wastesLittleOnDifferentObjects(t *testing.T) {
	rng := rand.New(rand.NewPCG(7, 7))
	c := new(Compactor)
	var objects []*Object
	for i := range 500 {
		content := make([]byte, rng.IntN(8000))
		for j := range content {
			content[j] = byte('0' + rng.IntN(64))
		}
		raw, err := json.Marshal(map[string]any{
			"metadata": map[string]any{
				"name":            fmt.Sprint("n", i),
				"uid":             fmt.Sprint(rng.Uint64()),
				"resourceVersion": fmt.Sprint(i),
			},
			"content": string(content),
		})
		if err != nil {
			t.Fatal(err)
		}

		o := objectOf(t, JSON, raw)
		small := c.keep(o)
		expectSame(t, small, o)
		objects = append(objects, small)
	}

	if kept, whole := keptBytes(objects); kept > whole+whole/20 {
		t.Errorf("%d bytes are kept of %d", kept, whole)
	}
}

func TestCompactor_leavesHugeObjectsUnchanged(t *testing.T) {
	raw := fmt.Appendf(nil, `{"metadata":{"name":"huge"},"data":%q}`, strings.Repeat("x", maxCompact))
	o := objectOf(t, JSON, raw)
	if small := new(Compactor).keep(o); small != o {
		t.Errorf("%d bytes became %d", o.Size(), len(small.data))
	}
}

// The owners of one template have no label in common, and are far apart in the list.
func TestCompactor_storesATemplateOnceAcrossOwners(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		const templates, owners, size = 60, 6, 2500
		var c Compactor
		var objects []*Object
		for i := range templates * owners {
			pod := podgen.Pod(i%templates, podgen.Options{Siblings: 1})
			pod.Namespace, pod.Labels["app"], pod.OwnerReferences[0].UID =
				fmt.Sprint("n", i), fmt.Sprint(i), types.UID(text(-i, 36))
			pod.Spec.Containers[0].Args = []string{text(i%templates, size)}
			objects = append(objects, c.keep(objectOf(t, encoding, encoded(t, encoding, pod))))
		}

		// Each later owner may add only a tenth of its template's size.
		first, _ := keptBytes(objects[:templates])
		if all, _ := keptBytes(objects); all-first > templates*(owners-1)*size/10 {
			t.Errorf("the first owners take %d bytes, and all %d", first, all)
		}
	})
}

func TestCompactor_sharesLabelsAlsoAfterTheyChange(t *testing.T) {
	var c Compactor
	var objects [10]*Object
	for round := range 8 {
		for i := range objects {
			pod := podgen.Pod(i, podgen.Options{})
			pod.Labels["round"] = fmt.Sprint(round)
			objects[i] = c.Compact(objectOf(t, Protobuf, encoded(t, Protobuf, pod)), objects[i])

			if got := objects[i].Labels(); got != objects[0].Labels() || !maps.Equal(got.Map(), pod.Labels) {
				t.Fatalf("round %d: pod %d has its own labels %q", round, i, got.Map())
			}
		}
	}
}
