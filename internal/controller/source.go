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
	"github.com/gocampus/hark/watch"
)

// A Source connects an informer to the controller. A primary source supplies
// the objects that are reconciled, such as Deployments. A secondary one, such
// as their pods, only makes keys dirty or serves reads. Several sources may
// share an informer.
type Source struct {
	Informer  *informer.Informer
	Selection *listwatch.Source // what Informer lists and watches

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

	// Form identifies the form in which the objects are cached, such as whole or
	// as metadata. It is equal for the sources of a kind that Reconcile reads as
	// one cache, and nil for a source that it does not read. See forms.go.
	Form any
	// Expect makes reads of the informer wait for an event, as
	// factory.Shared.ExpectEvent does. It is required if Form is set.
	Expect func(informer.PendingWrite)
	// Read says that Map returns the keys whose reconciles have read the object.
	Read bool

	// AddSource sets these fields.
	resource      string // the Key.Resource of the source's objects
	stopNotifying func() // unsubscribes from the changes of the informer's scope
	// reportsChanges is false if an earlier source already handles the events of
	// the informer, so that observers get each change once.
	reportsChanges bool

	// Controller.start sets these fields, before any goroutine reads them.
	handler    *informer.Handler // nil without a Map
	otherForms []*Source         // the result of otherFormsOf

	// references records the objects that Map has mapped to keys in other parts
	// of the scope. It has its own lock.
	references references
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

// allSources returns the sources that were added so far. The caller must not
// modify the slice.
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

// primarySourceOf returns the primary source that selects a key, or nil.
func (c *Controller) primarySourceOf(k Key) *Source { return primaryAmong(c.allSources(), k) }

func primaryAmong(sources []*Source, k Key) *Source {
	for _, s := range sources {
		if s.Primary && s.selects(k) {
			return s
		}
	}
	return nil
}

// selects reports whether the object of a key belongs to the source. It ignores
// whether the object exists, and whether its namespace is in the scope now.
func (s *Source) selects(k Key) bool {
	return s.resource == k.Resource && s.Selection.Covers(k.Key)
}

// keyOf returns the controller's key for an object of the source.
func (s *Source) keyOf(object watch.Key) Key { return Key{Resource: s.resource, Key: object} }

// Covers reports whether a primary source would contain the object of a key if
// it existed. Other keys must not be queued, because their objects would seem
// to be absent.
func (c *Controller) Covers(k Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.coversLocked(k)
}

// coversLocked is Covers for a caller that holds mu.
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
			keys = append(keys, s.keyOf(object.Key()))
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

// forEachSource calls f for all sources concurrently, and waits for the calls.
func forEachSource(sources []*Source, f func(*Source) error) error {
	errs := make([]error, len(sources))
	var calls sync.WaitGroup
	for i, s := range sources {
		calls.Go(func() { errs[i] = f(s) })
	}
	calls.Wait()
	return errors.Join(errs...)
}
