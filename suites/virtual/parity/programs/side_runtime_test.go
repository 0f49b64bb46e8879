package programs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	ctrlevent "sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// runtimeOptions returns the options for controller-runtime, with or without
// harkctrl.
func (w *world) runtimeOptions(common testbed.Options) testbed.RuntimeOptions {
	o := testbed.RuntimeOptions{Options: common}
	o.Controller.MaxConcurrentReconciles = w.workers()
	o.Controller.ReconciliationTimeout = w.timeout

	selected := cache.ByObject{Label: must.Get(labels.Parse(bothTiers))}
	o.Cache.ByObject = map[client.Object]cache.ByObject{}
	if w.has(selectsTasks) {
		o.Cache.ByObject[&Task{}] = selected
	}
	var ofConfigMaps cache.ByObject
	if w.has(oneSelector) || w.has(twoSelectors) {
		ofConfigMaps = selected
		o.Cache.ByObject[&corev1.Pod{}] = selected
	}
	if w.meets(revokeTenant) {
		ofConfigMaps.Namespaces = map[string]cache.Config{namespace: {}, tenantNamespace: {}}
	}
	o.Cache.ByObject[&corev1.ConfigMap{}] = ofConfigMaps

	o.Adapter = testbed.Adapter{
		Cache:          w.side == adapterSide,
		Queue:          w.adapterHas(adapterQueue),
		ReadYourWrites: w.adapterHas(adapterWrites),
		Wrap:           w.adapterHas(adapterWrap),
	}
	if w.readsShared() && w.has(tracksSecret) {
		o.Adapter.Reads = []client.Object{&corev1.Secret{}}
	}
	return o
}

func (w *world) setUpRuntime(manager ctrl.Manager, b *builder.Builder) (reconcile.Reconciler, error) {
	api, err := testbed.NewClient(manager.GetConfig())
	if err != nil {
		return nil, err
	}
	if err := manager.Add(warmUp{w.description, manager.GetCache()}); err != nil {
		return nil, err
	}

	w.addWatches(b, manager.GetCache())
	c := manager.GetClient()
	return runtimeReconciler{w, runtimeLibrary{w.description, cacheReader{c}, c}, api}, nil
}

// warmUp starts all informers, even on a standby, as hark.Manager does. The two
// obvious ways would stop the virtual clock: the option EnableWarmup waits under a
// mutex, and a manager that is stopped while it waits for informers from before its
// start loops without a pause.
type warmUp struct {
	description
	cache cache.Cache
}

func (warmUp) NeedLeaderElection() bool { return false }

func (u warmUp) Start(ctx context.Context) error {
	for _, r := range resources {
		if !u.watches(r) {
			continue
		}
		if _, err := u.cache.GetInformer(ctx, r.newObject(), cache.BlockUntilSynced(false)); err != nil {
			return err
		}
	}
	return nil
}

func (w *world) adapterHas(t trait) bool { return w.side == adapterSide && w.has(t) }

func (w *world) addWatches(b *builder.Builder, reader client.Reader) {
	for _, r := range []resource{configMaps, pods} {
		switch {
		case r == configMaps && w.isSetDetached():
			b.Watches(r.newObject(), enqueueByOwnerLabel, updatesIf(w.passesChildFilter))
		case w.watches(r):
			b.Owns(r.newObject(), updatesIf(w.passesChildFilter))
		}
	}
	if w.ownsSecrets() {
		b.Owns(&corev1.Secret{})
	}

	if w.readsShared() && w.has(tracksSecret) && !w.adapterHas(adapterWrap) {
		isShared := predicate.NewPredicateFuncs(func(o client.Object) bool { return o.GetName() == sharedName })
		b.Watches(&corev1.Secret{}, enqueueAllTasks(reader), builder.WithPredicates(isShared))
	}
	if w.does(listTasks) && w.has(tracksTasks) {
		isReplaced := func(old, new client.Object) bool { return old.GetUID() != new.GetUID() }
		b.Watches(&Task{}, enqueueAllTasks(reader), updatesIf(isReplaced))
	}
}

func updatesIf(passes func(old, new client.Object) bool) builder.Predicates {
	return builder.WithPredicates(predicate.Funcs{
		UpdateFunc: func(e ctrlevent.UpdateEvent) bool { return passes(e.ObjectOld, e.ObjectNew) },
	})
}

