package harkctrl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/apiutil"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/support/sleep"
)

// A Wrapper that is set up wrongly would silently miss changes. The checks in
// this file turn such mistakes into errors.

var (
	errNoSource = errors.New("the controller lacks its Source: " +
		"add WatchesRawSource(wrapper.Source()), or Watch(wrapper.Source())")
	errNoReconciler = errors.New("the controller lacks its Reconciler: " +
		"pass wrapper.Reconciler() to Complete, or to controller.New")
	errForeignCache = errors.New("the cache does not belong to a manager of harkctrl: " +
		"make the manager with harkctrl.NewManager, also in tests")
)

// setupError adds to an error which Wrapper it concerns.
func (w *Wrapper) setupError(err error) error {
	return fmt.Errorf("harkctrl: the wrapper for %s: %w", w.kind.Kind, err)
}

// wrapperRunnable is the manager.Runnable of a Wrapper. It runs the checks, and
// the observers that report on the controller, such as the dashboard. The
// manager starts it even if it is not the leader, and stops if a check fails.
type wrapperRunnable struct{ wrapper *Wrapper }

// NeedLeaderElection implements manager.LeaderElectionRunnable.
func (wrapperRunnable) NeedLeaderElection() bool { return false }

// Start implements manager.Runnable.
func (r wrapperRunnable) Start(ctx context.Context) error {
	w := r.wrapper

	// The deferred calls run in reverse order: the observers are stopped, and
	// then waited for.
	var running sync.WaitGroup
	defer running.Wait()
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	observed := w.attach(ctx)
	if observed != nil {
		running.Go(func() { observed.runObservers(ctx) })
	}
	if err := w.setUp(ctx); err != nil {
		return w.setupError(err)
	}

	// Only a reconcile proves that the controller has started all of its watches.
	select {
	case <-ctx.Done():
	case <-w.stopped:
	case <-w.firstReconcile:
		if err := w.checkController(ctx); err != nil {
			return w.setupError(err)
		}
	}

	// Returning would stop the observers.
	select {
	case <-ctx.Done():
	case <-w.stopped:
	}
	return nil
}

// checkController checks that WrapOptions.For and Name match the controller,
// which has begun to reconcile. It waits for setupGrace first, and returns nil
// if the manager or the controller stops in that time.
func (w *Wrapper) checkController(ctx context.Context) error {
	if sleep.For(ctx, setupGrace) != nil || chans.IsClosed(w.stopped) {
		return nil // a stop is no mistake in the setup
	}

	if w.started.Load() == nil {
		return errNoSource
	}
	if slices.ContainsFunc(w.primaryInformers(), isUnwatched) {
		return fmt.Errorf("no controller watches %T: set WrapOptions.For to the kind that it "+
			"reconciles, as a PartialObjectMetadata if it uses OnlyMetadata", w.options.For)
	}
	return w.checkName(settingsOf(ctx))
}

// isUnwatched reports whether an informer is running, but no controller has a
// handler on it. The handlers of Wrappers do not count. They are recognized by
// having a name: see Wrapper.addHandler.
func isUnwatched(i *dropin.SharedIndexInformer) bool {
	isNotWrappers := func(h informer.HandlerStatus) bool { return h.Name == "" }
	return !i.IsStopped() && !slices.ContainsFunc(i.Status().Handlers, isNotWrappers)
}

