package dropin

import (
	"context"
	"time"
)

// A resync delivers all cached objects to a handler again. As in client-go, one
// loop serves all handlers of an informer: it wakes every resyncCheckPeriod,
// and resyncs the handlers that are due. So in effect a handler's period is
// rounded up to a multiple of resyncCheckPeriod. Each list restarts that period.
//
// The unchanged objects of a relist count as a resync too. They go to the handlers
// that were due at the last check, or that were added since.

// minResyncPeriod is the shortest period that client-go allows.
const minResyncPeriod = time.Second

// scheduleResyncs plans the resyncs of a new handler. It returns the period that
// the handler gets, or 0 for none.
func (i *SharedIndexInformer) scheduleResyncs(r *registration, wanted time.Duration) time.Duration {
	i.mu.Lock()
	defer i.mu.Unlock()

	// As in client-go, an informer without a period of its own resyncs no
	// handler.
	if wanted > 0 && i.resync > 0 {
		wanted = max(wanted, minResyncPeriod)

		// planResyncCheck reads resyncCheckPeriod without the lock, so the period can
		// be shortened only before the informer starts. A handler that is added later
		// cannot get a shorter period than that.
		if !i.isStarted {
			i.resyncCheckPeriod = min(i.resyncCheckPeriod, wanted)
		}
		r.resyncPeriod = max(wanted, i.resyncCheckPeriod)
	}

	i.nextResyncs[r] = time.Now().Add(r.resyncPeriod)
	return r.resyncPeriod
}

// cancelResyncs undoes scheduleResyncs for a handler that was removed.
func (i *SharedIndexInformer) cancelResyncs(r *registration) {
	i.mu.Lock()
	defer i.mu.Unlock()
	delete(i.nextResyncs, r)
}

// planResyncCheck begins a new resyncCheckPeriod.
func (i *SharedIndexInformer) planResyncCheck() {
	if i.resyncCheckPeriod > 0 {
		i.resyncTimer.Reset(i.resyncCheckPeriod)
	}
}

// runResyncs resyncs the handlers until ctx ends.
func (i *SharedIndexInformer) runResyncs(ctx context.Context) {
	for {
		select {
		case <-i.resyncTimer.C:
		case <-ctx.Done():
			return
		}

		// The time is taken first, so that a handler with the same period as the check
		// is due at each of them.
		due := i.takeDueResyncs(time.Now())
		i.planResyncCheck()
		for _, r := range due {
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
		isDue := r.resyncPeriod > 0 && !now.Before(next)
		r.isSpared.Store(!isDue)
		if isDue {
			due = append(due, r)
			i.nextResyncs[r] = now.Add(r.resyncPeriod)
		}
	}
	return due
}
