package hark

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/logs"
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/internal/probes"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
)

// ManagerOptions apply to all controllers of a Manager. The zero value is ready
// to use.
type ManagerOptions struct {
	// Namespaces to watch, such as informer.NamedNamespaces("shop", "blog"). The
	// zero value means all. See
	// https://github.com/gocampus/hark/blob/main/docs/guide/namespaces.md.
	Namespaces informer.Namespaces

	// Replicas turns on leader election, or divides the objects among several
	// processes. Nil means that this process reconciles all objects, without a
	// Lease. The Manager runs the Elector. See
	// https://github.com/gocampus/hark/blob/main/docs/guide/replicas.md.
	Replicas *replicas.Elector

	// Observers follow the work of the controllers, for a dashboard, metrics or
	// traces.
	Observers []observe.Observer

	// Logger for changes of state and failures. Nil means the logr logger in the
	// context of Run, or else slog.Default(). In Reconcile, klog.FromContext and
	// logr.FromContext return this logger with the attribute "key", which names
	// the object. If neither this field nor the context has a logger, they
	// return klog's own with that attribute.
	Logger *slog.Logger

	// DrainTimeout is how long running reconciles may continue after the context
	// of Run has ended. 0 means 30 s, and a negative value cancels them at once.
	// Run returns at most 1 s later, even if a reconcile ignores its context.
	// Without Options.Timeout, it also limits how long reconciles may continue
	// when their shard moves to another replica.
	DrainTimeout time.Duration

	// Cache has the options of all informers.
	Cache CacheOptions
}

// CacheOptions are the options of the informers of a Manager. The zero value is
// ready to use.
type CacheOptions struct {
	// DropManagedFields removes metadata.managedFields from all objects, which
	// saves memory. client-go's Extract functions need them, and so does the
	// dashboard to name writers.
	DropManagedFields bool

	// AllowStale is for a program that must go on with a stale cache, for
	// example to keep configuring a proxy while the API server is down. Without
	// it, an object is not reconciled while the cache of a kind that it needs is
	// stale: see watch.Status.Stale. With it, a controller may also start from
	// an old list, if the API server has lost etcd.
	AllowStale bool

	// MaxPending limits the events that are buffered for a slow filter or a slow
	// function of Watches: see informer.Handler. If the buffer is full, all
	// objects are reconciled, so no change is lost.
	MaxPending int

	// Factory shares the informers with other users, such as handlers or another
	// Manager. It must have the same client. A controller starts only the
	// informers that it needs. Nil means that only the Manager's controllers
	// share them.
	Factory *informer.Factory
}

// Manager has what the controllers of a process have in common: the client, the
// namespaces, the leader election, the observers, the logger and the informers.
// Make one with NewManager, and its controllers with New. It is safe for
// concurrent use.
type Manager struct {
	client  *kube.Client
	options ManagerOptions

	mu sync.Mutex

	// controllers has each controller from New until the call of Run that runs
	// it returns.
	controllers []*untypedController

	// runs has the Done channel of each call of Run, of the Manager or of a
	// controller, until it returns.
	runs []<-chan struct{}

	// factory is set while runs is not empty.
	factory *factory.Factory

	// hasRun is set when the first call of Run has returned.
	hasRun bool
}

// NewManager returns a manager without controllers. It does nothing before Run.
func NewManager(client *kube.Client, o ManagerOptions) *Manager {
	return &Manager{client: client, options: o}
}

func (m *Manager) add(r *untypedController) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.controllers = append(m.controllers, r)
}

// ErrUnfinished is wrapped by the error of Run if reconciles were interrupted or
// stuck, or if a cleanup was given up. The error names the objects.
var ErrUnfinished = controller.ErrUnfinished

// Run runs the controllers that New has made so far, until ctx ends. The workers
// of a controller start when all of its kinds are listed, except a kind of Reads
// whose requests keep failing. If the server does not answer, or a required CRD
// or RBAC permission is missing, Run logs the reason and keeps trying; it does
// not fail. To start a controller later, or to stop it separately, use
// Controller.Run.
//
// When ctx ends, no further reconcile starts. The running ones may finish within
// ManagerOptions.DrainTimeout. Then their contexts end, and Run waits for one
// more second. If a reconcile is still running, the program should exit, because
// its Lease is not released and will expire. Run returns nil after a clean end.
// If one controller cannot start or go on, Run stops the others too. Errors:
//
//   - The Manager has no controllers, or all of them have been run before.
//   - A Go type is not in the client's scheme, or a kube.View has a field that
//     its kind lacks.
//   - A selector, a namespace or the name of a finalizer is invalid.
//   - Two of the controllers have the same name.
//   - Two controllers with the same client, kind and finalizer may get the same
//     objects. If the other one belongs to an earlier call and is stopping, the
//     new one waits for it instead.
//   - ctx ended before the caches were complete. The error has the reason.
//   - Reconciles were interrupted or stuck, or the cleanup of an object that is
//     gone was given up: ErrUnfinished.
//   - A Lease of ManagerOptions.Replicas could not be released.
func (m *Manager) Run(ctx context.Context) error {
	// Claim the controllers that no other call of Run has started.
	var fresh []*untypedController
	m.mu.Lock()
	for _, r := range m.controllers {
		if wasStarted := r.started.Swap(true); !wasStarted {
			fresh = append(fresh, r)
		}
	}
	m.mu.Unlock()

	if len(fresh) == 0 {
		return errors.New("hark: the Manager has no controller that has not run yet: call hark.New before Run")
	}
	return m.run(ctx, fresh)
}

