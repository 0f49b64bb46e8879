package factory

import (
	"context"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/watch"
)

// The informers of one kind have separate watches, so one may deliver an event that
// another still lacks. This file lets the readers of the second wait for it, as they
// wait for a write of this process.

// ExpectEvent makes readers wait until this informer has caught up with an event of
// another one, such as one that keeps only metadata. A reconcile that the event
// triggers could otherwise read an older state here. A list is sent only if a reader
// asks for it: see informer.Read.AsksServer.
func (s *Shared) ExpectEvent(event informer.PendingWrite) {
	s.expect(event, func(ctx context.Context) error { return s.Source.ReadThrough(ctx, s.Informer, event.Key) })
}

// ExpectMove is like ExpectEvent for an object that has left another informer at a
// version, and may match the selectors of this one now.
func (s *Shared) ExpectMove(k watch.Key, version uint64) {
	move := informer.PendingWrite{Key: k, Version: version, Reason: informer.PossibleMove}
	s.expect(move, func(ctx context.Context) error { return s.confirmMove(ctx, k) })
}

func (s *Shared) expect(event informer.PendingWrite, list listFunc) {
	// A key outside of the selection gets no list, because its object must not enter the store.
	if p := s.Informer.AddPendingWrite(event); p != nil && s.selectionCovers(p.Key) {
		s.confirmations.startOnRead(p, list)
	}
}

// objectsPerRequest is how many objects in a list cost about as much as one more
// request.
const objectsPerRequest = 50

// confirmMove asks the server whether an object has entered the selection. Each
// deletion from another informer looks like a move, and a list waits for all of them.
// So if there are many, one list of the namespace answers them together.
func (s *Shared) confirmMove(ctx context.Context, k watch.Key) error {
	moves := s.Informer.PossibleMoves(k.Namespace)
	if len(moves) <= 1+s.countIn(k.Namespace)/objectsPerRequest {
		return s.Source.ReadThrough(ctx, s.Informer, k)
	}

	keys := make([]watch.Key, len(moves))
	for n, move := range moves {
		keys[n] = move.Key
	}
	namespace := watch.Key{Namespace: k.Namespace}
	if err := s.Source.ReadThrough(ctx, s.Informer, namespace, keys...); err != nil {
		return err
	}
	for _, move := range moves {
		move.Settle()
	}
	return nil
}

// countIn returns the number of stored objects in a namespace, or in all for "".
func (s *Shared) countIn(namespace string) int {
	store := s.Informer.Store().ForNamespace(namespace)
	if namespace == "" {
		return store.Len()
	}
	return store.Count([]informer.Term{{Index: informer.NamespaceIndex, Values: []string{namespace}}})
}