var enqueueByOwnerLabel = handler.EnqueueRequestsFromMapFunc(
	func(_ context.Context, child client.Object) []ctrl.Request {
		return []ctrl.Request{{NamespacedName: keyOf(child.GetLabels()[ownerLabel])}}
	})

func enqueueAllTasks(reader client.Reader) handler.EventHandler {
	return handler.EnqueueRequestsFromMapFunc(func(ctx context.Context, _ client.Object) []ctrl.Request {
		requests, err := testbed.TaskRequests(ctx, reader)
		if ctx.Err() == nil {
			utilruntime.Must(err)
		}
		return requests
	})
}

// runtimeReconciler adds what hark.Manager does for a program: it gets the Task,
// and handles the finalizer, as the Kubebuilder Book shows.
type runtimeReconciler struct {
	world   *world
	library runtimeLibrary
	api     client.Client
}

func (r runtimeReconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	if !r.world.admitReconcile() {
		return ctrl.Result{}, nil
	}
	task := &Task{}
	if err := r.library.get(ctx, request.Name, task); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}

	if task.DeletionTimestamp != nil {
		if err := r.world.cleanUp(ctx, r.library, task); err != nil {
			return ctrl.Result{}, err
		}
		controllerutil.RemoveFinalizer(task, finalizerName)
		return ctrl.Result{}, client.IgnoreNotFound(r.api.Update(ctx, task))
	}
	if r.world.has(hasFinalizer) && controllerutil.AddFinalizer(task, finalizerName) {
		if err := r.api.Update(ctx, task); err != nil {
			return ctrl.Result{}, err
		}
	}

	after, err := r.world.reconcile(ctx, r.library, r.api, task)
	return ctrl.Result{RequeueAfter: after}, err
}

// runtimeLibrary is the library of controller-runtime.
type runtimeLibrary struct {
	description
	cacheReader
	client client.Client
}

func (l runtimeLibrary) apply(
	ctx context.Context, task *Task, child *applycorev1.ConfigMapApplyConfiguration,
) error {
	cached := &corev1.ConfigMap{}
	if err := l.get(ctx, *child.Name, cached); client.IgnoreNotFound(err) != nil {
		return err
	}
	hasOwner := l.isSetDetached() || metav1.IsControlledBy(cached, task)
	if hasOwner && maps.Equal(cached.Data, child.Data) && maps.Equal(cached.Labels, child.Labels) {
		return nil
	}

	if !l.isSetDetached() {
		child.WithOwnerReferences(task.ControllerRef())
	}
	return applyChild(ctx, l.client, child)
}

func (l runtimeLibrary) prune(ctx context.Context, task *Task, keep ...string) error {
	if l.has(readsOptional) {
		if _, err := l.client.RESTMapper().RESTMapping(optionalKind.GroupKind()); !meta.IsNoMatchError(err) {
			return err
		}
	}

	var children corev1.ConfigMapList
	if err := l.list(ctx, task.Name, &children); err != nil {
		return err
	}

	var errs []error
	for _, child := range children.Items {
		if l.isInSet(&child, task) && !slices.Contains(keep, child.Name) {
			err := l.client.Delete(ctx, &child, client.Preconditions{UID: &child.UID})
			errs = append(errs, client.IgnoreNotFound(err))
		}
	}
	return errors.Join(errs...)
}

func (l runtimeLibrary) keepPassword(ctx context.Context, task *Task) error {
	secret := &corev1.Secret{Namespace: namespace, Name: passwordName(task)}
	_, err := controllerutil.CreateOrUpdate(ctx, l.client, secret, func() error {
		secret.Labels = partLabels(task, passwordPart)
		secret.Data = carryPasswordOver(task, secret.Data)
		return controllerutil.SetControllerReference(task, secret, testbed.Scheme)
	})
	return err
}

func (l runtimeLibrary) updateStatus(ctx context.Context, task *Task) error {
	return l.client.Status().Update(ctx, task)
}

func (runtimeLibrary) permanent(err error) error { return reconcile.TerminalError(err) }

// joinErrors leaves the step's error out after a failed report, because one terminal
// error among several prevents a retry.
func (runtimeLibrary) joinErrors(ofStep, ofReport error) error { return cmp.Or(ofReport, ofStep) }
