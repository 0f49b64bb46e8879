package workqueue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/support/logs"
	"github.com/gocampus/hark/internal/workqueue/stuck"
)

// The defaults of PoolOptions. The public package workqueue documents them too.
const (
	defaultWorkers      = 2
	defaultDrainTimeout = 20 * time.Second // within a pod's default grace period
	defaultStuckGrace   = time.Second
)

// PoolOptions configure a Pool. The zero value is ready to use.
type PoolOptions[T comparable] struct {
	// Workers is the number of concurrent runs; 0 or less means 2.
	Workers int

	// Timeout ends the context of a run; 0 or less, the default, means none. A
	// run that ignores its context keeps its worker and its item until it
	// returns. It is logged as stuck.
	Timeout time.Duration

	// MaxTries is the number of failures in a row after which an item is parked,
	// and so no longer retried; 0 or less, the default, means no limit. If the
	// item is added and fails again during its backoff, that failure is not
	// counted.
	MaxTries int

	// DrainTimeout is how long runs may continue after the context of Pool.Run
	// has ended. 0 means 20 s; a negative value interrupts them at once. Run
	// returns at most StuckGrace later.
	DrainTimeout time.Duration

	// StuckGrace is how long a run may take to return after Timeout or
	// DrainTimeout has ended its context. After that the run is reported as
	// stuck. 0 or less means 1 s.
	StuckGrace time.Duration

	// Logger gets a line for each failure and stuck run; nil means slog.Default().
	Logger *slog.Logger

	// OnEnd is called by the worker after each run, before the item can run again.
	// It must be safe for concurrent use and not panic. It may be nil.
	OnEnd func(Attempt[T])

	// OnStuck is called once for a run that has become stuck, on another
	// goroutine. It may be nil.
	OnStuck func(Running[T])

	// OnAllBusy is called on another goroutine if all workers have been busy
	// with the same runs for a while: package stuck says for how long, and how
	// often the call is repeated. It gets the runs with their stacks, the
	// oldest first. If the runs become stuck together, by a deadlock, OnAllBusy
	// is called in place of OnStuck. It may be nil.
	OnAllBusy func([]Running[T])
}

// Pool runs a function for the items of a queue, on a fixed number of workers.
// One call of that function is a "run". The pool starts and stops the workers,
// and counts their runs; the queue keeps the failures of each item.
//
// Create a Pool with NewPool. All methods are safe for concurrent use.
type Pool[T comparable] struct {
	queue      *Queue[T]
	fn         func(context.Context, T) (Result, error)
	options    PoolOptions[T]
	errTimeout error              // the cause when PoolOptions.Timeout ends a context
	detector   *stuck.Detector[T] // tracks the runs that have not ended

	// mu guards the fields below. It is also held while the detector is told that
	// a run begins or ends, so that Stats and drainError see each run either as
	// running or as ended, and never as both or neither.
	mu      sync.Mutex
	started bool // Run was called
	counts  Counts

	// redelivered holds the items that the queue handed out again during their
	// run, which happens only if fn calls Done itself.
	redelivered map[T]bool

	// interrupted holds the items whose runs failed after DrainTimeout.
	interrupted []T
}

// NewPool returns a pool, which starts nothing before Run. It makes the queue
// record times from now on.
//
// fn does the work for one item, and should return soon after its context has
// ended. The cause of that context then matches ErrTimeout or ErrDrainTimeout.
func NewPool[T comparable](
	queue *Queue[T], fn func(context.Context, T) (Result, error), o PoolOptions[T],
) *Pool[T] {
	if o.Workers <= 0 {
		o.Workers = defaultWorkers
	}
	if o.DrainTimeout == 0 {
		o.DrainTimeout = defaultDrainTimeout
	}
	if o.StuckGrace <= 0 {
		o.StuckGrace = defaultStuckGrace
	}
	o.Logger = logs.Adapt(o.Logger)

	queue.keepTimes()
	return &Pool[T]{
		queue:       queue,
		fn:          fn,
		options:     o,
		errTimeout:  fmt.Errorf("%w of %v", ErrTimeout, o.Timeout),
		detector:    newDetector(&o),
		redelivered: map[T]bool{},
	}
}

// newDetector returns the detector of stuck runs for a pool. The defaults must
// already be applied to o.
func newDetector[T comparable](o *PoolOptions[T]) *stuck.Detector[T] {
	detector := stuck.New(stuck.Options[T]{
		// The detector adds these two, and the sum must not overflow.
		Timeout:    min(o.Timeout, forever),
		StuckGrace: min(o.StuckGrace, forever),

		Logger:    o.Logger,
		OnStuck:   o.OnStuck,
		OnAllBusy: o.OnAllBusy,
		Caller:    ").runAttempt", // Pool.runAttempt
	})
	detector.SetWorkers(o.Workers)
	return detector
}

