package wire

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"reflect"
	"runtime"
	"slices"
	"sync"
	"testing"
	"unsafe"
	"weak"

	corev1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"

	"github.com/gocampus/hark/internal/encoding/chunk"
	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
)

// compactTexts returns objects with text, and their compact forms. Each text has half of
// its lines in common with the first, so the later ones are patches.
func compactTexts(t *testing.T, count, lines int) (originals, stored []*Object) {
	c := new(Compactor)
	for n := range count {
		m := configMap(fmt.Sprint("text-", n))
		m.Data = map[string]string{"text": settings(0, lines) + settings(uint64(n), lines/2)}
		o := objectOf(t, Protobuf, encoded(t, Protobuf, m))
		o.MarkText()
		originals = append(originals, o)
		stored = append(stored, c.Compact(o, nil))
	}
	return originals, stored
}

// decodeText returns the value "text" of a ConfigMap.
func decodeText(o *Object) string {
	var m corev1.ConfigMap
	o.WithBytesToDecode(func(raw []byte, strings *chunk.Strings) {
		utilruntime.Must(protobuf.PlanFor(reflect.TypeFor[corev1.ConfigMap]()).Decode(raw, &m, strings))
	})
	return m.Data["text"]
}

func isSameString(a, b string) bool { return unsafe.StringData(a) == unsafe.StringData(b) && a == b }

// storesString reports whether s itself is a part of an object's stored form.
func storesString(o *Object, s string) bool {
	return slices.ContainsFunc(o.storage().pieces, func(piece string) bool { return isSameString(piece, s) })
}

func TestWithBytesToDecode_sharesAStringForAsLongAsItIsHeld(t *testing.T) {
	originals, stored := compactTexts(t, 2, 400)
	for n, o := range stored {
		first := decodeText(o)
		if first != decodeText(originals[n]) {
			t.Errorf("the text of %s has changed", o)
		}

		for _, between := range []func(){func() {}, heaptest.Collect} {
			between()
			if !isSameString(first, decodeText(o)) {
				t.Errorf("%s has a second copy of its text", o)
			}
		}

		held := weak.Make(unsafe.StringData(first))
		heaptest.CollectUntil(t, "the text is freed", func() bool { return held.Value() == nil })
	}
	runtime.KeepAlive(stored)
}

func TestWithBytesToDecode_holdsTextThatDoesNotShrinkOnlyOnce(t *testing.T) {
	for _, size := range []int{1200, 20_000} {
		random := make([]byte, size)
		must.Get(rand.NewChaCha8([32]byte{}).Read(random))
		m := configMap("text")
		m.Data = map[string]string{"text": base64.StdEncoding.EncodeToString(random)}
		original := objectOf(t, Protobuf, encoded(t, Protobuf, m))
		original.MarkConfigMap()

		o := new(Compactor).Compact(original, nil)
		if text := decodeText(o); !storesString(o, text) {
			t.Errorf("a text of %d bytes has a second copy", o.Size())
		}
		expectSame(t, o, original)
	}
}

// Decoders for different Go types may find strings that overlap, and in any order.
func TestWithBytesToDecode_takesAnyPartsOfTheBytes(t *testing.T) {
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		originals, stored := compactTexts(t, 1, 1000)
		o := stored[0]

		var held []string
		for range 3 {
			o.WithBytesToDecode(func(raw []byte, strings *chunk.Strings) {
				const parts = 16
				for range 2 * parts {
					begin := random.IntN(parts)
					end := min(parts, begin+1+random.IntN(3))
					part := raw[len(raw)*begin/parts : len(raw)*end/parts]

					made := strings.Make(part)
					if made != string(part) {
						t.Fatalf("seed %d: a string differs from its bytes", seed)
					}
					held = append(held, made)
				}
			})
		}

		if !o.PinText() {
			t.Fatalf("seed %d: the object is not pinned", seed)
		}
		expectSame(t, o, originals[0])
		runtime.KeepAlive(held)
	}
}

func TestPinText_replacesTheStoredFormUntilTheLastUnpin(t *testing.T) {
	for _, lines := range []int{100, 400, 20_000} {
		originals, stored := compactTexts(t, 3, lines)
		for n, o := range stored {
			compactSize := o.StoredSize()
			shared := decodeText(o)
			heaptest.Collect() // which leaves only the string
			for range 2 {
				if !o.PinText() {
					t.Fatalf("%s with %d of %d bytes is not pinned", o, compactSize, o.Size())
				}
			}

			o.UnpinText()
			if !storesString(o, shared) {
				t.Errorf("%s has a second copy of its text", o)
			}

			// A pinned object may be the base of the others.
			for other := range stored {
				expectSame(t, stored[other], originals[other])
			}

			o.UnpinText()
			expectSame(t, o, originals[n])
			if o.StoredSize() != compactSize {
				t.Errorf("%s takes %d bytes; want %d, as before", o, o.StoredSize(), compactSize)
			}
		}
	}
}

