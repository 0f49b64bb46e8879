package cached

import (
	"context"
	"slices"
	"sync/atomic"

	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// Moves keeps an object from reading as absent while it moves from the selectors of
// one informer to those of another. Their watches are independent, so the object may
// have left the first before it enters the second.
//
// The event of such a removal looks like a deletion. So each removal becomes an
// informer.PendingWrite of the other informers, whose readers then ask the server.
type Moves struct {
	handlers []*informer.Handler // none if no object can move
	// removals counts the removals that have become pending writes.
	removals atomic.Uint64
}

// FollowMoves follows the removals from the informers of one kind until Close is
// called. name is that of its event handlers.
func FollowMoves(name string, informers []*factory.Shared) (*Moves, error) {
	m := new(Moves)
	for _, from := range informers {
		targets := slices.DeleteFunc(slices.Clone(informers), func(to *factory.Shared) bool {
			return !canMove(from, to)
		})
		if len(targets) == 0 {
			continue
		}

		handle := func(e informer.Event) { m.handle(from, targets, e) }
		handler, err := from.Informer.Handle(handle, informer.HandlerOptions{Name: name})
		if err != nil {
			m.Close()
			return nil, err
		}
		m.handlers = append(m.handlers, handler)
	}
	return m, nil
}

// canMove reports whether a change can remove an object from one informer, and add
// it to the other.
func canMove(from, to *factory.Shared) bool {
	a, b := from.Source.Options(), to.Source.Options()
	isSame := a.LabelSelector == b.LabelSelector && a.FieldSelector == b.FieldSelector
	return !isSame && from.Source.SelectsByContent() && to.Source.SelectsByContent()
}

func (m *Moves) handle(from *factory.Shared, targets []*factory.Shared, e informer.Event) {
	if e.New != nil || e.Cause == watch.CauseScope {
		return
	}

	// If a list has shown the removal, it has happened before that list's version.
	version := e.Old.Version()
	if e.FinalStateUnknown {
		version = from.Informer.VersionOf(e.Key.Namespace)
	}

	for _, to := range targets {
		if to.Source.Covers(e.Key) {
			to.ExpectMove(e.Key.Clone(), version.Number())
		}
	}
	m.removals.Add(1)
}

// count returns a value for hasAnySince. Call it before a read begins.
func (m *Moves) count() uint64 { return m.removals.Load() }

// hasAnySince reports whether a read that has just looked at the stores may have
// met a removal for which it has not waited. A second read will wait for it.
func (m *Moves) hasAnySince(ctx context.Context, r Reader, count uint64) bool {
	if len(m.handlers) == 0 || r.Read.AsIs {
		return false
	}

	// These handlers run no code of the user, so this is brief even if the reader's
	// context has ended. It fails only at a stop, which the second read reports.
	ctx = context.WithoutCancel(ctx)
	for _, handler := range m.handlers {
		if handler.Flush(ctx) != nil {
			return true
		}
	}
	return m.removals.Load() != count
}

// Close removes the event handlers.
func (m *Moves) Close() {
	for _, handler := range m.handlers {
		handler.Close()
		<-handler.Done()
	}
}
