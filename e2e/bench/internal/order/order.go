// Package order measures how the order of a work queue affects waiting times
// and retries. It plays the same cases, in virtual time, to each side of the
// comparison: Hark, client-go and controller-runtime.
package order

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/watch"
)

// Names of the measured values. Times are in seconds.
const (
	// MissedChange is the time from a restart until an object that changed
	// during the downtime is reconciled.
	MissedChange = "missed change"
	// MissedEarlier is the same time if 1,000 other objects changed after it.
	MissedEarlier = "missed earlier"
	// FirstList is the time until the first list is reconciled, while more
	// changes arrive than the workers can handle.
	FirstList = "first list"
	// QuickKeys is the time until a namespace with quick reconciles is done,
	// beside one with slow reconciles.
	QuickKeys = "quick keys"
	// HerdCalls is the number of reconciles of failing objects in the busiest
	// second of the second minute.
	HerdCalls = "herd calls"
	// LoopCalls is the number of reconciles in the first minute, if each one
	// fails and changes its object.
	LoopCalls = "loop calls"
)

// Measure plays all cases to a side. It needs a test, because only that can
// have virtual time.
func Measure(t *testing.T, side string) map[string]float64 {
	start := sides[side]
	if start == nil {
		t.Fatalf("the side %q is none of %q", side, slices.Sorted(maps.Keys(sides)))
	}

	result := map[string]float64{}
	for _, measure := range []func(*trial, map[string]float64){
		restart, restartAfterManyWrites, overload, namespaces, herd, hotLoop,
	} {
		synctest.Test(t, func(t *testing.T) {
			// With a fixed seed, reconciles take equally long on every side.
			measure(&trial{t: t, start: start, random: rand.New(rand.NewPCG(1, 1))}, result)
		})
	}
	return result
}

// restart plays a first list of 10,000 keys, and a change each second. One of
// the listed objects changed before the start.
func restart(tr *trial, result map[string]float64) {
	missed := tr.prepareRestart()
	tr.missed = []*object{missed}

	tr.run(10 * time.Minute)
	result[MissedChange] = missed.firstEnd().Seconds()
}

// restartAfterManyWrites is like restart, but every tenth key has changed after
// the one that is measured.
func restartAfterManyWrites(tr *trial, result map[string]float64) {
	missed := tr.prepareRestart()
	tr.missed = []*object{missed}
	for i := 1; i < len(tr.listed); i += 10 {
		tr.missed = append(tr.missed, tr.listed[i])
	}

	tr.run(10 * time.Minute)
	result[MissedEarlier] = missed.firstEnd().Seconds()
}

// prepareRestart adds the first list and the later changes. It returns the
// object in the middle, by name and by age.
func (tr *trial) prepareRestart() *object {
	tr.workers = 2
	listed := tr.list("default", 10_000, 100*time.Millisecond)
	tr.change("default", 300, 100*time.Millisecond, schedule{
		first:    time.Second / 2,
		interval: time.Second,
	})
	return listed[len(listed)/2]
}

// overload plays changes that need 110 % of the workers' time for an hour.
func overload(tr *trial, result map[string]float64) {
	const changes = 7920 // of 1 s each; two workers have 7,200 s in an hour
	tr.workers = 2
	listed := tr.list("default", 1000, 100*time.Millisecond)
	tr.change("default", changes, time.Second, schedule{interval: time.Hour / changes})

	tr.run(70 * time.Minute)
	result[FirstList] = lastEnd(listed).Seconds()
}

// namespaces plays 1,000 slow changes in one namespace, and 5 s later 1,000
// quick ones in another.
func namespaces(tr *trial, result map[string]float64) {
	const later = 5 * time.Second
	tr.workers = 10
	tr.tunedWorkers = 100
	tr.change("slow", 1000, 10*time.Second, schedule{})
	quick := tr.change("quick", 1000, 10*time.Millisecond, schedule{first: later})

	tr.run(20 * time.Minute)
	result[QuickKeys] = (lastEnd(quick) - later).Seconds()
}

// herd plays 10,000 keys that always fail.
func herd(tr *trial, result map[string]float64) {
	tr.workers = 10
	tr.fails = true
	listed := tr.list("default", 10_000, time.Millisecond)

	tr.run(2 * time.Minute)

	var calls [60]float64 // in each second of the second minute
	for _, o := range listed {
		for _, start := range o.starts {
			if start >= time.Minute {
				calls[(start-time.Minute)/time.Second]++
			}
		}
	}
	result[HerdCalls] = slices.Max(calls[:])
}

