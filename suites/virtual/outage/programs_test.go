package outage

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

// side is the library on which the program is built.
type side string

const (
	clientGo          side = "client-go"
	harkClientGo      side = "clientgo"
	controllerRuntime side = "controller-runtime"
	harkCtrl          side = "harkctrl"
	harkWrapped       side = "harkctrl,Wrap"
	harkManager       side = "hark.Manager"
)

const workers = 4

// renewDeadline is how long a leader goes on without a renewal, on all sides.
const renewDeadline = 10 * time.Second

// getter returns the cached object that has the kind and name of an example.
type getter func(ctx context.Context, example harktest.Object) (harktest.Object, error)

// start runs the program on a side until ctx ends.
func (w *world) start(ctx context.Context, s side, running *sync.WaitGroup) getter {
	switch s {
	case clientGo, harkClientGo:
		return w.startClientGo(ctx, s, running)
	case harkManager:
		return w.startManager(ctx, running)
	}
	return w.startControllerRuntime(ctx, s, running)
}

// reconcile is the same on all sides. The changes of a ConfigMap make it
// create, update and delete a Secret in turn.
func (w *world) reconcile(ctx context.Context, get getter, api kubernetes.Interface, k types.NamespacedName) error {
	parent, err := get(ctx, &corev1.ConfigMap{ObjectMeta: named(k.Namespace, k.Name)})
	if apierrors.IsNotFound(err) {
		return nil
	} else if err != nil {
		return err
	}

	n := stampOf(parent)
	child, err := get(ctx, &corev1.Secret{ObjectMeta: named(k.Namespace, k.Name)})
	if err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	exists := err == nil
	isWanted := n%3 != 0

	secrets := api.CoreV1().Secrets(k.Namespace)
	wanted := &corev1.Secret{ObjectMeta: named(k.Namespace, k.Name)}
	setStamp(wanted, n)
	switch {
	case isWanted && !exists:
		_, err = secrets.Create(w.timed(ctx), wanted, metav1.CreateOptions{})
	case isWanted && stampOf(child) != n:
		_, err = secrets.Update(w.timed(ctx), wanted, metav1.UpdateOptions{})
	case !isWanted && exists:
		err = secrets.Delete(w.timed(ctx), k.Name, metav1.DeleteOptions{})
	default:
		err = nil
	}

	if err == nil {
		w.noteReconciled(n)
	}
	return err
}

// keepWriting sends a write every few seconds. Reconciles alone would not show a
// crowded rate limiter, because they stop while the caches get no events.
func (w *world) keepWriting(ctx context.Context, api kubernetes.Interface) {
	wait.UntilWithContext(ctx, func(ctx context.Context) {
		// Only the wait matters, so the object need not exist.
		_ = api.CoreV1().Services("default").Delete(w.timed(ctx), "none", metav1.DeleteOptions{})
	}, 3*time.Second)
}

// keepLease runs client-go's leader election. A real program would exit when it
// loses the Lease. This one goes on, so that its recovery can be measured.
func (w *world) keepLease(ctx context.Context, api kubernetes.Interface) {
	lead(ctx, api, "leader", func() { w.locked(func() { w.result.leasesLost++ }) })
}

// keepHarksLease is keepLease for Hark's election. Its member never begins to
// work, so the Elector goes on after a loss too.
func (w *world) keepHarksLease(ctx context.Context, client *kube.Client, logger *slog.Logger) {
	elector := must.Get(election.New(client, election.Options{Namespace: "default", Name: "leader", Logger: logger}))
	elector.Join(func(termCtx context.Context, term membership.Term) {
		select {
		case <-term.Ending():
		case <-termCtx.Done():
			w.locked(func() { w.result.leasesLost++ })
		}
	}).SetReady(nil)
	_ = elector.Run(ctx) // It fails if it is stopped during an outage.
}

func lead(ctx context.Context, api kubernetes.Interface, lease string, onLoss func()) {
	for ctx.Err() == nil {
		leaderelection.RunOrDie(ctx, leaderelection.LeaderElectionConfig{
			Lock: &resourcelock.LeaseLock{
				LeaseMeta:  named("default", lease),
				Client:     api.CoordinationV1(),
				LockConfig: resourcelock.ResourceLockConfig{Identity: "a"},
			},
			LeaseDuration: 15 * time.Second, RenewDeadline: renewDeadline, RetryPeriod: 2 * time.Second,
			Callbacks: leaderelection.LeaderCallbacks{
				OnStartedLeading: func(context.Context) {},
				OnStoppedLeading: onLoss,
			},
		})
	}
}

