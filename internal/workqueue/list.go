package workqueue

// list is a doubly linked list of entries. Its links are fields of the entries, so
// it allocates nothing, unlike container/list. The zero value is an empty list.
type list[T comparable] struct {
	first, last *entry[T]
	len         int
}

// link is the place of an entry in a list. It is in at most one list at a time.
type link[T comparable] struct {
	list       *list[T] // nil while the entry is in no list
	prev, next *entry[T]
}

// push appends an entry, which must not be in a list.
func (l *list[T]) push(e *entry[T]) {
	e.link = link[T]{list: l, prev: l.last}
	if l.last == nil {
		l.first = e
	} else {
		l.last.link.next = e
	}
	l.last = e
	l.len++
}

// all iterates over the entries. The loop may remove the current one.
func (l *list[T]) all(yield func(*entry[T]) bool) {
	for e := l.first; e != nil; {
		next := e.link.next
		if !yield(e) {
			return
		}
		e = next
	}
}

// remove takes the link's entry out of its list, if it is in one.
func (node *link[T]) remove() {
	l := node.list
	if l == nil {
		return
	}

	if node.prev == nil {
		l.first = node.next
	} else {
		node.prev.link.next = node.next
	}
	if node.next == nil {
		l.last = node.prev
	} else {
		node.next.link.prev = node.prev
	}

	l.len--
	*node = link[T]{}
}
