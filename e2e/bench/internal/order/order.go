// Package order measures how the order of a work queue affects waiting times
// and retries. It plays the same cases, in virtual time, to each side of the
// comparison: Hark, client-go and controller-runtime.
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
