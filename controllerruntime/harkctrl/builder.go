package harkctrl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/gocampus/hark/internal/chans"
)

// Builder sets up a controller. It has the methods of controller-runtime's builder.Builder and takes its options, such as
// builder.WithPredicates, builder.OnlyMetadata and builder.MatchEveryOwner. Reads and ReadsOnDemand are Hark's own. Errors are
// returned by Complete and Build.
type Builder struct {
	manager manager.Manager
	cache   *sharedCache // nil if the manager has another one, and then err is set
	stock   *builder.Builder

	name    string
	options controller.Options
	primary *kindWatch // of For, or nil
	// owner is the object that For has got. The example of primary may be metadata instead.
	owner client.Object
	// watches has the watch of each object that the stock builder has got. No two have the same pointer.
	watches []*kindWatch
	// hasOtherSources is set by WatchesRawSource and Unwrap, and hasEventFilter by WithEventFilter and Unwrap.
	hasOtherSources bool
	hasEventFilter  bool
	err             error

	built *harkController // set by Build
}

// NewControllerManagedBy is like ctrl.NewControllerManagedBy. The manager must be made by NewManager.
func NewControllerManagedBy(mgr manager.Manager) *Builder {
	b := &Builder{manager: mgr}
	b.stock = builder.ControllerManagedBy(setupManager{mgr, b})
	if mgr != nil {
		b.cache, _ = mgr.GetCache().(*sharedCache)
	}
	if b.cache == nil {
		b.err = errors.New("harkctrl: the manager does not have Hark's cache: make it with harkctrl.NewManager, also in tests")
	}
	return b
}

// For names the kind whose objects are reconciled, as builder.Builder.For does.
func (b *Builder) For(object client.Object, options ...builder.ForOption) *Builder {
	if b.primary != nil {
		b.fail(errors.New("harkctrl: For was called twice"))
	}
	b.primary = addWatch(b, object, &handler.EnqueueRequestForObject{}, options)
	b.primary.hasStockHandler = true
	b.owner = object
	// The stock builder takes the controller's name and logger from its For, but would use a handler of its own.
	b.stock.For(b.newWatch(b.primary.example).example)
	return b
}

// Owns reconciles the owners of a kind's objects, as builder.Builder.Owns does.
func (b *Builder) Owns(object client.Object, options ...builder.OwnsOption) *Builder {
	w := addWatch(b, object, nil, options) // Build knows the owner's kind, and sets the handler
	w.owns = true
	w.hasStockHandler = true
	return b
}

// Watches passes the events of a kind to a handler, as builder.Builder.Watches does.
func (b *Builder) Watches(object client.Object, h handler.EventHandler, options ...builder.WatchesOption) *Builder {
	if h == nil {
		b.fail(fmt.Errorf("harkctrl: Watches needs a handler for %T: use Reads for a kind that Reconcile reads", object))
	}
	addWatch(b, object, h, options)
	return b
}

// WatchesMetadata is Watches with the option builder.OnlyMetadata.
func (b *Builder) WatchesMetadata(object client.Object, h handler.EventHandler, options ...builder.WatchesOption) *Builder {
	return b.Watches(object, h, append(slices.Clip(options), builder.OnlyMetadata)...)
}

// WatchesRawSource adds a source, as builder.Builder.WatchesRawSource does. Hark cannot tell whether your own write has
// caused a request from it, so each request reconciles the object at once, even during a backoff.
func (b *Builder) WatchesRawSource(s source.Source) *Builder {
	b.hasOtherSources = true
	b.stock.WatchesRawSource(s)
	return b
}

// Reads requeues an object when something of this kind that its reconcile has read changes, such as a Secret, without a
// handler, a mapping function or an index. It records each Get and List of the kind that has the context of Reconcile.
// The object is reconciled again when an object that was read changes or is deleted, when a missing one is created, and
// when one enters or leaves a list. An event does so only if all predicates accept it. The predicates of WithEventFilter
// do not apply.
//
// Reads needs For, and a kind that the manager's client reads from the cache. Other kinds can be read too, but their
// changes cause a reconcile only by Owns or Watches. See docs/reads.md.
func (b *Builder) Reads(object client.Object, predicates ...predicate.Predicate) *Builder {
	w := b.addReads(object)
	w.readPredicates = predicates
	if len(predicates) > 0 {
		w.needs = needsObjects
	}
	return b
}

// ReadsOnDemand is like Reads, but the cache keeps only the objects that are read, which suits Secrets. It watches the
// metadata of the kind, and fetches an object when a reconcile first reads it and after each change. That needs the
// permissions list and watch. It changes the cache of the whole manager: a read elsewhere, such as in a webhook, sends a
// request unless the object does not exist.
//
// The kind can have no field index. Owns without predicates works; other watches need builder.OnlyMetadata.
func (b *Builder) ReadsOnDemand(object client.Object) *Builder {
	b.addReads(object).needs = needsOnDemand
	return b
}

