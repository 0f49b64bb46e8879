package store

import (
	"cmp"
	"math"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// overlay holds object states that the watch has not delivered yet, such as responses to writes. They are called
// assumptions, as in the scheduler's assume cache. Readers see them instead of the records.
//
// Guarded by Store.mu.
type overlay struct {
	reached uint64 // the records have, or are getting, every change up to it; 0: unknown
	listed  bool   // Advance was called; if reached is 0 then, the server's versions are no integers
	lists   uint64 // number of consistent lists that have begun
	// wasDropped is set from DropOverlay until the end of the next list.
	wasDropped bool

	// entries has the newest assumption of each key. An entry is dropped when the records reach its version:
	// they then have that state, or a later one.
	entries map[watch.Key]*assumption
	// byVersion has the entries, the oldest version first. It also has entries that newer ones have replaced.
	byVersion []*assumption
	// bytes is the size of the objects of entries.
	bytes int

	// tombstones has the newest removal of each key, and byAge has them too, the oldest first. The response to a
	// deletion has no version, so nothing says when the records have reached it. But a UID returns only by a restore
	// from a backup, so a tombstone may stay. Beyond maxTombstones, those that the records have passed are dropped.
	tombstones map[watch.Key]*tombstone
	byAge      []*tombstone
}

// assumption is the state of a key at a version.
type assumption struct {
	key     watch.Key
	object  *wire.Object // nil if the key has no object in the selection
	version uint64
	lists   uint64     // overlay.lists at that time
	indexed [][]string // the values of object, by index
	// shown is set if this entry, or one that it has replaced, has an object.
	shown bool
	// undelivered has this state and those that it has replaced, the oldest first, until the watch passes them. It is
	// empty without Options.KeepsUndelivered.
	undelivered []assumedState
	period      uint64 // Store.period at that time
}

// dropEntry removes an entry. It stays in byVersion, which must not keep its objects in memory.
func (s *Store) dropEntry(e *assumption) {
	o := &s.overlay
	s.noteWithdrawn(e.key, o.takeUndelivered(e, math.MaxUint64)...)
	o.bytes -= sizeOf(e.object)
	e.object = nil
	delete(o.entries, e.key)
}

func sizeOf(object *wire.Object) int {
	if object == nil {
		return 0
	}
	return object.Size()
}

const (
	// maxOverlayBytes is reached only if the watch has stopped, or is very far behind the writes of the process.
	maxOverlayBytes = 64 << 20
	// entryBytes is about the memory of an assumption or a tombstone, without an object.
	entryBytes = 256
)

// OverlayIsFull reports whether the assumptions have reached their bound. The caller should then call DropOverlay.
func (w *Writer) OverlayIsFull() bool {
	s := w.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	o := &s.overlay
	return o.bytes+entryBytes*(len(o.byVersion)+len(o.byAge)) > maxOverlayBytes
}

// DropOverlay forgets all assumptions. Until the next consistent list ends, a read may return an older state than an
// earlier read did.
func (w *Writer) DropOverlay() {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	o := &s.overlay
	*o = overlay{reached: o.reached, listed: o.listed, lists: o.lists, wasDropped: true}
}

// tombstone hides an object that is gone, and all earlier objects of its key.
type tombstone struct {
	key     watch.Key
	uid     string
	version uint64 // of a state of the object
	lists   uint64 // overlay.lists at that time
	period  uint64 // Store.period at that time
}

// maxTombstones is enough for an object that leaves a selector and returns, while a watch is late.
const maxTombstones = 1024

func (t *tombstone) hides(object *wire.Object) bool {
	return object != nil && (object.UID() == t.uid || versionOf(object) <= t.version)
}

// Assume adds a state that the server has sent, such as the response to a write. Reads see it until the store
// reaches its version. Assume returns false if it ignores the state: if the store is as new, or if the version
// is not an integer. It calls the index functions without a lock.
func (w *Writer) Assume(object *wire.Object) bool {
	s := w.store
	if !s.isNewer(object.Key(), versionOf(object)) {
		return false
	}
	object = object.Clone()
	e := &assumption{key: object.Key(), object: object, version: versionOf(object), shown: true}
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

// AssumeAbsence is like Assume for a key that has no object in the selection at a version.
func (w *Writer) AssumeAbsence(k watch.Key, version uint64) bool {
	return w.store.addAssumption(&assumption{key: k.Clone(), version: version}, nil)
}

func (s *Store) isNewer(k watch.Key, version uint64) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.isNewerLocked(k, version)
}

// isNewerLocked reports whether a state is newer than all that the store knows of its key.
func (s *Store) isNewerLocked(k watch.Key, version uint64) bool {
	o := &s.overlay
	canCompare := o.reached > 0 || !o.listed
	if !canCompare || version <= o.reached {
		return false
	}
	if e := o.entries[k]; e != nil && version <= e.version {
		return false
	}
	return version > versionOf(s.recordedObject(k))
}

func (s *Store) addAssumption(e *assumption, indexFailures []error) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.isNewerLocked(e.key, e.version) {
		return false
	}
	o := &s.overlay
	if o.entries == nil {
		o.entries = map[watch.Key]*assumption{}
	}
	if replaced := o.entries[e.key]; replaced != nil {
		e.shown = e.shown || replaced.shown
		e.undelivered = replaced.undelivered
		replaced.undelivered = nil
		s.dropEntry(replaced)
	}
	o.bytes += sizeOf(e.object)
	if s.keepsUndelivered {
		e.undelivered = append(e.undelivered, assumedState{e.version, e.object})
		o.bytes += sizeOf(e.object)
	}
	e.period = s.period
	e.lists = o.lists
	o.entries[e.key] = e
	at, _ := slices.BinarySearchFunc(o.byVersion, e.version+1, func(e *assumption, version uint64) int { return cmp.Compare(e.version, version) })
	o.byVersion = slices.Insert(o.byVersion, at, e)
	s.countIndexFailures(indexFailures)
	return true
}