// startClientGo gives informers, writes and the Lease one rate limiter, as a
// clientset does if its QPS is set.
func (w *world) startClientGo(ctx context.Context, s side, running *sync.WaitGroup) getter {
	w.sharesLimiter = w.qps != noLimit
	config := w.config()
	api, custom := kubernetes.NewForConfigOrDie(config), dynamic.NewForConfigOrDie(config)
	running.Go(func() { w.keepWriting(ctx, api) })
	running.Go(func() { w.keepLease(ctx, api) })

	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[types.NamespacedName]())
	context.AfterFunc(ctx, queue.ShutDown)
	enqueue := toolscache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { queue.Add(keyOf(o.(metav1.Object))) },
		UpdateFunc: func(_, o any) { queue.Add(keyOf(o.(metav1.Object))) },
	}

	stores := map[[2]string]toolscache.Store{} // by kind and namespace
	var required []toolscache.InformerSynced
	for n, namespace := range w.watched() {
		add := func(example runtime.Object, lw toolscache.ListerWatcher) toolscache.SharedIndexInformer {
			i := w.newInformer(s, example, lw)
			stores[[2]string{kindOf(example), w.namespaces[n]}] = i.GetStore()
			running.Go(func() { i.RunWithContext(ctx) })
			return i
		}
		configMaps := add(&corev1.ConfigMap{}, clientgo.ListWatch(api.CoreV1().ConfigMaps(namespace), nil))
		secrets := add(&corev1.Secret{}, clientgo.ListWatch(api.CoreV1().Secrets(namespace), nil))
		required = append(required, must.Get(configMaps.AddEventHandler(enqueue)).HasSynced, secrets.HasSynced)
		for _, k := range w.kinds {
			i := add(k.object("", ""), clientgo.ListWatch(custom.Resource(k.resource()).Namespace(namespace), nil))
			if k.works() {
				required = append(required, i.HasSynced)
			}
		}
	}

	get := func(_ context.Context, example harktest.Object) (harktest.Object, error) {
		o, exists, _ := stores[[2]string{kindOf(example), example.GetNamespace()}].Get(example)
		if !exists {
			return nil, apierrors.NewNotFound(schema.GroupResource{}, example.GetName())
		}
		return o.(harktest.Object), nil
	}
	for range workers {
		running.Go(func() {
			toolscache.WaitForCacheSync(ctx.Done(), required...)
			for k, isOver := queue.Get(); !isOver; k, isOver = queue.Get() {
				if w.reconcile(ctx, get, api, k) == nil {
					queue.Forget(k)
				} else {
					queue.AddRateLimited(k)
				}
				queue.Done(k)
			}
		})
	}
	return get
}

// newInformer returns an informer for the side clientGo or harkClientGo.
func (w *world) newInformer(
	s side, example runtime.Object, lw toolscache.ListerWatcher,
) toolscache.SharedIndexInformer {
	if w.isHandwritten {
		known := toolscache.ToListerWatcherWithContext(lw)
		lw = &toolscache.ListWatch{
			ListWithContextFunc: known.ListWithContext, WatchFuncWithContext: known.WatchWithContext,
		}
	}

	if s == harkClientGo {
		return clientgo.NewSharedIndexInformer(lw, example, 0, nil)
	}
	return toolscache.NewSharedIndexInformer(lw, example, 0, nil)
}

func kindOf(o runtime.Object) string {
	switch o.(type) {
	case *corev1.ConfigMap:
		return "ConfigMap"
	case *corev1.Secret:
		return "Secret"
	}
	return o.GetObjectKind().GroupVersionKind().Kind
}