// addReads adds a source that only waits for the first list.
func (b *Builder) addReads(object client.Object) *kindWatch {
	w := b.newWatch(object)
	w.reads = true
	b.stock.WatchesRawSource(source.Kind(setupCache{b.cache, b}, w.example, handler.EventHandler(handler.Funcs{})))
	return w
}

// WithEventFilter adds a predicate to For, Owns and Watches, as builder.Builder.WithEventFilter does.
func (b *Builder) WithEventFilter(p predicate.Predicate) *Builder {
	b.hasEventFilter = true
	b.stock.WithEventFilter(p)
	return b
}

// WithOptions replaces the options, as builder.Builder.WithOptions does. NewQueue cannot be set. If UsePriorityQueue is
// false, Hark still decides the order. As with client-go's queue, the default RateLimiter is then client-go's, and a
// reconcile does not cancel a delayed request for its object.
func (b *Builder) WithOptions(options controller.Options) *Builder {
	b.options = options
	return b
}

// WithLogConstructor sets the option LogConstructor.
func (b *Builder) WithLogConstructor(newLogger func(*reconcile.Request) logr.Logger) *Builder {
	b.options.LogConstructor = newLogger
	return b
}

// Named sets the name for logs and metrics. The default is the kind of For in lower case.
func (b *Builder) Named(name string) *Builder {
	b.name = name
	return b
}

// Unwrap returns controller-runtime's builder, for code that takes one in order to add watches. These watches behave
// like those of WatchesRawSource. Set the options and the name on b, and call b's Complete.
func (b *Builder) Unwrap() *builder.Builder {
	b.hasOtherSources = true
	b.hasEventFilter = true
	return b.stock
}

// Complete is like Build, but returns only the error.
func (b *Builder) Complete(r reconcile.Reconciler) error {
	_, err := b.Build(r)
	return err
}

// Build adds the controller to the manager, and returns it. Besides the errors of builder.Builder.Build, it returns one if
// the manager is not made by NewManager, if the options have NewQueue, and in the cases of Reads and ReadsOnDemand.
func (b *Builder) Build(r reconcile.Reconciler) (controller.Controller, error) {
	if err := b.check(r); err != nil {
		return nil, err
	}
	for _, w := range b.watches {
		if err := b.completeWatch(w); err != nil {
			return nil, err
		}
	}
	options := b.options
	options.MaxConcurrentReconciles = b.workers()
	if b.name == "" {
		b.name = strings.ToLower(b.primary.id.gvk.Kind)
	}
	c := newHarkController(b, r, options.MaxConcurrentReconciles)
	b.built = c
	options.NewQueue = c.newQueue
	built, err := b.stock.Named(b.name).WithOptions(options).WatchesRawSource(starter{c}).Build(reconcile.Func(c.callReconciler))
	if err != nil {
		return nil, err
	}
	for _, observer := range b.cache.observers {
		c.attach(observer)
	}
	return built, nil
}

func (b *Builder) fail(err error) { b.err = cmp.Or(b.err, err) }

func (b *Builder) check(r reconcile.Reconciler) error {
	needsFor := slices.ContainsFunc(b.watches, func(w *kindWatch) bool { return w.owns || w.reads })
	switch {
	case b.err != nil:
		return b.err
	case r == nil:
		return errors.New("harkctrl: the Reconciler is nil")
	case b.built != nil:
		return errors.New("harkctrl: the Builder has built its controller already")
	case b.options.NewQueue != nil:
		return errors.New("harkctrl: Options.NewQueue cannot be used, because the queue is Hark's: remove it")
	case b.primary == nil && needsFor:
		return errors.New("harkctrl: Owns, Reads and ReadsOnDemand can only be used together with For")
	case b.primary == nil && b.name == "":
		return errors.New("harkctrl: one of For or Named must be called")
	case len(b.watches) == 0 && !b.hasOtherSources:
		return errors.New("harkctrl: nothing would ever trigger the controller: call For, Watches or WatchesRawSource")
	}
	return nil
}

// workers returns the number of workers, by the rules of the stock builder.
func (b *Builder) workers() int {
	global := b.manager.GetControllerOptions()
	ofKind := 0
	if b.primary != nil {
		ofKind = global.GroupKindConcurrency[b.primary.id.gvk.GroupKind().String()]
	}
	return cmp.Or(max(b.options.MaxConcurrentReconciles, 0), max(ofKind, 0), max(global.MaxConcurrentReconciles, 1))
}

// awaitsElection reports whether only the manager's leader election keeps the controller from starting. A manager joins
// the election once its cache is synced.
func (b *Builder) awaitsElection() bool {
	needsElection := *cmp.Or(b.options.NeedLeaderElection, b.manager.GetControllerOptions().NeedLeaderElection, new(true))
	if !b.cache.electsLeader || !needsElection {
		return false
	}
	return !chans.IsClosed(b.manager.Elected()) && b.cache.isSynced()
}

