// Package reads records what the reconciles of each key have read, and finds
// the keys that a change concerns. That is how hark.Reads requeues a key
// without a mapping function: see
// contributing/decisions/0025-reads-are-tracked.md.
//
// Two sorts of keys occur in this package. A "key" or "reader" is a key in the
// controller's queue. A "name" is the namespace and name of an object that is
// read.
//
// Suppose that the reconciles of the keys a and b both get the Secret tls, and
// that b also lists the Pods with app=web. That makes two readers, two reads and
// three dependencies:
//
//	a → Get Secret tls
//	b → Get Secret tls
//	b → List Pods app=web
//
// Keys that read the same thing share the read. An event finds a Get by the
// name of its object. It finds Lists by looking up the properties of the old
// and the new object, such as app=web, in an index, and then tests each
// candidate. So the cost of an event does not grow with the keys that it does
// not concern, unless their queries require no particular value: see query.go.
//
// No change is lost, because a reconcile records a read before it looks into a
// store. A later change finds the record, and an earlier one is in the store.
//
// The records have a second use. For a kind that is watched "on demand", the
// informer knows only which objects exist. demand.go and fetch.go fetch the
// content of these objects, and keep it for as long as a read needs it.
package reads

import (
	"math/rand/v2"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/watch"
)

// Tracker holds the reads of one controller. It is safe for concurrent use.
type Tracker struct {
	covers func(resourcekey.Key) bool // see New

	// mu guards the fields below, each reader, dependency and read that they lead
	// to, and the changing fields of each Kind.
	mu sync.Mutex

	// resource is the Resource of the controller's keys. It is the same for all of
	// them, so the readers do not store it. Begin sets it.
	resource string

	// readers holds each key that is being reconciled or has a dependency.
	readers resourcekey.Map[*reader]

	// reads holds each read on which at least one key depends, by its id.
	reads map[hash]*read

	// spareMaps holds empty maps for reuse as reader.seen. It never has more of
	// them than reconciles have run at the same time.
	spareMaps []map[hash]seenRead
}

// reader is a key of the controller, with the reads that it depends on.
type reader struct {
	key watch.Key

	// dependencies has one element for each read on which the key depends.
	dependencies []dependencyRef

	// fromSuccess is the number of reads that the last successful reconcile has
	// made. They are the first elements of dependencies, because later reads are
	// appended, and removals keep the order.
	fromSuccess int

	// seen is nil unless a reconcile of the key is running. Then it holds all of
	// dependencies by the id of their read, so that record finds a repeated read
	// without a search.
	seen map[hash]seenRead

	// runs counts the calls of Begin for this reader.
	runs uint64
}

// dependencyRef is a dependency with a copy of its read's id, so that Begin need
// not follow two pointers for it.
type dependencyRef struct {
	id hash
	*dependency
}

// seenRead is a dependency of a key whose reconcile is running.
type seenRead struct {
	*dependency

	// renewed is set if the running reconcile has made the read. Otherwise the
	// dependency is left from an earlier reconcile.
	renewed bool
}

// dependency says that a key has made a read. The dependencies of one read form
// a doubly linked list, which begins at read.first.
type dependency struct {
	reader         *reader
	read           *read
	previous, next *dependency
}

// read is a Get or a List, shared by all keys that have made it. Only first,
// list.mostRetained and the positions in list.indexEntries change after it is
// created, so the rest may be read without the lock.
type read struct {
	id    hash // from Kind.objectID or Query.id
	kind  *Kind
	name  string      // of a Get: the namespace, a slash and the name
	list  *list       // nil for a Get
	first *dependency // nil once the read has been removed from Tracker.reads
}

// list is the part of a read that only a List has. Its query does not change.
type list struct {
	*Query
	querySize    int // the result of Query.size
	indexEntries []indexEntry

	// mostRetained is the largest number of objects that the List has retained at
	// the same time, if its kind is read on demand. Its map in Kind.retainedBy
	// stays that large. Tracker.mu guards it.
	mostRetained int
}

// size estimates the bytes that a read takes. It leaves out the content of objects
// on demand, which is stored once however many reads need it. The caller holds
// Tracker.mu.
func (r *read) size() int {
	const (
		perRead     = 200 // with its dependency, and its entries in the tracker's maps
		perRetained = 64  // for the link to an object, and the link back
	)
	if r.list == nil {
		return perRead + len(r.name)
	}
	return perRead + r.list.querySize + perRetained*r.list.mostRetained
}

// indexEntry is the place of a list in Kind.listIndex, under one of its index
// keys. Removing a list needs no search among the others, because
// Kind.listIndex[indexKey][position] always points to this entry.
type indexEntry struct {
	read     *read
	indexKey hash
	position int
}

// New returns an empty tracker. To keep it from growing, the controller must
// call EndRun after each reconcile, ForgetIf when the object of a key may be
// gone, ForgetAll when it loses a Lease, and ForgetPart when it stops caching a
// namespace or a shard (a group of namespaces with its own Lease).
//
// covers reports whether the controller caches the object of a key now. It is
// called under the tracker's lock. It may be nil if ForgetPart is never called.
func New(covers func(resourcekey.Key) bool) *Tracker {
	return &Tracker{covers: covers, reads: map[hash]*read{}}
}

// AddKind adds a kind whose reads are recorded.
func (t *Tracker) AddKind(o KindOptions) *Kind {
	return &Kind{
		tracker:    t,
		options:    o,
		id:         hash(rand.Uint64()),
		listIndex:  map[hash][]*indexEntry{},
		indexUsers: map[*Index]int{},
		kept:       map[watch.Key]*keptContent{},
		retainedBy: map[*read]map[*keptContent]bool{},
		requests:   map[requestID]*request{},
	}
}

