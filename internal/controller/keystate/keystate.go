// Package keystate holds what a controller knows about each key, beyond the
// key's place in the work queue.
//
// A Table has one record for each key that needs one. All facts about a key are
// in that record, so forgetting the key resets them together, and a record in
// which no fact is left disappears. The table has no goroutine, lock or clock:
// its owner serializes the calls, passes in the time, and acts on the results.
package keystate

import (
	"maps"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/workqueue"
)

// Key identifies an object of any kind.
type Key = resourcekey.Key

// Table holds the records of one controller's keys. R identifies a reconcile,
// and S a cache that reconciles read. A Table is not safe for concurrent use.
type Table[R, S comparable] struct {
	// records contains no idle record. Only update changes it.
	records map[Key]*record[R, S]

	// These two are indexes of records.
	withoutObject resourcekey.Map[struct{}] // the keys that are unfinished or dropped
	waiters       map[Channel]map[Key]workqueue.AddOptions

	// parked lists the keys that had no object when they were parked, the oldest
	// first. Some may have been woken, finished or forgotten since. But if a listed
	// key is unfinished, then its last reconcile is the one that has parked it.
	parked []Key
	// parkedLimit limits parked. Only tests change it.
	parkedLimit struct{ keys, bytes int }

	// ended counts the reconciles that have ended. recent holds that count at the
	// end of each key's last reconcile, or notEnded: see RunningAndRecent.
	ended  Mark
	recent map[Key]Mark
}

// record is the state of one key.
type record[R, S comparable] struct {
	// run is set from Begin until End. It is the only field that Forget keeps.
	run *run[R]

	// channels lists what the key waits for. The key is in Table.waiters for each.
	channels []Channel
	// expected holds the events that the next reconcile must see.
	expected map[object[S]]Expectation[S]

	// refusedSince is set if the last reconcile could not read something because
	// the cache did not show a write yet. If that has happened to several
	// reconciles in a row, it is the end of the first one.
	refusedSince time.Time
	// waits counts the last reconciles in a row whose outcome was Waiting, and
	// lastWait is the end of the last one.
	waits    int
	lastWait time.Time

	// When a namespace enters or leaves the caches, the controller finds its keys
	// through the objects in the stores. The next two fields mark keys that have no
	// object, and so cannot be found that way.

	// isUnfinished says that the last reconcile has failed, has to wait, or has
	// asked to be repeated, and that the key had no object then.
	isUnfinished bool
	// isDropped says that the object has left the store without being deleted,
	// although its namespace is still watched.
	isDropped bool

	// isWoken says that another reconcile has been requested since the last one
	// began. It means nothing unless the key is running or unfinished.
	isWoken bool
}

// isIdle reports whether a record says no more than its absence would.
func (r *record[R, S]) isIdle() bool {
	isWaiting := len(r.channels) > 0 || r.waits > 0
	mustSeeWrites := len(r.expected) > 0 || !r.refusedSince.IsZero()
	return r.run == nil && !isWaiting && !mustSeeWrites && !r.lacksObject()
}

func (r *record[R, S]) lacksObject() bool { return r.isUnfinished || r.isDropped }

// New returns an empty table.
func New[R, S comparable]() *Table[R, S] {
	t := &Table[R, S]{
		records: map[Key]*record[R, S]{},
		waiters: map[Channel]map[Key]workqueue.AddOptions{},
		recent:  map[Key]Mark{},
	}
	t.parkedLimit.keys = maxParked
	t.parkedLimit.bytes = maxParkedBytes
	return t
}

// update calls change with the record of a key, which it creates if necessary.
// It drops a record that is idle afterwards.
func (t *Table[R, S]) update(k Key, change func(*record[R, S])) {
	r := t.records[k]
	if r == nil {
		r = &record[R, S]{}
	}
	lackedObject := r.lacksObject()
	change(r)

	if r.lacksObject() {
		t.withoutObject.Set(k, struct{}{})
	} else if lackedObject {
		t.withoutObject.Delete(k)
	}

	// The assignment also replaces the map's copy of the key, whose strings may
	// keep an old version of the object alive.
	if r.isIdle() {
		delete(t.records, k)
	} else {
		t.records[k] = r
	}
}

// get returns a copy of the record of a key, or the idle record.
func (t *Table[R, S]) get(k Key) record[R, S] {
	if r := t.records[k]; r != nil {
		return *r
	}
	return record[R, S]{}
}

// Keys returns the keys that have a record, in no particular order.
func (t *Table[R, S]) Keys() []Key { return slices.Collect(maps.Keys(t.records)) }

// Forget drops all that is known about a key, except that it is running.
func (t *Table[R, S]) Forget(k Key) {
	t.update(k, func(r *record[R, S]) {
		t.stopWaiting(k, r)
		*r = record[R, S]{run: r.run}
	})
}
