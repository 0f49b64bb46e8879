// Package positions finds the elements of a slice by their keys.
//
// A map from keys to positions would hold a second copy of each key, whose strings the
// garbage collector has to visit in every cycle. A Table holds only hashes and
// positions, and asks its caller to compare the keys.
package positions

import "hash/maphash"

// Hash is the hash of a key.
type Hash uint32

var seed = maphash.MakeSeed()

// HashOf returns the hash of a key. It differs between processes, so nobody can choose
// keys that collide.
func HashOf[K comparable](key K) Hash { return Hash(maphash.Comparable(seed, key)) }

// Table is a hash table with linear probing. It never becomes smaller. The zero value is
// empty. Find may be called concurrently, as long as nothing changes the Table.
type Table struct {
	// slots has a length that is 0 or a power of two, and is never full. No empty slot lies
	// between the home of an element and the slot that holds it.
	slots []slot
	count int
}

type slot struct {
	hash Hash
	// number is the position plus one, or 0 in an empty slot.
	number uint32
}

// home returns the first slot in which to look for a hash.
func (t *Table) home(h Hash) int { return int(h) & (len(t.slots) - 1) }

// after returns the slot that follows another. The first follows the last.
func (t *Table) after(at int) int { return (at + 1) & (len(t.slots) - 1) }

// Find returns a position that was added with a hash, and whose element has the key that
// the caller is looking for.
func (t *Table) Find(h Hash, hasKey func(position uint32) bool) (position uint32, ok bool) {
	if t.count == 0 {
		return 0, false
	}
	for at := t.home(h); t.slots[at].number != 0; at = t.after(at) {
		if s := t.slots[at]; s.hash == h && hasKey(s.number-1) {
			return s.number - 1, true
		}
	}
	return 0, false
}

// Add adds the position of an element whose key has a hash.
func (t *Table) Add(h Hash, position uint32) {
	t.count++
	if t.count > len(t.slots)*3/4 {
		old := t.slots
		t.slots = make([]slot, max(4, 2*len(old)))
		for _, s := range old {
			if s.number != 0 {
				t.insert(s)
			}
		}
	}
	t.insert(slot{hash: h, number: position + 1})
}

func (t *Table) insert(s slot) {
	at := t.home(s.hash)
	for t.slots[at].number != 0 {
		at = t.after(at)
	}
	t.slots[at] = s
}

// Remove undoes an Add with the same arguments, which must have happened.
func (t *Table) Remove(h Hash, position uint32) {
	gap := t.home(h)
	for t.slots[gap].number != position+1 {
		gap = t.after(gap)
	}

	// A search ends at an empty slot. So each later element whose search would pass the
	// gap moves into it, and leaves a new gap behind.
	distance := func(from, to int) int { return (to - from) & (len(t.slots) - 1) }
	for at := t.after(gap); t.slots[at].number != 0; at = t.after(at) {
		if distance(t.home(t.slots[at].hash), at) >= distance(gap, at) {
			t.slots[gap] = t.slots[at]
			gap = at
		}
	}
	t.slots[gap] = slot{}
	t.count--
}
