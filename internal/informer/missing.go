package informer

import (
	"context"
	"sync"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/reflector"
)

// sharedAwait lets the watchers of an informer wait for a missing kind together. One of them asks the server, and
// the others get its success.
type sharedAwait struct {
	turn chan struct{} // has a value while a watcher asks

	mu    sync.Mutex
	found chan struct{} // closed and replaced at each success
}

func newSharedAwait() *sharedAwait {
	return &sharedAwait{turn: make(chan struct{}, 1), found: make(chan struct{})}
}

// await is like the Await of a source.
func (a *sharedAwait) await(ctx context.Context, source reflector.Awaiter) error {
	a.mu.Lock()
	found := a.found
	a.mu.Unlock()
	select {
	case a.turn <- struct{}{}:
		defer func() { <-a.turn }()
	case <-found:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	if chans.IsClosed(found) {
		return nil
	}
	if err := source.Await(ctx); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	close(a.found)
	a.found = make(chan struct{})
	return nil
}
