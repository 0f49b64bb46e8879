package wire

import (
	"bytes"
	"io"
	"math"
	"testing"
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
