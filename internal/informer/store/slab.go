package store

// A store has a record for each object, and an entry for each value of each object in each
// index. If these were allocated one by one and linked by pointers, the garbage collector
// would have to visit them all in every cycle. So they lie in a few slices, and refer to
// each other by their positions.

// id is the position of an element in a slab, plus one. The zero id refers to nothing.
type id[T any] uint32

// slab holds elements that keep their ids until they are removed. It never becomes
// smaller. The zero value is empty.
type slab[T any] struct {
	elements []T     // removed ones are zero
	free     []id[T] // of the removed elements
}

// at returns an element. The pointer is valid until the next call of add.
func (s *slab[T]) at(i id[T]) *T { return &s.elements[i-1] }

func (s *slab[T]) len() int { return len(s.elements) - len(s.free) }

func (s *slab[T]) add(element T) id[T] {
	last := len(s.free) - 1
	if last < 0 {
		s.elements = append(s.elements, element)
		return id[T](len(s.elements))
	}

	i := s.free[last]
	s.free = s.free[:last]
	*s.at(i) = element
	return i
}

func (s *slab[T]) remove(i id[T]) {
	var zero T
	*s.at(i) = zero
	s.free = append(s.free, i)
}
