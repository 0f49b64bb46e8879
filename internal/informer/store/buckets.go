package store

import (
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"unsafe"

	"github.com/gocampus/hark/internal/support/positions"
)

// bucketTable is the content of one index. It has a bucket for each value, with the records
// that have this value. An index of pods by node, for example, has a bucket for each node.
// No bucket is empty.
//
// An entry puts one record into one bucket. It is linked to the other entries of its bucket,
// and to those of its record. So an update or deletion finds the buckets of a record without
// calling the index function for the old object again. Here the first record has two values:
//
//	               record 1   record 2
//	                  ↓          ↓
//	bucket "a"  →   entry   ⇄  entry
//	                  ↓
//	bucket "b"  →   entry
//
// The zero value is empty. A bucketTable must not be copied.
type bucketTable struct {
	buckets slab[bucket]
	byValue positions.Table
	entries slab[entry]

	// firstEntries holds the first entry of each record, or 0, at the position of the record's
	// id. Records beyond its end have no entry.
	firstEntries []entryID

	// text holds the values of the buckets. They are copies, because a string from an index
	// function may point into an object, and would keep all its bytes in memory.
	text strings.Builder
	// unusedText is the length of the values in text whose buckets are gone.
	unusedText int
}

type (
	bucketID = id[bucket]
	entryID  = id[entry]
)

type bucket struct {
	// The value is the part of bucketTable.text that begins at valueAt.
	valueAt     int
	valueLength uint32

	count uint32 // of its entries; 0 only in a bucket that was removed

	// first is the entryID at which the ring of its entries begins. Readers move it under the
	// store's read lock, and so access it atomically: see eachRecord.
	first uint32
}

type entry struct {
	record recordID
	bucket bucketID

	// previous and next link the entries of the bucket in a ring.
	previous, next entryID

	// sibling is the entry of the same record with the next higher value, or 0.
	sibling entryID
}

// valueOf returns the value of a bucket. A caller who keeps it must clone it.
func (t *bucketTable) valueOf(b *bucket) string {
	return t.text.String()[b.valueAt:][:b.valueLength]
}

// find returns the id of a value's bucket, or 0.
func (t *bucketTable) find(value string) bucketID {
	hasValue := func(i uint32) bool { return t.valueOf(t.buckets.at(bucketID(i))) == value }
	i, _ := t.byValue.Find(positions.HashOf(value), hasValue)
	return bucketID(i)
}

// all iterates over the values and their buckets.
func (t *bucketTable) all(yield func(value string, b *bucket) bool) {
	for at := range t.buckets.elements {
		b := &t.buckets.elements[at]
		if b.count > 0 && !yield(t.valueOf(b), b) {
			return
		}
	}
}

// eachRecord iterates over the records of a bucket, and returns false if yield has stopped it.
// In that case the next call begins at a later record, so that a reader who takes only the
// first few gets to each of them in the end.
func (t *bucketTable) eachRecord(b *bucket, yield func(recordID) bool) (isComplete bool) {
	first := entryID(atomic.LoadUint32(&b.first))
	at := first
	for visited := range b.count {
		e := t.entries.at(at)
		if yield(e.record) {
			at = e.next
			continue
		}

		// With steps of one size, two readers that take turns might each keep seeing the
		// same half.
		for range 1 + rand.N(visited+1) {
			first = t.entries.at(first).next
		}
		atomic.StoreUint32(&b.first, uint32(first))
		return false
	}
	return true
}

func (t *bucketTable) firstEntry(r recordID) entryID {
	if int(r) < len(t.firstEntries) {
		return t.firstEntries[r]
	}
	return 0
}

// eachValue iterates over the values of a record, in their order, and returns false if yield
// has stopped it.
func (t *bucketTable) eachValue(r recordID, yield func(value string) bool) (isComplete bool) {
	for at := t.firstEntry(r); at != 0; at = t.entries.at(at).sibling {
		if !yield(t.valueOf(t.buckets.at(t.entries.at(at).bucket))) {
			return false
		}
	}
	return true
}

