package informer

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/scope/placement"
)

// A process that takes over a Lease must see what the previous leader wrote,
// but its watches may be behind. This file lets it wait until they have caught
// up. See contributing/decisions/0019-a-term-begins-with-current-caches.md.

// CatchUp makes sure that no later read is older than the server was at the
// time of the call. Each watch either proves that it is current or lists again:
// see reflector.Reflector.CatchUp.
//
// CatchUp does not wait for a watch whose requests keep failing or hang. Such a
// watch counts as stale until it has caught up, so only its readers wait. The
// error wraps the cause of ctx, or is ErrStopped.
func (i *Informer) CatchUp(ctx context.Context) error {
	return i.catchUpSince(ctx, i.parts.nextLists())
}

// RetryNow cuts short the backoff of each failing watch. It does not wait for
// the retries.
func (i *Informer) RetryNow() {
	for _, w := range i.parts.allWatchers() {
		if w.reflector.Status().Reason != nil {
			// CatchUp fails only when the watch stops.
			i.spawn(func(ctx context.Context) { _ = w.reflector.CatchUp(ctx) })
		}
	}
}

// HasCaughtUp reports whether the watch of all namespaces, if there is one, has
// caught up for each earlier CatchUp.
func (i *Informer) HasCaughtUp() bool {
	isBehind := func(w *watcher) bool { return w.staleMarks.Load() > 0 }
	return !slices.ContainsFunc(i.parts.watchersFor(placement.Shared), isBehind)
}

// WaitCaughtUp waits until HasCaughtUp. The errors are those of CatchUp.
func (i *Informer) WaitCaughtUp(ctx context.Context) error {
	return waitError(i.await(ctx, i.HasCaughtUp))
}

// WaitSyncUnlessFailing is like WaitSync, but also returns nil when the
// requests keep failing or hang.
func (i *Informer) WaitSyncUnlessFailing(ctx context.Context) error {
	return waitUnlessFailing(ctx, i.synced, func() reflector.Status {
		status, _ := i.parts.status()
		return status
	})
}

// sharedCatchUp is one catch-up that serves several calls of CatchUpTogether.
type sharedCatchUp struct {
	calls     chan struct{}       // signaled by each call
	nextLists map[*watcher]uint64 // at the newest call; Informer.mu guards it
	done      chan struct{}       // closed when err is set
	err       error
}

// CatchUpTogether is like CatchUp, but first waits a moment for further calls.
// It is for shards, which move one after the other.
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

// joinCatchUp returns the catch-up that is still accepting callers, and starts
// one if there is none. It returns nil unless the informer is running.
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
		ctx := i.runCtx
		i.running.Go(func() { i.runCatchUp(ctx, shared) })
	}

	// A list that is recent enough for the newest caller serves the others too.
	shared.nextLists = i.parts.nextLists()
	chans.TrySignal(shared.calls)
	return shared
}

// runCatchUp waits until callers have stopped joining, and then catches up once
// for all of them.
func (i *Informer) runCatchUp(ctx context.Context, shared *sharedCatchUp) {
	defer close(shared.done)
	debounce(ctx, shared.calls)

	// Later callers start a new catch-up, so shared.nextLists no longer changes
	// and can be read without the lock.
	i.mu.Lock()
	i.nextCatchUp = nil
	i.mu.Unlock()

	shared.err = i.catchUpSince(ctx, shared.nextLists)
	if ctx.Err() != nil {
		shared.err = ErrStopped
	}
}

// nextLists returns the number of each watcher's next consistent list: see
// watcher.listsBegun.
func (s *partSet) nextLists() map[*watcher]uint64 {
	numbers := map[*watcher]uint64{}
	for _, w := range s.allWatchers() {
		numbers[w] = w.listsBegun.Load() + 1
	}
	return numbers
}

