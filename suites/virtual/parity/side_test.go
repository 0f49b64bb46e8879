package parity

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

// side is one way to run a reconciler. On all sides the reconciler writes
// through a client of controller-runtime, so it has the same rate limiters: one
// for each kind.
type side struct {
	name  string
	build func(*rest.Config, *scenario) (run func(context.Context) error, err error)
}

var (
	peer      = side{"controller-runtime", buildStock}
	harkSides = []side{
		{"adapter", adapterWith(controller.Options{}, rest.CopyConfig)},
		{"adapter+queue", adapterWith(controller.Options{NewQueue: harkctrl.NewQueue}, clientgo.ReadYourWrites)},
		{controllerSide, buildController},
	}
)

// workers is the default of hark.Controller. The managers get as many.
const workers = 2

func buildStock(config *rest.Config, s *scenario) (func(context.Context) error, error) {
	manager, err := ctrl.NewManager(config, managerOptions(s))
	if err != nil {
		return nil, err
	}
	b := newBuilder(manager, controller.Options{}, manager.GetClient(), s)
	return manager.Start, b.Complete(reconcilerOf(manager.GetClient(), s))
}

// adapterWith builds the peer's setup on harkctrl, with the wrapper. All
// warnings of its manager count as Hark's, even controller-runtime's own.
func adapterWith(
	o controller.Options, wrap func(*rest.Config) *rest.Config,
) func(*rest.Config, *scenario) (func(context.Context) error, error) {
	return func(config *rest.Config, s *scenario) (func(context.Context) error, error) {
		options := managerOptions(s)
		options.Logger = logr.FromSlogHandler(harkLogger().Handler())
		manager, err := harkctrl.NewManager(wrap(config), options)
		if err != nil {
			return nil, err
		}
		return manager.Start, setUpWrapped(manager, o, markingClient{manager.GetClient()}, s)
	}
}

func setUpWrapped(
	manager ctrl.Manager, options controller.Options, c client.Client, s *scenario,
) error {
	wrapper, err := harkctrl.Wrap(manager, reconcilerOf(c, s), harkctrl.WrapOptions{For: &Task{}})
	if err != nil {
		return err
	}
	return newBuilder(manager, options, c, s).
		WatchesRawSource(wrapper.Source()).
		Complete(wrapper.Reconciler())
}

const leaseName = "parity"

func managerOptions(s *scenario) ctrl.Options {
	return ctrl.Options{
		Scheme:  scheme,
		Metrics: metricsserver.Options{BindAddress: "0"},
		MapperProvider: func(*rest.Config, *http.Client) (meta.RESTMapper, error) {
			return newMapper(), nil
		},

		LeaderElection:                s.hasStandby,
		LeaderElectionID:              leaseName,
		LeaderElectionNamespace:       metav1.NamespaceDefault,
		LeaderElectionReleaseOnCancel: true,
	}
}

// newBuilder returns a builder with the watches of a scenario.
func newBuilder(
	manager ctrl.Manager, options controller.Options, c client.Client, s *scenario,
) *builder.Builder {
	options.MaxConcurrentReconciles = workers
	options.SkipNameValidation = new(true)
	if s.hasStandby {
		warmCache(manager, s)
	}

	b := ctrl.NewControllerManagedBy(manager).WithOptions(options)
	if s.ignoresStatus {
		b.For(&Task{}, builder.WithPredicates(predicate.GenerationChangedPredicate{}))
	} else {
		b.For(&Task{})
	}

	for _, w := range s.watches {
		if w.newHandler == nil {
			b.Owns(w.object)
		} else {
			b.Watches(w.object, w.newHandler(c))
		}
	}
	return b
}

// warmCache makes a standby fill its cache, as Hark's does. Otherwise it could
// not take over while a kind is forbidden. The option EnableWarmup would stop
// the virtual clock, because it waits under a mutex.
func warmCache(manager ctrl.Manager, s *scenario) {
	for _, w := range append([]watch{{object: &Task{}}}, s.watches...) {
		_, err := manager.GetCache().GetInformer(context.Background(), w.object)
		utilruntime.Must(err)
	}
}

func reconcilerOf(c client.Client, s *scenario) reconcile.Func {
	return func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		var task Task
		if err := c.Get(ctx, r.NamespacedName, &task); err != nil {
			return ctrl.Result{}, client.IgnoreNotFound(err)
		}

		after, err := s.reconcile(ctx, c, &task)
		return ctrl.Result{RequeueAfter: after}, markOwnFailure(err)
	}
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
		Reconcile: func(
			ctx context.Context, cache *hark.Cache, _ hark.Key, task *Task,
		) (hark.Result, error) {
			if task == nil {
				return hark.Result{}, nil
			}
			after, err := s.reconcile(ctx, markingClient{cachedClient{writer, cache}}, task)
			return hark.Result{RequeueAfter: after}, markOwnFailure(err)
		},
	}
	if s.ignoresStatus {
		options.Filter = hark.GenerationChanged[Task]
	}
	for _, w := range s.watches {
		options.Watches = append(options.Watches, w.hark)
	}

	var elector *replicas.Elector
	if s.hasStandby {
		elector, err = replicas.New(kubeClient, replicas.Options{
			Namespace: metav1.NamespaceDefault,
			Name:      leaseName,
		})
		if err != nil {
			return nil, err
		}
	}

	manager := hark.NewManager(kubeClient, hark.ManagerOptions{Replicas: elector, Logger: harkLogger()})
	hark.New(manager, options)
	return manager.Run, nil
}

// errCacheRead is wrapped by the errors of reads from Hark's cache. A warning
// about such an error counts against Hark, because the peer's cache would have
// answered.
var errCacheRead = errors.New("read the cache")

func markCacheRead(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", errCacheRead, err)
}

// markOwnFailure adds ownFailure to the other errors of a reconciler.
func markOwnFailure(err error) error {
	if err == nil || errors.Is(err, errCacheRead) {
		return err
	}
	return fmt.Errorf("%s: %w", ownFailure, err)
}

// markingClient adds errCacheRead to the errors of its reads.
type markingClient struct{ client.Client }

func (c markingClient) Get(
	ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption,
) error {
	return markCacheRead(c.Client.Get(ctx, key, into, options...))
}

func (c markingClient) List(
	ctx context.Context, into client.ObjectList, options ...client.ListOption,
) error {
	return markCacheRead(c.Client.List(ctx, into, options...))
}

// cachedClient reads from the cache of one reconcile of hark.Controller.
type cachedClient struct {
	client.Client
	cache *hark.Cache
}

func (c cachedClient) Get(
	ctx context.Context, key client.ObjectKey, into client.Object, _ ...client.GetOption,
) error {
	return c.cache.Get(ctx, hark.Key{Namespace: key.Namespace, Name: key.Name}, into)
}

func (c cachedClient) List(
	ctx context.Context, into client.ObjectList, options ...client.ListOption,
) error {
	o := new(client.ListOptions).ApplyOptions(options)
	terms := []hark.ListOption{hark.InNamespace(o.Namespace)}
	if o.LabelSelector != nil {
		terms = append(terms, hark.MatchingLabelsSelector(o.LabelSelector))
	}
	return c.cache.List(ctx, into, terms...)
}

// controllerSide is the name of the side with Hark's own API.
const controllerSide = "Controller"
