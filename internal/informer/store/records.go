package store

import (
	"math/rand/v2"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/positions"
	"github.com/gocampus/hark/watch"
)

// record is what a Store has for one key. The indexes refer to records and not to objects,
// so an update leaves them alone unless its values change.
type record struct {
	object *wire.Object // nil only in a record that was removed

	// round is the value of Writer.round when the object was last stored or
	// listed. It lets a list find the objects that it lacks: see list.go.
	round uint32

	// mayBeOverlaid is set whenever the overlay hides or replaces object, and may
	// stay set until the key is stored again. Tombstones are kept for long, so
	// without it each list would have to look up all its keys in the overlay.
	mayBeOverlaid bool
}

type recordID = id[record]

// recordTable holds records by the keys of their objects. The zero value is empty.
type recordTable struct {
	slab[record]
	byKey positions.Table
}

// find returns the id of a key's record, or 0.
func (t *recordTable) find(k watch.Key) recordID {
	hasKey := func(i uint32) bool { return t.at(recordID(i)).object.Key() == k }
	i, _ := t.byKey.Find(positions.HashOf(k), hasKey)
	return recordID(i)
}

// get returns the record of a key, or nil. The pointer is valid until the table changes.
func (t *recordTable) get(k watch.Key) *record {
	if i := t.find(k); i != 0 {
		return t.at(i)
	}
	return nil
}

// add adds the record of a key that has none.
func (t *recordTable) add(r record) recordID {
	i := t.slab.add(r)
	t.byKey.Add(positions.HashOf(r.object.Key()), uint32(i))
	return i
}

func (t *recordTable) remove(i recordID) {
	t.byKey.Remove(positions.HashOf(t.at(i).object.Key()), uint32(i))
	t.slab.remove(i)
}

// all iterates over the records. Like a map, it begins at a random one, so that a reader who
// takes only the first few gets to each of them in the end.
func (t *recordTable) all(yield func(recordID, *record) bool) {
	if len(t.elements) == 0 {
		return
	}

	at := rand.IntN(len(t.elements))
	for range t.elements {
		if at == len(t.elements) {
			at = 0
		}
		r := &t.elements[at]
		at++
		if r.object != nil && !yield(recordID(at), r) {
			return
		}
	}
}
