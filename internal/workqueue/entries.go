package workqueue

import "github.com/gocampus/hark/internal/support/positions"

// entrySet finds the entry of an item. A map would hold a second copy of each item, and
// so take three times the memory for the backlog of a controller's first list. The zero
// value is empty.
type entrySet[T comparable] struct {
	entries []*entry[T] // nil at the positions in free
	free    []uint32
	byItem  positions.Table
}

func (s *entrySet[T]) len() int { return len(s.entries) - len(s.free) }

// all iterates over the entries. The loop must not change the set.
func (s *entrySet[T]) all(yield func(*entry[T]) bool) {
	for _, e := range s.entries {
		if e != nil && !yield(e) {
			return
		}
	}
}

// get returns the entry of an item, or nil.
func (s *entrySet[T]) get(item T) *entry[T] {
	hasItem := func(at uint32) bool { return s.entries[at].item == item }
	if at, ok := s.byItem.Find(positions.HashOf(item), hasItem); ok {
		return s.entries[at]
	}
	return nil
}

// add adds an entry whose item has none.
func (s *entrySet[T]) add(e *entry[T]) {
	at := uint32(len(s.entries))
	if last := len(s.free) - 1; last >= 0 {
		at = s.free[last]
		s.free = s.free[:last]
		s.entries[at] = e
	} else {
		s.entries = append(s.entries, e)
	}
	s.byItem.Add(positions.HashOf(e.item), at)
}

// remove removes an entry. As in a map, one whose item is not equal to itself stays.
func (s *entrySet[T]) remove(e *entry[T]) {
	hash := positions.HashOf(e.item)
	at, ok := s.byItem.Find(hash, func(at uint32) bool { return s.entries[at] == e })
	if !ok {
		return
	}

	s.byItem.Remove(hash, at)
	s.entries[at] = nil
	s.free = append(s.free, at)
	if len(s.entries) >= shrinkFrom && s.len() <= len(s.entries)/shrinkRatio {
		s.shrink()
	}
}

// A set shrinks if it once held at least shrinkFrom entries, and their number has
// since fallen by a factor of shrinkRatio.
const (
	shrinkFrom  = 4096
	shrinkRatio = 16
)

// shrink frees the unused room. Otherwise the queue would keep that of a controller's
// first list, which has all keys.
func (s *entrySet[T]) shrink() {
	var smaller entrySet[T]
	for e := range s.all {
		smaller.add(e)
	}
	*s = smaller
}