// run runs some controllers that the caller has marked as started.
func (m *Manager) run(ctx context.Context, controllers []*untypedController) error {
	ctx, stopAll := context.WithCancel(ctx)
	defer stopAll()

	logger := m.options.Logger
	if logger == nil {
		logger = logs.FromContext(ctx)
	}

	informers := m.beginRun(ctx, logs.Adapt(logger))
	defer m.endRun(ctx, controllers)
	if err := m.check(controllers); err != nil {
		for _, r := range controllers {
			r.core.Discard()
		}
		return err
	}

	// The first controller or elector to return stops all others. The last
	// element of errs belongs to the elector.
	errs := make([]error, len(controllers)+1)
	var running sync.WaitGroup
	for i, r := range controllers {
		r.setLogger(logger)
		r.factory = informers
		running.Go(func() {
			defer stopAll()
			errs[i] = r.prefixName(r.run(ctx))
		})
	}
	usesElector := func(r *untypedController) bool { return r.elector != nil }
	if slices.ContainsFunc(controllers, usesElector) {
		running.Go(func() {
			defer stopAll()
			errs[len(controllers)] = m.options.Replicas.Run(logs.NewContext(ctx, logs.Adapt(logger)))
		})
	}

	running.Wait()
	return errors.Join(errs...)
}

// beginRun notes a call of Run, and returns the factory for its controllers.
func (m *Manager) beginRun(ctx context.Context, logger *slog.Logger) *factory.Factory {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.runs = append(m.runs, ctx.Done())
	switch {
	case m.options.Cache.Factory != nil:
		m.factory = opaque.Unwrap(m.options.Cache.Factory)
	case m.factory == nil:
		m.factory = factory.New(m.client, slog.New(informerLogHandler{logger.Handler(), m}))
	}
	return m.factory
}

// endRun forgets a call of Run and its controllers. The last call also drops the
// factory.
func (m *Manager) endRun(ctx context.Context, ended []*untypedController) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.hasRun = true
	m.controllers = slices.DeleteFunc(m.controllers, func(r *untypedController) bool {
		return slices.Contains(ended, r)
	})
	m.runs = slices.DeleteFunc(m.runs, func(done <-chan struct{}) bool { return done == ctx.Done() })
	if len(m.runs) == 0 {
		m.factory = nil
	}
}

// informerLogHandler silences the informers once the contexts of all calls of
// Run have ended. A program and its server often stop together, and the watches
// that fail then are not worth a log line.
type informerLogHandler struct {
	slog.Handler
	manager *Manager
}

func (l informerLogHandler) Enabled(ctx context.Context, level slog.Level) bool {
	l.manager.mu.Lock()
	isWorking := slices.ContainsFunc(l.manager.runs, func(done <-chan struct{}) bool {
		return !chans.IsClosed(done)
	})
	l.manager.mu.Unlock()
	return isWorking && l.Handler.Enabled(ctx, level)
}

// check makes the checks that need no server.
func (m *Manager) check(controllers []*untypedController) error {
	if shared := m.options.Cache.Factory; shared != nil && opaque.Unwrap(shared).Client() != m.client {
		return errors.New("hark: CacheOptions.Factory has another client than the Manager")
	}
	if err := opaque.Unwrap(m.options.Namespaces).Validate(); err != nil {
		return fmt.Errorf("hark: ManagerOptions.Namespaces: %w", err)
	}

	for i, r := range controllers {
		if err := r.checkOptions(); err != nil {
			return r.prefixName(err)
		}
		for _, other := range controllers[:i] {
			if other.name == r.name {
				return fmt.Errorf("hark: two controllers are named %q: give each its own Options.Name",
					r.name)
			}
			if r.sharesFinalizer(other) {
				return fmt.Errorf("hark: two controllers use one of the finalizers %q: give each its own",
					r.finalizerNames)
			}
		}
	}
	return nil
}

// Probes returns a handler for the probes of a Pod. /healthz always answers 200.
// /readyz answers 503 until the caches of all controllers are synced, and says
// what is missing and why. It also answers 503 while all watches of a kind are
// stale, unless CacheOptions.AllowStale is set, and after the last controller
// has stopped.
//
// Do not use /readyz as the readiness probe of a Pod that serves the conversion
// webhook of a watched kind. The first list needs the webhook, and a Service
// sends requests only to Pods that are ready.
func (m *Manager) Probes() http.Handler { return probes.Handler(m.whyUnready) }

// whyUnready returns the reason for a 503 of /readyz, or "".
func (m *Manager) whyUnready() string {
	m.mu.Lock()
	controllers := slices.Clone(m.controllers)
	hasRun := m.hasRun
	m.mu.Unlock()

	switch {
	case len(controllers) == 0 && hasRun:
		return "the controllers have stopped"
	case len(controllers) == 0:
		return "there is no controller yet"
	}

	for _, r := range controllers {
		if !r.started.Load() {
			return r.name + ": waiting for the call of Run"
		}
		if waiting := r.status().Waiting; waiting != "" {
			return r.name + ": " + waiting
		}
	}
	return ""
}
