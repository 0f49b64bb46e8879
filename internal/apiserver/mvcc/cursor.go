package mvcc

import "errors"

// ErrOverrun is returned by Poll when a cursor has fallen too far behind: it
// has more unread events than its lag allows, or the store has dropped one of
// them.
var ErrOverrun = errors.New("mvcc: the watcher is too slow")

// ErrReset is returned by Poll if SimulateRestore was called after the cursor
// was created.
var ErrReset = errors.New("mvcc: the store was renumbered")

// Cursor reads the events of one resource in order, on behalf of a watch. It is
// only a position in the window of recent events that the store keeps. The
// store does not know its cursors, so they need no closing, and writes do not
// wait for them to catch up. A Cursor is not safe for concurrent use.
type Cursor[V Value] struct {
	store    *Store[V]
	resource string

	// epoch is Store.epoch, the number of simulated restores, at the time when
	// the cursor was created. Once the two differ, the cursor's position is
	// meaningless.
	epoch uint64
	// after is the version from which the watch started. Only later events are
	// returned. A client may name a version that the store has not reached yet,
	// in which case the events up to that version are read but skipped.
	after uint64
	// lag is the greatest number of unread events that Poll tolerates.
	lag int

	// seq is the sequence number of the next unread event. Unlike versions,
	// sequence numbers count the events of one resource without gaps; see
	// resourceTable. seq is the only field that changes.
	seq uint64
}

// Watch returns a cursor that reads the events after a version. lag is the
// maximum number of unread events; 0 means as many as the window holds. The
// version may be in the future: the cursor then skips the events up to it.
// Watch returns a *CompactedError if the version is too old.
func (s *Store[V]) Watch(resource string, version uint64, lag int) (*Cursor[V], error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if oldest := s.oldestVersion(resource); version < oldest {
		return nil, &CompactedError{Version: version, Oldest: oldest}
	}

	t := s.ensureTable(resource)
	seq := t.first + uint64(t.indexAfter(version))
	return s.newCursor(resource, seq, version, lag), nil
}

// WatchNewest returns the newest state and a cursor for the changes after it.
func (s *Store[V]) WatchNewest(resource string, lag int) (Snapshot[V], *Cursor[V]) {
	s.mu.Lock()
	defer s.mu.Unlock()

	t := s.ensureTable(resource)
	return s.latestSnapshot(resource), s.newCursor(resource, t.nextSeq(), s.version, lag)
}

// newCursor returns a cursor at the sequence number seq. The caller holds s.mu.
func (s *Store[V]) newCursor(resource string, seq, after uint64, lag int) *Cursor[V] {
	if lag <= 0 {
		lag = s.history
	}
	return &Cursor[V]{
		store:    s,
		resource: resource,
		epoch:    s.epoch,
		after:    after,
		lag:      lag,
		seq:      seq,
	}
}

// Batch is the result of Poll.
type Batch[V any] struct {
	// Events holds the events in the order of their versions.
	Events []Event[V]

	// Version is the version up to which the cursor has read all events,
	// including those of this batch. If Poll stopped at its limit, that is the
	// version of the last event that it read, even if it skipped that event.
	// Otherwise it is the store's newest version, or 0 while the store has not
	// reached the version from which the cursor starts.
	Version uint64

	// Wake is closed at the next event. It is nil if there may be more events
	// already, in which case the caller should call Poll again.
	Wake <-chan struct{}
}

// Poll returns at most limit unread events, without blocking. limit must be
// positive. If Poll returns ErrOverrun or ErrReset, the cursor cannot be used
// any more.
func (c *Cursor[V]) Poll(limit int) (Batch[V], error) {
	// A read lock is not enough, because joining the waiters changes the table.
	s := c.store
	s.mu.Lock()
	defer s.mu.Unlock()

	if c.epoch != s.epoch {
		return Batch[V]{}, ErrReset
	}

	// The window drops old events whether or not they were read. So a cursor whose
	// lag exceeds the size of the window can lose events before it reaches that
	// lag.
	t := s.tables[c.resource]
	hasLostEvents := c.seq < t.first
	exceedsLag := t.nextSeq()-c.seq > uint64(c.lag)
	if hasLostEvents || exceedsLag {
		return Batch[V]{}, ErrOverrun
	}

	// A cursor that reads all its events is as current as the whole store. One
	// that stops at the limit is only as current as its last event.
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
		batch.Wake = t.waiters.join()
	}
	return batch, nil
}

// copyEvents returns the pending events that are newer than c.after. They are
// copies, because later writes clear old entries of the window.
func (c *Cursor[V]) copyEvents(pending []historyEntry[V]) []Event[V] {
	events := make([]Event[V], 0, len(pending))
	for i := range pending {
		if pending[i].event.Version() > c.after {
			events = append(events, pending[i].event)
		}
	}
	return events
}
