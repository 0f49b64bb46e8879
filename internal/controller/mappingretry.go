package controller

import (
	"context"
	"maps"

	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// A mapping that fails may leave out any key. RequeueAll finds the keys that
// have an object, but only the mapping can name the others, such as that of an
// object which Reconcile is to create. So the controller maps the object again,
// with a backoff for each object, until that succeeds or the object is gone.
// Only the version in the store is mapped again, and not the event.

// mappedObject identifies an object of a secondary source.
type mappedObject struct {
	source *addedSource
	key    watch.Key
}

// keyHandling says whether the calls of a mapping for one object have handled a
// key, and how. A retry leaves a handled key alone, because it would otherwise
// wake a parked key each time.
type keyHandling uint8

const (
	// keyNotHandled is the state of all keys that mapper.handledKeys lacks.
	keyNotHandled keyHandling = iota

	// keyHadObject means that a failed call has returned the key while it had an
	// object. The state lasts only while the mapping returns the key, so that
	// deleted objects do not pile up.
	keyHadObject

	// keyQueued means that a call has queued the key while it had no object. The
	// state lasts until the key needs another reconcile, even if later calls leave
	// it out, because a mapping may fail at a different point each time.
	keyQueued
)

// noteMapping records the result of a mapping, and schedules a retry if err is
// not nil. wanted selects the keys that needed a reconcile, of which the caller
// has queued those that the mapping returned.
func (m *mapper) noteMapping(
	s *addedSource, objectKey watch.Key, wanted func(Key) bool, keys []Key, err error,
) {
	hasFailed := err != nil
	hasResult := hasFailed || len(keys) > 0
	if !hasResult || !s.isRemapped() {
		return
	}

	// A success matters only before a retry, which must not queue its keys again.
	earlier, isRetried := m.handledKeysOf(mappedObject{source: s, key: objectKey})
	if !hasFailed && !isRetried {
		return
	}

	// The key's strings may point into the object, which must not be kept alive.
	o := mappedObject{source: s, key: objectKey.Clone()}
	handled := m.mergeHandledKeys(earlier, wanted, keys, hasFailed)

	m.mu.Lock()
	defer m.mu.Unlock()
	if hasFailed {
		m.failedMappings.AddRateLimited(o)
	}

	// If the last retry has ended meanwhile, nothing would remove the entry.
	if _, isRetried := m.handledKeys[o]; isRetried || hasFailed {
		m.handledKeys[o] = handled
	}
}

// mergeHandledKeys returns the keys that are handled after a call of a mapping.
// earlier holds those that were handled before it, and is not modified. wanted
// and keys are as for noteMapping.
func (m *mapper) mergeHandledKeys(
	earlier map[Key]keyHandling, wanted func(Key) bool, keys []Key, hasFailed bool,
) map[Key]keyHandling {
	// The keys that earlier calls have queued still count, unless they are wanted
	// again.
	handled := map[Key]keyHandling{}
	for k, handling := range earlier {
		if handling == keyQueued && !wanted(k) {
			handled[k] = keyQueued
		}
	}

	// Add the keys that this call has returned.
	for _, k := range keys {
		switch {
		case m.sources.Object(k) != nil:
			// After a success, keeping these keys would only cost memory, because
			// the retry skips a key that has an object.
			if hasFailed {
				handled[k] = keyHadObject
			}
		case wanted(k):
			handled[k] = keyQueued
		case earlier[k] != keyNotHandled:
			handled[k] = earlier[k]
		}
	}

	// The workers drop a key whose namespace is not in the stores.
	maps.DeleteFunc(handled, func(k Key, _ keyHandling) bool { return !m.sources.HasNamespace(k) })
	return handled
}

// retryFailedMappings runs the retries until ctx ends or the controller stops.
func (m *mapper) retryFailedMappings(ctx context.Context) {
	defer m.failedMappings.ShutDown()
	for {
		o, err := m.failedMappings.GetContext(ctx)
		if err != nil || chans.IsClosed(m.stopping) {
			return
		}
		m.retryMapping(o)
		m.failedMappings.Done(o)
	}
}

// retryMapping maps an object again, and queues the keys that the failed calls
// have missed and that have no object.
func (m *mapper) retryMapping(o mappedObject) {
	handled, _ := m.handledKeysOf(o)
	isMissed := func(k Key) bool { return handled[k] == keyNotHandled && m.sources.Object(k) == nil }

	store := o.source.Informer.Store()
	if object, exists := store.Get(o.key); exists {
		if err := m.enqueueKeysOf(o.source, object, telemetry.ReasonRequeueAll, isMissed); err != nil {
			// The next try is scheduled. Reporting each one would fill the log.
			return
		}

		// If the object has changed meanwhile, the call may have overwritten the
		// references of the new version. Another try restores them.
		if current, exists := store.Get(o.key); exists && current.Version() != object.Version() {
			m.failedMappings.AddRateLimited(o)
			return
		}
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.handledKeys, o)
	m.failedMappings.Forget(o)
}

// handledKeysOf returns the entry of an object in mapper.handledKeys. The
// caller must not modify it.
func (m *mapper) handledKeysOf(o mappedObject) (keys map[Key]keyHandling, isRetried bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	keys, isRetried = m.handledKeys[o]
	return keys, isRetried
}
