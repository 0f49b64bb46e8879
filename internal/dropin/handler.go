package dropin

import (
	"errors"
	"fmt"
	"reflect"
	"sync/atomic"
	"time"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/utils/ptr"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/watch"
)

// Hark's informer queues the events of each handler, and delivers them with
// their objects still encoded. This file adapts a cache.ResourceEventHandler to
// that: it decodes the objects, and treats panics as client-go does.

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
	handle := i.adaptHandler(h, log)

	// client-go never merges events, so the handler's queue must have no bound.
	r := &registration{informer: i}
	added, err := i.core.Handle(handle, informer.HandlerOptions{
		MaxPending: delta.Unbounded,
		IsSyncing:  func() bool { return !r.isSpared.Load() },
	})
	if err != nil {
		return nil, fmt.Errorf(
			"handler %v was not added to shared informer because it has stopped already", h)
	}

	r.handler = added
	wanted := ptr.Deref(o.ResyncPeriod, i.resync)
	period := i.scheduleResyncs(r, wanted)
	if wanted > 0 && period != wanted {
		log.Info("The informer does not resync as often as a handler asks for",
			"informer", i.Name(), "requested", wanted, "resyncPeriod", period)
	}
	return r, nil
}

// adaptHandler returns a function that delivers an event to h, and passes a
// panic to client-go's PanicHandlers. It must not be called concurrently.
func (i *SharedIndexInformer) adaptHandler(
	h cache.ResourceEventHandler, log klog.Logger,
) func(informer.Event) {
	hasPanicked := false
	return func(e informer.Event) {
		// If the process has survived a panic, because utilruntime.ReallyCrash is
		// off, client-go pauses for a second before the handler's next event.
		if hasPanicked {
			time.Sleep(time.Second)
		}

		hasPanicked = true // It stays set unless deliver returns.
		defer utilruntime.HandleCrashWithLogger(log)
		i.deliver(h, e)
		hasPanicked = false
	}
}

// deliver decodes the objects of an event, and calls the matching method of h.
func (i *SharedIndexInformer) deliver(h cache.ResourceEventHandler, e informer.Event) {
	object := i.Share(e.Object())
	switch {
	case e.Type == watch.EventAdded:
		h.OnAdd(object, e.Cause == watch.CauseInitial)
	case e.Old == e.New && e.Cause == watch.CauseRelist && !isTransformsOwn(e.Old):
		// In client-go only a resync passes the same pointer twice, and some handlers
		// recognize it by that. A shallow copy saves a second decoding.
		old := reflect.New(reflect.TypeOf(object).Elem())
		old.Elem().Set(reflect.ValueOf(object).Elem())
		h.OnUpdate(old.Interface(), object)
	case e.Type == watch.EventModified:
		h.OnUpdate(i.Share(e.Old), object)
	case e.FinalStateUnknown:
		h.OnDelete(cache.DeletedFinalStateUnknown{Key: e.Key.String(), Obj: object})
	default:
		h.OnDelete(object)
	}
}

// isTransformsOwn reports whether an object stays decoded because it has no flat form. A relist
// finds such an object unchanged only if the transform has returned the same pointer again.
func isTransformsOwn(object *wire.Object) bool {
	return flat.Unwrap(object) != nil && flat.WrappedDigest(object) == 0
}

// crash is the OnPanic of the underlying informer, which recovers the panics of
// handlers. A panic gets that far only if utilruntime.ReallyCrash is on,
// because adaptHandler swallows it otherwise. client-go would end the process
// then, so crash panics again. The informer also reports a handler that has
// called runtime.Goexit, which does not end the process.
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

	// As in client-go, the registration of another informer is ignored.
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

	// isSpared is set if the handler was not due at the last resync check.
	isSpared atomic.Bool
}

func (r *registration) HasSynced() bool { return chans.IsClosed(r.handler.Synced()) }

func (r *registration) HasSyncedChecker() cache.DoneChecker {
	name := r.informer.HasSyncedChecker().Name() + " + event handler"
	return doneChecker{name: name, done: r.handler.Synced()}
}

// ShutdownChan returns a channel that is closed when the handler has stopped.
// cache.ShutDownEventHandler waits for it.
func (r *registration) ShutdownChan() <-chan struct{} { return r.handler.Done() }
