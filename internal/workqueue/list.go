package workqueue

// list is a doubly linked list. Its links are fields of the values, so it allocates
// nothing, unlike container/list. A value with two links can be in two lists, as
// a queued entry is: once by age, and once in its lane. The zero value is an
// empty list.
type list[V any] struct {
	first, last *link[V]
	len         int
}

// link is the place of a value in a list. It is in at most one list at a time.
type link[V any] struct {
	value      *V
	list       *list[V] // nil while the link is in no list
	prev, next *link[V]
}

// push appends value, using its link node, which must not be in a list.
func (l *list[V]) push(node *link[V], value *V) {
	*node = link[V]{value: value, list: l, prev: l.last}
	if l.last == nil {
		l.first = node
	} else {
		l.last.next = node
	}
	l.last = node
	l.len++
}

// all iterates over the values. The loop may remove the current one.
func (l *list[V]) all(yield func(*V) bool) {
	for node := l.first; node != nil; {
		next := node.next
		if !yield(node.value) {
			return
		}
		node = next
	}
}

// remove takes the link out of its list, if it is in one.
func (node *link[V]) remove() {
	l := node.list
	if l == nil {
		return
	}

	if node.prev == nil {
		l.first = node.next
	} else {
		node.prev.next = node.next
	}
	if node.next == nil {
		l.last = node.prev
	} else {
		node.next.prev = node.prev
	}

	l.len--
	*node = link[V]{}
}
