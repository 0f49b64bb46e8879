package wire

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/gocampus/hark/internal/testing/podgen"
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

// keep compacts an object and holds its family.
func (c *Compactor) keep(o *Object) *Object {
	small, family := c.Compact(o, nil)
	c.AddMember(family)
	return small
}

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

func TestCompactObjectsReadAsTheyWereStored(t *testing.T) {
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
				if other := (i + 1) % len(small); small[i].Equal(small[other]) || small[i].Equal(want[other]) {
					t.Errorf("%s equals %s", small[i], want[other])
				}
			}
		}
	})
}

// keptBytes returns the bytes that the objects and their bases take, and the bytes that the
// objects would take uncompacted.
func keptBytes(objects []*Object) (kept, whole int) {
	bases := map[string]bool{}
	for _, o := range objects {
		kept, whole = kept+o.unsharedSize(), whole+o.Size()
		if o.patched && !bases[o.base] {
			bases[o.base] = true
			kept += len(o.base)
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
				t.Errorf("pods with %d in a ReplicaSet take %d of %d bytes; want at most %.2f of them", siblings, kept, whole, share)
			}
		}
	})
}

// Owners with the same hash share a family. Their objects take more memory, but stay correct.
func TestCompactor_survivesHashCollisions(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		c := &Compactor{hash: func(owner string) uint64 { return uint64(len(owner) % 2) }}
		for i := range 300 {
			o := podOf(t, encoding, i, podgen.Options{Siblings: 1 + i%3})
			expectSame(t, c.keep(o), o)
		}
		if n := len(c.families); n > 2 {
			t.Errorf("%d families with 2 hashes", n)
		}
	})
}