// Run runs the workers until ctx ends, or until the queue is shut down and
// empty.
//
// When ctx ends, the current runs get PoolOptions.DrainTimeout to finish. Run
// then ends their contexts, and waits at most PoolOptions.StuckGrace more. If
// such runs fail or do not return, the error is a *DrainError[T] with their
// items. A second call of Run returns an error.
func (p *Pool[T]) Run(ctx context.Context) error {
	if !p.markStarted() {
		return errors.New("workqueue: Pool.Run was called twice")
	}

	// The runs get a context that outlives ctx, so that they can finish during
	// the drain.
	runCtx, interrupt := context.WithCancelCause(context.WithoutCancel(ctx))
	defer interrupt(nil)

	var workers sync.WaitGroup
	for i := range p.options.Workers {
		// The pool's address keeps the name unique among all pools of the process.
		w := worker[T]{pool: p, name: fmt.Sprintf("%p/%d", p, i), group: &workers}
		workers.Go(func() { w.loop(ctx, runCtx) })
	}

	ended := make(chan struct{})
	go func() {
		workers.Wait()
		close(ended)
	}()

	select {
	case <-ended:
	case <-ctx.Done():
		// A blocked log must not delay the interruption below.
		var logging sync.WaitGroup
		logging.Go(p.logDrain)
		defer logging.Wait()
	}

	// Let the current runs finish, then interrupt them, and at last give up on
	// those that ignore their context.
	if !waitForClose(ended, p.options.DrainTimeout) {
		interrupt(ErrDrainTimeout)
		if !waitForClose(ended, p.options.StuckGrace) {
			p.detector.ReportAll()
		}
	}
	return p.drainError()
}

// logDrain says what a shutdown waits for, if anything.
func (p *Pool[T]) logDrain() {
	if running := p.RunningItems(); len(running) > 0 && p.options.DrainTimeout > 0 {
		p.options.Logger.Info("shutting down; waiting for running work",
			"count", len(running), "oldest", running[0], "timeout", p.options.DrainTimeout)
	}
}

// waitForClose waits until c is closed. It returns false if limit passes first.
func waitForClose(c <-chan struct{}, limit time.Duration) bool {
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-c:
		return true
	case <-timer.C:
		return false
	}
}

// markStarted marks the pool as started. It returns false if it already was.
func (p *Pool[T]) markStarted() bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.started {
		return false
	}
	p.started = true
	return true
}

// drainError returns the error that names the items left undone, or nil.
func (p *Pool[T]) drainError() error {
	p.mu.Lock()
	defer p.mu.Unlock()

	var running []T
	for _, run := range p.detector.Stats().Running {
		running = append(running, run.Item)
	}

	if len(p.interrupted)+len(running) == 0 {
		return nil
	}
	return &DrainError[T]{Left: slices.Concat(p.interrupted, running), Stuck: running}
}

// Parked returns the last run of each parked item, in the order in which these
// runs have ended.
func (p *Pool[T]) Parked() []Attempt[T] {
	parked := p.queue.parkedAttempts()
	slices.SortFunc(parked, func(a, b Attempt[T]) int { return a.endTime().Compare(b.endTime()) })
	return parked
}

// IsParked reports whether an item is parked.
func (p *Pool[T]) IsParked(item T) bool {
	last, _ := p.Failure(item)
	return last.Outcome == Parked
}

// Failure returns the last failed run of an item that is being retried or is
// parked. It returns false for other items, and after Queue.Forget.
func (p *Pool[T]) Failure(item T) (Attempt[T], bool) { return p.queue.lastFailure(item) }

// Queue returns the queue of the pool.
func (p *Pool[T]) Queue() *Queue[T] { return p.queue }

// Counts are totals since NewPool. They leave out the runs that ended as Skipped
// or Waiting.
type Counts struct {
	// Runs counts the runs that have ended. The other five divide that number
	// by Outcome.
	Runs, Succeeded, Requeued, Retried, Parked, Interrupted uint64

	// Failures are the runs that ended with an error other than ErrAgain. They
	// include panics and interrupted runs.
	Failures uint64

	// Panics are the runs that ended with a *PanicError.
	Panics uint64

	// Timeouts are the runs that were still running after PoolOptions.Timeout,
	// including stuck ones that have not ended.
	Timeouts uint64
}

// addRun counts one run with the given outcome.
func (c *Counts) addRun(outcome Outcome) {
	c.Runs++
	switch outcome {
	case Succeeded:
		c.Succeeded++
	case Requeued:
		c.Requeued++
	case Retried:
		c.Retried++
	case Parked:
		c.Parked++
	case Interrupted:
		c.Interrupted++
	}
}

// Running is a run that has not ended. stuck.Run says when it counts as stuck.
type Running[T comparable] = stuck.Run[T]

// PoolStats describe a Pool at one moment.
type PoolStats[T comparable] struct {
	Counts

	// Workers is the number of runs at a time.
	Workers int

	// Running holds the runs that have not ended, the oldest first.
	Running []Running[T]

	// AllBusySince is the start of the newest run if all workers have been busy
	// for a long time since then, and otherwise zero: see stuck.Stats.
	AllBusySince time.Time
}

// Stats returns the counts and the current runs.
func (p *Pool[T]) Stats() PoolStats[T] {
	p.mu.Lock()
	defer p.mu.Unlock()

	runs := p.detector.Stats()
	stats := PoolStats[T]{
		Counts:       p.counts,
		Workers:      runs.Workers,
		Running:      runs.Running,
		AllBusySince: runs.AllBusySince,
	}

	// The detector counts the timeouts, because a stuck run may never end.
	stats.Timeouts = runs.Timeouts
	return stats
}

// RunningItems returns the items of the current runs, the oldest first.
func (p *Pool[T]) RunningItems() (items []T) {
	for _, run := range p.Stats().Running {
		items = append(items, run.Item)
	}
	return items
}
