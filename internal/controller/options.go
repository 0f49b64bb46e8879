package controller

import (
	"time"

	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Options configure a Controller. Reconcile, AfterEnd, OnProblem, OnLoop,
// OnFight, OnStuck and OnAllBusy are required.
type Options struct {
	// Name and FieldManager describe the controller to observers.
	Name         string
	FieldManager string

	// Reconcile does the work for one key.
	Reconcile Func
	// AuthorOf returns who made a change that concerns a key. If it cannot
	// tell yet, it returns false, and must then call EnqueueChange itself before
	// the key's running reconcile ends. If AuthorOf is nil, every change counts
	// as another writer's.
	AuthorOf func(Key, telemetry.Cause) (author workqueue.Author, isDecided bool)

	// OnEnd is called after each call of Reconcile, before the key can run again
	// and its term can end.
	OnEnd func(*Reconcile)
	// AfterEnd is called after OnEnd. The term does not wait for it, so a blocked
	// log cannot delay the release of a Lease.
	AfterEnd func(*Reconcile)

	// OnProblem is called with failures outside of Reconcile: what failed, and
	// why.
	OnProblem func(what string, err error)
	// OnLoop is called once for a hot loop, when the queue begins to slow its key
	// down. The cause is that of the reconcile which is about to start.
	OnLoop func(Key, workqueue.Loop, telemetry.Cause)
	// OnFight is called once for a key that keeps making the same change, because
	// another writer keeps undoing it.
	OnFight func(Key, Fight)
	// OnStuck and OnAllBusy are those of workqueue.PoolOptions.
	OnStuck   func(workqueue.Running[Key])
	OnAllBusy func([]workqueue.Running[Key])

	// Queue configures the work queue: see QueueOptions.
	Queue workqueue.Options[Key]
	// Lane returns the lane of a key: the group with which it shares its turns
	// in the queue. "" leaves the choice to Queue.Lane. Unlike Queue.Lane, it is
	// called without a lock. It may be nil.
	Lane func(Key) string

	// Workers, Timeout, StuckGrace and MaxTries are passed on to
	// workqueue.PoolOptions.
	Workers    int
	Timeout    time.Duration
	StuckGrace time.Duration
	MaxTries   int
	// DrainTimeout limits the work after the context of Run has ended.
	DrainTimeout time.Duration

	// MaxPending is passed on to informer.HandlerOptions.
	MaxPending int
	// Replicas says which keys this process works on; nil means all.
	Replicas *election.Elector
}

// QueueOptions returns the default of Options.Queue. Each namespace is a lane.
func QueueOptions() workqueue.Options[Key] {
	namespaceOf := func(k Key) string { return k.Namespace }
	return workqueue.Options[Key]{
		Lane:   namespaceOf,
		Jitter: true,
		Fair:   true,
		Pace:   workqueue.DefaultPace(),
	}
}