func TestPinText_leavesTheStoredFormIfNobodyHoldsTheText(t *testing.T) {
	_, stored := compactTexts(t, 1, 400)
	decodeText(stored[0])
	heaptest.Collect()

	if stored[0].PinText() {
		t.Error("the object is pinned")
	}
}

func TestPinText_isSafeBesideReads(t *testing.T) {
	originals, stored := compactTexts(t, 3, 400)

	var running sync.WaitGroup
	for range 2 {
		for n, o := range stored {
			want := originals[n].AppendBytes(nil)
			wantText := decodeText(originals[n])
			running.Go(func() {
				for range 100 {
					shared := decodeText(o)
					isPinned := o.PinText()
					if shared != wantText || !bytes.Equal(o.AppendBytes(nil), want) {
						t.Errorf("%s has changed", o)
					}
					if isPinned {
						o.UnpinText()
					}
					runtime.Gosched()
				}
			})
		}
	}
	running.Wait()
}

// relabelled returns versions of one text that differ in a label, and their compact forms.
func relabelled(t *testing.T, count int) (originals, stored []*Object) {
	c := new(Compactor)
	var previous *Object
	for n := range count {
		m := configMap("text")
		m.Labels = map[string]string{"revision": fmt.Sprint(n)}
		m.Data = map[string]string{"text": settings(0, 1000)}
		o := objectOf(t, Protobuf, encoded(t, Protobuf, m))
		o.MarkConfigMap()

		previous = c.Compact(o, previous)
		originals = append(originals, o)
		stored = append(stored, previous)
	}
	return originals, stored
}

func TestPinText_givesUpEarlierVersions(t *testing.T) {
	for _, count := range []int{2, 3} {
		originals, stored := relabelled(t, count)
		first, last := weak.Make(stored[0]), stored[count-1]
		if last.currentBase() == nil {
			t.Fatal("the last version is no patch")
		}
		clear(stored)

		shared := decodeText(last)
		if !last.PinText() {
			t.Fatalf("the last of %d versions is not pinned", count)
		}
		runtime.KeepAlive(shared)
		heaptest.CollectUntil(t, "the first version is freed", func() bool { return first.Value() == nil })

		last.UnpinText()
		expectSame(t, last, originals[count-1])
		if last.StoredSize() > last.Size()*3/4 {
			t.Errorf("%d of %d bytes are stored", last.StoredSize(), last.Size())
		}
	}
}

// Each version is a patch of the one before, which gives up its own base while it is read.
func TestPinText_givesUpABaseBesideReads(t *testing.T) {
	for range 20 {
		originals, stored := relabelled(t, 3)
		var running sync.WaitGroup
		for n, o := range stored {
			want := originals[n].AppendBytes(nil)
			running.Go(func() {
				shared := decodeText(o)
				if o.PinText() {
					o.UnpinText()
				}
				if shared != decodeText(originals[n]) {
					t.Errorf("the text of version %d has changed", n)
				}
			})
			running.Go(func() {
				for range 10 {
					if !bytes.Equal(o.AppendBytes(nil), want) {
						t.Errorf("version %d has changed", n)
					}
					runtime.Gosched()
				}
			})
		}
		running.Wait()
	}
}

func TestCompactor_patchesAConfigMapOnlyAgainstANearCopy(t *testing.T) {
	// Each text has about 4 KB. A third of those in overlapping is the same.
	const lines = 360
	first := settings(1, lines)
	overlapping := first[:len(first)/3] + settings(2, lines*2/3)

	for _, test := range []struct {
		name, text string
		mark       func(*Object)
		hasBase    bool
	}{
		{"a near copy", first + "one: more\n", (*Object).MarkConfigMap, true},
		{"an unrelated text", settings(2, lines), (*Object).MarkConfigMap, false},
		{"an overlapping text of another kind", overlapping, (*Object).MarkText, true},
		{"an overlapping text", overlapping, (*Object).MarkConfigMap, false},
	} {
		c := new(Compactor)
		var stored []*Object
		for n, text := range []string{first, test.text} {
			m := configMap(fmt.Sprint("text-", n))
			m.Data = map[string]string{"text": text}
			o := objectOf(t, Protobuf, encoded(t, Protobuf, m))
			test.mark(o)
			stored = append(stored, c.keep(o))
			expectSame(t, stored[n], o)
		}

		if second := stored[1]; (second.currentBase() == stored[0]) != test.hasBase {
			t.Errorf("%s: %d of %d bytes are stored, with the base %v",
				test.name, second.StoredSize(), second.Size(), second.currentBase())
		}
	}
}
