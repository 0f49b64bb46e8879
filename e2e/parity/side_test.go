package parity

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/controllerruntime/harkcache"
	"github.com/gocampus/hark/controllerruntime/harkqueue"
	"github.com/gocampus/hark/kube"
)

// side is one way to run a reconciler. On all sides the reconciler writes through a client of controller-runtime,
// so it has the same rate limiters: one for each kind.
type side struct {
	name  string
	build func(*rest.Config, *scenario) (run func(context.Context) error, err error)
}

var (
	peer      = side{"controller-runtime", buildStock}
	harkSides = []side{{"cache+queue", buildWithCacheAndQueue}, {"Controller", buildController}}
)

// workers is the default of hark.Controller. The managers get as many.
const workers = 2

func buildStock(config *rest.Config, s *scenario) (func(context.Context) error, error) {
	return buildManager(config, s, ctrl.Options{}, controller.Options{})
}

func buildWithCacheAndQueue(config *rest.Config, s *scenario) (func(context.Context) error, error) {
	return buildManager(config, s, ctrl.Options{NewCache: harkcache.New}, controller.Options{NewQueue: harkqueue.New})
}

func buildManager(config *rest.Config, s *scenario, managerOptions ctrl.Options, options controller.Options) (func(context.Context) error, error) {
	managerOptions.Scheme = scheme
	managerOptions.Metrics = metricsserver.Options{BindAddress: "0"}
	managerOptions.MapperProvider = func(*rest.Config, *http.Client) (meta.RESTMapper, error) { return newMapper(), nil }
	manager, err := ctrl.NewManager(config, managerOptions)
	if err != nil {
		return nil, err
	}
	c := manager.GetClient()
	options.MaxConcurrentReconciles = workers
	options.SkipNameValidation = new(true)
	b := ctrl.NewControllerManagedBy(manager).WithOptions(options)
	if s.ignoresStatus {
		b.For(&Task{}, builder.WithPredicates(predicate.GenerationChangedPredicate{}))
	} else {
		b.For(&Task{})
	}
	for _, w := range s.watches {
		w.addTo(b, c)
	}
	return manager.Start, b.Complete(reconcile.Func(func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		var task Task
		if err := c.Get(ctx, r.NamespacedName, &task); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}
		after, err := s.reconcile(ctx, c, &task)
		return ctrl.Result{RequeueAfter: after}, err
	}))
}

func buildController(config *rest.Config, s *scenario) (func(context.Context) error, error) {
	kubeClient, err := kube.New(config, kube.Options{Scheme: scheme})
	if err != nil {
		return nil, err
	}
	writer, err := client.New(kubeClient.Config(), client.Options{Scheme: scheme, Mapper: newMapper()})
	if err != nil {
		return nil, err
	}
	options := hark.Options[Task]{
		Reconcile: func(ctx context.Context, cache *hark.Cache, _ hark.Key, task *Task) (hark.Result, error) {
			if task == nil {
				return hark.Result{}, nil
			}
			after, err := s.reconcile(ctx, cachedClient{writer, cache}, task)
			if err != nil && !errors.Is(err, errCacheRead) {
				err = fmt.Errorf("%s: %w", ownFailure, err)
			}
			return hark.Result{RequeueAfter: after}, err
		},
	}
	if s.ignoresStatus {
		options.Filter = hark.GenerationChanged[Task]
	}
	for _, w := range s.watches {
		options.Watches = append(options.Watches, w.hark)
	}
	manager := hark.NewManager(kubeClient, hark.ManagerOptions{Logger: slog.New(warnings.handler()).With("side", "hark")})
	hark.New(manager, options)
	return manager.Run, nil
}

// errCacheRead is wrapped by the errors of Cache.Get and Cache.List. A warning of one is false, because the
// peer's cache answers.
var errCacheRead = errors.New("read the cache")

// cachedClient reads from the cache of one reconcile of hark.Controller.
type cachedClient struct {
	client.Client
	cache *hark.Cache
}

func (c cachedClient) Get(ctx context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	if err := c.cache.Get(ctx, hark.Key{Namespace: key.Namespace, Name: key.Name}, into); err != nil {
		return fmt.Errorf("%w: %w", errCacheRead, err)
	}
	return nil
}

func (c cachedClient) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	o := new(client.ListOptions).ApplyOptions(options)
	terms := []hark.ListOption{hark.InNamespace(o.Namespace)}
	if o.LabelSelector != nil {
		terms = append(terms, hark.MatchingLabelsSelector(o.LabelSelector))
	}
	if err := c.cache.List(ctx, into, terms...); err != nil {
		return fmt.Errorf("%w: %w", errCacheRead, err)
	}
	return nil
}