// catchUpSince is like CatchUp, but catches up with the moment at which
// nextLists was taken. Watchers that have started since then need nothing,
// because they begin with a consistent list.
func (i *Informer) catchUpSince(ctx context.Context, nextLists map[*watcher]uint64) error {
	if err := i.awaitEnteringParts(ctx); err != nil {
		return waitError(err)
	}

	// A watcher that has completed a consistent list in the meantime is current
	// already. The others catch up in parallel.
	errs := make(chan error, len(nextLists))
	var running sync.WaitGroup
	for w, list := range nextLists {
		if w.listsEnded.Load() < list {
			running.Go(func() { errs <- w.catchUp(ctx) })
		}
	}
	running.Wait()
	close(errs)

	// A watcher also returns nil if a stop has ended its wait, and that must not
	// pass for success.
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

// awaitEnteringParts waits for the lists of the namespaces or shards that have
// just entered the scope. That is unnecessary before the informer is synced,
// because nobody can read yet.
func (i *Informer) awaitEnteringParts(ctx context.Context) error {
	// Apply the latest changes of the scope now. partSet.run may not have noticed
	// yet that the caller has gained a shard.
	s := i.parts
	var pending []string
	s.step(func() []placement.Effect {
		effects := s.followScope()
		if s.machine.IsSynced() {
			pending = s.machine.Pending()
		}
		return effects
	})
	return i.await(ctx, func() bool { return !s.isAnyPending(pending) })
}

// isAnyPending reports whether any of the parts is still waiting for a list
// that can be expected to succeed.
func (s *partSet) isAnyPending(parts []string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.ContainsFunc(parts, func(name string) bool {
		return s.machine.IsPending(name) && !s.cannotList(name)
	})
}

// catchUp is CatchUp for one watcher.
func (w *watcher) catchUp(ctx context.Context) error {
	// The catch-up runs with the informer's context, because it must go on if the
	// caller stops waiting for it.
	caughtUp := make(chan struct{})
	w.informer.spawn(func(ctx context.Context) {
		defer close(caughtUp)
		w.awaitCurrent(ctx, w.reflector.CatchUp)
	})
	err := waitUnlessFailing(ctx, caughtUp, w.reflector.Status)
	if err != nil || chans.IsClosed(caughtUp) {
		return err
	}

	// The watch is failing or hanging. Let the caller go on, but hold back the
	// readers of this watch until it has caught up.
	unmark := w.markStale()
	w.informer.spawn(func(context.Context) {
		defer unmark()
		<-caughtUp
	})
	return nil
}

const (
	// silenceLimit is how long a request may deliver nothing before it counts as
	// hanging. A watch needs less time than that to prove that it is current.
	silenceLimit = 5 * time.Second

	// statusInterval is how often waitUnlessFailing polls the status.
	statusInterval = 100 * time.Millisecond
)

// waitUnlessFailing returns nil when done is closed, or when the requests of a
// watch keep failing or hang. It polls, because a request that hangs causes no
// change of the status to wait for.
func waitUnlessFailing(
	ctx context.Context, done <-chan struct{}, status func() reflector.Status,
) error {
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

		// Silence from before the call does not count, because a healthy watch of a
		// quiet kind is silent too.
		silence := min(time.Since(start), time.Since(s.LastEvent))
		if keepsFailing(s) || silence >= silenceLimit {
			return nil
		}
	}
}

// keepsFailing reports whether a watch pauses after several failures in a row.
func keepsFailing(s reflector.Status) bool {
	return s.Phase == reflector.PhaseWaiting && s.Failures >= repeatedFailures
}

// These constants set the timing of debounce.
const (
	minDebounce   = 300 * time.Millisecond
	debounceGaps  = 4
	debounceLimit = 10 * time.Second
)

// debounce waits for a pause in the requests, but no longer than debounceLimit.
// Shards move slowly on a slow server, so the pause adapts: it is debounceGaps
// times the longest gap so far, and at least minDebounce. For example, after
// requests at 0 and 200 ms, debounce returns at 1 s.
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
