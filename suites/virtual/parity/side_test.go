package parity

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// side is one way to run a reconciler. On all sides the reconciler writes
// through a client of controller-runtime, so it has the same rate limiters: one
// for each kind.
type side struct {
	name  string
	build func(*rest.Config, *scenario) (testbed.Process, error)
}

var (
	peer      = side{"controller-runtime", onRuntime(testbed.Adapter{})}
	harkSides = []side{
		{"adapter", onRuntime(testbed.Adapter{Cache: true, Wrap: true})},
		{"adapter+queue", onRuntime(testbed.Adapter{Cache: true, Wrap: true, Queue: true, ReadYourWrites: true})},
		{controllerSide, buildController},
	}
)

// workers is the default of hark.Controller. The managers get as many.
const workers = 2

func (s *scenario) options(logger *slog.Logger) testbed.Options {
	return testbed.Options{Logger: logger, LeaderElection: s.hasStandby, IgnoresStatus: s.ignoresStatus}
}

// onRuntime builds a side on controller-runtime. With harkctrl, all warnings of
// the manager count as Hark's, even controller-runtime's own.
func onRuntime(adapter testbed.Adapter) func(*rest.Config, *scenario) (testbed.Process, error) {
	return func(config *rest.Config, s *scenario) (testbed.Process, error) {
		options := testbed.RuntimeOptions{Options: s.options(nil), Adapter: adapter}
		options.Controller.MaxConcurrentReconciles = workers
		if adapter.Cache {
			options.Logger = harkLogger()
		}

		setUp := func(manager ctrl.Manager, b *builder.Builder) (reconcile.Reconciler, error) {
			c := manager.GetClient()
			if adapter.Cache {
				c = markingClient{c}
			}
			if s.hasStandby {
				warmCache(manager, s)
			}
			addWatches(b, c, s)
			return reconcilerOf(c, s), nil
		}
		return testbed.NewRuntimeProcess(config, options, setUp)
	}
}

func addWatches(b *builder.Builder, c client.Reader, s *scenario) {
	for _, w := range s.watches {
		if w.newHandler == nil {
			b.Owns(w.object)
		} else {
			b.Watches(w.object, w.newHandler(c))
		}
	}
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

func buildController(config *rest.Config, s *scenario) (testbed.Process, error) {
	return testbed.NewHarkProcess(config, s.options(harkLogger()), s.harkOptions)
}

func (s *scenario) harkOptions(api client.Client) (o hark.Options[Task]) {
	o.Reconcile = func(ctx context.Context, cache *hark.Cache, _ hark.Key, task *Task) (hark.Result, error) {
		if task == nil {
			return hark.Result{}, nil
		}
		after, err := s.reconcile(ctx, markingClient{testbed.CachedClient{Client: api, Cache: cache}}, task)
		return hark.Result{RequeueAfter: after}, markOwnFailure(err)
	}
	for _, w := range s.watches {
		o.Watches = append(o.Watches, w.hark)
	}
	return o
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

// controllerSide is the name of the side with Hark's own API.
const controllerSide = "Controller"
