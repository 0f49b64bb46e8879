package manager

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/watch"
)

// ErrNotWatched is wrapped by the error of a read whose Go type has no Watch.
var ErrNotWatched = errors.New("the controller does not watch this type")

// Cache is one reader's access to the objects that a controller watches. It is
// a small value that may be copied: the objects are in the shared cacheState,
// and the other fields say who reads. That decides whether a read may wait, and
// for which key it is recorded.
type Cache struct {
	*cacheState
	only   schema.GroupVersionKind // set by OfKind
	reader cached.Reader

	// These fields are nil outside of a reconcile. Reads call Secrets.Add and
	// Reconcile.NoteRead all the same, which then do nothing.
	secrets   *telemetry.Secrets
	reconcile *controller.Reconcile
	key       *watch.Key
}

// cacheState is the part that all Caches of a controller share.
type cacheState struct {
	// kinds holds the watched kinds. The controller's own is the first.
	kinds []*watchedKind

	// connected is closed when the kinds have their informers. connecting is
	// closed after that, or when connect has failed.
	connected  chan struct{}
	connecting chan struct{}

	// stopped is closed when the controller no longer uses the informers.
	stopped chan struct{}

	// undo releases the informers and indexes. Only Run uses it.
	undo []func()

	// decodes holds the decoded objects that readers share.
	decodes *decoded.Cache

	// running is the context of Run, for mappings and lanes. It is set before
	// connected is closed.
	running context.Context

	// rule selects the namespaces of the Watches that name none.
	rule factory.Rule

	// loggers is set by NewController, and replaced when Run begins.
	loggers atomic.Pointer[loggers]

	// static is set by NewStaticCache, which sets no other field but decodes.
	static *staticObjects
}

// newCache returns the cache of a controller, which has no informers until Run
// connects it. It panics for an invalid Watch or Index.
func newCache(o *ControllerOptions, shared *Options) *Cache {
	own := o.Primary
	own.primary = true

	c := &Cache{
		cacheState: &cacheState{
			connecting: make(chan struct{}),
			connected:  make(chan struct{}),
			stopped:    make(chan struct{}),
			decodes:    new(decoded.Cache),
			rule:       shared.Namespaces,
		},
		reader: cached.Program,
	}

	// The controller's own Watch goes first, so that its kind is kinds[0].
	for _, w := range append([]Watch{own}, o.Watches...) {
		w.dropManagedFields = shared.DropManagedFields
		w.allowStale = shared.AllowStale
		c.addWatch(w)
	}
	for _, index := range o.Indexes {
		c.addIndex(index)
	}

	// These checks need all the watches and indexes of a kind.
	for _, k := range c.kinds {
		k.checkOnDemand()
		k.checkAnyOwner()
	}
	return c
}

// addWatch adds a watch to its kind. It panics for an invalid one.
func (c *Cache) addWatch(w Watch) {
	if w.GoType == nil {
		panic("hark: make a Watch with Owns, Reads or Watches")
	}

	// Watches with the same Go type and GVK share one kind.
	var kind *watchedKind
	for _, k := range c.kinds {
		switch {
		case k.goType != w.GoType:
		case k.gvk.Empty() != w.GVK.Empty():
			panic(fmt.Sprintf("hark: %s is watched with and without a GVK: set it everywhere or nowhere",
				w.GoType))
		case k.gvk == w.GVK:
			kind = k
		}
	}

	if kind == nil {
		kind = &watchedKind{goType: w.GoType, gvk: w.GVK}
		c.kinds = append(c.kinds, kind)
	}
	kind.watches = append(kind.watches, w)
	if w.OnDemand {
		kind.onDemand = true
	}
}

// addIndex adds an index to the kinds of its Go type. It panics for an invalid one.
func (c *Cache) addIndex(index Index) {
	// findKind also fails if the type is watched for several kinds, which is no
	// mistake here.
	if _, err := c.findKind(index.goType); errors.Is(err, ErrNotWatched) {
		panic(err)
	}

	// One Go type may be watched for several kinds, and each gets the index.
	for _, k := range c.kinds {
		if k.goType != index.goType {
			continue
		}
		if k.indexNamed(index.name) != nil {
			panic(fmt.Sprintf("hark: %s has two indexes named %q", index.goType, index.name))
		}
		k.indexes = append(k.indexes, index.forKind(c.cacheState, k))
	}
}

