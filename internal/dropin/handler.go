package dropin

import (
	"errors"
	"fmt"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/watch"
)

// AddEventHandler implements cache.SharedInformer.
func (i *SharedIndexInformer) AddEventHandler(
	h cache.ResourceEventHandler,
) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, cache.HandlerOptions{})
}

// AddEventHandlerWithResyncPeriod implements cache.SharedInformer.
func (i *SharedIndexInformer) AddEventHandlerWithResyncPeriod(
	h cache.ResourceEventHandler, period time.Duration,
) (cache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, cache.HandlerOptions{ResyncPeriod: &period})
}

// AddEventHandlerWithOptions implements cache.SharedInformer.
func (i *SharedIndexInformer) AddEventHandlerWithOptions(
	h cache.ResourceEventHandler, o cache.HandlerOptions,
) (cache.ResourceEventHandlerRegistration, error) {
	log := ptr.Deref(o.Logger, klog.Background())

	hasPanicked := false
	handle := func(e informer.Event) {
		// With ReallyCrash off, client-go slows down a handler that panics.
		if hasPanicked {
			time.Sleep(time.Second)
		}

		hasPanicked = true
		defer utilruntime.HandleCrashWithLogger(log)
		i.deliver(h, e)
		hasPanicked = false
	}

	// client-go never merges events, so the handler's queue must have no bound.
	added, err := i.core.Handle(handle, informer.HandlerOptions{MaxPending: delta.Unbounded})
	if err != nil {
		return nil, fmt.Errorf(
			"handler %v was not added to shared informer because it has stopped already", h)
	}

	r := &registration{informer: i, handler: added}
	wanted := ptr.Deref(o.ResyncPeriod, i.resync)
	if period := i.scheduleResyncs(r, wanted); wanted > 0 && period != wanted {
		log.Info("The informer does not resync as often as a handler asks for",
			"informer", i.Name(), "requested", wanted, "resyncPeriod", period)
	}
	return r, nil
}

// deliver decodes the objects of an event, and calls the matching method of h.
func (i *SharedIndexInformer) deliver(h cache.ResourceEventHandler, e informer.Event) {
	object := i.Share(e.Object())
	switch {
	case e.Type == watch.EventAdded:
		h.OnAdd(object, e.Cause == watch.CauseInitial)
	case e.Type == watch.EventModified:
		h.OnUpdate(i.Share(e.Old), object)
	case e.FinalStateUnknown:
		h.OnDelete(cache.DeletedFinalStateUnknown{Key: e.Key.String(), Obj: object})
	default:
		h.OnDelete(object)
	}
}

// crash lets the panic of a handler end the process, as client-go does unless
// utilruntime.ReallyCrash is off. The handler has lost an event, and only a
// restart would make up for that.
func crash(p *informer.PanicError) {
	if err, _ := p.Value.(error); !errors.Is(err, informer.ErrGoexit) {
		panic(p.Value)
	}
}

// RemoveEventHandler implements cache.SharedInformer.
func (i *SharedIndexInformer) RemoveEventHandler(
	handle cache.ResourceEventHandlerRegistration,
) error {
	r, ok := handle.(*registration)
	if !ok {
		return fmt.Errorf("%T is no registration of this informer", handle)
	}

	if r.informer == i {
		r.handler.Close()
		i.cancelResyncs(r)
	}
	return nil
}

// registration implements cache.ResourceEventHandlerRegistration.
type registration struct {
	informer *SharedIndexInformer
	handler  *informer.Handler

	// resyncPeriod is the least time between two resyncs, or 0 for none.
	resyncPeriod time.Duration
}

func (r *registration) HasSynced() bool { return chans.IsClosed(r.handler.Synced()) }

func (r *registration) HasSyncedChecker() cache.DoneChecker {
	return doneChecker{r.informer.HasSyncedChecker().Name() + " + event handler", r.handler.Synced()}
}

// ShutdownChan is for cache.ShutDownEventHandler.
func (r *registration) ShutdownChan() <-chan struct{} { return r.handler.Done() }
