package harkctrl

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/logs"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/telemetry/versions"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/internal/workqueue/stuck"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// observedController shows the controller of a Wrapper to the observers, such as
// the metrics and the dashboard. It implements telemetry.Controller and
// telemetry.ReadTracker.
//
// controller-runtime reveals little about a controller, so this type keeps its
// own record of the reconciles (observed_reconcile.go), and derives the status
// from that (observed_status.go).
type observedController struct {
	wrapper  *Wrapper
	settings *managerSettings
	hooks    []telemetry.Hooks          // one for each observer
	detector *stuck.Detector[watch.Key] // knows the running reconciles, and finds stuck ones

	// versions remembers which version of each object was last reconciled. It is
	// nil if NewManager was given no observers, so that only Hark's metrics
	// observe the controller. In that case the causes and errors of reconciles
	// are not kept either, because the metrics do not need them.
	versions  *versions.Last
	firstList sync.Once // calls versions.RememberFirstList

	// mu guards all fields below.
	mu sync.Mutex

	// keys holds the last reconcile of a key, as long as the key has an object or
	// awaits a retry. To save memory, there is no entry after a success during
	// which the reconcile did not change its object.
	keys map[watch.Key]lastReconcile

	// outcomes counts the entries of keys by their outcome.
	outcomes map[workqueue.Outcome]int

	// changedReads holds, for each key, the latest change to an object that the
	// key's reconcile has read: see WrapOptions.Reads. The key's next reconcile
	// reports that change as its cause, and removes the entry.
	changedReads map[watch.Key]telemetry.Cause

	begun      uint64           // the number of reconciles that have begun
	counts     workqueue.Counts // the reconciles that have ended, by outcome
	lastEnded  time.Time        // when the latest reconcile of any key ended
	freeLabels []string         // the profiler labels that are not in use: see takeLabel
}

func newObservedController(
	ctx context.Context, w *Wrapper, settings *managerSettings,
) *observedController {
	log := logs.FromContext(logr.NewContext(ctx, w.manager.GetLogger())).
		With("controller", w.options.Name)
	o := &observedController{
		wrapper:  w,
		settings: settings,
		detector: stuck.New(stuck.Options[watch.Key]{
			Logger: log,

			// The detector looks for this name in stack traces, so it must be that of
			// the method that calls the user's Reconciler.
			Caller: "(*observedController).Reconcile",
		}),
		keys:         map[watch.Key]lastReconcile{},
		changedReads: map[watch.Key]telemetry.Cause{},
		outcomes:     map[workqueue.Outcome]int{},
	}
	if len(settings.observers) > 0 {
		o.versions = versions.New(o)
	}
	return o
}

// attach connects the wrapper to the observers on its first call, and returns
// what they observe. It returns nil unless ctx is from a manager with Hark's
// cache.
//
// Both the wrapper's Source and its Runnable call attach, because either may be
// started first.
func (w *Wrapper) attach(ctx context.Context) *observedController {
	settings := settingsOf(ctx)
	if settings == nil || settings.cache.Load() == nil {
		return nil
	}

	w.attaching.Do(func() {
		o := newObservedController(ctx, w, settings)
		settings.wrapped.Store(w.options.Name, w.stopped)
		o.hooks = settings.cache.Load().attachObservers(settings, o)
		w.observed.Store(o)
	})
	return w.observed.Load()
}

// runObservers runs the background work of the observers until ctx ends.
func (o *observedController) runObservers(ctx context.Context) {
	var running sync.WaitGroup
	defer running.Wait()
	for _, hooks := range o.hooks {
		if hooks.Run != nil {
			running.Go(func() { hooks.Run(ctx) })
		}
	}
}

// kind returns the kind of WrapOptions.For. Until the kind has an informer, the
// name of its resource is a guess.
func (o *observedController) kind() *kube.Kind {
	if primary := o.wrapper.primaryInformers(); len(primary) > 0 {
		return new(primary[0].Kind())
	}
	resource, _ := meta.UnsafeGuessKindToResource(o.wrapper.kind)
	return &kube.Kind{GVK: o.wrapper.kind, GVR: resource}
}

// Objects implements telemetry.Controller.
func (o *observedController) Objects(yield func(watch.Key) bool) {
	for _, i := range o.wrapper.primaryInformers() {
		for object := range i.Core().Store().All() {
			if !yield(object.Key()) {
				return
			}
		}
	}
}

// Object implements telemetry.Controller.
func (o *observedController) Object(k watch.Key) (*wire.Object, bool) {
	for _, i := range o.wrapper.primaryInformers() {
		if object, exists := i.Core().Store().Get(k); exists {
			return object, true
		}
	}
	return nil, false
}

// Requeue implements telemetry.Controller. It adds the request with the ordinary
// priority, because all of its retries would inherit a higher one.
func (o *observedController) Requeue(k watch.Key) error {
	if !o.Status().Synced {
		return errors.New("harkctrl: the controller has not started")
	}
	o.wrapper.enqueue(k)
	return nil
}

// Reads implements telemetry.ReadTracker.
func (o *observedController) Reads(k watch.Key) []telemetry.Read { return o.wrapper.tracker.Of(k) }

// MissingObjects implements telemetry.ReadTracker.
func (o *observedController) MissingObjects() map[watch.Key]telemetry.Read {
	return o.wrapper.tracker.MissingObjects()
}

// rememberFirstList waits for the informers of WrapOptions.For to sync, and
// records which objects exist then. The observers need that to tell an object
// that existed at the start from one that was created later. It cannot be left
// to the first reconcile, because an object may be created in between.
func (o *observedController) rememberFirstList() {
	for _, i := range o.wrapper.primaryInformers() {
		select {
		case <-i.Core().Synced():
		case <-o.wrapper.stopped:
			return
		}
	}

	if o.versions != nil {
		o.firstList.Do(o.versions.RememberFirstList)
	}
}

// The Wrapper calls the methods below even before attach has created its
// observedController, so they do nothing if o is nil.

// forgetIfGone drops what is known of a key that has no object and awaits no
// retry. It is called after each deletion and each reconcile.
func (o *observedController) forgetIfGone(k watch.Key) {
	if o == nil {
		return
	}
	if o.versions != nil {
		o.versions.Forget(k)
	}

	o.mu.Lock()
	defer o.mu.Unlock()

	// A reconcile can fail after its object is gone, for example while it removes
	// external resources. Its error and its count of tries must stay visible
	// until the retries end.
	awaitsRetry := o.keys[k].outcome == workqueue.Retried
	if _, exists := o.Object(k); !exists && !awaitsRetry {
		o.forget(k)
	}
}

// reportChange passes an event of an informer of WrapOptions.For to the
// observers' Changed hooks. It leaves out events that are not changes, such as
// those of the initial list.
func (o *observedController) reportChange(i *dropin.SharedIndexInformer, e informer.Event) {
	if o == nil {
		return
	}

	cause := telemetry.CauseOf(new(i.Kind()), e)
	for _, hooks := range o.hooks {
		if hooks.Changed != nil && cause.IsChange() {
			hooks.Changed(cause)
		}
	}
}

// noteReaders records an event as the cause of its readers' next reconciles. The
// caller must then queue each reader, because only a reconcile removes the note.
func (o *observedController) noteReaders(
	i *dropin.SharedIndexInformer, e informer.Event, readers []resourcekey.Key,
) {
	if o == nil || o.versions == nil {
		return
	}

	cause := telemetry.CauseOf(new(i.Kind()), e)
	cause.IsViaRead = true
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, reader := range readers {
		o.changedReads[reader.Key] = cause
	}
}