func (b *Builder) usesPriorityQueue() bool {
	return *cmp.Or(b.options.UsePriorityQueue, b.manager.GetControllerOptions().UsePriorityQueue, new(true))
}

// newWatch adds a watch without a handler.
func (b *Builder) newWatch(object client.Object) *kindWatch {
	w := &kindWatch{builder: b, example: object, needs: needsIdentity}
	b.watches = append(b.watches, w)
	if value := reflect.ValueOf(object); value.Kind() != reflect.Pointer || value.IsNil() {
		b.fail(fmt.Errorf("harkctrl: an object such as &corev1.Pod{} is needed to name a kind, not %#v", object))
	}
	if b.err == nil {
		w.example = object.DeepCopyObject().(client.Object)
		w.id, b.err = b.cache.idOf(object)
	}
	return w
}

// addWatch adds a watch, and passes it to the Watches of the stock builder. options are those of For, Owns or Watches.
func addWatch[Option any](b *Builder, object client.Object, h handler.EventHandler, options []Option) *kindWatch {
	w := b.newWatch(object)
	w.handler = h
	var rest []builder.WatchesOption
	for _, option := range options {
		passed, isForWatches := any(option).(builder.WatchesOption)
		switch {
		case any(option) == any(builder.OnlyMetadata):
			metadata := &metav1.PartialObjectMetadata{}
			metadata.SetGroupVersionKind(w.id.gvk)
			w.example = metadata
			w.id.pointer = reflect.TypeOf(metadata)
		case any(option) == any(builder.MatchEveryOwner):
			w.anyOwner = true
		case isForWatches:
			w.hasPredicates = true
			rest = append(rest, passed)
		default:
			b.fail(fmt.Errorf("harkctrl: the option %T is not supported", option))
		}
	}
	b.stock.Watches(w.example, w, rest...)
	return w
}

// completeWatch sets what depends on the whole setup, and tells the cache what the watch needs.
func (b *Builder) completeWatch(w *kindWatch) error {
	if w.owns {
		var options []handler.OwnerOption
		if !w.anyOwner {
			options = append(options, handler.OnlyControllerOwner())
		}
		w.handler = handler.EnqueueRequestForOwner(b.manager.GetScheme(), b.manager.GetRESTMapper(), b.owner, options...)
	}
	showsObjects := !w.hasStockHandler || w.hasPredicates || b.hasEventFilter
	if w.handler != nil && (showsObjects || w.anyOwner) {
		w.needs = needsObjects
	}
	if w.reads {
		if err := b.checkReadsCache(w); err != nil {
			return err
		}
	}
	return b.cache.declare(w.id, w.needs)
}

// checkReadsCache returns an error if the manager's client reads a kind from the server, so that no read would be tracked.
func (b *Builder) checkReadsCache(w *kindWatch) error {
	options := b.cache.clientCache
	if _, isUnstructured := w.example.(runtime.Unstructured); isUnstructured && !options.Unstructured {
		return fmt.Errorf("harkctrl: the reads of %s cannot be tracked, because they go to the server: set Client.Cache.Unstructured in the manager's options", w.id)
	}
	if w.needs == needsOnDemand && waitsForOwnWrites(options) {
		return fmt.Errorf("harkctrl: %s cannot be read on demand with Client.Cache.EnableReadYourWritesConsistency: "+
			"remove that option, since Hark's cache shows own writes without it", w.id)
	}
	for _, object := range options.DisableFor {
		if id, _ := b.cache.idOf(object); id.gvk == w.id.gvk {
			return fmt.Errorf("harkctrl: the reads of %s cannot be tracked, because they go to the server: remove it from Client.Cache.DisableFor", w.id)
		}
	}
	return nil
}

// waitsForOwnWrites looks an option up by its name, because controller-runtime 0.24 lacks it.
func waitsForOwnWrites(options client.CacheOptions) bool {
	option := reflect.ValueOf(options).FieldByName("EnableReadYourWritesConsistency")
	return option.IsValid() && !option.IsNil() && option.Elem().Bool()
}

// setupManager is the manager that the stock builder gets.
type setupManager struct {
	manager.Manager
	builder *Builder
}

// GetCache implements manager.Manager.
func (m setupManager) GetCache() cache.Cache { return setupCache{m.builder.cache, m.builder} }

// setupCache is the cache that the sources of a Builder get. It recognizes their watches by the pointers of the examples.
type setupCache struct {
	*sharedCache
	builder *Builder
}

// GetInformer implements cache.Informers.
func (c setupCache) GetInformer(ctx context.Context, object client.Object, options ...cache.InformerGetOption) (cache.Informer, error) {
	for _, w := range c.builder.watches {
		if w.example == object {
			return c.informerOf(ctx, w.id, w, options)
		}
	}
	return c.sharedCache.GetInformer(ctx, object, options...)
}