// primary returns the kind that the controller reconciles.
func (c *Cache) primary() *watchedKind { return c.kinds[0] }

// OfKind returns a Cache that reads only the given kind.
func (c *Cache) OfKind(gvk schema.GroupVersionKind) Cache {
	narrowed := *c
	narrowed.only = gvk
	return narrowed
}

// forHandlers returns the cache for mappings and lanes, whose reads never wait.
func (c *Cache) forHandlers() Cache {
	return Cache{cacheState: c.cacheState, reader: cached.Mapping}
}

// forReconcile returns a Cache that attributes its reads to r, and records them
// in run.
func (c *Cache) forReconcile(r *controller.Reconcile, run reads.Run) Cache {
	return Cache{
		cacheState: c.cacheState,
		reader:     cached.ReaderFor(r, run),
		secrets:    &r.Secrets,
		reconcile:  r,
		key:        &r.Item,
	}
}

// findKind returns the kind that is watched with the Go type t. It fails if
// there is none, or if there are several and OfKind has not chosen one.
func (c *Cache) findKind(t reflect.Type) (found *watchedKind, err error) {
	// Run fills in the GVKs, so they cannot be compared until it has connected.
	if !c.only.Empty() && !chans.IsClosed(c.connected) {
		return nil, c.notConnectedError(t)
	}

	for _, k := range c.kinds {
		switch {
		case k.goType != t:
		case !c.only.Empty() && k.gvk != c.only:
		case found != nil:
			return nil, fmt.Errorf("hark: %s is watched as %q and as %q: choose one with Cache.OfKind",
				t, found.gvk, k.gvk)
		default:
			found = k
		}
	}

	switch {
	case found != nil:
		return found, nil
	case !c.only.Empty():
		return nil, fmt.Errorf("hark: %w: add hark.Reads[%s]().OfKind(…) for %q to Options.Watches",
			ErrNotWatched, NameInSource(t), c.only)
	}
	return nil, fmt.Errorf("hark: %w: add hark.Reads[%s]() to Options.Watches, and grant list and watch by RBAC",
		ErrNotWatched, NameInSource(t))
}

// findReadableKind is like findKind, but also fails if the cache is not
// connected yet, or has stopped. c may be nil.
func (c *Cache) findReadableKind(t reflect.Type) (*watchedKind, error) {
	switch {
	case c == nil, c.cacheState == nil:
		return nil, errors.New("hark: the Cache is empty: use the one that Reconcile gets, or make one with hark.NewCache")
	case c.static != nil:
		return c.static.kindOf(c.cacheState, t, c.only)
	case chans.IsClosed(c.stopped):
		return nil, fmt.Errorf("hark: %s: %w", t, informer.ErrStopped)
	}

	k, err := c.findKind(t)
	if err != nil {
		return nil, err
	}
	if !chans.IsClosed(c.connected) {
		return nil, c.notConnectedError(t)
	}
	return k, nil
}

// notConnectedError returns an error that tells the reader when to try again.
func (c *Cache) notConnectedError(t reflect.Type) error {
	return fmt.Errorf("hark: %s: %w", t, &watch.NotYetError{
		Reason: watch.NotSynced,
		Done:   c.connecting,
	})
}

// NameInSource returns the name of a type with the usual name of its import,
// such as corev1.Pod instead of v1.Pod.
func NameInSource(t reflect.Type) string {
	if groupVersion, isBuiltIn := strings.CutPrefix(t.PkgPath(), "k8s.io/api/"); isBuiltIn {
		return strings.ReplaceAll(groupVersion, "/", "") + "." + t.Name()
	}
	return t.String()
}

// queueKey returns the queue's key for an object of the controller's own kind.
// It clones k, whose strings could otherwise keep a whole object in memory.
func (c *Cache) queueKey(k watch.Key) controller.Key {
	return controller.Key{
		Resource: c.primary().kind.String(),
		Key:      c.primary().normalizeKey(k).Clone(),
	}
}
