// Package order measures how the order in which a work queue hands out its keys
// affects waiting times and retries. Each function in this file is a case, such
// as a restart with many objects. The cases run in virtual time, once for each
// side of the comparison: Hark, client-go and controller-runtime.
package order

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// Names of the measured values. Times are in seconds.
const (
	// MissedChange is the time from a restart until an object that changed
	// during the downtime is reconciled.
	MissedChange = "missed change"
	// MissedEarlier is like MissedChange, but 1,000 other objects changed after
	// the measured one.
	MissedEarlier = "missed earlier"
	// FirstList is the time until all objects that existed at the start are
	// reconciled, while more changes arrive than the workers can handle.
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

// Measure runs all cases for the named side, which is a key of sides, and
// returns the measured values by name. It takes a test, because synctest offers
// virtual time only within one.
func Measure(t *testing.T, side string) map[string]float64 {
	start := sides[side]
	if start == nil {
		t.Fatalf("the side %q is none of %q", side, slices.Sorted(maps.Keys(sides)))
	}

	result := map[string]float64{}
	for _, measure := range []func(*trial, map[string]float64){
		restart, restartAfterManyWrites, overload, slowNamespace, herd, hotLoop,
	} {
		synctest.Test(t, func(t *testing.T) {
			// With a fixed seed, reconciles take equally long on every side.
			measure(&trial{t: t, start: start, random: rand.New(rand.NewPCG(1, 1))}, result)
		})
	}
	return result
}

// restart measures MissedChange. The controller starts with 10,000 objects, of
// which one has changed while it was down. Then a new object arrives each
// second.
func restart(tr *trial, result map[string]float64) {
	missed := tr.prepareRestart()
	tr.missed = []*object{missed}

	tr.run(10 * time.Minute)
	result[MissedChange] = missed.firstEnd().Seconds()
}

// restartAfterManyWrites measures MissedEarlier. It is like restart, but every
// tenth object has changed after the one that is measured.
func restartAfterManyWrites(tr *trial, result map[string]float64) {
	missed := tr.prepareRestart()
	tr.missed = []*object{missed}
	for i := 1; i < len(tr.listed); i += 10 {
		tr.missed = append(tr.missed, tr.listed[i])
	}

	tr.run(10 * time.Minute)
	result[MissedEarlier] = missed.firstEnd().Seconds()
}

// prepareRestart sets up the workers, the existing objects and the later
// changes of a restart. It returns the existing object that is in the middle
// both by name and by age, so that neither order favors it.
func (tr *trial) prepareRestart() *object {
	tr.workers = 2
	listed := tr.addListed("default", 10_000, 100*time.Millisecond)
	tr.addChanges("default", 300, 100*time.Millisecond, schedule{
		first:    time.Second / 2,
		interval: time.Second,
	})
	return listed[len(listed)/2]
}

// overload measures FirstList. For an hour, new objects need 110 % of the
// workers' time.
func overload(tr *trial, result map[string]float64) {
	const changes = 7920 // of 1 s each; two workers have 7,200 s in an hour
	tr.workers = 2
	listed := tr.addListed("default", 1000, 100*time.Millisecond)
	tr.addChanges("default", changes, time.Second, schedule{interval: time.Hour / changes})

	tr.run(70 * time.Minute)
	result[FirstList] = lastEnd(listed).Seconds()
}

// slowNamespace measures QuickKeys. One namespace gets 1,000 objects whose
// reconciles are slow, and 5 s later another gets 1,000 whose reconciles are
// quick.
func slowNamespace(tr *trial, result map[string]float64) {
	const later = 5 * time.Second
	tr.workers = 10
	tr.tunedWorkers = 100
	tr.addChanges("slow", 1000, 10*time.Second, schedule{})
	quick := tr.addChanges("quick", 1000, 10*time.Millisecond, schedule{first: later})

	tr.run(20 * time.Minute)
	result[QuickKeys] = (lastEnd(quick) - later).Seconds()
}

// herd measures HerdCalls, with 10,000 objects whose reconciles always fail.
func herd(tr *trial, result map[string]float64) {
	tr.workers = 10
	tr.fails = true
	listed := tr.addListed("default", 10_000, time.Millisecond)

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

// hotLoop measures LoopCalls. Each reconcile of its only object writes a new
// error into the status and fails, so the event of that write can trigger the
// next reconcile before the backoff is over.
func hotLoop(tr *trial, result map[string]float64) {
	tr.workers = 2
	tr.fails = true
	tr.writesStatus = true
	o := tr.addListed("default", 1, 10*time.Millisecond)[0]
	o.duration = 10 * time.Millisecond // instead of a random duration

	tr.run(time.Minute)
	result[LoopCalls] = float64(len(o.starts))
}
