package workqueue

// Remembered returns the number of items and lanes that the queue keeps in
// memory. It does not advance the queue.
func (q *Queue[T]) Remembered() (items, lanes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.entries.len(),
		len(q.queued.routine.lanes) + len(q.queued.changes.lanes) + len(q.queued.urgent.lanes)
}

// Timed returns options with which the queue keeps times.
func Timed[T comparable](o Options[T]) Options[T] {
	o.timed = true
	return o
}
