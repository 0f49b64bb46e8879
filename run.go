package hark

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/workqueue"
)

// Runnable is a Controller of any type.
type Runnable interface {
	Name() string
	Status() observe.Status
	Synced() <-chan struct{}

	untyped() *untypedController
}

// untypedController is the part of a Controller that does not depend on its type.
type untypedController struct {
	name      string
	finalizer string
	client    *kube.Client
	elector   *replicas.Elector // may be nil
	factory   *factory.Factory  // nil before Run, unless the user has given one
	logger    *slog.Logger      // the user's
	log       *slog.Logger      // with the name
	cache     *Cache
	core      *controller.Controller
	started   atomic.Bool
}

// ErrUnfinished is wrapped by the error of Run if work was not done. The error names the keys.
var ErrUnfinished = controller.ErrUnfinished

// Run runs controllers until ctx ends. Controllers with the same client share lists and watches.
// The workers of a controller start when all of its kinds are listed. If the server does not
// answer, or a kind or a permission is missing, Run logs the reason and waits.
//
// When ctx ends, current reconciles may finish, and the deletions that wait are reconciled: the next
// process would not see them. Options.DrainTimeout limits both. Run returns nil after a clean end.
// If one controller cannot start or go on, Run stops the others too. Errors:
//
//   - A Go type is not in the client's scheme.
//   - A selector, a namespace or the name of a finalizer is invalid.
//   - Two controllers have the same name, or the same client, kind and finalizer.
//   - A controller has run before.
//   - ctx ended before the caches were complete. The error has the reason.
//   - Reconciles were interrupted, or deletions were not reconciled: ErrUnfinished.
//   - A Lease of Options.Replicas could not be released.
func Run(ctx context.Context, controllers ...Runnable) error {
	for i, c := range controllers {
		if slices.ContainsFunc(controllers[:i], func(other Runnable) bool { return other.Name() == c.Name() }) {
			return fmt.Errorf("hark: two controllers are named %q: give each its own Options.Name", c.Name())
		}
		if err := c.untyped().checkOptions(); err != nil {
			return prefixControllerName(c, err)
		}
		if slices.ContainsFunc(controllers[:i], c.untyped().sharesFinalizer) {
			return fmt.Errorf("hark: two controllers use the finalizer %q: give each its own", c.untyped().finalizer)
		}
	}
	assignFactories(ctx, controllers)

	ctx, stopAll := context.WithCancel(ctx)
	defer stopAll()
	electors := electorsOf(controllers)
	errs := make([]error, len(controllers)+len(electors))
	var running sync.WaitGroup
	for i, c := range controllers {
		running.Go(func() {
			defer stopAll()
			if err := c.untyped().run(ctx); err != nil {
				errs[i] = prefixControllerName(c, err)
			}
		})
	}
	for i, elector := range electors {
		running.Go(func() {
			defer stopAll()
			errs[len(controllers)+i] = elector.Run(ctx)
		})
	}
	running.Wait()
	return errors.Join(errs...)
}

// electorsOf returns each Elector of the controllers once.
func electorsOf(controllers []Runnable) []*replicas.Elector {
	var electors []*replicas.Elector
	for _, c := range controllers {
		if elector := c.untyped().elector; elector != nil && !slices.Contains(electors, elector) {
			electors = append(electors, elector)
		}
	}
	return electors
}

// assignFactories gives the controllers without a factory one for each client.
func assignFactories(ctx context.Context, controllers []Runnable) {
	byClient := map[*kube.Client]*factory.Factory{}
	for _, c := range controllers {
		r := c.untyped()
		if r.factory != nil {
			continue
		}
		if byClient[r.client] == nil {
			log := slog.New(stoppableLogHandler{r.logger.Handler(), ctx.Done()})
			byClient[r.client] = factory.New(r.client, log)
		}
		r.factory = byClient[r.client]
	}
}

// stoppableLogHandler logs until a channel is closed. Watches often fail while a program ends with its server.
type stoppableLogHandler struct {
	slog.Handler
	end <-chan struct{}
}

func (l stoppableLogHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return !isClosed(l.end) && l.Handler.Enabled(ctx, level)
}

func prefixControllerName(c Runnable, err error) error {
	return fmt.Errorf("hark: controller %s: %w", c.Name(), err)
}

func (r *untypedController) sharesFinalizer(with Runnable) bool {
	other := with.untyped()
	return r.finalizer != "" && r.finalizer == other.finalizer && r.client == other.client &&
		r.cache.kinds[0].gvk.GroupKind() == other.cache.kinds[0].gvk.GroupKind()
}

// checkOptions makes the checks that need no server.
func (r *untypedController) checkOptions() error {
	if r.started.Swap(true) {
		return errors.New("the controller has run already; create a new one")
	}
	if r.factory != nil && r.factory.Client() != r.client {
		return errors.New("Options.Factory has another client than the controller")
	}
	if err := controller.ValidateFinalizer(r.finalizer); r.finalizer != "" && err != nil {
		return err
	}
	for _, k := range r.cache.kinds {
		for _, w := range k.watches {
			for _, o := range w.sourceOptions() {
				if err := o.Validate(); err != nil {
					return fmt.Errorf("%s: %w", k.goType, err)
				}
			}
		}
		if k.gvk.Empty() {
			var err error
			if k.gvk, err = k.watches[0].typeGVK(r.client); err != nil {
				return err
			}
		}
		r.reportMissingKind(k, nil)
	}
	return nil
}

// reportMissingKind shows a kind that the server has not confirmed in the status.
func (r *untypedController) reportMissingKind(k *cachedKind, reason error) {
	resource, _ := meta.UnsafeGuessKindToResource(k.gvk)
	r.core.SetMissing(kube.Kind{GVK: k.gvk, GVR: resource, Namespaced: true}, k.watches[0].sourceOptions()[0], reason)
}

func (r *untypedController) run(ctx context.Context) error {
	defer r.cache.disconnect()
	err := r.core.Run(ctx, func(running context.Context) error {
		var finding sync.WaitGroup
		for _, k := range r.cache.kinds {
			finding.Go(func() {
				var err error
				if k.kind, err = r.factory.WaitKind(ctx, k.gvk, func(reason error) { r.reportMissingKind(k, reason) }); err == nil {
					r.reportMissingKind(k, nil)
				}
			})
		}
		if finding.Wait(); ctx.Err() != nil {
			return nil
		}
		sources, err := r.cache.connectInformers(r.factory)
		if err != nil {
			return err
		}
		for _, source := range sources {
			if err := r.core.AddSource(source); err != nil {
				return err
			}
		}
		close(r.cache.connected)
		if r.core.Sync(running) == nil {
			r.log.Info("controller started")
		}
		<-running.Done()
		return nil
	})
	if status := r.core.Status(); err == nil && !status.Synced {
		return fmt.Errorf("%w while %s", context.Cause(ctx), status.Waiting)
	}
	return err
}

// logReconcile logs a failed reconcile, with the stack of a panic.
func (r *untypedController) logReconcile(ended *controller.Reconcile) {
	if ended.Err == nil {
		return
	}
	log := r.log.With("key", ended.Item, "tries", ended.Tries, "outcome", ended.Outcome, "error", ended.Err)
	if p, ok := errors.AsType[*workqueue.PanicError](ended.Err); ok {
		log.Error("reconcile panicked", "stack", string(p.Stack))
		return
	}
	log.Warn("reconcile failed")
}
