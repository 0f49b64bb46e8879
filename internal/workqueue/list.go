package workqueue

// list is a doubly linked list. Its links are fields of the values, so it allocates
// nothing, unlike container/list.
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

// push appends a value by a link that is in no list.
func (l *list[V]) push(k *link[V], value *V) {
	*k = link[V]{value: value, list: l, prev: l.last}
	if l.last == nil {
		l.first = k
	} else {
		l.last.next = k
	}
	l.last = k
	l.len++
}

// all iterates over the values. The loop may remove the current one.
func (l *list[V]) all(yield func(*V) bool) {
	for k := l.first; k != nil; {
		next := k.next
		if !yield(k.value) {
			return
		}
		k = next
	}
}

// remove takes the link out of its list, if it is in one.
func (k *link[V]) remove() {
	l := k.list
	if l == nil {
		return
	}

	if k.prev == nil {
		l.first = k.next
	} else {
		k.prev.next = k.next
	}
	if k.next == nil {
		l.last = k.prev
	} else {
		k.next.prev = k.prev
	}

	l.len--
	*k = link[V]{}
}
