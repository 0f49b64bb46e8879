// Package reads records what each key of a controller has read, and finds the
// keys that a change concerns. It is a layer above package controller: see
// contributing/decisions/0025-reads-are-tracked.md.
//
// Suppose that the reconciles of the keys a and b both get the Secret tls, and
// that b also lists the Pods with app=web. That makes two readers, two reads and
// three dependencies:
//
//	a → Get Secret tls
//	b → Get Secret tls
//	b → List Pods app=web
//
// Keys that read the same thing share the read. An event finds a Get by the name
// of its object. It finds Lists by looking up the properties of the old and the
// new object, such as app=web, in an index, and then tests each candidate. So it
// visits no key that it does not concern.
//
// No change is lost, because a reconcile records a read before it looks into a
// store. A later change finds the record, and an earlier one is in the store.
//
// demand.go and fetch.go get the objects of a kind on demand, and retain each
// while a read needs it.
package reads

import (
	"slices"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/watch"
)

// Tracker holds the reads of one controller. It is safe for concurrent use.
type Tracker struct {
	covers func(resourcekey.Key) bool
	kinds  atomic.Int64 // the number of calls of AddKind

	// mu also guards the readers, dependencies and reads, and the changing fields
	// of each Kind.
	mu       sync.Mutex
	resource string                   // the same for all keys; Begin sets it
	readers  resourcekey.Map[*reader] // each is running, or has a dependency
	reads    map[hash]*read           // by id; each has a dependency
	// spare holds empty maps for reuse as reader.seen, at most one for each worker.
	spare []map[hash]seenRead
}

// reader is a key of the controller.
type reader struct {
	key          watch.Key
	dependencies []entry // each on another read
	// seen is nil unless a reconcile runs. Then it holds the read of each
	// dependency, by its id.
	seen map[hash]seenRead
	runs uint64 // the number of reconciles that have begun
}

// entry is a dependency with a copy of its read's id, so that Begin need not
// follow two pointers for it.
type entry struct {
	id hash
	*dependency
}

// seenRead is a read of a key whose reconcile runs.
type seenRead struct {
	*dependency
	renewed bool // this reconcile has made it
}

// dependency says that a key has made a read. It is an element of the list that
// begins at read.first.
type dependency struct {
	reader         *reader
	read           *read
	previous, next *dependency
}

// read is a Get or a List.
type read struct {
	id    hash
	kind  *Kind
	name  string // of a Get: the namespace, a slash and the name
	list  *list  // nil for a Get
	first *dependency
}

// list is the part of a read that only a List has. Its query does not change.
type list struct {
	*Query
	indexEntries []indexEntry
}

// indexEntry is the place of a list under one of its index keys:
// Kind.listIndex[indexKey][position] points to it. So removing a list needs no
// search among the others.
type indexEntry struct {
	read     *read
	indexKey hash
	position int
}

// New returns a tracker. The controller must call EndRun after each reconcile,
// ForgetAll when it loses a Lease, and ForgetPart when a namespace or shard
// leaves its cache. covers reports whether a key is within the namespaces or
// shards that are cached now. It may be nil if ForgetPart is never called.
func New(covers func(resourcekey.Key) bool) *Tracker {
	return &Tracker{covers: covers, reads: map[hash]*read{}}
}

// AddKind adds a kind whose reads are recorded.
func (t *Tracker) AddKind(o KindOptions) *Kind {
	return &Kind{
		tracker:    t,
		options:    o,
		id:         hash(0).with(strconv.FormatInt(t.kinds.Add(1), 10)),
		listIndex:  map[hash][]*indexEntry{},
		indexUsers: map[*Index]int{},
		kept:       map[watch.Key]*kept{},
		retainedBy: map[*read]map[*kept]bool{},
		requests:   map[requestID]*request{},
	}
}

// Run records the reads of one reconcile. It records nothing once that has
// ended, and neither does the zero Run.
type Run struct {
	reader *reader
	number uint64 // reader.runs at its start
}

// isOpen reports whether the reconcile still runs. The caller holds Tracker.mu.
func (r Run) isOpen() bool {
	if r.reader == nil {
		return false
	}

	// seen is set while any reconcile of the key runs. The number tells this one
	// from a later one, because a goroutine may keep a Run beyond its end.
	return r.reader.seen != nil && r.reader.runs == r.number
}

// Record is one read of a Run. It is zero if nothing was recorded.
type Record struct {
	run         Run
	*dependency // the tracker has it while the run is open
}

