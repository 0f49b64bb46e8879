package controller

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// This file queues keys from the contents of the stores rather than from
// events. That is needed whenever changes may have gone unhandled: when this
// process begins to lead, when a namespace enters the caches, and for
// RequeueAll.
//
// A new leader and RequeueAll take two passes. enqueueObjects queues the keys
// that have an object in a primary source. enqueueMappedKeys queues the keys
// that have none, but to which the object of a secondary source is mapped, such
// as a deleted owner of a pod. For a namespace that enters, scope.go and
// remap.go do the same with the helpers below.

// listedObject is an object of a primary source.
type listedObject struct {
	source *addedSource
	object *wire.Object
}

// enqueueObjects queues the keys of the primary objects for which wanted
// returns true.
func (m *mapper) enqueueObjects(wanted func(Key) bool, reason telemetry.Reason) {
	var all []listedObject
	for _, s := range m.sources.primaries() {
		for object := range s.Informer.Store().All() {
			if wanted(s.keyOf(object.Key())) {
				all = append(all, listedObject{source: s, object: object})
			}
		}
	}
	m.enqueueListed(all, reason)
}

// enqueueListed queues the keys of some objects, in the order of
// CompareNewestFirst, by which it sorts the slice.
func (m *mapper) enqueueListed(all []listedObject, reason telemetry.Reason) {
	slices.SortFunc(all, func(a, b listedObject) int {
		return CompareNewestFirst(a.object, b.object)
	})

	// The causes of one source share one copy of its kind.
	kinds := map[*addedSource]*kube.Kind{}
	for _, listed := range all {
		s := listed.source
		if kinds[s] == nil {
			kinds[s] = new(s.Selection.Kind())
		}
		e := InitialEvent(listed.object)
		cause := telemetry.CauseOf(kinds[s], e)
		cause.Reason = reason

		// The reconcile may read the object through another informer of its kind,
		// which must not show an older state than this one.
		k := s.keyOf(e.Key)
		m.expectInOtherForms(s, e, k)
		m.scheduler.enqueueOrDrop(k, cause, ListedOptions(listed.object))
	}
}

// ListedOptions returns the options for queueing an object that was found by a
// list. That is routine work with a low priority. A terminating object gets the
// default options instead, as for a change, because somebody is waiting for it.
func ListedOptions(object *wire.Object) workqueue.AddOptions {
	if object.Deleting() {
		return workqueue.AddOptions{}
	}
	return routine
}

// CompareNewestFirst orders listed objects by descending resourceVersion, so
// that those which changed while no process was working come early. Terminating
// objects precede all others. Ties, as between versions that are not numbers,
// are broken by key.
func CompareNewestFirst(a, b *wire.Object) int {
	if a.Deleting() != b.Deleting() {
		if a.Deleting() {
			return -1
		}
		return 1
	}
	if order := cmp.Compare(b.Version().Number(), a.Version().Number()); order != 0 {
		return order
	}
	return a.Key().Compare(b.Key())
}

// enqueueMappedKeys maps all objects of the secondary sources, and queues the
// wanted keys that have no object. Such a key may name an object that Reconcile
// is to create. It returns early if ctx ends or the controller stops.
func (m *mapper) enqueueMappedKeys(
	ctx context.Context, wanted func(Key) bool, reason telemetry.Reason,
) {
	lacksObject := func(k Key) bool { return wanted(k) && m.sources.Object(k) == nil }
	for _, s := range m.sources.all() {
		if s.Primary || s.Map == nil {
			continue
		}

		var firstErr error
		failures := 0
		for object := range s.Informer.Store().All() {
			if ctx.Err() != nil || chans.IsClosed(m.stopping) {
				return
			}

			// A mapping is not at fault if the namespace of its object is incomplete.
			// If that namespace is entering the caches, remap repeats the mapping
			// when it has arrived.
			err := m.enqueueKeysOf(s, object, reason, lacksObject)
			if err != nil && !isIncompleteNamespace(object.Key().Namespace, err) {
				firstErr = cmp.Or(firstErr, err)
				failures++
			}
		}

		// A broken mapping fails for all objects, and does so again in each round of
		// RequeueAll, so only its first error is reported. No further round is
		// requested, because every key that has an object is queued already.
		if failures > 1 {
			firstErr = fmt.Errorf("%w (and %d more)", firstErr, failures-1)
		}
		if firstErr != nil {
			m.options.OnProblem(mappingFailed, firstErr)
		}
	}
}

// mapForNewTerm has the objects of the secondary sources mapped to the keys of a
// shard whose term has begun. It does not wait for that.
func (m *mapper) mapForNewTerm(shard int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.unmapped[shard] = true
	chans.TrySignal(m.hasUnmapped)
}

// enqueueMappedKeysOfNewTerms calls enqueueMappedKeys for the terms that have
// begun, until ctx ends. Each call maps every secondary object, so the terms
// that begin at about the same time share one call.
func (m *mapper) enqueueMappedKeysOfNewTerms(ctx context.Context) {
	for {
		select {
		case <-m.hasUnmapped:
		case <-ctx.Done():
			return
		}

		m.mu.Lock()
		shards := m.unmapped
		m.unmapped = map[int]bool{}
		m.mu.Unlock()

		isInShards := func(k Key) bool { return shards[m.scheduler.shardOf(k)] }
		m.enqueueMappedKeys(ctx, isInShards, telemetry.ReasonTakeover)
	}
}

// enqueueKeysOf maps an existing object of s, and queues the resulting keys for
// which wanted returns true as routine work. reason is shown to observers. It
// returns the error of the mapping, which may still have returned some keys. A
// mapping that fails is retried later.
func (m *mapper) enqueueKeysOf(
	s *addedSource, object *wire.Object, reason telemetry.Reason, wanted func(Key) bool,
) error {
	kind := new(s.Selection.Kind())
	e := InitialEvent(object)
	keys, err := m.mapEvent(s, kind, e)

	cause := telemetry.CauseOf(kind, e)
	cause.Reason = reason
	for _, k := range keys {
		if wanted(k) {
			m.scheduler.enqueueOrDrop(k, cause, routine)
		}
	}
	m.noteMapping(s, e.Key, wanted, keys, err)
	return err
}

// InitialEvent returns the event that a new handler gets for an object.
func InitialEvent(o *wire.Object) informer.Event {
	return informer.Event{
		Type:     watch.EventAdded,
		Key:      o.Key(),
		New:      o,
		Cause:    watch.CauseInitial,
		Received: time.Now(),
	}
}