// The objects are random JSON, and protobuf with random fields.
func TestCompactor_keepsRandomObjects(t *testing.T) {
	seed := rand.Uint64()
	t.Logf("seed %d", seed)
	r := &random{Rand: rand.New(rand.NewPCG(seed, 0))}
	c := new(Compactor)
	var held []*Family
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
		small, family := c.Compact(o, nil)
		c.AddMember(family)
		held = append(held, family)
		expectSame(t, small, o)
		stored++
		if r.IntN(3) == 0 {
			at := r.IntN(len(held))
			c.RemoveMember(held[at])
			held = slices.Delete(held, at, at+1)
		}
	}
	if stored < 1000 {
		t.Errorf("only %d were objects", stored)
	}
	for _, family := range held {
		c.RemoveMember(family)
	}
	if c.members != 0 || c.families != nil || c.general.base != "" {
		t.Errorf("%d members, %d families are left, and a base of %d bytes", c.members, len(c.families), len(c.general.base))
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
	meta = field(meta, metaUID, fmt.Appendf(nil, "uid-%d%s", r.Uint32(), strings.Repeat("x", r.IntN(2)*r.IntN(300))))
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
	f.Add([]byte("abcdefgh"), []byte("abcdefghabcdefgh"))
	f.Add(bytes.Repeat([]byte("abcd"), 50), bytes.Repeat([]byte("abcd"), 60))
	var m deltaEncoder // used again for each input, to test that no state is left
	f.Fuzz(func(t *testing.T, base, raw []byte) {
		m.makePatch(raw, string(base))
		m.ensureContains("a text that follows the patch")
		own := string(m.out)
		for _, n := range []int{len(raw), len(raw) / 2, len(raw) / 3, 0} {
			if got := appendPatched([]byte("x"), own, string(base), n); string(got) != "x"+string(raw[:n]) {
				t.Fatalf("base %q, patch %q: %q; want %q", base, own, got[1:], raw[:n])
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
		small, family := c.Compact(o, nil)
		c.AddMember(family)
		expectSame(t, small, o)
		again, _ := c.Compact(small, nil)
		expectSame(t, again, o)
	})
}

// All pods of a ReplicaSet get the same new annotation. The patches must not repeat it.
func TestCompactor_replacesTheBaseWhenAFamilyChanges(t *testing.T) {
	c := new(Compactor)
	note := "the new annotation: " + strings.Repeat("0123456789 abcdef ", 60)
	held := map[int]*Object{}
	last := 0
	for round := range 2 {
		for i := range 50 {
			pod := podgen.Pod(i, podgen.Options{Generation: round})
			if pod.ManagedFields = nil; round == 1 {
				pod.Annotations["note"] = note
			}
			o := objectOf(t, JSON, encoded(t, JSON, pod))
			small, family := c.Compact(o, held[i])
			if held[i] == nil {
				c.AddMember(family)
			}
			held[i] = small
			expectSame(t, small, o)
			last = len(small.data)
		}
	}
	if last > len(note)/2 {
		t.Errorf("the last patch has %d bytes: it repeats the annotation of %d bytes", last, len(note))
	}
}

func TestCompactor_makesNoBaseForASingleObject(t *testing.T) {
	c := new(Compactor)
	var small *Object
	for i := range 10 {
		small = c.keep(podOf(t, Protobuf, i, podgen.Options{Siblings: 1}))
	}
	for generation := range 100 {
		small, _ = c.Compact(podOf(t, Protobuf, 9, podgen.Options{Siblings: 1, Generation: generation}), small)
		if small.patched && small.base != c.general.base {
			t.Fatalf("generation %d has a base of its own", generation)
		}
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
			"metadata": map[string]any{"name": fmt.Sprint("n", i), "uid": fmt.Sprint(rng.Uint64()), "resourceVersion": fmt.Sprint(i)},
			"content":  string(content),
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

// A Go map never shrinks, so the Compactor must copy it.
func TestCompactor_shrinksTheMapOfFamilies(t *testing.T) {
	c := new(Compactor)
	var families []*Family
	for i := range 5000 {
		f := &Family{hash: uint64(i)}
		c.AddMember(f)
		families = append(families, f)
	}
	for _, f := range families[1:] {
		c.RemoveMember(f)
	}
	if len(c.families) != 1 || c.peak > 5000/4 {
		t.Errorf("%d families, made for %d", len(c.families), c.peak)
	}
}

func TestCompactor_allocatesTheObjectAndItsPatch(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		c := new(Compactor)
		for i := range 20 {
			c.keep(podOf(t, encoding, i, podgen.Options{}))
		}
		o := podOf(t, encoding, 20, podgen.Options{})
		if got := testing.AllocsPerRun(100, func() { c.Compact(o, nil) }); got != 2 {
			t.Errorf("Compact allocates %v times; want 2", got)
		}
	})
}

// Owner must not restore the whole object: View calls it for each object.
func TestOwner_ofACompactObjectAllocatesLittle(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		c := new(Compactor)
		for i := range 20 {
			c.keep(podOf(t, encoding, i, podgen.Options{}))
		}
		small := c.keep(podOf(t, encoding, 20, podgen.Options{}))
		if got := testing.AllocsPerRun(100, func() { small.Owner() }); got > 2 { // the owner and a scanner
			t.Errorf("Owner allocates %v times; want 2 at the most", got)
		}
	})
}

// A full comparison is slowest for texts without common bytes. promises must reject them.
func TestMatcher_promisesCommonBytes(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	t.Logf("seed %d", seed)
	rng := rand.New(rand.NewPCG(seed, 0))
	text := func(n int) []byte {
		b := make([]byte, n)
		for i := range b {
			b[i] = byte('a' + rng.IntN(26))
		}
		return b
	}
	base := string(text(5000))
	var m deltaEncoder
	if m.looksSimilar(text(2000), base) {
		t.Error("promises = true for random text")
	}
	if raw := append(text(1000), base[1001:2500]...); !m.looksSimilar(raw, base) {
		t.Error("promises = false for a text with half of the base")
	}
	if !m.looksSimilar(text(50), base) || !m.looksSimilar(text(50), "") {
		t.Error("promises = false for a short text, which is always compared")
	}
}
