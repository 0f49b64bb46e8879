package controller

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/controller/keystate"
	"github.com/gocampus/hark/internal/controller/report"
	"github.com/gocampus/hark/internal/workqueue"
)

// scheduler decides when each key runs. It owns the work queue, the table of the
// keys' states, and the terms, whose gates keys have to pass.
//
//   - enqueue.go is the way into the queue.
//   - running.go records the beginning and the end of each reconcile.
//   - waits.go queues a key when a cache can answer its read.
//   - term.go and finish.go hold the state of a term.
type scheduler struct {
	options  *Options
	sources  *sourceSet
	reporter *report.Reporter
	queue    *workqueue.Queue[Key]
	pool     *workqueue.Pool[Key]

	hasRecent chan struct{}  // signaled when a reconcile has ended
	waiting   sync.WaitGroup // the goroutines of addWait

	// mu guards the fields below, and the state of each Term. Under it the scheduler
	// takes only the locks of the queue, the pool, the reporter, the sources, a
	// scope, and the Elector. None of them calls back.
	mu          sync.Mutex
	keys        *keystate.Table[*Reconcile, *addedSource]
	terms       []*Term     // by shard; nil while this process stands by
	termChanged []time.Time // by shard; when its term was last set or cleared
	// unfinished holds the keys that have left the queue without a reconcile, because
	// their term was closing, each with the number of its failed tries. It serves
	// only observers, and is emptied when the keys pass to another process.
	unfinished map[Key]int
	// waitsEnd is closed when Run no longer needs the goroutines of addWait. It is nil
	// before and after Run.
	waitsEnd <-chan struct{}
}

func newScheduler(
	o *Options, sources *sourceSet, reporter *report.Reporter, pool *workqueue.Pool[Key], shards int,
) *scheduler {
	return &scheduler{
		options:     o,
		sources:     sources,
		reporter:    reporter,
		queue:       pool.Queue(),
		pool:        pool,
		hasRecent:   make(chan struct{}, 1),
		keys:        keystate.New[*Reconcile, *addedSource](),
		terms:       make([]*Term, shards),
		termChanged: make([]time.Time, shards),
		unfinished:  map[Key]int{},
	}
}

// Forget makes a key idle: it cancels a requested reconcile or retry, and drops
// the key's failures and what it waits for. A running reconcile goes on.
func (s *scheduler) Forget(k Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.forgetLocked(k)
}

// forgetLocked is Forget for a caller that holds mu.
func (s *scheduler) forgetLocked(k Key) {
	if t := s.termOf(k); t != nil {
		delete(t.deferred, k)
	}
	delete(s.unfinished, k)
	s.keys.Forget(k)
	s.queue.Remove(k)
	s.reporter.Forget(k)
}

// ResetTries makes a running reconcile the first try of its key, and resets the
// key's backoff. A layer calls it when the key moves on to different work, such
// as the finalizer's cleanup after a deletion.
func (s *scheduler) ResetTries(r *Reconcile) {
	s.queue.Forget(r.Key)
	r.Tries = 1
}

// forgetAll forgets the keys for which matches returns true.
func (s *scheduler) forgetAll(matches func(Key) bool) {
	s.mu.Lock()
	keys := slices.AppendSeq(s.keys.Keys(), maps.Keys(s.unfinished))
	s.mu.Unlock()

	queue := s.queue.Snapshot()
	for _, entry := range slices.Concat(queue.Queued, queue.Delayed, queue.Processing) {
		keys = append(keys, entry.Item)
	}
	for _, attempt := range s.pool.Parked() {
		keys = append(keys, attempt.Item)
	}

	for _, k := range keys {
		if matches(k) {
			s.Forget(k)
		}
	}
	s.reporter.ForgetAll(matches)
}

// ForgetIfOutside calls Forget unless the controller covers the key. A primary
// source without a Map has no event handler here, so its owner must call
// ForgetIfOutside for each object that leaves the scope.
func (s *scheduler) ForgetIfOutside(k Key) {
	// Check and forget under one lock. Otherwise the part could enter the scope
	// again in between, and its key would be queued and then wrongly forgotten.
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.sources.Covers(k) {
		s.forgetLocked(k)
	}
}

// markDroppedOrForget is like ForgetIfOutside, but marks a key that is covered as
// dropped: see mapper.handleDroppedObject.
func (s *scheduler) markDroppedOrForget(k Key) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sources.Covers(k) {
		s.keys.MarkDropped(k)
	} else {
		s.forgetLocked(k)
	}
}

// takeDropped removes the mark of a dropped key, and returns true if it had one.
func (s *scheduler) takeDropped(k Key) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys.TakeDropped(k)
}

// keysWithoutObject returns the keys of a part that have a state, but to which no
// store leads.
func (s *scheduler) keysWithoutObject(p Part) []Key {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.keys.WithoutObject(p)
}

// expect records that the next reconciles of keys must see an event: see forms.go.
// It skips the keys whose Lease this process does not hold, because no reconcile
// here would drop their records.
func (s *scheduler) expect(keys []Key, e expectation) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, k := range keys {
		if s.termOf(k) != nil {
			s.keys.Expect(k, e)
		}
	}
}
