// Package order measures which key runs next, in virtual time. Every side gets the same cases.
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
	MissedChange  = "missed change"  // from the restart until the key that changed before it is done
	MissedEarlier = "missed earlier" // the same if 1,000 other keys have changed after it
	FirstList     = "first list"     // until it is done, under too many changes
	QuickKeys     = "quick keys"     // until they are done, beside slow keys of another namespace
	HerdCalls     = "herd calls"     // of failing keys, in the busiest second of the second minute
	LoopCalls     = "loop calls"     // of a key that fails and changes itself, in the first minute
)

// Measure plays all cases to a side. It needs a test, because only that can have virtual time.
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
			measure(&trial{t: t, start: start, random: rand.New(rand.NewPCG(1, 1))}, result)
		})
	}
	return result
}

// restart has a first list of 10,000 keys, and a change each second. One key has changed before the start.
func restart(tr *trial, result map[string]float64) {
	missed := tr.prepareRestart()
	tr.missed = []*object{missed}
	tr.run(10 * time.Minute)
	result[MissedChange] = missed.firstEnd().Seconds()
}

// restartAfterManyWrites is like restart, but every tenth key has changed after the one that is measured.
func restartAfterManyWrites(tr *trial, result map[string]float64) {
	missed := tr.prepareRestart()
	tr.missed = []*object{missed}
	for i := 1; i < len(tr.listed); i += 10 {
		tr.missed = append(tr.missed, tr.listed[i])
	}
	tr.run(10 * time.Minute)
	result[MissedEarlier] = missed.firstEnd().Seconds()
}

// prepareRestart adds the first list and the later changes. It returns the object in the middle, by name and by age.
func (tr *trial) prepareRestart() *object {
	tr.workers = 2
	listed := tr.list("default", 10_000, 100*time.Millisecond)
	tr.change("default", 300, 100*time.Millisecond, time.Second/2, time.Second)
	return listed[len(listed)/2]
}

// overload has changes that need 110 % of the workers for an hour.
func overload(tr *trial, result map[string]float64) {
	tr.workers = 2
	listed := tr.list("default", 1000, 100*time.Millisecond)
	tr.change("default", 7920, time.Second, 0, time.Hour/7920)
	tr.run(70 * time.Minute)
	result[FirstList] = lastEnd(listed).Seconds()
}

// namespaces has 1,000 slow changes in one namespace, and 5 s later 1,000 quick ones in another.
func namespaces(tr *trial, result map[string]float64) {
	const later = 5 * time.Second
	tr.workers = 10
	tr.tunedWorkers = 100
	tr.change("slow", 1000, 10*time.Second, 0, 0)
	quick := tr.change("quick", 1000, 10*time.Millisecond, later, 0)
	tr.run(20 * time.Minute)
	result[QuickKeys] = (lastEnd(quick) - later).Seconds()
}

// herd has 10,000 keys that always fail.
func herd(tr *trial, result map[string]float64) {
	tr.workers = 10
	tr.fails = true
	listed := tr.list("default", 10_000, time.Millisecond)
	tr.run(2 * time.Minute)
	var calls [60]float64
	for _, o := range listed {
		for _, start := range o.starts {
			if start >= time.Minute {
				calls[(start-time.Minute)/time.Second]++
			}
		}
	}
	result[HerdCalls] = slices.Max(calls[:])
}

// hotLoop has a reconcile that writes a new error into the status, and returns it.
func hotLoop(tr *trial, result map[string]float64) {
	tr.workers = 2
	tr.fails = true
	tr.writesStatus = true
	o := tr.list("default", 1, 10*time.Millisecond)[0]
	o.duration = 10 * time.Millisecond // exactly
	tr.run(time.Minute)
	result[LoopCalls] = float64(len(o.starts))
}

// object is an object of a trial. Its times count from the start of the controller.
type object struct {
	key      watch.Key
	duration time.Duration // of each reconcile
	created  time.Duration // 0 for an object of the first list
	// starts has the beginning of each reconcile. It is not empty after trial.run. Until then trial.mu guards it.
	starts []time.Duration
}

func (o *object) firstEnd() time.Duration { return o.starts[0] + o.duration }

func lastEnd(objects []*object) time.Duration {
	var last time.Duration
	for _, o := range objects {
		last = max(last, o.firstEnd())
	}
	return last
}

// trial is one case on one side. Set it up, and then call run.
type trial struct {
	t      *testing.T
	start  startFunc
	random *rand.Rand

	workers      int
	tunedWorkers int       // replaces workers for the tuned peer, unless it is 0
	listed       []*object // exist before the start, in the order of their keys
	missed       []*object // are listed objects whose spec has changed before the start, in this order
	changes      []*object // are created after the start, in this order
	// fails makes each reconcile return an error, and writesStatus makes it change its object.
	fails, writesStatus bool

	// run sets these before the side starts.
	byKey  map[watch.Key]*object
	began  time.Time
	length time.Duration

	mu sync.Mutex
}

// newObject returns an object whose reconciles take between half and one and a half times the mean.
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

// change adds objects that are created at an interval, and returns them.
func (tr *trial) change(namespace string, count int, mean, first, interval time.Duration) []*object {
	for i := range count {
		o := tr.newObject(namespace, mean)
		o.created = first + time.Duration(i)*interval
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
		return nil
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
