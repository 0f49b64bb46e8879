package controller

import (
	"context"
	"time"

	"github.com/gocampus/hark/internal/controller/report"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Options configure a Controller. Reconcile, AfterEnd, OnProblem, OnLoop,
// OnFight, OnStuck and OnAllBusy are required. The other functions may be nil.
type Options struct {
	// Name and FieldManager describe the controller to observers.
	Name         string
	FieldManager string

	// Reconcile does the work for one key.
	Reconcile Func
	// AuthorOf says whether a change that concerns a key was made by the key's
	// own reconcile, in which case the change does not end the key's backoff. If
	// AuthorOf cannot tell yet, it returns false, and must then call
	// EnqueueChange itself before the key's running reconcile ends. If AuthorOf
	// is nil, every change counts as another writer's.
	AuthorOf func(Key, telemetry.Cause) (author workqueue.Author, isDecided bool)

	// OnEnd is called after each call of Reconcile, before the key can run again.
	// The Term, during which this process holds the key's Lease, waits for OnEnd
	// before it ends, unless it has given the reconcile up as stuck.
	OnEnd func(*Reconcile)
	// AfterEnd is called after OnEnd. The term does not wait for it, so a blocked
	// log cannot delay the release of a Lease.
	AfterEnd func(*Reconcile)

	// OnTermCloses is called twice at a clean stop or hand-over: before and after
	// the term has waited for its running reconciles. It may call Term.Finish. The
	// context ends after DrainTimeout, or when the Lease is lost. It may be nil.
	OnTermCloses func(context.Context, *Term)

	// OnDrain is called when a shutdown begins to wait for the reconciles of these
	// keys, with DrainTimeout. It may be nil.
	OnDrain func(running []Key, timeout time.Duration)

	// OnProblem is called with failures outside of Reconcile: what failed, and
	// why.
	OnProblem func(what string, err error)
	// OnLoop is called once for a hot loop, in which the writes of each reconcile
	// trigger the next one. The call comes when the queue begins to slow the key
	// down. The cause is the key's newest own change, or zero if that is not
	// known.
	OnLoop func(Key, workqueue.Loop, telemetry.Cause)
	// OnFight is called once when a key keeps making the same change, because
	// another writer keeps undoing it.
	OnFight func(Key, Fight)
	// OnStuck and OnAllBusy are passed on to workqueue.PoolOptions.
	OnStuck   func(workqueue.Running[Key])
	OnAllBusy func([]workqueue.Running[Key])

	// Queue configures the work queue: see QueueOptions.
	Queue workqueue.Options[Key]
	// Lane returns the lane of a key. A lane is a group of keys, and the queue
	// shares the workers fairly among the lanes. "" leaves the choice to
	// Queue.Lane. Unlike Queue.Lane, this function is called without a lock, so
	// it may read the caches.
	Lane func(Key) string

	// Workers, Timeout, StuckGrace and MaxTries are passed on to
	// workqueue.PoolOptions.
	Workers    int
	Timeout    time.Duration
	StuckGrace time.Duration
	MaxTries   int
	// DrainTimeout is how long reconciles may go on after the context of Run has
	// ended. If Timeout is not set, it also limits how long they may go on when
	// their Lease is handed over to another process.
	DrainTimeout time.Duration

	// MaxPending is passed on to informer.HandlerOptions.
	MaxPending int
	// Replicas is the leader election, which decides which keys this process
	// works on. Nil means that it works on all keys.
	Replicas *election.Elector
}

// Fight describes a fight to Options.OnFight.
type Fight = report.Fight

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
