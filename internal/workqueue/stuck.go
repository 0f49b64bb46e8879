package workqueue

import (
	"time"

	"github.com/gocampus/hark/internal/stuck"
)

// Running is a run that has not ended.
type Running[T comparable] struct {
	Item    T
	Started time.Time

	// Stuck is set if the run has not returned PoolOptions.StuckGrace after its
	// context has ended. Without a timeout it is set after 5 minutes, or after
	// 30 s if all workers wait for a mutex. Both times grow to twice the longest
	// successful run, up to an hour, so work that is always slow does not count
	// as stuck.
	Stuck bool

	// Stack is where the run was when it became Stuck, or else when the pool
	// last found all workers busy: see PoolStats.AllBusySince. It has two lines
	// for each call, as in a panic. It is "" for other runs.
	Stack string
}

// newDetector returns the detector of stuck runs for a pool. The options must
// have their defaults.
func newDetector[T comparable](o *PoolOptions[T]) *stuck.Detector[T] {
	options := stuck.Options[T]{
		Timeout:    min(o.Timeout, forever),
		StuckGrace: min(o.StuckGrace, forever),
		Logger:     o.Logger,
		Caller:     ").runAttempt",
	}
	if o.OnStuck != nil {
		options.OnStuck = func(run stuck.Run[T]) { o.OnStuck(Running[T](run)) }
	}
	if o.OnAllBusy != nil {
		options.OnAllBusy = func(runs []stuck.Run[T]) { o.OnAllBusy(asRunning(runs)) }
	}

	detector := stuck.New(options)
	detector.SetWorkers(o.Workers)
	return detector
}

func asRunning[T comparable](runs []stuck.Run[T]) (running []Running[T]) {
	for _, run := range runs {
		running = append(running, Running[T](run))
	}
	return running
}
