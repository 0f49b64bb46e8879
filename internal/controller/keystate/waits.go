package keystate

import (
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// A Channel is closed when a cache can answer a read. The table only compares
// channels, and never receives from one.
type Channel = <-chan struct{}

// AddWait makes a key wait for a channel, until EndWait returns the key, or the
// key begins to run or is forgotten. isNew is true for the first call with a
// channel, and again after its EndWait. The caller must then see to it that
// EndWait is called when the channel is closed.
func (t *Table[R, S]) AddWait(k Key, done Channel, o workqueue.AddOptions) (isNew bool) {
	isNew = t.waiters[done] == nil
	if isNew {
		t.waiters[done] = map[Key]workqueue.AddOptions{}
	}
	t.waiters[done][k] = o
	t.update(k, func(r *record[R, S]) { r.channels = append(r.channels, done) })
	return isNew
}

// EndWait returns the keys that wait for a channel, with the options for queueing
// them. They stop waiting for their other channels too, because their next reconciles
// repeat all reads.
func (t *Table[R, S]) EndWait(done Channel) map[Key]workqueue.AddOptions {
	waiters := t.waiters[done]
	delete(t.waiters, done)
	for k := range waiters {
		t.update(k, func(r *record[R, S]) { t.stopWaiting(k, r) })
	}
	return waiters
}

// stopWaiting removes a key from the waiters of its channels. A channel without
// waiters stays, because the caller of AddWait still watches it.
func (t *Table[R, S]) stopWaiting(k Key, r *record[R, S]) {
	for _, done := range r.channels {
		delete(t.waiters[done], k)
	}
	r.channels = nil
}

// An Expectation is an event that a reconcile must see in a cache other than the
// one that has delivered it.
type Expectation[S comparable] struct {
	Cache S
	Write informer.PendingWrite
	// MinVersion is the lowest resourceVersion that is not older than the event.
	MinVersion uint64
}

// object identifies an object in one cache.
type object[S comparable] struct {
	cache S
	key   watch.Key
}

// Expect records an event for the next reconcile of a key, unless a newer event of
// the same object and cache is recorded. Events can come out of order, because each
// cache has its own handler: a slow one may report version 6 after another has
// reported version 7.
func (t *Table[R, S]) Expect(k Key, e Expectation[S]) {
	t.update(k, func(r *record[R, S]) {
		if r.expected == nil {
			r.expected = map[object[S]]Expectation[S]{}
		}
		o := object[S]{cache: e.Cache, key: e.Write.Key}
		if e.MinVersion >= r.expected[o].MinVersion {
			r.expected[o] = e
		}
	})
}