// hasValues reports whether a record has exactly the given values.
func (t *bucketTable) hasValues(r recordID, values []string) bool {
	count := 0
	isPrefix := t.eachValue(r, func(value string) bool {
		count++
		return count <= len(values) && value == values[count-1]
	})
	return isPrefix && count == len(values)
}

// hasAnyOf reports whether a record has one of some sorted values.
func (t *bucketTable) hasAnyOf(r recordID, values []string) bool {
	lacksAll := t.eachValue(r, func(value string) bool { return !hasSorted(values, value) })
	return !lacksAll
}

// setValues puts a record into the buckets of some values, which are sorted and have no repeats,
// and takes it out of all others.
func (t *bucketTable) setValues(r recordID, values []string) {
	if t.hasValues(r, values) {
		return
	}

	// The new entries come first, so that a bucket in which the record stays is not dropped.
	var first entryID
	for _, value := range slices.Backward(values) {
		first = t.addEntry(r, value, first)
	}
	for old := t.firstEntry(r); old != 0; {
		old = t.removeEntry(old)
	}

	if missing := int(r) + 1 - len(t.firstEntries); missing > 0 {
		t.firstEntries = append(t.firstEntries, make([]entryID, missing)...)
	}
	t.firstEntries[r] = first
}

// addEntry puts a record into the bucket of a value, which it adds if necessary.
func (t *bucketTable) addEntry(r recordID, value string, sibling entryID) entryID {
	in := t.find(value)
	if in == 0 {
		in = t.buckets.add(bucket{valueAt: t.text.Len(), valueLength: uint32(len(value))})
		t.text.WriteString(value)
		t.byValue.Add(positions.HashOf(value), uint32(in))
	}

	added := t.entries.add(entry{record: r, bucket: in, sibling: sibling})
	e, b := t.entries.at(added), t.buckets.at(in)
	if b.count == 0 {
		b.first = uint32(added)
		e.previous = added
	}
	b.count++

	// The entry becomes the last of the ring.
	e.next = entryID(b.first)
	e.previous = t.entries.at(e.next).previous
	t.entries.at(e.previous).next = added
	t.entries.at(e.next).previous = added
	return added
}

// removeEntry removes an entry, and its bucket if that is then empty. It returns the entry's
// sibling.
func (t *bucketTable) removeEntry(i entryID) (sibling entryID) {
	e := *t.entries.at(i)
	t.entries.at(e.previous).next = e.next
	t.entries.at(e.next).previous = e.previous
	t.entries.remove(i)

	b := t.buckets.at(e.bucket)
	b.count--
	if entryID(b.first) == i {
		b.first = uint32(e.next)
	}
	if b.count == 0 {
		t.byValue.Remove(positions.HashOf(t.valueOf(b)), uint32(e.bucket))
		t.unusedText += int(b.valueLength)
		t.buckets.remove(e.bucket)
	}
	return e.sibling
}

// isWasteful reports whether removals have left more than half of the table's memory unused.
// A copy then costs no more than those removals did. Small tables are not worth copying.
func (t *bucketTable) isWasteful() bool {
	const (
		entrySize  = int(unsafe.Sizeof(entry{}))
		bucketSize = int(unsafe.Sizeof(bucket{}))
		idSize     = int(unsafe.Sizeof(entryID(0)))
		minWaste   = 16 << 10
	)
	total := len(t.entries.elements)*entrySize + len(t.buckets.elements)*bucketSize +
		len(t.firstEntries)*idSize + t.text.Len()
	unused := len(t.entries.free)*entrySize + len(t.buckets.free)*bucketSize + t.unusedText
	return unused > max(minWaste, total/2)
}

// copied returns a table with the same content and no unused memory. newID gives the id that a
// record has in the copy.
func (t *bucketTable) copied(newID func(recordID) recordID) *bucketTable {
	c := new(bucketTable)
	var values []string
	for at := range t.firstEntries {
		values = values[:0]
		t.eachValue(recordID(at), func(value string) bool {
			values = append(values, value)
			return true
		})
		if len(values) > 0 {
			c.setValues(newID(recordID(at)), values)
		}
	}
	return c
}
