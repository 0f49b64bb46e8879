package wire

import (
	"bytes"
	"io"
	"math"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/testing/heaptest"
)

func TestScan_doesNotAllocate(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		raw := encoded(t, encoding, pods(t)[0])
		if got := testing.AllocsPerRun(100, func() {
			if err := scanMetadata(encoding, raw, &scannedMeta{}); err != nil {
				t.Fatal(err)
			}
		}); got != 0 {
			t.Errorf("scan allocates %v times", got)
		}
	})
}

func TestObject_allocatesOnlyItselfAndItsKey(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		raw := encoded(t, encoding, pods(t)[0])
		if got := testing.AllocsPerRun(100, func() {
			if _, err := NewObject(encoding, raw); err != nil {
				t.Fatal(err)
			}
		}); got != 2 {
			t.Errorf("NewObject allocates %v times; want 2", got)
		}

		o, err := NewObject(encoding, raw)
		if err != nil {
			t.Fatal(err)
		}
		o = new(Compactor).keep(o)
		if got := testing.AllocsPerRun(100, func() {
			if _, ok := o.Label("app"); !ok {
				t.Fatal("no label")
			}
		}); got != 0 {
			t.Errorf("Label of a stored object allocates %v times", got)
		}
	})
}

func TestWatchReader_allocatesOnlyForClones(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		var events []sent
		for _, pod := range pods(t) {
			events = append(events, sent{"ADDED", pod}, sent{"MODIFIED", pod}, sent{"DELETED", pod})
		}
		r := NewWatchReader(&loop{data: watchStream(t, encoding, events...), n: math.MaxInt},
			encoding, Options{})
		next(t, r)

		if got := testing.AllocsPerRun(200, func() {
			if _, err := r.Next(); err != nil {
				t.Fatal(err)
			}
		}); got != 0 {
			t.Errorf("an event allocates %v times; want 0", got)
		}

		if got := testing.AllocsPerRun(50, func() {
			if e, err := r.Next(); err != nil || e.Object.Clone() == nil {
				t.Fatal(err)
			}
		}); got != 3 {
			t.Errorf("an event that is kept allocates %v times; want 3: its bytes, the Object, its key", got)
		}
	})
}

func TestListReader_allocatesOnlyForClones(t *testing.T) {
	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		list := podList(t)
		// The two measurements below read about 250 items together.
		for len(list.Items) < 300 {
			list.Items = append(list.Items, list.Items...)
		}
		r := NewListReader(bytes.NewReader(listBody(t, encoding, list)), encoding, Options{})
		if _, err := r.Next(); err != nil {
			t.Fatal(err)
		}

		if got := testing.AllocsPerRun(200, func() {
			if _, err := r.Next(); err != nil {
				t.Fatal(err)
			}
		}); got != 0 {
			t.Errorf("an item allocates %v times; want 0", got)
		}

		if got := testing.AllocsPerRun(50, func() {
			if o, err := r.Next(); err != nil || o.Clone() == nil {
				t.Fatal(err)
			}
		}); got != 3 {
			t.Errorf("an item that is kept allocates %v times; want 3: its bytes, the Object, its key", got)
		}

		if _, err := readList(r); err != io.EOF {
			t.Fatal(err)
		}
	})
}

func TestWatchReader_reusesItsBufferForLargeObjects(t *testing.T) {
	heaptest.SkipIfRace(t) // a sync.Pool then drops items at random

	// The limit gives the buffer a size that has no pool.
	expectReusedBuffer(t, 150_000, Options{MaxObject: 200_000})
	expectReusedBuffer(t, 300_000, Options{FreeIdleBuffer: true})
}

func expectReusedBuffer(t *testing.T, size int, options Options) {
	const count = 50

	bothEncodings(t, func(t *testing.T, encoding Encoding) {
		m := configMap("large")
		m.Data = map[string]string{"text": strings.Repeat("x", size)}
		event := watchStream(t, encoding, sent{"ADDED", m})

		// No read spans two events, so the window is empty after each.
		var events []io.Reader
		for range count {
			events = append(events, bytes.NewReader(event))
		}
		r := NewWatchReader(io.MultiReader(events...), encoding, options)

		allocated := heaptest.Allocated(func() {
			for range count {
				next(t, r)
			}
		})
		if allocated > count*size/2 {
			t.Errorf("allocated %d bytes for %d objects of %d", allocated, count, size)
		}
	})
}

func TestCompactor_reusesItsBuffersForObjectsOfMixedSizes(t *testing.T) {
	heaptest.SkipIfRace(t) // a sync.Pool then drops items at random
	const size, count = 300_000, 50

	large := configMapWith(t, 0, text(1, size))
	small := configMapWith(t, 1, text(2, 500))
	var c Compactor
	stored := []*Object{c.keep(large), c.keep(small)}

	allocated := heaptest.Allocated(func() {
		for range count {
			stored = append(stored, c.keep(large), c.keep(small), c.keep(small))
		}
	})
	if allocated > count*size/2 {
		t.Errorf("allocated %d bytes for %d objects, of which %d have %d", allocated, len(stored), count, size)
	}
}

func TestScratch_isDroppedIfItStaysTooLarge(t *testing.T) {
	// Only the first use needs the window.
	huge := &scratch{window: make([]byte, 4*maxReusedBuffer)}
	for range 1 + maxOversizedUses {
		if !huge.noteUse() {
			t.Fatalf("dropped after %d uses", huge.oversizedUses)
		}
	}
	if huge.noteUse() {
		t.Error("still kept")
	}
}
