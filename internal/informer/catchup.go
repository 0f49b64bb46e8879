package informer

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/scope/placement"
	"github.com/gocampus/hark/watch"
)

// CatchUp makes sure that no later read is older than the server was at the call. Each watch proves that it is current,
// or else lists: see reflector.Reflector.CatchUp. CatchUp does not wait for a watch whose requests keep failing or hang.
// That one is stale until it has caught up, so only its readers wait. The error wraps the cause of ctx, or is ErrStopped.
func (i *Informer) CatchUp(ctx context.Context) error {
	return i.catchUpSince(ctx, i.parts.nextLists())
}

// RetryNow ends the pauses of the watches that fail. It does not wait.
func (i *Informer) RetryNow() {
	for _, w := range i.parts.allWatchers() {
		if w.reflector.Status().Reason != nil {
			i.spawn(func(ctx context.Context) { _ = w.reflector.CatchUp(ctx) }) // it fails only at a stop
		}
	}
}

// HasCaughtUp reports whether the watch of all namespaces, if there is one, has caught up for each earlier CatchUp.
func (i *Informer) HasCaughtUp() bool {
	isBehind := func(w *watcher) bool { return w.staleMarks.Load() > 0 }
	return !slices.ContainsFunc(i.parts.watchersFor(placement.Shared), isBehind)
}

// WaitCaughtUp waits until HasCaughtUp. The errors are those of CatchUp.
func (i *Informer) WaitCaughtUp(ctx context.Context) error {
	return waitError(i.await(ctx, i.HasCaughtUp))
}

// WaitSyncUnlessFailing is like WaitSync, but also returns nil when the requests keep failing or hang.
func (i *Informer) WaitSyncUnlessFailing(ctx context.Context) error {
	return waitUnlessFailing(ctx, i.synced, func() watch.Status {
		status, _ := i.parts.status()
		return status
	})
}

// sharedCatchUp has the calls of CatchUpTogether that share their requests.
type sharedCatchUp struct {
	calls     chan struct{}       // has a value after a further call
	nextLists map[*watcher]uint64 // at the newest call; Informer.mu guards it
	done      chan struct{}       // closed when err is set
	err       error
}

// CatchUpTogether is like CatchUp, but first waits a moment for further calls. It is for shards, which move one after
// the other.
func (i *Informer) CatchUpTogether(ctx context.Context) error {
	shared := i.joinCatchUp()
	if shared == nil {
		return ErrStopped
	}
	select {
	case <-shared.done:
		return shared.err
	case <-ctx.Done():
		return waitError(context.Cause(ctx))
	}
}

// joinCatchUp returns nil unless the informer runs.
func (i *Informer) joinCatchUp() *sharedCatchUp {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.state != started {
		return nil
	}
	shared := i.nextCatchUp
	if shared == nil {
		shared = &sharedCatchUp{calls: make(chan struct{}, 1), done: make(chan struct{})}
		i.nextCatchUp = shared
		ctx := i.run
		i.running.Go(func() { i.runCatchUp(ctx, shared) })
	}
	shared.nextLists = i.parts.nextLists()
	chans.TrySignal(shared.calls)
	return shared
}

func (i *Informer) runCatchUp(ctx context.Context, shared *sharedCatchUp) {
	defer close(shared.done)
	debounce(ctx, shared.calls)
	i.mu.Lock()
	i.nextCatchUp = nil
	i.mu.Unlock()
	shared.err = i.catchUpSince(ctx, shared.nextLists)
	if ctx.Err() != nil {
		shared.err = ErrStopped
	}
}

// nextLists returns the number of each watcher's next consistent list: see watcher.listsBegun.
func (s *partSet) nextLists() map[*watcher]uint64 {
	numbers := map[*watcher]uint64{}
	for _, w := range s.allWatchers() {
		numbers[w] = w.listsBegun.Load() + 1
	}
	return numbers
}

// catchUpSince is CatchUp for the moment of a call of nextLists. Later watchers begin with a consistent list.
func (i *Informer) catchUpSince(ctx context.Context, nextLists map[*watcher]uint64) error {
	s := i.parts
	var pending []string
	s.step(func() []placement.Effect {
		effects := s.followScope()
		if s.machine.IsSynced() { // otherwise nobody can read
			pending = s.machine.Pending()
		}
		return effects
	})
	if err := i.await(ctx, func() bool { return !s.isAnyPending(pending) }); err != nil {
		return waitError(err)
	}

	errs := make(chan error, len(nextLists))
	var running sync.WaitGroup
	for w, list := range nextLists {
		if w.listsEnded.Load() < list {
			running.Go(func() { errs <- w.catchUp(ctx) })
		}
	}
	running.Wait()
	close(errs)
	if i.isStopping() {
		return ErrStopped
	}
	for err := range errs {
		if err != nil {
			return waitError(err)
		}
	}
	return nil
}

func (s *partSet) isAnyPending(parts []string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.ContainsFunc(parts, func(name string) bool { return s.machine.IsPending(name) && !s.cannotList(name) })
}

// catchUp is CatchUp for one watcher.
func (w *watcher) catchUp(ctx context.Context) error {
	caughtUp := make(chan struct{})
	w.informer.spawn(func(ctx context.Context) {
		defer close(caughtUp)
		w.awaitCurrent(ctx, w.reflector.CatchUp)
	})
	err := waitUnlessFailing(ctx, caughtUp, w.reflector.Status)
	if err != nil || chans.IsClosed(caughtUp) {
		return err
	}
	unmark := w.markStale()
	w.informer.spawn(func(context.Context) {
		defer unmark()
		<-caughtUp
	})
	return nil
}

const (
	// silenceLimit is how long a request may deliver nothing before it counts as hanging. A proof needs less.
	silenceLimit = 5 * time.Second
	// statusInterval is the time between two looks at the status.
	statusInterval = 100 * time.Millisecond
)

// waitUnlessFailing returns nil when done is closed, or when the requests of a watch keep failing or hang.
func waitUnlessFailing(ctx context.Context, done <-chan struct{}, status func() watch.Status) error {
	start := time.Now()
	for {
		select {
		case <-done:
			return nil
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(statusInterval):
		}
		s := status()
		if keepsFailing(s) || min(time.Since(start), time.Since(s.LastEvent)) >= silenceLimit {
			return nil
		}
	}
}

// keepsFailing reports whether a watch pauses after several failures in a row.
func keepsFailing(s watch.Status) bool {
	return s.Phase == watch.PhaseWaiting && s.Failures >= repeatedFailures
}

// hasFailed reports whether the informer goes on without the lists of the watcher.
func (w *watcher) hasFailed() bool {
	w.set.mu.RLock()
	defer w.set.mu.RUnlock()
	return w.set.watchers[w.name] == w && w.set.machine.FailureOf(w.name) != placement.NoFailure
}

// debounce waits until no further request has come for a pause, but no longer than debounceLimit. The pause is
// minDebounce, or debounceGaps times the longest time between two requests: on a slow server, shards move slowly.
const (
	minDebounce   = 300 * time.Millisecond
	debounceGaps  = 4
	debounceLimit = 10 * time.Second
)

func debounce(ctx context.Context, requests <-chan struct{}) {
	ctx, cancel := context.WithTimeout(ctx, debounceLimit)
	defer cancel()
	pause := minDebounce
	for {
		last := time.Now()
		select {
		case <-requests:
			pause = max(pause, debounceGaps*time.Since(last))
		case <-time.After(pause):
			return
		case <-ctx.Done():
			return
		}
	}
}