// Begin starts to record for a key. Its earlier records stay until EndRun.
func (t *Tracker) Begin(k resourcekey.Key) Run {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.resource = k.Resource
	r := t.readers.At(k)
	if r == nil {
		r = &reader{key: k.Key.Clone()}
		t.readers.Set(t.keyOf(r.key), r)
	}
	r.runs++

	// Index the earlier dependencies, so that record can renew them. Only running
	// keys need such a map, so the maps are reused.
	if last := len(t.spare) - 1; last >= 0 {
		r.seen = t.spare[last]
		t.spare = t.spare[:last]
	} else {
		r.seen = map[hash]seenRead{}
	}
	for _, d := range r.dependencies {
		r.seen[d.id] = seenRead{dependency: d.dependency}
	}
	return Run{reader: r, number: r.runs}
}

// record notes that a reconcile makes a read. It calls newRead, under the lock,
// if no key depends on the read yet.
func (t *Tracker) record(run Run, id hash, newRead func() *read) Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !run.isOpen() {
		return Record{}
	}

	r := run.reader
	made := r.seen[id].dependency
	if made == nil {
		if t.reads[id] == nil {
			t.reads[id] = newRead()
		}
		made = r.addDependency(t.reads[id])
	}
	r.seen[id] = seenRead{dependency: made, renewed: true}
	return Record{run: run, dependency: made}
}

// addDependency makes r depend on a read. The caller holds Tracker.mu.
func (r *reader) addDependency(on *read) *dependency {
	d := &dependency{reader: r, read: on, next: on.first}
	if d.next != nil {
		d.next.previous = d
	}
	on.first = d
	r.dependencies = append(r.dependencies, entry{id: on.id, dependency: d})
	return d
}

// ForgetIf removes the records of a key if isGone reports true. No reconcile
// begins meanwhile. isGone may read stores.
func (t *Tracker) ForgetIf(k resourcekey.Key, isGone func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.readers.At(k); r != nil && isGone() {
		t.removeReader(r)
	}
}

// EndRun stops recording for a reconcile. It may be called without Begin. After
// a success, the new reads replace the earlier ones. After a failure the earlier
// ones stay too, because the reconcile may not have got as far as repeating
// them.
func (t *Tracker) EndRun(k resourcekey.Key, hasSucceeded bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.readers.At(k)
	if r == nil {
		return
	}

	if r.seen != nil {
		t.closeRun(r, hasSucceeded)
	}
	if len(r.dependencies) == 0 {
		t.removeReader(r)
	}
}

// closeRun closes the Run of a key. After a success, it removes the
// dependencies that the run did not renew. The caller holds mu.
func (t *Tracker) closeRun(r *reader, hasSucceeded bool) {
	r.dependencies = slices.DeleteFunc(r.dependencies, func(d entry) bool {
		outdated := hasSucceeded && !r.seen[d.id].renewed

		// Empty the map for its reuse, entry by entry. The built-in clear would take
		// time in proportion to the largest run that has ever used the map.
		delete(r.seen, d.id)
		if outdated {
			t.unlink(d.dependency)
		}
		return outdated
	})

	// The slice lives as long as its key, so shrink it if much is unused.
	if used := len(r.dependencies); cap(r.dependencies) > used+used/4 {
		r.dependencies = slices.Clone(r.dependencies)
	}

	t.spare = append(t.spare, r.seen)
	r.seen = nil
}

// removeReader forgets a key and its dependencies, and closes its Run if it has
// one. The caller holds mu.
func (t *Tracker) removeReader(r *reader) {
	for _, d := range r.dependencies {
		t.unlink(d.dependency)
	}
	r.dependencies = nil
	r.seen = nil
	t.readers.Delete(t.keyOf(r.key))
}

// unlink removes a dependency from its read. If it was the last one, the read is
// removed too. The caller holds mu.
func (t *Tracker) unlink(d *dependency) {
	if d.next != nil {
		d.next.previous = d.previous
	}
	if d.previous != nil {
		d.previous.next = d.next
	} else {
		d.read.first = d.next
	}

	if d.read.first == nil {
		delete(t.reads, d.read.id)
		d.read.kind.removeRead(d.read)
	}
}

// ForgetAll removes the records of each key for which matches reports true.
func (t *Tracker) ForgetAll(matches func(resourcekey.Key) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, r := range t.readers.All() {
		if matches(k) {
			t.removeReader(r)
		}
	}
}

// ForgetPart removes the records of a namespace or shard that has left the
// cache, unless it has returned meanwhile.
func (t *Tracker) ForgetPart(p resourcekey.Part) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range t.readers.In(p) {
		if !t.covers(k) {
			t.removeReader(t.readers.At(k))
		}
	}
}

// keyOf returns the controller's key of a name. The caller holds mu.
func (t *Tracker) keyOf(name watch.Key) resourcekey.Key {
	return resourcekey.Key{Resource: t.resource, Key: name}
}

// AllReaders returns the keys that depend on any read, or are being reconciled.
func (t *Tracker) AllReaders() (keys []resourcekey.Key) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k := range t.readers.All() {
		keys = append(keys, k)
	}
	return keys
}
