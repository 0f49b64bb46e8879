package workqueue

import (
	"cmp"
	"slices"
)

// aging is how often the queue ignores priorities: every tenth item is the one that
// was queued first.
const aging = 10

// readyQueue holds the queued entries, in one line for each priority and lane. A level has only lines
// with entries. The cost of an operation does not depend on the number of lanes.
type readyQueue[T comparable] struct {
	// levels has one element for each priority that has entries, the highest first.
	levels []priorityLevel[T]
	// lines has each line that has entries, and at most one empty line.
	lines map[laneKey]*laneQueue[T]
	// emptied is the key of the line that became empty last. Only that line may be empty in
	// lines. It is kept because it is often needed next.
	emptied laneKey
	// byAge has all entries, the oldest first. len is their number.
	byAge list[entry[T]]
	len   int
	// turns counts the calls of pop at which there were several levels.
	turns int
}

// priorityLevel has the lines of one priority. They take turns: the next one is first.
type priorityLevel[T comparable] struct {
	priority int
	lines    list[laneQueue[T]]
}

type laneKey struct {
	priority int
	lane     string
}

// laneQueue is a first-in, first-out list of entries.
type laneQueue[T comparable] struct {
	entries list[entry[T]]
	inLevel link[laneQueue[T]]
}

func (r *readyQueue[T]) push(e *entry[T]) {
	r.appendToLane(e)
	r.byAge.push(&e.byAge, e)
	r.len++
}

// remove takes an entry out. It does nothing if the entry is not queued.
func (r *readyQueue[T]) remove(e *entry[T]) {
	if e.line != nil {
		r.removeFromLane(e)
		r.byAge.remove(&e.byAge)
		r.len--
	}
}

// setPriority changes the priority of an entry. A queued entry keeps its age.
func (r *readyQueue[T]) setPriority(e *entry[T], priority int) {
	if e.line == nil {
		e.priority = priority
		return
	}
	r.removeFromLane(e)
	e.priority = priority
	r.appendToLane(e)
}

// appendToLane appends an entry to its line. A new line is the last of its level.
func (r *readyQueue[T]) appendToLane(e *entry[T]) {
	key := laneKey{e.priority, e.lane}
	e.line = r.lines[key]
	if e.line == nil {
		e.line = &laneQueue[T]{}
		r.lines[key] = e.line
	}
	if e.line.entries.first == nil {
		i, found := r.findLevel(e.priority)
		if !found {
			r.levels = slices.Insert(r.levels, i, priorityLevel[T]{priority: e.priority})
		}
		r.levels[i].lines.push(&e.line.inLevel, e.line)
	}
	e.line.entries.push(&e.inLine, e)
}

func (r *readyQueue[T]) removeFromLane(e *entry[T]) {
	l := e.line
	e.line = nil
	l.entries.remove(&e.inLine)
	if l.entries.first != nil {
		return
	}
	if key := (laneKey{e.priority, e.lane}); key != r.emptied {
		if kept := r.lines[r.emptied]; kept != nil && kept.entries.first == nil {
			delete(r.lines, r.emptied)
		}
		r.emptied = key
	}
	i, _ := r.findLevel(e.priority)
	r.levels[i].lines.remove(&l.inLevel)
	if r.levels[i].lines.first == nil {
		r.levels = slices.Delete(r.levels, i, i+1)
	}
}

func (r *readyQueue[T]) findLevel(priority int) (index int, found bool) {
	return slices.BinarySearchFunc(r.levels, priority, func(l priorityLevel[T], p int) int { return cmp.Compare(p, l.priority) })
}

// pop removes and returns the entry whose turn it is. There must be one.
func (r *readyQueue[T]) pop() *entry[T] {
	lines := &r.levels[0].lines
	next := lines.first.value
	e := next.entries.first.value
	if len(r.levels) > 1 {
		r.turns++
		if r.turns%aging == 0 {
			e = r.byAge.first.value
		}
	}
	if e.line == next { // the line has had its turn
		lines.remove(&next.inLevel)
		lines.push(&next.inLevel, next)
	}
	r.remove(e)
	return e
}

// all iterates over the entries line by line.
func (r *readyQueue[T]) all(yield func(*entry[T]) bool) {
	for _, level := range r.levels {
		for l := level.lines.first; l != nil; l = l.next {
			for e := l.value.entries.first; e != nil; e = e.next {
				if !yield(e.value) {
					return
				}
			}
		}
	}
}

// list is a doubly linked list. Its links are fields of the values, so it allocates
// nothing, unlike container/list.
type list[V any] struct{ first, last *link[V] }

type link[V any] struct {
	value      *V
	prev, next *link[V]
}

func (l *list[V]) push(k *link[V], value *V) {
	*k = link[V]{value: value, prev: l.last}
	if l.last == nil {
		l.first = k
	} else {
		l.last.next = k
	}
	l.last = k
}

func (l *list[V]) remove(k *link[V]) {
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
	*k = link[V]{}
}

// delayHeap is a heap of the delayed entries, for container/heap. Entries that are
// due at the same time keep their order of arrival.
type delayHeap[T comparable] []*entry[T]

func (d delayHeap[T]) Len() int { return len(d) }

func (d delayHeap[T]) Less(i, j int) bool {
	return cmp.Or(cmp.Compare(d[i].at, d[j].at), cmp.Compare(d[i].arrival, d[j].arrival)) < 0
}

func (d delayHeap[T]) Swap(i, j int) {
	d[i], d[j] = d[j], d[i]
	d[i].index = int32(i)
	d[j].index = int32(j)
}

func (d *delayHeap[T]) Push(e any) {
	e.(*entry[T]).index = int32(len(*d))
	*d = append(*d, e.(*entry[T]))
}

func (d *delayHeap[T]) Pop() any {
	last := len(*d) - 1
	e := (*d)[last]
	(*d)[last] = nil
	*d = (*d)[:last]
	return e
}
