package store

import (
	"math"
	"reflect"
	"slices"
	"sort"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// overlay holds object states that the watch has not delivered yet, such as
// responses to writes. They are called assumptions, as in the scheduler's
// assume cache. Readers see them instead of the records.
//
// For example, the process updates a pod twice while the watch is behind:
//
//	                  record   assumptions   readers see
//	at first          5        none          5
//	responses 7, 9    5        7, 9          9
//	event 7           7        9             9
//	event 9           9        none          9
//
// An overlay is guarded by Store.mu.
type overlay struct {
	// reached is the version up to which the records have every change, or 0 if
	// that is unknown.
	reached uint64
	// listed is set once the store has advanced. If reached is still 0 then, the
	// server's versions are not integers.
	listed bool
	// lists counts the consistent lists that have begun. An assumption or
	// tombstone with a lower count was made before the newest of them.
	lists uint64
	// forgotten is the highest version that limitHistory has dropped, or 0.
	forgotten uint64

	// entries holds the newest assumption of each key. An entry is dropped when the
	// records reach its version: they then have that state, or a later one.
	entries map[watch.Key]*assumption
	// byVersion holds the entries and their older states, the lowest version first.
	byVersion []*assumption
	// bytes is the size of the objects in byVersion.
	bytes int

	// tombstones holds the newest removal of each key, and byAge has them too, the
	// oldest first. The response to a deletion has no version, so nothing says
	// when the records have reached it. But a UID returns only by a restore from a
	// backup, so a tombstone may stay. Beyond maxTombstones, those that the
	// records have passed are dropped.
	tombstones map[watch.Key]*tombstone
	byAge      []*tombstone
}

// assumption is the state of a key at a version.
type assumption struct {
	key     watch.Key
	object  *wire.Object // nil if the key has no object in the selection
	version uint64
	lists   uint64 // overlay.lists when it was added
	period  uint64 // Store.period when it was added

	// older and newer link the assumptions of one key. Readers see only the
	// newest. The others are kept for the handlers, in case the watch skips them.
	older, newer *assumption
	// indexed holds the values of object in each index. It is nil once newer is set.
	indexed [][]string
}

// add makes an assumption the newest of its key.
func (o *overlay) add(e *assumption) {
	if o.entries == nil {
		o.entries = map[watch.Key]*assumption{}
	}
	if replaced := o.entries[e.key]; replaced != nil {
		e.older = replaced
		replaced.newer = e
		replaced.indexed = nil
	}

	o.entries[e.key] = e
	o.byVersion = slices.Insert(o.byVersion, o.positionOf(e.version+1), e)
	o.bytes += sizeOf(e.object)

	// No event confirms the writes to an object outside the selection, so they
	// would pile up. To handlers, two absences in a row are one.
	repeatsAbsence := e.object == nil && e.older != nil && e.older.object == nil
	if repeatsAbsence {
		o.remove(e.older)
	}
}

// remove removes an assumption. The newest of a key must be the last to go.
func (o *overlay) remove(e *assumption) {
	if e.older != nil {
		e.older.newer = e.newer
	}
	if e.newer != nil {
		e.newer.older = e.older
	} else {
		delete(o.entries, e.key)
	}
	o.bytes -= sizeOf(e.object)

	// A watch confirms assumptions in the order of their versions, so removing
	// the first one must not move all the others.
	at := o.positionOf(e.version)
	at += slices.Index(o.byVersion[at:], e)
	if at == 0 {
		o.byVersion[0] = nil
		o.byVersion = o.byVersion[1:]
	} else {
		o.byVersion = slices.Delete(o.byVersion, at, at+1)
	}
}

// reuse returns the assumed object that equals one from the watch, or else the
// latter. Readers may hold the decoded value of the assumed one, and one version
// must have one pointer. This is decided under the lock, because the response to
// a write and its event often arrive at the same time.
func (o *overlay) reuse(object *wire.Object) *wire.Object {
	for e := o.entries[object.Key()]; e != nil; e = e.older {
		// Records hold compacted objects, and Assume does not compact its copy.
		canBeStored := e.object != nil && e.object.IsCompact()
		if !canBeStored {
			continue
		}
		if e.object.Equal(object) && reflect.DeepEqual(e.object.View(), object.View()) {
			return e.object
		}
	}
	return object
}

// positionOf returns the first place in byVersion that has at least a version.
func (o *overlay) positionOf(version uint64) int {
	return sort.Search(len(o.byVersion), func(at int) bool {
		return o.byVersion[at].version >= version
	})
}

// sizeOf returns the size of an object, or 0 for nil.
func sizeOf(object *wire.Object) int {
	if object == nil {
		return 0
	}
	return object.Size()
}

const (
	// maxOverlayBytes is reached only if the watch has stopped, or is very far
	// behind the writes of the process.
	maxOverlayBytes = 64 << 20
	// entryBytes is about the memory of an assumption or a tombstone, without an
	// object.
	entryBytes = 256
)

// OverlayIsFull reports whether the assumptions and tombstones exceed their
// bound. Assume does not enforce it, so the caller should then leave further
// writes to the watch.
func (w *Writer) OverlayIsFull() bool {
	s := w.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	o := &s.overlay
	return o.bytes+entryBytes*(len(o.byVersion)+len(o.byAge)) > maxOverlayBytes
}

// DropOverlay forgets all assumptions. Until the next consistent list ends, a
// read may return an older state than an earlier read did.
func (w *Writer) DropOverlay() {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	o := &s.overlay
	*o = overlay{reached: o.reached, listed: o.listed, lists: o.lists}
}

// Assume adds a state that the server has sent, such as the response to a
// write. Reads see it until the store reaches its version. Assume returns false
// if it ignores the state: if the store is as new, or if the version is not an
// integer. It calls the index functions without the store's lock.
func (w *Writer) Assume(object *wire.Object) bool {
	s := w.store

	// This early check saves the copy and the index functions. addAssumption
	// repeats it.
	if !s.isNewer(object.Key(), versionOf(object)) {
		return false
	}

	object = object.Clone()
	e := &assumption{key: object.Key(), object: object, version: versionOf(object)}
	var failures []error
	for _, x := range s.indexes {
		values, err := x.computeValues(nil, object)
		if err != nil {
			failures = append(failures, err)
		}
		e.indexed = append(e.indexed, values)
	}

	return s.addAssumption(e, failures)
}

// AssumeAbsence is like Assume for a key that has no object in the selection at
// a version.
func (w *Writer) AssumeAbsence(k watch.Key, version uint64) bool {
	return w.store.addAssumption(&assumption{key: k.Clone(), version: version}, nil)
}

// isNewer is isNewerLocked for a caller that does not hold mu.
func (s *Store) isNewer(k watch.Key, version uint64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.isNewerLocked(k, version)
}

// isNewerLocked reports whether a state is newer than all that the store knows
// of its key.
func (s *Store) isNewerLocked(k watch.Key, version uint64) bool {
	o := &s.overlay

	// Before the first list, any version may be assumed. If reached is still 0
	// after it, the server's versions are not integers, and the watch could never
	// confirm an assumption.
	canCompare := o.reached > 0 || !o.listed
	if !canCompare || version <= o.reached {
		return false
	}

	if e := o.entries[k]; e != nil && version <= e.version {
		return false
	}
	return version > versionOf(s.recordedObject(k))
}

// addAssumption adds a state, unless the store has received a newer one while the
// index functions were running.
func (s *Store) addAssumption(e *assumption, indexFailures []error) (isAdded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isNewerLocked(e.key, e.version) {
		return false
	}

	e.period = s.period
	e.lists = s.overlay.lists
	s.overlay.add(e)
	s.overlay.limitHistory(e)
	s.countIndexFailures(indexFailures)
	return true
}

// advance implements Writer.Advance. The caller holds mu.
func (s *Store) advance(to wire.Version) (skipped []Skipped) {
	o := &s.overlay
	version := to.Number()

	// If the server was restored from a backup, or its versions are not integers,
	// the watch will never confirm what has been assumed.
	if version < o.reached || version == 0 {
		skipped = o.takeAllUpTo(math.MaxUint64)
		for _, t := range o.tombstones {
			skipped = append(skipped, s.withdrawTombstone(t)...)
		}
		*o = overlay{lists: o.lists}
	}

	s.version = to
	o.listed = true
	o.reached = version
	skipped = append(skipped, o.takeAllUpTo(version)...)

	// A Go map never becomes smaller.
	if len(o.entries) == 0 {
		o.entries = nil
		o.byVersion = nil
	}
	s.pruneTombstones()
	return skipped
}

// versionOf returns 0 for nil, and for a version that is not an integer.
func versionOf(object *wire.Object) uint64 {
	if object == nil {
		return 0
	}
	return object.Version().Number()
}