// Run is the handle through which one reconcile records its reads. It is "open"
// from Begin until EndRun, or until its key is forgotten. A Run that is not
// open records nothing, and the zero Run is never open.
type Run struct {
	reader *reader
	number uint64 // reader.runs at its start
}

// isOpen reports whether the Run still records reads. The caller holds
// Tracker.mu.
func (r Run) isOpen() bool {
	if r.reader == nil {
		return false
	}

	// seen is set while any reconcile of the key runs. The number tells this one
	// from a later one, because a goroutine may keep a Run beyond its end.
	return r.reader.seen != nil && r.reader.runs == r.number
}

// Record is one read of a Run. The reconcile passes it to Kind.Complete, so
// that fetched objects are kept for that read. It is zero if nothing was
// recorded.
type Record struct {
	run         Run
	*dependency // may have been removed once run is no longer open
}

// Begin opens the Run for a reconcile of a key. The key's earlier dependencies
// stay in force at least until EndRun.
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
	if last := len(t.spareMaps) - 1; last >= 0 {
		r.seen = t.spareMaps[last]
		t.spareMaps = t.spareMaps[:last]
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
	r.dependencies = append(r.dependencies, dependencyRef{id: on.id, dependency: d})
	return d
}

// ForgetIf removes the dependencies of a key if isGone reports true. isGone is
// called under the tracker's lock, so that no reconcile of the key can begin
// between the check and the removal. It may read an informer's store, but must
// not call the tracker.
func (t *Tracker) ForgetIf(k resourcekey.Key, isGone func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.readers.At(k); r != nil && isGone() {
		t.removeReader(r)
	}
}

// maxEarlierFailureBytes limits the reads that only the earlier failures of a key
// have made. Without a limit, they would pile up for as long as the key fails and
// its object keeps naming other things to read. It is enough for about 4,000 Gets.
const maxEarlierFailureBytes = 1 << 20

// DroppedMessage and DroppedHint are for the log, if EndRun has dropped reads.
const (
	DroppedMessage = "a key keeps failing and reading new things, so the reads of its earlier failures no longer wake it"
	DroppedHint    = "fix the cause of the failures; if the key is not retried, change its object to run it again"
)

// EndRun closes the Run of a key, if Begin has opened one. After a success, the
// new reads replace all earlier ones. After a failure, the earlier ones stay too,
// because the reconcile may not have got as far as repeating them.
//
// The exception is the reads that only earlier failures have made. Once these
// exceed maxEarlierFailureBytes, EndRun drops them all and returns true, which the
// caller should log.
func (t *Tracker) EndRun(k resourcekey.Key, hasSucceeded bool) (hasDropped bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.readers.At(k)
	if r == nil {
		return false
	}

	switch {
	case r.seen == nil:
		// No Run is open.
	case hasSucceeded:
		t.closeRun(r, 0)
		r.fromSuccess = len(r.dependencies)
	case r.earlierFailureBytes() > maxEarlierFailureBytes:
		t.closeRun(r, r.fromSuccess)
		hasDropped = true
	default:
		t.closeRun(r, len(r.dependencies))
	}

	if len(r.dependencies) == 0 {
		t.removeReader(r)
	}
	return hasDropped
}

// earlierFailureBytes returns the size of the reads that neither the last success
// nor the running reconcile has made. The caller holds Tracker.mu.
func (r *reader) earlierFailureBytes() (total int) {
	for _, d := range r.dependencies[r.fromSuccess:] {
		if !r.seen[d.id].renewed {
			total += d.read.size()
		}
	}
	return total
}

// closeRun closes the Run of a key. It keeps the first keepFirst dependencies and
// those that the Run has made, and removes the others. The caller holds mu.
func (t *Tracker) closeRun(r *reader, keepFirst int) {
	kept := r.dependencies[:0]
	for i, d := range r.dependencies {
		if i < keepFirst || r.seen[d.id].renewed {
			kept = append(kept, d)
		} else {
			t.unlink(d.dependency)
		}

		// Empty the map for its reuse, entry by entry. The built-in clear would take
		// time in proportion to the largest run that has ever used the map.
		delete(r.seen, d.id)
	}

	// The rest of the array must not keep the removed reads in memory.
	clear(r.dependencies[len(kept):])
	r.dependencies = kept

	// The slice lives as long as its key, so shrink it if much is unused.
	if used := len(r.dependencies); cap(r.dependencies) > used+used/4 {
		r.dependencies = slices.Clone(r.dependencies)
	}

	t.spareMaps = append(t.spareMaps, r.seen)
	r.seen = nil
}

// removeReader forgets a key and its dependencies, and closes its Run if it has
// one. The caller holds mu.
func (t *Tracker) removeReader(r *reader) {
	for _, d := range r.dependencies {
		t.unlink(d.dependency)
	}
	r.dependencies = nil
	r.fromSuccess = 0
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

// ForgetAll removes the dependencies of each key for which matches reports
// true. matches is called under the tracker's lock.
func (t *Tracker) ForgetAll(matches func(resourcekey.Key) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, r := range t.readers.All() {
		if matches(k) {
			t.removeReader(r)
		}
	}
}

// ForgetPart removes the dependencies of the keys in a namespace or shard that
// the controller has stopped caching. It spares the keys that are cached again
// by now, because their dependencies may be from new reconciles.
func (t *Tracker) ForgetPart(p resourcekey.Part) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, k := range t.readers.In(p) {
		if !t.covers(k) {
			t.removeReader(t.readers.At(k))
		}
	}
}

// keyOf adds the controller's resource to a key. The caller holds mu.
func (t *Tracker) keyOf(key watch.Key) resourcekey.Key {
	return resourcekey.Key{Resource: t.resource, Key: key}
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
