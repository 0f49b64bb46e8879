package store

import (
	"math"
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
	isSameState func(a, b *wire.Object) bool // see Options; it never changes

	// reached is the version up to which the records have every change, or 0 if
	// that is unknown. It is Store.version as a number, except that
	// Writer.DeleteAt raises it early.
	reached uint64
	// hasAdvanced is set by Store.advance, which first runs at the end of the
	// first list. If reached is still 0 then, the server's versions are not
	// integers.
	hasAdvanced bool
	// lists counts the lists that have begun. Each assumption and tombstone notes
	// this count. If its count is lower than the current one, its write came before
	// the newest list. If that list is consistent, it must include the write.
	lists uint64

	// forgotten is the highest version that limitHistory has dropped, or 0.
	forgotten uint64

	// entries holds the newest assumption of each key. An entry is dropped when the
	// records reach its version: they then have that state, or a later one.
	entries map[watch.Key]*assumption
	// byVersion holds the entries and their older states, the lowest version first.
	byVersion []*assumption
	// byValue holds each entry under all the values in its field indexed.
	byValue assumptionIndex
	// bytes is the size of the objects in byVersion.
	bytes int

	// tombstones holds the newest deletion of each key: see tombstone. The
	// response to a deletion has no version, so nothing says when the records
	// have reached it and the tombstone can go. Keeping it is harmless, because a
	// UID returns only by a restore from a backup. See pruneTombstones for the
	// limit.
	tombstones map[watch.Key]*tombstone

	// byAge holds the tombstones in the order in which they were added. It may
	// also hold some that have since been replaced or withdrawn.
	byAge []*tombstone
}

// assumption is the state of a key at a version, as the server has reported it
// ahead of the watch.
type assumption struct {
	key     watch.Key
	object  *wire.Object // nil if the key has no object in the selection
	version uint64
	lists   uint64 // overlay.lists when it was added
	period  uint64 // Store.period when it was added

	// older and newer link the assumptions of one key. Readers see only the
	// newest. The others are kept for the handlers, in case the watch skips them.
	older, newer *assumption
	// indexed holds the values of object in each index, in the order of
	// Store.indexes. Only readers need them, so it is nil once newer is set.
	indexed [][]string
}

// add makes an assumption the newest of its key.
func (o *overlay) add(a *assumption) {
	if o.entries == nil {
		o.entries = map[watch.Key]*assumption{}
		o.byValue = assumptionIndex{}
	}
	if replaced := o.entries[a.key]; replaced != nil {
		a.older = replaced
		replaced.newer = a
		o.byValue.remove(replaced)
		replaced.indexed = nil
	}

	o.entries[a.key] = a
	o.byValue.add(a)
	o.byVersion = slices.Insert(o.byVersion, o.positionOf(a.version+1), a)
	o.bytes += sizeOf(a.object)

	// Writes to an object that does not match the informer's selector are assumed
	// as absences. No event confirms them, so they would pile up. Two absences in
	// a row mean the same to handlers as one, so keep only the newer.
	repeatsAbsence := a.object == nil && a.older != nil && a.older.object == nil
	if repeatsAbsence {
		o.remove(a.older)
	}
}

// remove unlinks an assumption from the overlay. The newest assumption of a key
// may be removed only after the older ones, because they are reached through
// it.
func (o *overlay) remove(a *assumption) {
	if a.older != nil {
		a.older.newer = a.newer
	}
	if a.newer != nil {
		a.newer.older = a.older
	} else {
		delete(o.entries, a.key)
		o.byValue.remove(a)
	}
	o.bytes -= sizeOf(a.object)

	// A watch confirms assumptions in the order of their versions, so removing
	// the first one must not move all the others.
	at := o.positionOf(a.version)
	at += slices.Index(o.byVersion[at:], a)
	if at == 0 {
		o.byVersion[0] = nil
		o.byVersion = o.byVersion[1:]
	} else {
		o.byVersion = slices.Delete(o.byVersion, at, at+1)
	}
}

// reuse returns the assumed object that equals object, which comes from the
// watch, or object itself if there is none. The caller stores the result.
//
// Readers may already hold the decoded value of the assumed object, and expect
// one version to have one pointer. The choice is made under Store.mu and not in
// Prepare, because the response to a write and its event often arrive at the
// same time.
func (o *overlay) reuse(object *wire.Object) *wire.Object {
	for a := o.entries[object.Key()]; a != nil; a = a.older {
		// Records hold only compacted objects (see wire.Compactor). Assume does not
		// compact its copy, so that qualifies only if it was compact to begin with.
		canBeStored := a.object != nil && a.object.IsCompact()
		if !canBeStored {
			continue
		}
		if o.isSameState(a.object, object) {
			return a.object
		}
	}
	return object
}

// positionOf returns the index of the first element of byVersion whose version
// is at least version, or len(byVersion) if there is none.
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
	// maxOverlayBytes is the bound of OverlayIsFull. It is reached only if the
	// watch has stopped, or is very far behind the writes of the process.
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

// DropOverlay forgets all assumptions and tombstones. Until the next consistent
// list ends, a read may return an older state than an earlier read did.
func (w *Writer) DropOverlay() {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	o := &s.overlay
	*o = overlay{reached: o.reached, hasAdvanced: o.hasAdvanced, lists: o.lists}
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
	a := &assumption{key: object.Key(), object: object, version: versionOf(object)}
	var failures []error

	// s.indexes is read without the lock, because AddIndex and RemoveIndex must
	// not run at the same time as Assume.
	for _, x := range s.indexes {
		values, err := x.computeValues(nil, object)
		if err != nil {
			failures = append(failures, err)
		}
		a.indexed = append(a.indexed, values)
	}

	return s.addAssumption(a, failures)
}

// AssumeAbsence is like Assume, but records that a key had no object at a
// version. The object may have been deleted, or may no longer match the
// informer's selector.
func (w *Writer) AssumeAbsence(k watch.Key, version uint64) bool {
	return w.store.addAssumption(&assumption{key: k.Clone(), version: version}, nil)
}

// isNewer is isNewerLocked for a caller that does not hold mu.
func (s *Store) isNewer(k watch.Key, version uint64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.isNewerLocked(k, version)
}

// isNewerLocked reports whether version is newer than all that the store knows
// of a key: the version that the watch has reached, the key's assumptions, and
// its record. The caller holds mu.
func (s *Store) isNewerLocked(k watch.Key, version uint64) bool {
	o := &s.overlay

	// Before the first list, any version may be assumed. If reached is still 0
	// after it, the server's versions are not integers, and the watch could never
	// confirm an assumption.
	canCompare := o.reached > 0 || !o.hasAdvanced
	if !canCompare || version <= o.reached {
		return false
	}

	if a := o.entries[k]; a != nil && version <= a.version {
		return false
	}
	return version > versionOf(s.recordedObject(k))
}

// addAssumption adds a state if it is newer than what the store knows of its
// key. That is checked under the lock, because the store may have received a
// newer state while Assume was calling the index functions.
func (s *Store) addAssumption(a *assumption, indexFailures []error) (isAdded bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isNewerLocked(a.key, a.version) {
		return false
	}

	a.period = s.period
	a.lists = s.overlay.lists
	s.overlay.add(a)
	s.markOverlaid(a.key)
	s.overlay.limitHistory(a)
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
	o.hasAdvanced = true
	o.reached = version
	skipped = append(skipped, o.takeAllUpTo(version)...)

	// A Go map never becomes smaller.
	if len(o.entries) == 0 {
		o.entries = nil
		o.byVersion = nil
		o.byValue = nil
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