// startControllerRuntime has a rate limiter for each informer, one for writes
// and one for the Lease, as controller-runtime makes them, unless the shape
// shares one.
func (w *world) startControllerRuntime(ctx context.Context, s side, running *sync.WaitGroup) getter {
	options := ctrl.Options{Logger: logger}
	options.Metrics.BindAddress = "0"
	options.Controller.SkipNameValidation = new(true)
	options.Controller.CacheSyncTimeout = time.Hour
	options.MapperProvider = func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return w.mapper(), nil }
	if w.shape.namespaces > 0 {
		options.Cache.DefaultNamespaces = map[string]cache.Config{}
		for _, namespace := range w.namespaces {
			options.Cache.DefaultNamespaces[namespace] = cache.Config{}
		}
	}

	var mgr ctrl.Manager
	if s == controllerRuntime {
		mgr = must.Get(ctrl.NewManager(w.config(), options))
	} else {
		mgr = must.Get(harkctrl.NewManager(w.config(), options))
	}
	api := kubernetes.NewForConfigOrDie(mgr.GetConfig())
	running.Go(func() { w.keepWriting(ctx, api) })
	running.Go(func() { w.keepLease(ctx, kubernetes.NewForConfigOrDie(mgr.GetConfig())) })

	// The manager waits for all informers that exist at its start, so those that
	// will never sync are added by the first reconcile.
	addKinds := func(works bool) {
		for _, k := range w.kinds {
			switch {
			case k.works() != works:
			case k.habit == missing:
				// As source.Kind does, ask for the kind every ten seconds.
				go wait.UntilWithContext(ctx, func(context.Context) {
					_, _ = api.Discovery().ServerResourcesForGroupVersion(k.GroupVersion().String())
				}, 10*time.Second)
			default:
				must.Get(mgr.GetCache().GetInformer(ctx, k.object("", ""), cache.BlockUntilSynced(false)))
			}
		}
	}
	addKinds(true)
	must.Get(mgr.GetCache().GetInformer(ctx, &corev1.Secret{}))
	must.Get(mgr.GetCache().GetInformer(ctx, &corev1.ConfigMap{}))
	addBrokenKinds := sync.OnceFunc(func() { addKinds(false) })

	get := func(ctx context.Context, o harktest.Object) (harktest.Object, error) {
		return o, mgr.GetCache().Get(ctx, keyOf(o), o)
	}
	var r reconcile.Reconciler = reconcile.Func(func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		addBrokenKinds()
		return ctrl.Result{}, w.reconcile(ctx, get, api, r.NamespacedName)
	})

	builder := ctrl.NewControllerManagedBy(mgr).For(&corev1.ConfigMap{})
	controllerOptions := controller.Options{MaxConcurrentReconciles: workers}
	if s == harkWrapped {
		o := harkctrl.WrapOptions{For: &corev1.ConfigMap{}}
		o.Reads = append(o.Reads, &corev1.Secret{})
		wrapper := must.Get(harkctrl.Wrap(mgr, r, o))
		r, builder = wrapper.Reconciler(), builder.WatchesRawSource(wrapper.Source())
		controllerOptions.NewQueue = harkctrl.NewQueue
	}
	check(builder.WithOptions(controllerOptions).Complete(r))

	running.Go(func() { _ = mgr.Start(ctx) }) // A failure shows as a program that does not react.
	return get
}

// mapper replaces the default one, which holds a mutex during its requests, and
// would so stop the virtual clock.
func (w *world) mapper() meta.RESTMapper {
	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(corev1.SchemeGroupVersion.WithKind("ConfigMap"), meta.RESTScopeNamespace)
	mapper.Add(corev1.SchemeGroupVersion.WithKind("Secret"), meta.RESTScopeNamespace)
	for _, k := range w.kinds {
		mapper.Add(k.GroupVersionKind, meta.RESTScopeNamespace)
	}
	return mapper
}

func (w *world) startManager(ctx context.Context, running *sync.WaitGroup) getter {
	client := must.Get(kube.New(w.config(), kube.Options{}))
	api := kubernetes.NewForConfigOrDie(client.Config())
	running.Go(func() { w.keepWriting(ctx, api) })

	options := hark.ManagerOptions{Logger: slog.New(logr.ToSlogHandler(logger))}
	if w.isStandby {
		options.Replicas = must.Get(replicas.New(client, replicas.Options{Namespace: "default", Name: "leader"}))
	} else {
		running.Go(func() { w.keepHarksLease(ctx, client, options.Logger) })
	}
	if w.shape.namespaces > 0 {
		options.Namespaces = informer.NamedNamespaces(w.namespaces...)
	}

	watches := []hark.Watch{hark.Owns[corev1.Secret]()}
	for _, k := range w.kinds {
		watch := hark.Owns[unstructured.Unstructured]().OfKind(k.GroupVersionKind)
		if !k.works() {
			watch = watch.Optional()
		}
		watches = append(watches, watch)
	}

	from := func(c *hark.Cache) getter {
		return func(ctx context.Context, o harktest.Object) (harktest.Object, error) {
			return o, c.Get(ctx, hark.Key(keyOf(o)), o)
		}
	}
	manager := hark.NewManager(client, options)
	c := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Workers: workers,
		Watches: watches,
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			return hark.Result{}, w.reconcile(ctx, from(c), api, types.NamespacedName(k))
		},
	})

	for n := range w.siblings {
		hark.New(manager, hark.Options[corev1.Secret]{
			Name:    fmt.Sprint("sibling-", n),
			Watches: []hark.Watch{hark.Owns[corev1.ConfigMap](), watches[1+n%len(w.kinds)]},
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Secret) (hark.Result, error) {
				return hark.Result{}, nil
			},
		})
	}

	running.Go(func() { _ = manager.Run(ctx) }) // It fails if it is stopped during an outage.
	return from(c.Cache())
}
