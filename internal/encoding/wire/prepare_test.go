package wire

import "testing"

// longConfigMap returns a marked ConfigMap. Those with the same content are near copies.
func longConfigMap(t *testing.T, number int, content uint64) *Object {
	return configMapWith(t, number, settings(content, 1000)+text(int(content), 2000))
}

func TestCompactPrepared_storesWhatCompactStores(t *testing.T) {
	var plain, ahead Compactor
	var kept []*Object // as a store would, because the bases are held weakly
	var whole, patched int
	for n := range 40 {
		// Every tenth object is a revision of the one before it.
		o := longConfigMap(t, n, uint64(n-(n+1)/10))
		prepared := ahead.Prepare(o)
		got := ahead.CompactPrepared(o, nil, prepared)
		want := plain.Compact(o, nil)
		kept = append(kept, got, want)

		expectSame(t, got, o)
		if got.StoredSize() != want.StoredSize() || got.patched != want.patched {
			t.Errorf("%v takes %d bytes, want %d", o, got.StoredSize(), want.StoredSize())
		}
		switch {
		case prepared == nil:
		case got.patched:
			patched++
		default:
			whole++
		}
	}

	if whole == 0 || patched == 0 {
		t.Errorf("of %d results, %d prepared ones are whole and %d patches; want both",
			len(kept), whole, patched)
	}
}

func TestCompactPrepared_ignoresTheWorkForAnotherObject(t *testing.T) {
	var c Compactor
	for n := range minUnpatchedPayloads {
		c.Compact(longConfigMap(t, n, uint64(n)), nil)
	}

	prepared := c.Prepare(longConfigMap(t, 100, 100))
	if prepared == nil {
		t.Fatal("nothing was prepared")
	}
	o := longConfigMap(t, 100, 101)
	expectSame(t, c.CompactPrepared(o, nil, prepared), o)
}

func TestPrepare_wastesNoWorkOnCopies(t *testing.T) {
	var c Compactor
	var kept []*Object
	for n := range 30 {
		// Each text has three revisions.
		o := longConfigMap(t, n, uint64(n/3))
		if c.Prepare(o) != nil {
			t.Errorf("object %d was prepared", len(kept))
		}
		kept = append(kept, c.Compact(o, nil))
	}
}
