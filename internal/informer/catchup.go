package informer

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/informer/scope/placement"
	"github.com/gocampus/hark/watch"
)

// CatchUp waits until the Store is at least as new as the server was at the call, and has the parts that were in the scope
// then. Each watch proves that it is current, or else lists: see reflector.Reflector.CatchUp. It does not wait for a
// namespace with a watch of its own that cannot be listed: CheckKnown refuses its reads instead.
// The error wraps the cause of ctx, or is ErrStopped.
func (i *Informer) CatchUp(ctx context.Context) error {
	if err := i.WaitSync(ctx); err != nil { // before that, a list may come from the server's cache
		return err
	}
	return i.catchUpSince(ctx, i.parts.nextLists())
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
	if err := i.WaitSync(ctx); err != nil {
		return err
	}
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

// nextLists returns the number of each watcher's next consistent list: see storeSink.listsBegun.
func (s *partSet) nextLists() map[*watcher]uint64 {
	numbers := map[*watcher]uint64{}
	for _, w := range s.allWatchers() {
		numbers[w] = w.sink.listsBegun.Load() + 1
	}
	return numbers
}

// catchUpSince is CatchUp for the moment of a call of nextLists. Later watchers begin with a consistent list.
func (i *Informer) catchUpSince(ctx context.Context, nextLists map[*watcher]uint64) error {
	s := i.parts
	var pending []string
	s.step(func() []placement.Effect {
		effects := s.followScope()
		pending = s.machine.Pending()
		return effects
	})
	if err := i.await(ctx, func() bool { return !s.isAnyPending(pending) }); err != nil {
		return waitError(err)
	}

	errs := make(chan error, len(nextLists))
	var running sync.WaitGroup
	for w, list := range nextLists {
		if w.sink.listsEnded.Load() < list {
			running.Go(func() { errs <- w.catchUp(ctx) })
		}
	}
	running.Wait()
	close(errs)
	if i.isStopping() {
		return ErrStopped
	}
	for err := range errs {
		if err != nil && !errors.Is(err, reflector.ErrStopped) { // else its parts have left
			return waitError(err)
		}
	}
	return nil
}

func (s *partSet) isAnyPending(parts []string) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.ContainsFunc(parts, s.machine.IsPending)
}

// catchUp is CatchUp for one watcher. A namespace whose requests keep failing must not stop the others. So only its
// readers wait, for a list that begins later.
func (w *watcher) catchUp(ctx context.Context) error {
	if w.name == placement.Shared {
		return w.reflector.CatchUp(ctx)
	}
	i := w.set.informer
	attempt, giveUp := context.WithCancelCause(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		if i.await(attempt, w.keepsFailing) == nil {
			giveUp(errKeepsFailing)
		}
	})
	err := w.reflector.CatchUp(attempt)
	giveUp(nil)
	watching.Wait()
	if !errors.Is(err, errKeepsFailing) {
		return err
	}
	i.doubtAll(w, reasonFailing)
	return nil
}

var errKeepsFailing = errors.New("the requests of the namespace keep failing")

// keepsFailing reports whether the watcher pauses after several failures in a row. A kind that is missing is no failure.
func (w *watcher) keepsFailing() bool {
	status := w.reflector.Status()
	if status.Reason == nil || status.Reason.Type == watch.ErrorNotFound {
		return false
	}
	return status.Phase == watch.PhaseWaiting && status.Failures >= repeatedFailures
}

// hasFailed reports whether the informer goes on without the lists of the watcher.
func (w *watcher) hasFailed() bool {
	w.set.mu.RLock()
	defer w.set.mu.RUnlock()
	return w.set.watchers[w.name] == w && w.set.machine.FailureOf(w.name) != placement.NoFailure
}
