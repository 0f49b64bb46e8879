package informer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/watch"
)

// This file answers two questions of a reader: does the Store know the answer now, and when will it?

// Read is a read of the Store.
type Read struct {
	// Key without a name stands for a list of its namespace, and the zero key for a list of all.
	Key watch.Key
	// Matches reports whether the labels and owners of an object let it be in the list. The list then does not wait
	// for a write that keeps both, to an object that is not in it. That misses an object which another writer has just
	// moved into the list, until its event. Nil waits for all writes.
	Matches func(*watch.Object) bool
}

// UnknownError says that the Store cannot answer a read now, and will later.
type UnknownError struct {
	Message string
	Wait    Wait
}

// Error implements error.
func (e *UnknownError) Error() string { return e.Message }

// Wait is the wait for an answer. Equal values end together.
type Wait struct {
	informer *Informer
	// Without a doubt the wait is for a namespace, or for all if that is "".
	doubt     *Doubt
	namespace string
}

// WaitFor returns the wait until a namespace is listed, available and not stale. "" stands for all namespaces.
func (i *Informer) WaitFor(namespace string) Wait { return Wait{informer: i, namespace: namespace} }

// Await returns when the wait or ctx has ended, or the informer has stopped.
func (w Wait) Await(ctx context.Context) {
	i := w.informer
	if w.doubt != nil {
		select {
		case <-w.doubt.settled:
		case <-i.ended:
		case <-ctx.Done():
		}
		return
	}
	if i.WaitSync(ctx) == nil {
		_ = i.await(ctx, func() bool { return !i.isAwaited(w.namespace) })
	}
}

// isAwaited reports whether the wait for a namespace goes on.
func (i *Informer) isAwaited(namespace string) bool {
	if !i.InScope(namespace) {
		return false
	}
	isStale := !i.options.AllowStale && i.staleWatcher(namespace) != nil
	return !i.isListed(namespace) || isStale || i.Unavailable(namespace) != nil
}

// isListed reports whether a namespace is readable. "" stands for all.
func (i *Informer) isListed(namespace string) bool {
	if namespace == "" {
		return len(i.Unlisted()) == 0
	}
	i.parts.mu.RLock()
	defer i.parts.mu.RUnlock()
	return i.parts.checkReadable(namespace) == nil
}

// staleWatcher returns a stale watcher that has readable objects of a namespace, or nil. "" stands for any namespace.
func (i *Informer) staleWatcher(namespace string) (stale *watcher) {
	i.parts.eachWatcherOf(namespace, func(w *watcher) {
		if w.isStale() {
			stale = w
		}
	})
	return stale
}

// CheckKnown returns nil if the Store can answer a read now. It cannot while the watch is stale, unless
// Options.AllowStale is set, and while a Doubt concerns the read. Call it before the read, for a namespace that is listed.
func (i *Informer) CheckKnown(r Read) *UnknownError {
	doubts, stale := i.findObstacles(r)
	if len(doubts) > 0 {
		return doubts[0].unknownError()
	}
	return stale
}

// Patience says how long AwaitKnown blocks. Its times count from the write, so each doubt blocks all readers together
// for no longer.
type Patience struct {
	// ForWatch is for a write whose result the watch will bring, and ForRequest for the others.
	ForWatch, ForRequest time.Duration
	// IsWorker is for a reader that others wait behind. It does not block for a request that has failed, or for a
	// watch that is already late with another write.
	IsWorker bool
}

// AwaitKnown is like CheckKnown, but first blocks for a moment, because most doubts end within milliseconds. Doubts that
// begin during the call do not count.
func (i *Informer) AwaitKnown(ctx context.Context, r Read, p Patience) *UnknownError {
	doubts, stale := i.findObstacles(r)
	for _, d := range doubts {
		if !d.endsSoon(ctx, p) {
			return d.unknownError()
		}
	}
	return stale
}

// findObstacles returns the error of a stale watch, or else the doubts that concern a read.
func (i *Informer) findObstacles(r Read) (doubts []*Doubt, stale *UnknownError) {
	if w := i.staleWatcher(r.Key.Namespace); w != nil {
		if i.options.AllowStale {
			return nil, nil
		}
		message := "it is stale, because its watch keeps failing"
		if reason := w.reflector.Status().Reason; reason != nil {
			message += ": " + reason.Error()
		}
		return nil, &UnknownError{Message: message, Wait: i.WaitFor(r.Key.Namespace)}
	}
	for _, d := range i.doubts.all() {
		if d.concerns(r) && !d.isOver() {
			doubts = append(doubts, d)
		}
	}
	return doubts, nil
}

// endsSoon blocks until the doubt has ended, and reports false if the patience ends first.
func (d *Doubt) endsSoon(ctx context.Context, p Patience) bool {
	deadline := d.since.Add(p.ForRequest)
	if d.write.Version != 0 {
		deadline = d.since.Add(p.ForWatch)
	}
	var failed <-chan struct{}
	if p.IsWorker {
		failed = d.failed
		if oldest := d.oldestForSameWatch(); oldest != nil {
			deadline = oldest.since.Add(p.ForWatch)
		}
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	select {
	case <-d.settled:
	case <-failed:
	case <-timer.C:
	case <-ctx.Done():
	}
	return chans.IsClosed(d.settled) || d.isOver()
}

// oldestForSameWatch returns the oldest doubt that waits for the same watch as d, or nil if d waits for a request.
func (d *Doubt) oldestForSameWatch() *Doubt {
	all := d.informer.doubts.all()
	at := slices.IndexFunc(all, func(other *Doubt) bool { return other.watcher == d.watcher && other.write.Version != 0 })
	if at < 0 || d.write.Version == 0 {
		return nil
	}
	return all[at]
}

func (d *Doubt) unknownError() *UnknownError {
	message := d.reason
	if message == "" {
		written := d.write.Key
		if written.Name == "" {
			written.Name = d.write.NamePrefix + "*"
		}
		message = fmt.Sprintf("it does not have the result of a write to %s yet", written)
	}
	return &UnknownError{Message: message, Wait: Wait{informer: d.informer, doubt: d}}
}