// AssumeRemoval hides an object that the server has removed. version is that of any of its states. AssumeRemoval
// does nothing if the version is 0, or the UID is "".
func (w *Writer) AssumeRemoval(k watch.Key, uid string, version uint64) {
	t := &tombstone{key: k.Clone(), uid: strings.Clone(uid), version: version}
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	o := &s.overlay
	if t.version == 0 || t.uid == "" {
		return
	}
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
	s.pruneTombstones()
}

// pruneTombstones drops the oldest tombstones beyond maxTombstones, if they are no longer needed. The caller holds mu.
func (s *Store) pruneTombstones() {
	o := &s.overlay
	for len(o.byAge) > maxTombstones {
		t := o.byAge[0]
		if o.tombstones[t.key] == t {
			if s.version.Number() < t.version || t.hides(s.newestObject(t.key)) {
				return
			}
			delete(o.tombstones, t.key)
		}
		o.byAge[0] = nil
		o.byAge = o.byAge[1:]
	}
}

// AnnounceVersion announces a change at a version. From now on Assume ignores states up to it. Advance
// follows when the store has the change.
func (w *Writer) AnnounceVersion(version wire.Version) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	s.overlay.reached = max(s.overlay.reached, version.Number())
}

// ShowsUndelivered reports whether readers may have seen a state that the watch has not delivered.
func (w *Writer) ShowsUndelivered() bool {
	s := w.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, e := range s.overlay.entries {
		if e.shown {
			return true
		}
	}
	return s.overlay.wasDropped
}

// IsRemoved reports whether an object of the running list is known to be removed. Either the list is old, or the
// server was restored from a backup. A removal during a consistent list does not count.
func (w *Writer) IsRemoved(object *wire.Object) bool {
	s := w.store
	s.mu.RLock()
	defer s.mu.RUnlock()
	t := s.overlay.tombstones[object.Key()]
	if t == nil || !t.hides(object) {
		return false
	}
	return !w.consistent || t.lists < s.overlay.lists
}

