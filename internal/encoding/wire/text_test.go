package wire

import (
	"bytes"
	"fmt"
	"runtime"
	"sync"
	"testing"
	"weak"

	"github.com/gocampus/hark/internal/testing/heaptest"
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

func TestPinSharedBytes_replacesTheStoredFormUntilTheLastUnpin(t *testing.T) {
	for _, lines := range []int{100, 400, 20_000} {
		originals, stored := compactTexts(t, 3, lines)
		for n, o := range stored {
			compactSize := o.StoredSize()
			shared := o.SharedBytes()
			for range 2 {
				if !o.PinSharedBytes() {
					t.Fatalf("%s with %d of %d bytes is not pinned", o, compactSize, o.Size())
				}
			}

			o.UnpinSharedBytes()
			o.WithBytes(func(raw []byte) {
				if &raw[0] != &shared[0] {
					t.Errorf("%s has a second copy of its bytes", o)
				}
			})

			// A pinned object may be the base of the others.
			for other := range stored {
				expectSame(t, stored[other], originals[other])
			}

			o.UnpinSharedBytes()
			expectSame(t, o, originals[n])
			if o.StoredSize() != compactSize {
				t.Errorf("%s takes %d bytes; want %d, as before", o, o.StoredSize(), compactSize)
			}
		}
	}
}

func TestPinSharedBytes_leavesTheStoredFormIfNobodyHoldsTheBytes(t *testing.T) {
	_, stored := compactTexts(t, 1, 400)
	stored[0].SharedBytes()
	heaptest.Collect()

	if stored[0].PinSharedBytes() {
		t.Error("the object is pinned")
	}
}

func TestPinSharedBytes_isSafeBesideReads(t *testing.T) {
	originals, stored := compactTexts(t, 3, 400)

	var running sync.WaitGroup
	for range 2 {
		for n, o := range stored {
			want := originals[n].AppendBytes(nil)
			running.Go(func() {
				for range 100 {
					shared := o.SharedBytes()
					isPinned := o.PinSharedBytes()
					if !bytes.Equal(shared, want) || !bytes.Equal(o.AppendBytes(nil), want) {
						t.Errorf("%s has changed", o)
					}
					if isPinned {
						o.UnpinSharedBytes()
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

func TestPinSharedBytes_givesUpEarlierVersions(t *testing.T) {
	for _, count := range []int{2, 3} {
		originals, stored := relabelled(t, count)
		first, last := weak.Make(stored[0]), stored[count-1]
		if last.currentBase() == nil {
			t.Fatal("the last version is no patch")
		}
		clear(stored)

		shared := last.SharedBytes()
		if !last.PinSharedBytes() {
			t.Fatalf("the last of %d versions is not pinned", count)
		}
		runtime.KeepAlive(shared)
		heaptest.CollectUntil(t, "the first version is freed", func() bool { return first.Value() == nil })

		last.UnpinSharedBytes()
		expectSame(t, last, originals[count-1])
		if last.StoredSize() > last.Size()*3/4 {
			t.Errorf("%d of %d bytes are stored", last.StoredSize(), last.Size())
		}
	}
}

// Each version is a patch of the one before, which gives up its own base while it is read.
func TestPinSharedBytes_givesUpABaseBesideReads(t *testing.T) {
	for range 20 {
		originals, stored := relabelled(t, 3)
		var running sync.WaitGroup
		for n, o := range stored {
			want := originals[n].AppendBytes(nil)
			running.Go(func() {
				shared := o.SharedBytes()
				if o.PinSharedBytes() {
					o.UnpinSharedBytes()
				}
				if !bytes.Equal(shared, want) {
					t.Errorf("the shared bytes of version %d have changed", n)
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
