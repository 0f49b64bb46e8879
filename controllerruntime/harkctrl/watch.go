package harkctrl

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// kindWatch is one call of For, Owns, Watches or Reads. It implements handler.EventHandler: it gives its handler a queue that
// knows the event, so that the controller knows the cause of each request. Only deliveries changes after Build.
type kindWatch struct {
	builder *Builder
	example client.Object
	id      kindID
	needs   use
	// handler is nil for a watch that only makes the controller wait for the first list.
	handler handler.EventHandler

	owns     bool
	anyOwner bool
	reads    bool
	// hasStockHandler is set for For and Owns, whose handlers look only at the name and the owners.
	hasStockHandler bool
	hasPredicates   bool
	readPredicates  []predicate.Predicate
	// reportsChanges is set for one watch of each kind, so that observers get each change once.
	reportsChanges bool

	// deliveries has the *delivery of each event that is being handled, by the object that the handler gets. A kind with several
	// informers has several at a time.
	deliveries sync.Map
}

// delivery is the handling of one event by one watch.
type delivery struct {
	cause    observe.Cause
	requests atomic.Int64 // that the handler has added so far
	// isOver is set when the handler has returned. It may have kept its queue, but its later requests have other causes.
	isOver atomic.Bool
}

// identityOf returns all that the handlers of For and Owns need of an object, without decoding it.
func identityOf(raw *watch.Object) (client.Object, error) {
	name := raw.Key()
	identity := metav1.ObjectMeta{Namespace: name.Namespace, Name: name.Name, ResourceVersion: raw.ResourceVersion()}
	if raw.OwnerUID() != "" {
		owner := (*wire.Object)(raw).Owner()
		identity.OwnerReferences = []metav1.OwnerReference{{
			APIVersion: owner.APIVersion, Kind: owner.Kind, Name: owner.Name, UID: types.UID(owner.UID), Controller: new(true),
		}}
	}
	return &metav1.PartialObjectMetadata{ObjectMeta: identity}, nil
}

// beginDelivery notes that the predicates and the handler are about to get an event with an object, until end is called.
func (w *kindWatch) beginDelivery(object client.Object, k *kind, e informer.Event) (end func()) {
	c := w.builder.built
	if c == nil { // the program has built the stock controller: see Builder.Unwrap
		return func() {}
	}
	d := &delivery{cause: controller.CauseOf(k.objects.Kind, e)}
	if w.reportsChanges {
		c.core.ReportChange(d.cause)
	}
	w.deliveries.Store(object, d)
	return func() {
		d.isOver.Store(true)
		w.deliveries.Delete(object)
		if w == w.builder.primary && d.cause.IsChange() && d.requests.Load() == 0 {
			c.core.ReportFiltered(d.cause)
		}
	}
}

type requestQueue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// queueFor returns the queue for the handler of an event.
func (w *kindWatch) queueFor(object client.Object, shared requestQueue) requestQueue {
	d, isKnown := w.deliveries.Load(object)
	if !isKnown {
		return shared
	}
	return queue{w.builder.built, d.(*delivery)}
}

// Create implements handler.EventHandler.
func (w *kindWatch) Create(ctx context.Context, e event.CreateEvent, q requestQueue) {
	w.handler.Create(asMapping(ctx), e, w.queueFor(e.Object, q))
}

// Update implements handler.EventHandler.
func (w *kindWatch) Update(ctx context.Context, e event.UpdateEvent, q requestQueue) {
	w.handler.Update(asMapping(ctx), e, w.queueFor(e.ObjectNew, q))
}

// Delete implements handler.EventHandler.
func (w *kindWatch) Delete(ctx context.Context, e event.DeleteEvent, q requestQueue) {
	w.handler.Delete(asMapping(ctx), e, w.queueFor(e.Object, q))
}

// Generic implements handler.EventHandler.
func (w *kindWatch) Generic(ctx context.Context, e event.GenericEvent, q requestQueue) {
	w.handler.Generic(ctx, e, q)
}

// wakesReaders asks the predicates of Reads. An object that cannot be decoded passes.
func (w *kindWatch) wakesReaders(k *kind, e informer.Event) bool {
	if len(w.readPredicates) == 0 || e.Object() == nil {
		return true
	}
	object, err := k.share(e.Object())
	if err != nil {
		return true
	}
	var accepts func(predicate.Predicate) bool
	switch e.Type {
	case watch.EventAdded:
		accepts = func(p predicate.Predicate) bool { return p.Create(event.CreateEvent{Object: object}) }
	case watch.EventDeleted:
		accepts = func(p predicate.Predicate) bool {
			return p.Delete(event.DeleteEvent{Object: object, DeleteStateUnknown: e.FinalStateUnknown})
		}
	default:
		old, err := k.share(e.Old)
		accepts = func(p predicate.Predicate) bool {
			return err != nil || p.Update(event.UpdateEvent{ObjectOld: old, ObjectNew: object})
		}
	}
	return !slices.ContainsFunc(w.readPredicates, func(p predicate.Predicate) bool { return !accepts(p) })
}
