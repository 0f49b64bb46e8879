package store

import (
	"math"
	"strings"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// tombstone hides an object that this process has deleted, so that readers do
// not see it while the DELETED event is on its way. It also hides all earlier
// objects of its key.
//
// The results of other writes are kept as assumptions (see overlay.go), which
// are ordered by version. That does not work here, because the response to a
// deletion may not say at which version it happened. So a tombstone identifies
// the object by its UID. For example, a tombstone for the UID A at version 7
// hides A at version 9 and a predecessor at version 5, but not a successor at
// version 12.
type tombstone struct {
	key     watch.Key
	uid     string
	version uint64 // the resourceVersion of any state of the object
	lists   uint64 // overlay.lists when it was added
	period  uint64 // Store.period when it was added
}

// maxTombstones is the number of tombstones that are kept even if they hide
// nothing at the moment. A late watch may still bring their objects back, for
// example if an object had stopped matching the selector and matched it again
// before it was deleted. The limit is exceeded while the oldest tombstone is
// still needed.
const maxTombstones = 1024

// hides reports whether object, which may be nil, is the removed one or a
// predecessor.
func (t *tombstone) hides(object *wire.Object) bool {
	return object != nil && (object.UID() == t.uid || versionOf(object) <= t.version)
}

// AssumeRemoval hides an object that the server has removed from readers.
// version is that of any of its states. AssumeRemoval does nothing if the
// version is 0 or the UID is "", because a tombstone needs both.
func (w *Writer) AssumeRemoval(k watch.Key, uid string, version uint64) {
	if version == 0 || uid == "" {
		return
	}

	// The strings may point into a response, which they would keep in memory.
	t := &tombstone{key: k.Clone(), uid: strings.Clone(uid), version: version}

	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	o := &s.overlay

	// The tombstone of a successor hides this object too.
	if later := o.tombstones[t.key]; later != nil && later.version >= t.version {
		return
	}

	if o.tombstones == nil {
		o.tombstones = map[watch.Key]*tombstone{}
	}

	t.lists = o.lists
	t.period = s.period
	o.tombstones[t.key] = t
	o.byAge = append(o.byAge, t)
	s.markOverlaid(t.key)
	s.pruneTombstones()
}

// pruneTombstones drops the oldest tombstones beyond maxTombstones, if they are
// no longer needed. The caller holds mu.
func (s *Store) pruneTombstones() {
	o := &s.overlay
	for len(o.byAge) > maxTombstones {
		t := o.byAge[0]

		// byAge also holds replaced and withdrawn tombstones, which can always go.
		if o.tombstones[t.key] == t {
			// The watch may have yet to deliver the object, or has delivered it but not
			// its deletion. Readers would see it again, so exceed the limit instead.
			isNeeded := s.version.Number() < t.version || t.hides(s.newestObject(t.key))
			if isNeeded {
				return
			}
			delete(o.tombstones, t.key)
		}

		o.byAge[0] = nil
		o.byAge = o.byAge[1:]
	}
}

// withdrawTombstone drops a tombstone that has turned out to be wrong. If it
// was hiding a stored object, readers have seen the key as absent, and that
// absence is returned as a skipped state for the handlers. Otherwise the result
// is nil. The caller holds mu.
func (s *Store) withdrawTombstone(t *tombstone) []Skipped {
	delete(s.overlay.tombstones, t.key)
	if !t.hides(s.recordedObject(t.key)) {
		return nil
	}
	// A removal has no version, but it follows all other states of its object.
	return []Skipped{{Key: t.key, Version: math.MaxUint64}}
}
