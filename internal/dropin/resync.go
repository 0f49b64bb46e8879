package dropin

import (
	"context"
	"time"

	"github.com/gocampus/hark/internal/support/sleep"
)

// A resync delivers all cached objects to a handler again. As in client-go, one
// loop serves all handlers of an informer: it wakes every resyncCheckPeriod,
// and resyncs the handlers that are due. So in effect a handler's period is
// rounded up to a multiple of resyncCheckPeriod.

// minResyncPeriod is the shortest period that client-go allows.
const minResyncPeriod = time.Second

// scheduleResyncs plans the resyncs of a new handler. It returns the period that
// the handler gets, or 0 for none.
func (i *SharedIndexInformer) scheduleResyncs(r *registration, wanted time.Duration) time.Duration {
	// As in client-go, an informer without a period of its own resyncs no
	// handler.
	if wanted <= 0 || i.resync <= 0 {
		return 0
	}
	wanted = max(wanted, minResyncPeriod)

	i.mu.Lock()
	defer i.mu.Unlock()

	// runResyncs reads resyncCheckPeriod without the lock, so the period can be
	// shortened only before the informer starts. A handler that is added later
	// cannot get a shorter period than that.
	if !i.isStarted {
		i.resyncCheckPeriod = min(i.resyncCheckPeriod, wanted)
	}
	r.resyncPeriod = max(wanted, i.resyncCheckPeriod)
	i.nextResyncs[r] = time.Now().Add(r.resyncPeriod)
	return r.resyncPeriod
}

// cancelResyncs undoes scheduleResyncs for a handler that was removed.
func (i *SharedIndexInformer) cancelResyncs(r *registration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.nextResyncs, r)
}

// runResyncs resyncs the handlers, from the end of the first list until ctx ends.
func (i *SharedIndexInformer) runResyncs(ctx context.Context) {
	if i.resyncCheckPeriod <= 0 {
		return
	}

	select {
	case <-i.core.Synced():
	case <-ctx.Done():
		return
	}

	for sleep.For(ctx, i.resyncCheckPeriod) == nil {
		for _, r := range i.takeDueResyncs(time.Now()) {
			r.handler.Resync()
		}
	}
}

// takeDueResyncs returns the handlers that are due, and plans their next resyncs.
func (i *SharedIndexInformer) takeDueResyncs(now time.Time) []*registration {
	i.mu.Lock()
	defer i.mu.Unlock()

	var due []*registration
	for r, next := range i.nextResyncs {
		if !now.Before(next) {
			due = append(due, r)
			i.nextResyncs[r] = now.Add(r.resyncPeriod)
		}
	}
	return due
}