// checkName checks that WrapOptions.Name is the name of a controller, and that
// no other running wrapper has it.
func (w *Wrapper) checkName(settings *managerSettings) error {
	const remedy = "set WrapOptions.Name to the name of its controller"
	name := w.options.Name

	// The names of the controllers are known only from a metric: see registry.go.
	// If a later controller-runtime changes that metric, the map is empty, and
	// this check is skipped.
	if workers := stockWorkers.byController(); len(workers) > 0 && workers[name] == 0 {
		names := slices.Sorted(maps.Keys(workers))
		return fmt.Errorf("no controller is named %q: %s, one of %q", name, remedy, names)
	}

	// settings.wrapped holds the channel stopped of the last Wrapper with this
	// name. If that is not this Wrapper's channel, another one was attached later
	// under the same name. That is no mistake if the other one has stopped, or if
	// the manager allows controllers to share a name.
	last, _ := settings.wrapped.Load(name)
	lastStopped, isAttached := last.(chan struct{})
	isShared := isAttached && lastStopped != w.stopped && !chans.IsClosed(lastStopped)
	if isShared && !ptr.Deref(settings.options.Controller.SkipNameValidation, false) {
		return fmt.Errorf("another wrapper is named %q too: %s", name, remedy)
	}
	return nil
}

// setupGrace is how long the checks wait for the program to complete its setup.
// A manager that is already running starts a Runnable at once, before the caller
// of Wrap can use the Wrapper.
const setupGrace = 10 * time.Second

// setUp makes the checks that need no running controller, and calls
// prepareTracked for each kind of WrapOptions.Reads and OnDemand. It waits for
// setupGrace before it checks that Source and Reconciler were called.
func (w *Wrapper) setUp(ctx context.Context) error {
	settings := settingsOf(ctx)
	if settings == nil {
		return errForeignCache
	}

	for _, example := range slices.Concat(w.options.Reads, w.options.OnDemand) {
		if err := w.prepareTracked(ctx, example, &settings.options); err != nil {
			return fmt.Errorf("the reads of %T cannot be tracked: %w", example, err)
		}
	}

	// A manager that stops during the grace period is no mistake in the setup.
	switch {
	case sleep.For(ctx, setupGrace) != nil:
		return nil
	case !w.gaveSource.Load():
		return errNoSource
	case !w.gaveReconciler.Load():
		return errNoReconciler
	}
	return nil
}

// prepareTracked checks the manager's options for a kind of WrapOptions.Reads
// or OnDemand. If a read would not start the kind's informer, it starts that
// too.
func (w *Wrapper) prepareTracked(
	ctx context.Context, example client.Object, o *manager.Options,
) error {
	gvk, _ := apiutil.GVKForObject(example, w.manager.GetScheme()) // Wrap has found it
	if err := w.checkTracked(example, gvk, o); err != nil {
		return err
	}

	// Normally the first read starts the informer. With this option, it would
	// fail instead.
	if !o.Cache.ReaderFailOnMissingInformer {
		return nil
	}
	if w.modeByKind[gvk.GroupKind()] == onDemand {
		example = metadataOf(gvk)
	}
	_, err := w.manager.GetCache().GetInformer(ctx, example, cache.BlockUntilSynced(false))
	return err
}

// checkTracked returns an error that says why the reads of a kind cannot be
// tracked under the manager's options, or nil if they can.
func (w *Wrapper) checkTracked(
	example client.Object, gvk schema.GroupVersionKind, o *manager.Options,
) error {
	hasSameKind := func(other client.Object) bool {
		otherKind, _ := apiutil.GVKForObject(other, w.manager.GetScheme())
		return otherKind == gvk
	}

	// Only reads that reach the cache can be tracked.
	cached := ptr.Deref(o.Client.Cache, client.CacheOptions{})
	if _, isUnstructured := example.(runtime.Unstructured); isUnstructured && !cached.Unstructured {
		return errors.New("they go to the server: set Client.Cache.Unstructured in the manager's options")
	}
	if slices.ContainsFunc(cached.DisableFor, hasSameKind) {
		return errors.New("they go to the server: remove the kind from Client.Cache.DisableFor")
	}

	// The informer of a kind that is read on demand holds only metadata, but a
	// Transform for that kind is written for whole objects.
	if w.modeByKind[gvk.GroupKind()] == onDemand {
		for other, config := range o.Cache.ByObject {
			if hasSameKind(other) && config.Transform != nil {
				return errors.New("its Transform would get only metadata: " +
					"remove that, or move the kind from OnDemand to Reads")
			}
		}
	}
	return nil
}
