package controller

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/kube"
)

// Source is an informer, and what its changes mean for the controller.
type Source struct {
	Informer  *informer.Informer
	Selection *listwatch.Source
	// Primary says that Reconcile gets the objects of this source. Primary
	// sources of one kind must not overlap.
	Primary bool
	// Map returns the keys that an event makes dirty. If it is nil, the events of
	// the source are ignored.
	Map MapFunc
	// Resync is passed on to informer.HandlerOptions.
	Resync time.Duration
	// IsDispensable lets the controller start while the source keeps failing,
	// unless another source needs its informer.
	IsDispensable bool
	// Form is equal for the sources of a kind that Reconcile reads as one cache:
	// see forms.go. It is nil for a source that Reconcile does not read.
	Form any
	// Expect is factory.Shared.ExpectEvent. A source with a Form needs it.
	Expect func(informer.PendingWrite)
	// Read is a note for observers: see telemetry.Cause.
	Read bool

	// resource is the Key.Resource of the source's objects.
	resource string
	// handler is nil without a Map, and until the sources have synced. It and
	// otherForms are set before any goroutine reads them.
	handler    *informer.Handler
	otherForms []*Source // set with handler
	// stopNotifying ends the additions to partTable.changes.
	stopNotifying func()
	references    references
	// reportsChanges is set by AddSource for the first source of an informer that
	// has a Map. So observers get each change once.
	reportsChanges bool
}

// MapFunc returns the keys for an event. After an error or a panic, all keys are
// queued. It must be safe for concurrent use. It also gets each existing object
// as an initial event when a term begins, and after RequeueAll.
type MapFunc func(*kube.Kind, informer.Event) ([]Key, error)

// AddSource adds a source whose informer the caller runs. A source with a Map
// must be added by the function connect of Run.
func (c *Controller) AddSource(s *Source) {
	s.resource = s.Selection.Kind().String()
	s.stopNotifying = s.Informer.NotifyParts(c.parts.changes)

	c.mu.Lock()
	s.reportsChanges = !slices.ContainsFunc(c.sources, func(other *Source) bool {
		return other.Informer == s.Informer && other.Map != nil
	})
	c.sources = append(c.sources, s)
	c.mu.Unlock()

	c.observers.connected(s.Selection.Client())
}

func (c *Controller) allSources() []*Source {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sources
}

func (c *Controller) primarySources() []*Source {
	return slices.DeleteFunc(slices.Clone(c.allSources()), func(s *Source) bool {
		return !s.Primary
	})
}

// primarySourceOf returns the source that would have the object of a key, or nil.
func (c *Controller) primarySourceOf(k Key) *Source { return primaryAmong(c.allSources(), k) }

func primaryAmong(sources []*Source, k Key) *Source {
	for _, s := range sources {
		if s.Primary && s.selects(k) {
			return s
		}
	}
	return nil
}

// selects reports whether the source would have the object of a key, while its
// namespace is in the scope.
func (s *Source) selects(k Key) bool {
	return s.resource == k.Resource && s.Selection.Covers(k.Key)
}

// Covers reports whether a primary source would have the object of a key. Other
// keys must not be queued: their objects would seem to be absent.
func (c *Controller) Covers(k Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.coversLocked(k)
}

func (c *Controller) coversLocked(k Key) bool {
	s := primaryAmong(c.sources, k)
	return s != nil && s.Informer.InScope(k.Namespace)
}

// Object returns the newest object of a key, or nil.
func (c *Controller) Object(k Key) *wire.Object {
	s := c.primarySourceOf(k)
	if s == nil {
		return nil
	}
	object, _ := s.Informer.Store().Get(k.Key)
	return object
}

// ObjectKeys returns the keys of all objects of the primary sources, sorted.
func (c *Controller) ObjectKeys() []Key {
	var keys []Key
	for _, s := range c.primarySources() {
		for object := range s.Informer.Store().All() {
			keys = append(keys, Key{s.resource, object.Key()})
		}
	}
	slices.SortFunc(keys, resourcekey.Compare)
	return keys
}

// distinctSources returns one source for each informer.
func (c *Controller) distinctSources() []*Source {
	var distinct []*Source
	for _, s := range c.allSources() {
		sharesInformer := func(other *Source) bool { return other.Informer == s.Informer }
		if !slices.ContainsFunc(distinct, sharesInformer) {
			distinct = append(distinct, s)
		}
	}
	return distinct
}

// forEachSource calls f for all sources at once, and waits for the calls.
func forEachSource(sources []*Source, f func(*Source) error) error {
	errs := make([]error, len(sources))
	var calls sync.WaitGroup
	for i, s := range sources {
		calls.Go(func() { errs[i] = f(s) })
	}
	calls.Wait()
	return errors.Join(errs...)
}
