package controller

import (
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/support/resourcekey"
)

// sourceSet holds the sources of a controller, and answers the questions that
// concern all of them. part.go has those about namespaces.
type sourceSet struct {
	// mu guards sources, which is only appended to. No lock is taken under it.
	mu      sync.Mutex
	sources []*addedSource
}

// add adds a source. changes is told which parts enter and leave its informer.
func (set *sourceSet) add(given Source, changes *scope.Changes) {
	s := &addedSource{
		Source:        given,
		resource:      given.Selection.Kind().String(),
		stopNotifying: given.Informer.NotifyParts(changes),
	}

	set.mu.Lock()
	defer set.mu.Unlock()
	s.reportsChanges = !slices.ContainsFunc(set.sources, func(other *addedSource) bool {
		return other.Informer == s.Informer && other.Map != nil
	})
	set.sources = append(set.sources, s)
}

// all returns the sources that were added so far. The caller must not modify the
// slice.
func (set *sourceSet) all() []*addedSource {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.sources
}

func (set *sourceSet) primaries() []*addedSource {
	return slices.DeleteFunc(slices.Clone(set.all()), func(s *addedSource) bool { return !s.Primary })
}

// primaryOf returns the primary source that selects a key, or nil.
func (set *sourceSet) primaryOf(k Key) *addedSource {
	for _, s := range set.all() {
		if s.Primary && s.selects(k) {
			return s
		}
	}
	return nil
}

// Covers reports whether a primary source watches the kind, the namespace and
// the name of a key. It does not test selectors that depend on an object's
// content. Other keys must not be queued, because their objects would seem to
// be absent even if they exist.
func (set *sourceSet) Covers(k Key) bool {
	s := set.primaryOf(k)
	return s != nil && s.Informer.InScope(k.Namespace)
}

// Object returns the newest object of a key, or nil.
func (set *sourceSet) Object(k Key) *wire.Object {
	s := set.primaryOf(k)
	if s == nil {
		return nil
	}
	object, _ := s.Informer.Store().Get(k.Key)
	return object
}

// ObjectKeys returns the keys of all objects of the primary sources, sorted.
func (set *sourceSet) ObjectKeys() []Key {
	var keys []Key
	for _, s := range set.primaries() {
		for object := range s.Informer.Store().All() {
			keys = append(keys, s.keyOf(object.Key()))
		}
	}
	slices.SortFunc(keys, resourcekey.Compare)
	return keys
}

// distinct returns one source for each informer.
func (set *sourceSet) distinct() []*addedSource {
	var distinct []*addedSource
	for _, s := range set.all() {
		sharesInformer := func(other *addedSource) bool { return other.Informer == s.Informer }
		if !slices.ContainsFunc(distinct, sharesInformer) {
			distinct = append(distinct, s)
		}
	}
	return distinct
}

// otherFormsOf returns one source for each informer that has the kind of s in
// another form.
func (set *sourceSet) otherFormsOf(s *addedSource) []*addedSource {
	kind := s.Selection.Kind().GVK.GroupKind()

	// Several sources may share an informer, which needs to wait only once. The
	// informer of s need not wait at all, because the event comes from it.
	seen := map[*informer.Informer]bool{s.Informer: true}

	var others []*addedSource
	for _, other := range set.all() {
		// Reconciles do not read from a source without a Form.
		if other.Form == nil || other.Form == s.Form {
			continue
		}
		if other.Selection.Kind().GVK.GroupKind() == kind && !seen[other.Informer] {
			seen[other.Informer] = true
			others = append(others, other)
		}
	}
	return others
}

// waitForFirstLists waits until the sources are synced, except for dispensable
// ones that keep failing.
func waitForFirstLists(ctx context.Context, sources []*addedSource) error {
	for _, s := range sources {
		if s.IsDispensable {
			continue
		}
		if err := s.Informer.WaitSync(ctx); err != nil {
			return err
		}
	}

	// The required sources are synced by now, so this waits only for the others.
	return forEachSource(sources, func(s *addedSource) error {
		return s.Informer.WaitSyncUnlessFailing(ctx)
	})
}

// forEachSource calls f for all sources concurrently, and waits for the calls.
func forEachSource(sources []*addedSource, f func(*addedSource) error) error {
	errs := make([]error, len(sources))
	var calls sync.WaitGroup
	for i, s := range sources {
		calls.Go(func() { errs[i] = f(s) })
	}
	calls.Wait()
	return errors.Join(errs...)
}

// flushHandlers waits until the handlers of some sources have handled the
// changes that are in the stores.
func flushHandlers(ctx context.Context, sources []*addedSource) error {
	for _, s := range sources {
		if s.handler == nil {
			continue
		}
		if err := s.handler.Flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

// closeHandlers detaches the controller from its informers. It stops their
// notifications about the scope, removes the event handlers, and waits for the
// handlers' last calls.
func (set *sourceSet) closeHandlers() {
	for _, s := range set.all() {
		s.stopNotifying()
		if s.handler != nil {
			s.handler.Close()
			<-s.handler.Done()
		}
	}
}
