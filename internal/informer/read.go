package informer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/watch"
)

// This file is the one place that decides whether the Store can answer a read.
// There are three reasons why it may not be able to yet:
//
//	not synced     the kind or namespace is not listed yet
//	stale          its watch keeps failing, or must catch up: see read_stale.go
//	pending write  the Store lacks the result of a write: see writes_pending.go
//
// The first two return at once. For a pending write the read first blocks: see
// writes_wait.go.

// Read is a read of the Store.
type Read struct {
	// Key is the object to read. A key without a name stands for a list of its
	// namespace, and the zero key for a list of all namespaces.
	Key watch.Key

	// Reader identifies the reconcile that reads, and equals the
	// PendingWrite.Writer of its writes. The lists of a reconcile wait only for
	// its own writes, and it blocks only for those that are likely to arrive
	// soon. Reader is nil for other readers, which wait for all writes.
	Reader any

	// Timeout limits how long the read blocks for a pending write. The time
	// starts at the write, so all its readers share one deadline.
	Timeout time.Duration

	// AsksServer lets the read ask for the result of a pending write when Timeout
	// has ended, and block for the answer. It is for readers that are not retried.
	AsksServer bool

	// AsIs accepts a Store that is stale, or lacks a write. It is for handlers,
	// which get an event for all that is missing.
	AsIs bool

	// Partial lets a list of all namespaces go without those that are not listed yet.
	Partial bool
}

// These errors say that waiting will not bring an answer. The public package
// informer documents them.
var (
	ErrKindMissing      = errors.New("the server does not have this optional kind")
	ErrOutsideSelection = errors.New("outside of the watched selection")
)

// OutsideScopeError is ErrOutsideSelection for a namespace that is not in the
// Scope.
type OutsideScopeError struct{ Namespace string }

// Error implements error.
func (e *OutsideScopeError) Error() string {
	return fmt.Sprintf("%s: the namespace %q is not watched by this process",
		ErrOutsideSelection, e.Namespace)
}

// Unwrap returns ErrOutsideSelection.
func (e *OutsideScopeError) Unwrap() error { return ErrOutsideSelection }

// BeginRead returns no error if the Store can answer a read. The namespaces of
// the read then stay in the Store until end is called. The error is a
// *watch.NotYetError, an *OutsideScopeError, ErrKindMissing or ErrStopped.
func (i *Informer) BeginRead(ctx context.Context, r Read) (end func(), err error) {
	// Block first, because the scope and the watches may change during the wait.
	// pending is nil unless a write is still missing afterwards.
	pending := i.awaitPendingWrites(ctx, r)

	end, err = i.pinIfCurrent(r)
	if notYet, ok := errors.AsType[*watch.NotYetError](err); ok {
		notYet.Done = i.whenCurrent(r)
	}
	if err != nil || pending == nil {
		return end, err
	}

	// The Store is current, except for a write that this read must see.
	end()
	return nil, &watch.NotYetError{Reason: watch.PendingWrite, Key: pending.Key, Done: pending.done}
}

// Check returns the error of BeginRead for a read without a Timeout.
func (i *Informer) Check(r Read) error {
	end, err := i.BeginRead(context.Background(), r)
	if err == nil {
		end()
	}
	return err
}

// pinIfCurrent is like BeginRead, but ignores pending writes and does not set
// NotYetError.Done.
func (i *Informer) pinIfCurrent(r Read) (unpin func(), err error) {
	if chans.IsClosed(i.ended) {
		return nil, ErrStopped
	}

	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()

	// The read needs the part of the scope that contains its namespace. A list of
	// all namespaces needs every part, unless it accepts a partial result.
	parts := []string{s.partOf(r.Key.Namespace)}
	if r.Key.Namespace == "" && s.isDivided.Load() {
		parts = nil
		if !r.Partial {
			parts, _ = s.wantedParts()
		}
	}

	if err := s.checkSynced(r.Key.Namespace, parts); err != nil {
		return nil, err
	}
	s.eachWatcherOfLocked(r.Key.Namespace, func(w *watcher) {
		if err == nil {
			err = w.checkCurrent(r)
		}
	})
	if err != nil {
		return nil, err
	}

	return s.pin(parts), nil
}

// checkSynced returns an error unless the parts for the read of a namespace are
// listed. The caller holds mu.
func (s *partSet) checkSynced(namespace string, parts []string) error {
	for _, name := range parts {
		if s.machine.Part(name).State.IsReadable() {
			continue
		}

		// Before the first sync the scope may still be unknown, and every namespace
		// would seem to be outside of it.
		if s.machine.IsSynced() && !s.inScope(namespace) {
			return &OutsideScopeError{Namespace: namespace}
		}

		// Name the missing namespace if possible, even for a list of all of them.
		missing := watch.Key{Namespace: namespace}
		if s.hasNamespaceParts() {
			missing.Namespace = name
		}
		return &watch.NotYetError{Reason: watch.NotSynced, Key: missing, Failure: s.failureOf(name)}
	}

	if !chans.IsClosed(s.informer.synced) {
		return &watch.NotYetError{Reason: watch.NotSynced}
	}
	return nil
}

// checkCurrent returns an error unless a watcher that has listed still follows
// the server.
func (w *watcher) checkCurrent(r Read) error {
	refusesStale := !r.AsIs && !w.isAllowedToBeStale()
	switch unavailable := w.unavailable.Load(); {
	case refusesStale && w.isStale(r.Key):
		return &watch.NotYetError{
			Reason:  watch.Stale,
			Key:     watch.Key{Namespace: w.name},
			Failure: w.reflector.Status().Reason,
		}
	case refusesStale && w.hasLeftovers(r.Key):
		// The kind is gone, so the stored objects no longer exist.
		return ErrKindMissing
	case unavailable == nil:
		return nil
	case unavailable.Type == watch.ErrorNotFound:
		return ErrKindMissing
	default:
		// The optional kind may exist, but the server does not list it.
		return &watch.NotYetError{Reason: watch.NotSynced, Failure: unavailable}
	}
}

// whenCurrent returns a channel that is closed when the namespace of a read is
// neither stale nor unlisted.
func (i *Informer) whenCurrent(r Read) <-chan struct{} {
	// Reduce the read to what matters for the wait, so that readers share
	// channels.
	r = Read{Key: watch.Key{Namespace: r.Key.Namespace}, AsIs: r.AsIs, Partial: r.Partial}
	if !i.parts.isDivided.Load() {
		r.Key.Namespace = ""
	}

	i.waitMu.Lock()
	defer i.waitMu.Unlock()

	done := i.waitingReads[r]
	if done == nil {
		done = make(chan struct{})

		// The namespace may point into the bytes of an object, which the map would
		// keep in memory.
		r.Key = r.Key.Clone()
		i.waitingReads[r] = done

		// wakeWaiters may have run since the caller found the Store not current.
		i.endWaitIfCurrent(r)
	}
	return done
}

// endWaitIfCurrent closes the channel of whenCurrent once the read would
// succeed, or would fail in a way that waiting cannot mend. The caller holds
// waitMu.
func (i *Informer) endWaitIfCurrent(r Read) {
	unpin, err := i.pinIfCurrent(r)
	if err == nil {
		unpin()
	}

	// Every NotYetError wraps ErrNotSynced, also that of a stale store.
	if !errors.Is(err, watch.ErrNotSynced) {
		close(i.waitingReads[r])
		delete(i.waitingReads, r)
	}
}
