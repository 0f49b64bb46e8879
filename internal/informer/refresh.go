package informer

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/sleep"
)

// Refresh waits until the Store is at least as new as the server was at the call. It takes a
// consistent list, which it retries. Concurrent calls share lists. The error wraps the cause of
// ctx, or is ErrStopped.
func (i *Informer) Refresh(ctx context.Context) error {
	if i.parts == nil {
		return waitError(i.only.reflector.Refresh(ctx))
	}
	watchers := i.watchers() // later ones begin with a list
	errs := make([]error, len(watchers))
	var lists sync.WaitGroup
	for at, w := range watchers {
		lists.Go(func() {
			if err := w.reflector.Refresh(ctx); !errors.Is(err, reflector.ErrStopped) { // else its parts have left
				errs[at] = err
			}
		})
	}
	lists.Wait()
	if i.isStopping() {
		return ErrStopped
	}
	if err := errors.Join(errs...); err != nil {
		return waitError(err)
	}
	return i.WaitSync(ctx) // not before the lists: a part may need them
}

// RefreshTogether waits until no further call has come for a pause, but no longer than gatherLimit. The pause is
// minGatherPause, or gatherGaps times the longest time between two calls: on a slow server, shards move slowly.
const (
	minGatherPause = 300 * time.Millisecond
	gatherGaps     = 4
	gatherLimit    = 10 * time.Second
)

// gathering has the calls of RefreshTogether that share a list.
type gathering struct {
	// Informer.mu guards last, the time of the newest call, and pause.
	last  time.Time
	pause time.Duration
	done  chan struct{} // closed when err is set
	err   error
}

// RefreshTogether is like Refresh, but it first waits a moment for further calls. Shards move one after the other,
// and would otherwise take a list each.
func (i *Informer) RefreshTogether(ctx context.Context) error {
	g := i.joinGathering()
	if g == nil {
		return i.Refresh(ctx)
	}
	select {
	case <-g.done:
		return g.err
	case <-ctx.Done():
		return waitError(context.Cause(ctx))
	}
}

// joinGathering returns nil unless the informer runs.
func (i *Informer) joinGathering() *gathering {
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.state != started {
		return nil
	}
	if i.gathering == nil {
		g := &gathering{last: time.Now(), pause: minGatherPause, done: make(chan struct{})}
		i.gathering = g
		ctx := i.run
		i.running.Go(func() {
			defer close(g.done)
			i.awaitGathering(ctx)
			g.err = i.Refresh(ctx)
			if ctx.Err() != nil {
				g.err = ErrStopped
			}
		})
	}
	g := i.gathering
	g.pause = max(g.pause, gatherGaps*time.Since(g.last))
	g.last = time.Now()
	return g
}

// awaitGathering returns when no further call can join the gathering.
func (i *Informer) awaitGathering(ctx context.Context) {
	limit := time.Now().Add(gatherLimit)
	for {
		i.mu.Lock()
		left := min(time.Until(i.gathering.last.Add(i.gathering.pause)), time.Until(limit))
		if left <= 0 || ctx.Err() != nil {
			i.gathering = nil
			i.mu.Unlock()
			return
		}
		i.mu.Unlock()
		_ = sleep.For(ctx, left)
	}
}
