package mvcc

import "errors"

// ErrOverrun is returned by Poll when a cursor has more unread events than its lag
// allows.
var ErrOverrun = errors.New("mvcc: the watcher is too slow")

// ErrReset is returned by Poll when the store was renumbered.
var ErrReset = errors.New("mvcc: the store was renumbered")

// Cursor reads the events of one resource in order. It is not safe for
// concurrent use.
type Cursor[V Value] struct {
	store    *Store[V]
	resource string
	// epoch is the store's epoch when the cursor was made.
	epoch uint64
	seq   uint64 // sequence number of the next event
	after uint64 // events up to this version are passed over
	lag   int
}

// Watch returns a cursor that reads the events after a version. lag is the maximum
// number of unread events; 0 means as many as the window holds. The version may be
// in the future: the cursor then skips the events up to it. Watch returns a
// *CompactedError if the version is too old.
func (s *Store[V]) Watch(resource string, version uint64, lag int) (*Cursor[V], error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if oldest := s.oldestVersion(resource); version < oldest {
		return nil, &CompactedError{Version: version, Oldest: oldest}
	}

	t := s.ensureTable(resource)
	return s.newCursor(resource, t.first+uint64(t.indexAfter(version)), version, lag), nil
}

// WatchNewest returns the newest state and a cursor for the changes after it.
func (s *Store[V]) WatchNewest(resource string, lag int) (Snapshot[V], *Cursor[V]) {
	s.mu.Lock()
	defer s.mu.Unlock()

	t := s.ensureTable(resource)
	end := t.first + uint64(len(t.window))
	return s.latestSnapshot(resource), s.newCursor(resource, end, s.version, lag)
}

func (s *Store[V]) newCursor(resource string, seq, after uint64, lag int) *Cursor[V] {
	if lag <= 0 {
		lag = s.history
	}
	return &Cursor[V]{store: s, resource: resource, epoch: s.epoch, seq: seq, after: after, lag: lag}
}

// Batch is the result of Poll.
type Batch[V any] struct {
	Events []Event[V]
	// Version is the version up to which everything has been read, this batch
	// included. It is 0 until the store has reached the version after which the
	// cursor starts.
	Version uint64
	// Wake is closed when there are new events. It is nil if the batch has events:
	// call Poll again first.
	Wake <-chan struct{}
}

// Poll returns unread events, at most limit, without blocking. After ErrOverrun or
// ErrReset the cursor cannot be used any more.
func (c *Cursor[V]) Poll(limit int) (Batch[V], error) {
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()

	if c.epoch != s.epoch {
		return Batch[V]{}, ErrReset
	}
	t := s.tables[c.resource]
	end := t.first + uint64(len(t.window))
	hasLostEvents := c.seq < t.first
	if hasLostEvents || end-c.seq > uint64(c.lag) {
		return Batch[V]{}, ErrOverrun
	}

	pending := t.window[c.seq-t.first:]
	var batch Batch[V]
	if s.version >= c.after {
		batch.Version = s.version
	}
	if len(pending) > limit {
		pending = pending[:limit]
		batch.Version = pending[limit-1].event.Version()
	}
	c.seq += uint64(len(pending))
	batch.Events = c.copyEvents(pending)

	// The channel is taken under the same lock as the events, so that no change
	// can come between the two unnoticed.
	if len(pending) == 0 {
		if t.wake == nil {
			t.wake = make(chan struct{})
		}
		batch.Wake = t.wake
	}
	return batch, nil
}

// copyEvents copies the events from the window, because the store changes the window
// later. It leaves out the events up to c.after.
func (c *Cursor[V]) copyEvents(pending []historyEntry[V]) []Event[V] {
	events := make([]Event[V], 0, len(pending))
	for i := range pending {
		if pending[i].event.Version() > c.after {
			events = append(events, pending[i].event)
		}
	}
	return events
}