// hotLoop plays a reconcile that writes a new error into the status, and
// returns it.
func hotLoop(tr *trial, result map[string]float64) {
	tr.workers = 2
	tr.fails = true
	tr.writesStatus = true
	o := tr.list("default", 1, 10*time.Millisecond)[0]
	o.duration = 10 * time.Millisecond // instead of a random duration

	tr.run(time.Minute)
	result[LoopCalls] = float64(len(o.starts))
}

// object is an object of a trial. Its times count from the start of the
// controller.
type object struct {
	key      watch.Key
	duration time.Duration // of each reconcile
	created  time.Duration // 0 for an object of the first list
	// starts holds the start time of each reconcile. trial.mu guards it during
	// trial.run, after which it is not empty.
	starts []time.Duration
}

// firstEnd returns when the object's first reconcile ended.
func (o *object) firstEnd() time.Duration { return o.starts[0] + o.duration }

// lastEnd returns when all objects had been reconciled once.
func lastEnd(objects []*object) time.Duration {
	var last time.Duration
	for _, o := range objects {
		last = max(last, o.firstEnd())
	}
	return last
}

// trial is one case of the benchmark, played to one side. The case adds objects
// with list and change, calls run, and then reads from the objects when they
// were reconciled.
type trial struct {
	t      *testing.T
	start  startFunc
	random *rand.Rand

	// The case sets these before run.
	workers      int
	tunedWorkers int       // replaces workers for "manager+tuned", unless it is 0
	listed       []*object // exist before the start, in the order of their keys
	missed       []*object // listed objects that changed before the start, in order
	changes      []*object // are created after the start, in this order
	fails        bool      // each reconcile returns an error
	writesStatus bool      // each reconcile changes its object

	// run sets these before the side starts.
	byKey  map[watch.Key]*object
	began  time.Time
	length time.Duration

	mu sync.Mutex // guards the starts of all objects
}

// newObject returns an object whose reconciles take between half and one and a
// half times the mean.
func (tr *trial) newObject(namespace string, mean time.Duration) *object {
	number := len(tr.listed) + len(tr.changes)
	return &object{
		key:      watch.Key{Namespace: namespace, Name: fmt.Sprintf("object-%05d", number)},
		duration: mean/2 + time.Duration(tr.random.Int64N(int64(mean))),
	}
}

// list adds objects to the first list, and returns them.
func (tr *trial) list(namespace string, count int, mean time.Duration) []*object {
	for range count {
		tr.listed = append(tr.listed, tr.newObject(namespace, mean))
	}
	return tr.listed[len(tr.listed)-count:]
}

// schedule says when a series of objects is created. With the zero value, all
// are created right after the start.
type schedule struct {
	first    time.Duration // from the start to the first object
	interval time.Duration // between two objects
}

// change adds objects that are created after the start, and returns them.
func (tr *trial) change(namespace string, count int, mean time.Duration, when schedule) []*object {
	for i := range count {
		o := tr.newObject(namespace, mean)
		o.created = when.first + time.Duration(i)*when.interval
		tr.changes = append(tr.changes, o)
	}
	return tr.changes[len(tr.changes)-count:]
}

// run runs the side for a time. It fails the test if an object was not reconciled.
func (tr *trial) run(length time.Duration) {
	all := slices.Concat(tr.listed, tr.changes)
	tr.byKey = map[watch.Key]*object{}
	for _, o := range all {
		tr.byKey[o.key] = o
	}
	tr.began = time.Now()
	tr.length = length

	write, stop := tr.start(tr)
	for _, o := range tr.changes {
		time.Sleep(o.created - time.Since(tr.began))
		write(o.key)
	}
	time.Sleep(length - time.Since(tr.began))
	stop()

	for _, o := range all {
		if len(o.starts) == 0 {
			tr.t.Fatalf("%s was not reconciled within %v", o.key, length)
		}
	}
}

var errFailed = errors.New("the reconcile has failed")

// reconcile is the work of every side. write changes an object.
func (tr *trial) reconcile(key watch.Key, write func(watch.Key)) error {
	o := tr.byKey[key]
	now := time.Since(tr.began)
	if now >= tr.length {
		return nil // the trial is over, and the side is stopping
	}

	tr.mu.Lock()
	o.starts = append(o.starts, now)
	tr.mu.Unlock()

	time.Sleep(o.duration)
	if tr.writesStatus {
		write(key)
	}
	if tr.fails {
		return errFailed
	}
	return nil
}
