package harkctrl

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/watch"
)

// WrapOptions configure a [Wrapper].
type WrapOptions struct {
	// For is the kind that the controller reconciles. Use the same type as in
	// the controller's watch: typed, unstructured or metadata-only. It is
	// required.
	For client.Object

	// Name must match the controller's name, which observers use to look up its
	// number of workers. It defaults to the kind of For in lower case, just as
	// the builder's name does.
	Name string

	// Reads are kinds whose reads are tracked, such as &corev1.Secret{}. An
	// object is reconciled again when something that its reconcile has read
	// from the cache changes or is deleted, when a missing one is created, and
	// when one enters or leaves a list. So the kind needs no watch, index or
	// mapping function. A read is tracked only if you pass it the context that
	// Reconcile received, but may come from any cache of this package.
	//
	// Reads also helps if you watch a kind with OnlyMetadata, but read its whole
	// objects. Those come from a second watch, so with or without Hark, a reconcile
	// may read an object that is older than its event. If the kind is named here,
	// the reconcile runs again when the second watch catches up.
	Reads []client.Object

	// OnDemand is like Reads, but the cache watches only the metadata of these
	// kinds. A read fetches an object when it is new or has changed, so it may
	// return the error of that request. The content is kept while a reconciled
	// object depends on it, and the cache's transform is not applied to it. If
	// any other code reads, watches or indexes whole objects of the kind, all
	// of them are cached as usual. Only a new resourceVersion counts as a change,
	// so a read can miss a new default value in a CRD.
	OnDemand []client.Object
}

// Wrapper records what a Reconciler reads, and requeues an object when any of
// that changes. It also reports the state of each object to the metrics and to
// the observers passed to [NewManager]. Give one controller both its
// [Wrapper.Source] and its [Wrapper.Reconciler].
//
// The controller works as before. The Wrapper calls the Reconciler in the
// controller's own worker and returns its result unchanged. It adds requests to
// the controller's queue, but never removes or delays any.
type Wrapper struct {
	// Wrap sets these fields, and they never change.
	reconciler reconcile.Reconciler
	manager    manager.Manager
	options    WrapOptions
	kind       schema.GroupVersionKind           // the kind of For
	modeByKind map[schema.GroupKind]trackingMode // the kinds of Reads and OnDemand
	tracker    *reads.Tracker                    // remembers what each reconcile has read

	// Source and Reconciler set these flags, for the checks in setup.go.
	gaveSource     atomic.Bool
	gaveReconciler atomic.Bool

	// These fields follow the life cycle of the controller.
	started            atomic.Pointer[startedSource] // set once, when it starts its sources
	firstReconcile     chan struct{}                 // closed when its first reconcile begins
	firstReconcileOnce sync.Once                     // closes firstReconcile
	stopped            chan struct{}                 // closed when it stops

	// primary holds the informers of For, one for each namespace that the cache
	// is configured for. watchPrimary sets it once. It is nil until the
	// controller starts its sources, and stays nil while the server lacks the
	// kind.
	primary atomic.Pointer[[]*dropin.SharedIndexInformer]

	// observed is what the observers see. It is nil until attach sets it.
	observed  atomic.Pointer[observedController]
	attaching sync.Once // sets observed

	// mu guards trackedInformers, which holds the informers that tracked reads
	// have used. One that has stopped stays until forgetStoppedInformers removes
	// it.
	mu               sync.Mutex
	trackedInformers map[*dropin.SharedIndexInformer]*trackedInformer
}

// trackingMode says how a Wrapper treats the reads of a kind.
type trackingMode uint8

const (
	untracked trackingMode = iota // any kind that Wrapper.modeByKind lacks
	fromCache                     // see WrapOptions.Reads
	onDemand                      // see WrapOptions.OnDemand
)

type requestQueue = clientqueue.TypedRateLimitingInterface[reconcile.Request]

// startedSource holds what the controller has passed to the wrapper's Source.
type startedSource struct {
	queue requestQueue

	// onStop registers a function to be called when the controller stops, as
	// context.AfterFunc does.
	onStop func(func()) (cancel func() bool)
}

// Wrap returns a Wrapper for a Reconciler. It returns an error if r or For is
// nil, if the manager's scheme lacks one of the kinds, or if the manager
// accepts no further Runnable.
//
// Other mistakes are detected later. The manager's Start returns an error if
// the manager is not from [NewManager], if Source or Reconciler is not used, or
// if the manager's client would read a tracked kind from the server. Soon after
// the first reconcile, Start also fails if WrapOptions.Name matches no
// controller or is used by another Wrapper, or if nothing watches For.
func Wrap(mgr manager.Manager, r reconcile.Reconciler, o WrapOptions) (*Wrapper, error) {
	if r == nil || o.For == nil {
		return nil, errors.New("harkctrl: Wrap needs a Reconciler, and WrapOptions.For")
	}
	kind, err := apiutil.GVKForObject(o.For, mgr.GetScheme())
	if err != nil {
		return nil, fmt.Errorf("harkctrl: WrapOptions.For: %w", err)
	}

	o.Name = cmp.Or(o.Name, strings.ToLower(kind.Kind))
	w := &Wrapper{
		reconciler:       r,
		manager:          mgr,
		options:          o,
		kind:             kind,
		modeByKind:       map[schema.GroupKind]trackingMode{},
		tracker:          reads.New(nil), // the cache's namespaces never change
		trackedInformers: map[*dropin.SharedIndexInformer]*trackedInformer{},
		firstReconcile:   make(chan struct{}),
		stopped:          make(chan struct{}),
	}

	// A kind that is in both lists is read on demand.
	if err := w.trackKinds(o.Reads, fromCache); err != nil {
		return nil, err
	}
	if err := w.trackKinds(o.OnDemand, onDemand); err != nil {
		return nil, err
	}

	if err := mgr.Add(wrapperRunnable{w}); err != nil {
		return nil, fmt.Errorf("harkctrl: %w", err)
	}
	return w, nil
}