// pruneOverlayAfterList handles the end of a list. A consistent list includes all that was assumed before it began.
// If it contradicts that, the server was restored from a backup, and the list is right.
func (w *Writer) pruneOverlayAfterList(version uint64) {
	s := w.store
	s.mu.Lock()
	defer s.mu.Unlock()
	o := &s.overlay
	o.reached = max(o.reached, version)
	o.wasDropped = false
	if !w.consistent {
		return
	}
	for _, e := range o.entries {
		if e.lists < o.lists && e.version > version {
			s.dropEntry(e)
		}
	}
	for k, t := range o.tombstones {
		r := s.records[k]
		isListed := r != nil && r.round == w.round
		if t.lists < o.lists && (isListed || t.version > version) {
			s.withdrawTombstone(t)
		}
	}
}

// pruneOverlay drops the assumptions up to version, which the watch has reached. The caller holds mu.
func (s *Store) pruneOverlay(version uint64) {
	o := &s.overlay
	if version < o.reached || version == 0 { // the server was restored from a backup, or has no usable versions
		for _, e := range o.entries {
			s.dropEntry(e)
		}
		*o = overlay{lists: o.lists}
	}
	o.listed = true
	o.reached = version
	for len(o.byVersion) > 0 && o.byVersion[0].version <= version {
		if e := o.byVersion[0]; o.entries[e.key] == e {
			s.dropEntry(e)
		}
		o.byVersion[0] = nil
		o.byVersion = o.byVersion[1:]
	}
	if len(o.entries) == 0 { // a Go map never becomes smaller
		o.entries = nil
		o.byVersion = nil
	}
	s.pruneTombstones()
}

func (s *Store) recordedObject(k watch.Key) *wire.Object {
	if r := s.records[k]; r != nil {
		return r.object
	}
	return nil
}

// newestObject returns the newer one of the record and the assumption of a key, or nil.
func (s *Store) newestObject(k watch.Key) *wire.Object {
	recorded := s.recordedObject(k)
	if e := s.overlay.entries[k]; e != nil && e.version > versionOf(recorded) {
		return e.object
	}
	return recorded
}

// visibleObject returns the version that readers see, or nil.
func (s *Store) visibleObject(k watch.Key) *wire.Object {
	object := s.newestObject(k)
	if t := s.overlay.tombstones[k]; t != nil && t.hides(object) {
		return nil
	}
	return object
}

// isOverlaid reports whether readers see something else than the record.
func (s *Store) isOverlaid(r *record) bool {
	if len(s.overlay.entries)+len(s.overlay.tombstones) == 0 { // a list of all then needs no look at the objects
		return false
	}
	k := r.object.Key()
	mayDiffer := s.overlay.entries[k] != nil || s.overlay.tombstones[k] != nil
	return mayDiffer && s.visibleObject(k) != r.object
}

// visibleAssumptions iterates over the assumed objects that readers see.
func (s *Store) visibleAssumptions(yield func(*assumption) bool) {
	for k, e := range s.overlay.entries {
		isVisible := e.object != nil && s.visibleObject(k) == e.object
		if isVisible && !yield(e) {
			return
		}
	}
}

// visibleCount returns the number of objects that readers see.
func (s *Store) visibleCount() int {
	n := len(s.records)
	count := func(k watch.Key) {
		if s.records[k] != nil {
			n--
		}
		if s.visibleObject(k) != nil {
			n++
		}
	}
	for k := range s.overlay.entries {
		count(k)
	}
	for k := range s.overlay.tombstones {
		if s.overlay.entries[k] == nil {
			count(k)
		}
	}
	return n
}

// versionOf returns 0 for nil, and for a version that is not an integer.
func versionOf(object *wire.Object) uint64 {
	if object == nil {
		return 0
	}
	return object.Version().Number()
}
