package generated

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	ctrlevent "sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/must"
)

// newRuntimeProcess sets the program up on controller-runtime, with or without
// harkctrl.
func (w *world) newRuntimeProcess(config *rest.Config) (process, error) {
	manager, err := w.newRuntimeManager(config)
	if err != nil {
		return nil, err
	}
	api, err := newAPIClient(manager.GetConfig())
	if err != nil {
		return nil, err
	}

	if err := manager.Add(warmUp{w.description, manager.GetCache()}); err != nil {
		return nil, err
	}

	b := w.newBuilder(manager)
	var reconciler reconcile.Reconciler = runtimeReconciler{w, runtimeLibrary{w.description, manager.GetClient()}, api}
	if w.adapterHas(adapterWrap) {
		options := harkctrl.WrapOptions{For: &Task{}}
		if w.readsShared() && w.has(tracksSecret) {
			options.Reads = []client.Object{&corev1.Secret{}}
		}
		wrapper, err := harkctrl.Wrap(manager, reconciler, options)
		if err != nil {
			return nil, err
		}
		b.WatchesRawSource(wrapper.Source())
		reconciler = wrapper.Reconciler()
	}
	return manager.Start, b.Complete(reconciler)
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

func (w *world) newRuntimeManager(config *rest.Config) (ctrl.Manager, error) {
	options := ctrl.Options{
		Scheme:         scheme,
		MapperProvider: func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return mapper, nil },
		Logger:         logr.FromSlogHandler(w.logger().Handler()),

		LeaderElection:                w.hasStandby(),
		LeaderElectionID:              leaseName,
		LeaderElectionNamespace:       namespace,
		LeaderElectionReleaseOnCancel: true,
	}
	options.Metrics.BindAddress = "0"

	selected := cache.ByObject{Label: must.Get(labels.Parse(bothTiers))}
	options.Cache.ByObject = map[client.Object]cache.ByObject{}
	if w.has(selectsTasks) {
		options.Cache.ByObject[&Task{}] = selected
	}
	if w.has(oneSelector) || w.has(twoSelectors) {
		options.Cache.ByObject[&corev1.ConfigMap{}] = selected
		options.Cache.ByObject[&corev1.Pod{}] = selected
	}

	if w.side == peer {
		return ctrl.NewManager(config, options)
	}
	if w.has(adapterWrites) {
		config = clientgo.ReadYourWrites(config)
	}
	return harkctrl.NewManager(config, options)
}

// newBuilder returns a builder with the watches of the program.
func (w *world) newBuilder(manager ctrl.Manager) *builder.Builder {
	options := controller.Options{
		MaxConcurrentReconciles: w.workers(),
		ReconciliationTimeout:   w.timeout,
		SkipNameValidation:      new(true),
	}
	if w.adapterHas(adapterQueue) {
		options.NewQueue = harkctrl.NewQueue
	}
	b := ctrl.NewControllerManagedBy(manager).WithOptions(options)

	if w.has(filtersTasks) {
		b.For(&Task{}, builder.WithPredicates(predicate.GenerationChangedPredicate{}))
	} else {
		b.For(&Task{})
	}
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
		b.Watches(&corev1.Secret{}, enqueueAllTasks(manager.GetCache()), builder.WithPredicates(isShared))
	}
	if w.does(listTasks) && w.has(tracksTasks) {
		isReplaced := func(old, new client.Object) bool { return old.GetUID() != new.GetUID() }
		b.Watches(&Task{}, enqueueAllTasks(manager.GetCache()), updatesIf(isReplaced))
	}
	return b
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
		var list TaskList
		if err := reader.List(ctx, &list); ctx.Err() == nil {
			utilruntime.Must(err)
		}

		var requests []ctrl.Request
		for _, task := range list.Items {
			requests = append(requests, ctrl.Request{NamespacedName: keyOf(task.Name)})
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
	client client.Client
}

func (l runtimeLibrary) get(ctx context.Context, name string, into client.Object) error {
	return l.client.Get(ctx, keyOf(name), into)
}

func (l runtimeLibrary) list(ctx context.Context, owner string, into client.ObjectList) error {
	return l.client.List(ctx, into, client.InNamespace(namespace), client.MatchingLabels(ownedBy(owner)))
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
		child = controlledBy(task, child)
	}
	return applyChild(ctx, l.client, child)
}

func (l runtimeLibrary) prune(ctx context.Context, task *Task, keep ...string) error {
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
		return controllerutil.SetControllerReference(task, secret, scheme)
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