// trackKinds sets the tracking mode for the kinds of some example objects.
func (w *Wrapper) trackKinds(examples []client.Object, mode trackingMode) error {
	for _, example := range examples {
		gvk, err := apiutil.GVKForObject(example, w.manager.GetScheme())
		if err != nil {
			return fmt.Errorf("harkctrl: the reads of %T cannot be tracked: %w", example, err)
		}
		w.modeByKind[gvk.GroupKind()] = mode
	}
	return nil
}

// Source returns the argument for the builder's WatchesRawSource, or for the
// controller's Watch.
func (w *Wrapper) Source() source.Source {
	w.gaveSource.Store(true)
	return wrapperSource{w}
}

// Reconciler returns the argument for the builder's Complete, or for the
// controller's options.
func (w *Wrapper) Reconciler() reconcile.Reconciler {
	w.gaveReconciler.Store(true)
	return reconcile.Func(w.reconcile)
}

// wrapperSource is how a Wrapper obtains its controller's queue, and learns
// when the controller starts and stops.
type wrapperSource struct{ wrapper *Wrapper }

// String names the source in the controller's log.
func (wrapperSource) String() string { return "reads that Hark tracks" }

// Start implements source.Source.
func (s wrapperSource) Start(ctx context.Context, queue requestQueue) error {
	w := s.wrapper
	if !w.gaveReconciler.Load() {
		return w.setupError(errNoReconciler)
	}

	onStop := func(f func()) func() bool { return context.AfterFunc(ctx, f) }
	isFirst := w.started.CompareAndSwap(nil, &startedSource{queue: queue, onStop: onStop})
	if !isFirst {
		return w.setupError(errors.New("its Source is used twice: call Wrap once for each controller"))
	}
	onStop(func() { close(w.stopped) })
	w.attach(ctx)

	// Any other error, such as a missing CRD, also hits the controller's own
	// watch, which retries. reconcile then calls watchPrimary again.
	if err := w.watchPrimary(ctx); errors.Is(err, errForeignCache) {
		return w.setupError(err)
	}
	return nil
}

// reconcile calls the user's Reconciler with a context that records its reads.
func (w *Wrapper) reconcile(
	ctx context.Context, request reconcile.Request,
) (reconcile.Result, error) {
	w.firstReconcileOnce.Do(func() { close(w.firstReconcile) })
	if w.started.Load() == nil {
		return reconcile.Result{}, w.setupError(errNoSource)
	}

	// The kind may have been missing at the start. If it still is, the Reconciler
	// gets the same error when it reads its object.
	_ = w.watchPrimary(ctx)

	key := resourcekey.Key{Key: watch.Key(request.NamespacedName)}
	call := &reconcileCall{wrapper: w, key: key.Key, reads: w.tracker.Begin(key)}

	// The tracker must learn of the end even if the Reconciler panics, which
	// counts as a failure. The object may have been deleted in the meantime, and
	// what this call has recorded must then be dropped again.
	hasSucceeded := false
	defer func() {
		if hasDropped := w.tracker.EndRun(key, hasSucceeded); hasDropped {
			log.FromContext(ctx).Info(reads.DroppedMessage, "hint", reads.DroppedHint)
		}
		w.forgetIfGone(key.Key)
	}()

	// If the Wrapper is attached to observers, go through observedController,
	// which records the reconcile and calls the user's Reconciler itself.
	next := w.reconciler
	if observed := w.observed.Load(); observed != nil {
		next = observed
	}
	result, err := next.Reconcile(context.WithValue(ctx, callKey{}, call), request)
	hasSucceeded = err == nil
	return result, err
}

// addHandler adds a handler to an informer, until the controller stops or
// remove is called. The controller must have started its sources. The handler
// runs in a goroutine of its own, and its events are never merged.
//
// onMissedChanges may be nil. It is called in the same goroutine if a read may
// have returned a state for which the handler will get no event.
func (w *Wrapper) addHandler(
	i *dropin.SharedIndexInformer, onMissedChanges func(), handler func(informer.Event),
) (remove func()) {
	added, err := i.Core().Handle(handler, informer.HandlerOptions{
		Name:            w.options.Name, // isUnwatched relies on this name being set
		MaxPending:      delta.Unbounded,
		OnMissedChanges: onMissedChanges,
	})
	if err != nil {
		// The informer has stopped, and has no further events.
		return func() {}
	}

	cancel := w.started.Load().onStop(added.Close)
	return func() {
		cancel()
		added.Close()
	}
}

// enqueue adds a request to the queue of the controller, which must have started.
func (w *Wrapper) enqueue(name watch.Key) {
	w.started.Load().queue.Add(reconcile.Request{NamespacedName: types.NamespacedName(name)})
}
