package workqueue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/outcome"
)

// PoolOptions of a pool. The zero value is ready to use.
type PoolOptions[T comparable] struct {
	// Workers is the number of runs at a time; 0 or less means 2.
	Workers int
	// Timeout ends the context of a run; 0 or less, the default, means none. A run
	// that ignores its context keeps its worker and its item until it returns.
	Timeout time.Duration
	// MaxTries is the number of tries in a row that may fail before the item is
	// parked; 0 or less, the default, means no limit. Runs that fail during one pause
	// of the backoff count once.
	MaxTries int
	// DrainTimeout is how long runs may continue after the context of Pool.Run has
	// ended. 0 means 30 s; a negative value interrupts them at once.
	DrainTimeout time.Duration
	// Logger gets a line for each failure, with the stack of a panic; nil means slog.Default().
	Logger *slog.Logger
	// OnEnd is called by the worker after each run, before the item can run again.
	// It must be safe for concurrent use and not panic. It may be nil.
	OnEnd func(Attempt[T])
}

// Pool runs a function for the items of a queue. Use NewPool. All methods are safe for
// concurrent use.
type Pool[T comparable] struct {
	queue   *Queue[T]
	fn      func(context.Context, T) (Result, error)
	options PoolOptions[T]
	timeout error // the cause when PoolOptions.Timeout ends a context

	mu          sync.Mutex // guards the fields below
	started     bool       // Run was called
	running     map[T]*activeAttempt
	parked      map[T]Attempt[T]
	retried     map[T]Attempt[T] // the last runs, as in parked
	interrupted []T              // since Run began
	counts      Counts
}

// activeAttempt is a run that has not ended.
type activeAttempt struct {
	started time.Time
	again   bool // the queue has delivered the item again
}

// NewPool returns a pool. It starts nothing. fn does the work for one item. It should return soon
// after its context has ended. The cause of that context is ErrTimeout or ErrDrainTimeout.
func NewPool[T comparable](queue *Queue[T], fn func(context.Context, T) (Result, error), o PoolOptions[T]) *Pool[T] {
	if o.Workers <= 0 {
		o.Workers = 2
	}
	if o.DrainTimeout == 0 {
		o.DrainTimeout = 30 * time.Second
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	return &Pool[T]{
		queue: queue, fn: fn, options: o, timeout: fmt.Errorf("%w of %v", ErrTimeout, o.Timeout),
		running: map[T]*activeAttempt{}, parked: map[T]Attempt[T]{}, retried: map[T]Attempt[T]{},
	}
}

// Run starts the workers. It returns when ctx has ended or the queue is shut down, and
// all runs have returned. The error is nil, or a *DrainError[T] with the items whose runs
// were interrupted. A second call returns an error.
func (p *Pool[T]) Run(ctx context.Context) error {
	if !p.beginRun() {
		return errors.New("workqueue: Pool.Run was called twice")
	}
	runs, interrupt := context.WithCancelCause(context.WithoutCancel(ctx))
	defer interrupt(nil)
	var workers sync.WaitGroup
	for range p.options.Workers {
		workers.Go(func() { p.runWorker(ctx, runs, &workers) })
	}
	ended := make(chan struct{})
	go func() {
		workers.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-ctx.Done():
		drain := time.NewTimer(max(p.options.DrainTimeout, 0))
		defer drain.Stop()
		select {
		case <-ended:
		case <-drain.C:
			interrupt(ErrDrainTimeout)
			<-ended
		}
	}
	return p.endRun()
}

func (p *Pool[T]) beginRun() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.started {
		return false
	}
	p.started = true
	return true
}

func (p *Pool[T]) endRun() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.interrupted) > 0 {
		return &DrainError[T]{Left: p.interrupted}
	}
	return nil
}

// runWorker runs items until ctx ends or the queue is shut down. The contexts of the runs
// come from runs.
func (p *Pool[T]) runWorker(ctx, runs context.Context, workers *sync.WaitGroup) {
	ended := false
	defer func() {
		if !ended { // a run has called runtime.Goexit, which ends this goroutine
			workers.Go(func() { p.runWorker(ctx, runs, workers) })
		}
	}()
	for {
		item, err := p.queue.GetContext(ctx)
		if err != nil {
			ended = true
			return
		}
		p.runAttempt(runs, item)
	}
}

// Parked returns the last run of each parked item, the oldest first.
func (p *Pool[T]) Parked() []Attempt[T] {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.SortedFunc(maps.Values(p.parked), func(a, b Attempt[T]) int { return a.endTime().Compare(b.endTime()) })
}

// IsParked reports whether an item is parked.
func (p *Pool[T]) IsParked(item T) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	_, parked := p.parked[item]
	return parked
}

// Requeue adds an item to the queue if it is parked, and reports whether it is. The item
// stays parked until its run has ended.
func (p *Pool[T]) Requeue(item T) bool {
	parked := p.IsParked(item)
	if parked {
		p.queue.Add(item)
	}
	return parked
}

// Failure returns the last run of an item that is retried or parked, and false for other items.
func (p *Pool[T]) Failure(item T) (Attempt[T], bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if r, ok := p.parked[item]; ok {
		return r, true
	}
	r, ok := p.retried[item]
	return r, ok
}

// restore gives an item the failures of an earlier process, and queues it unless it is parked.
func (p *Pool[T]) restore(item T, saved *outcome.Restored) {
	last := Attempt[T]{Item: item, Started: saved.Parked, Tries: saved.Tries, Failures: saved.Failures, Err: saved.Err, Outcome: Parked}
	if saved.Parked.IsZero() {
		last.Outcome = Retried
		p.queue.AddWith(item, AddOptions{failures: saved.Tries})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setLastAttempt(last)
}

// Forget drops the tries and the parking of an item, as Queue.Forget drops its backoff. A pending
// delivery stays.
func (p *Pool[T]) Forget(item T) {
	p.queue.Forget(item)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.setLastAttempt(Attempt[T]{Item: item})
}

// Counts are totals since NewPool.
type Counts struct {
	// Runs that have ended, by outcome.
	Runs, Succeeded, Requeued, Retried, Parked, Interrupted uint64
	// Failures are the runs that ended with an error. Panics are those that panicked.
	Failures, Panics uint64
	// Timeouts are the runs that were still running after PoolOptions.Timeout.
	Timeouts uint64
	// Durations of the runs, and how long their items had been queued.
	Durations, Waits Histogram
}

// PoolStats are the counts, and the current numbers and runs.
type PoolStats[T comparable] struct {
	Counts
	// Workers is the number of runs at a time.
	Workers int
	// ParkedNow is the number of parked items.
	ParkedNow int
	// Running has the runs that have not ended, the oldest first: only Item and Started.
	Running []Attempt[T]
}

// Stats returns the counts.
func (p *Pool[T]) Stats() PoolStats[T] {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := PoolStats[T]{Counts: p.counts, Workers: p.options.Workers, ParkedNow: len(p.parked)}
	for item, r := range p.running {
		s.Running = append(s.Running, Attempt[T]{Item: item, Started: r.started})
	}
	slices.SortFunc(s.Running, func(a, b Attempt[T]) int { return a.Started.Compare(b.Started) })
	return s
}
