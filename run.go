package hark

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informers"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/worker"
	"github.com/gocampus/hark/workqueue"
)

// Runnable is a Controller of any type.
type Runnable interface {
	Name() string
	Status() observe.Status
	Synced() <-chan struct{}

	untyped() *runner
}

// runner is the part of a Controller that does not depend on its type.
type runner struct {
	name     string
	client   *kube.Client
	replicas *kube.Replicas // may be nil
	compact  bool
	log      *slog.Logger
	cache    *Cache
	core     *controller.Controller
	started  atomic.Bool
}

// ErrUnfinished is wrapped by the error of Run if work was not done. The error names the keys.
var ErrUnfinished = controller.ErrUnfinished

// Run runs controllers until ctx ends. Controllers with the same client share lists and watches.
// The workers of a controller start when all of its kinds are listed. If the server does not
// answer, or a kind or a permission is missing, Run logs the reason and waits.
//
// When ctx ends, current reconciles may finish, and the deletions that wait are reconciled: the next
// process would not see them. Options.DrainTimeout limits both. Run returns nil after a clean end.
// Errors:
//
//   - A Go type is not in the client's scheme.
//   - A selector or a namespace is invalid.
//   - Two controllers have the same name, or a controller has run before.
//   - ctx ended before the caches were complete. The error has the reason.
//   - Reconciles were interrupted, or deletions were not reconciled: ErrUnfinished.
//   - A Lease of Options.Replicas could not be released.
func Run(ctx context.Context, controllers ...Runnable) error {
	for i, c := range controllers {
		if slices.ContainsFunc(controllers[:i], func(other Runnable) bool { return other.Name() == c.Name() }) {
			return fmt.Errorf("hark: two controllers are named %q: give each its own Options.Name", c.Name())
		}
		if err := c.untyped().prepare(); err != nil {
			return withName(c, err)
		}
	}
	// Informers run until the last reconcile has ended.
	watching, stop := context.WithCancel(context.WithoutCancel(ctx))
	var informing, working sync.WaitGroup
	defer informing.Wait()
	defer stop()
	set := &informers.Set{
		Configure: func(source *kube.Source) informer.Options {
			o := informer.Options{Indexes: map[string]informer.IndexFunc{namespaceIndex: byNamespace}}
			for _, c := range controllers {
				c.untyped().configure(source, &o)
			}
			return o
		},
		Start: func(i *informer.Informer) { informing.Go(func() { _ = i.Run(watching) }) }, // it ends only with watching
	}
	replicas := map[*kube.Replicas]bool{nil: true}
	errs := make([]error, 2*len(controllers))
	for i, c := range controllers {
		if r := c.untyped().replicas; !replicas[r] {
			replicas[r] = true
			working.Go(func() { errs[len(controllers)+i] = r.Run(ctx) })
		}
		working.Go(func() {
			if err := c.untyped().run(ctx, set); err != nil {
				errs[i] = withName(c, err)
			}
		})
	}
	working.Wait()
	return errors.Join(errs...)
}

func withName(c Runnable, err error) error {
	return fmt.Errorf("hark: controller %s: %w", c.Name(), err)
}

// prepare makes the checks that need no server.
func (r *runner) prepare() error {
	if r.started.Swap(true) {
		return errors.New("the controller has run already; create a new one")
	}
	for _, k := range r.cache.kinds {
		for _, w := range k.watches {
			if err := w.validate(); err != nil {
				return err
			}
		}
		if k.gvk.Empty() {
			var err error
			if k.gvk, err = k.watches[0].typeGVK(r.client); err != nil {
				return err
			}
		}
		r.setMissing(k, nil)
	}
	return nil
}

// setMissing shows a kind that the server has not confirmed in the status.
func (r *runner) setMissing(k *cachedKind, reason error) {
	resource, _ := meta.UnsafeGuessKindToResource(k.gvk)
	r.core.SetMissing(kube.Kind{GVK: k.gvk, GVR: resource, Namespaced: true}, k.watches[0].selections()[0], reason)
}

// configure adds this controller's options for the informer of a source.
func (r *runner) configure(source *kube.Source, o *informer.Options) {
	kind, has := source.Kind(), source.Options()
	for _, k := range r.cache.kinds {
		needs := kube.SourceOptions{}.For(k.goType)
		if k.gvk != kind.GVK || needs.MetadataOnly != has.MetadataOnly || kind.Protobuf && needs.JSON != has.JSON {
			continue
		}
		o.Compact = o.Compact || r.compact
		if k.owned {
			o.Indexes[ownerIndex] = byOwner
		}
		for _, i := range k.indexes {
			o.Indexes[i.id] = i.function(&kind)
		}
	}
}

func (r *runner) run(ctx context.Context, set *informers.Set) error {
	var logging sync.WaitGroup
	defer logging.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	err := r.core.Run(ctx, func(running context.Context) error {
		var finding sync.WaitGroup
		for _, k := range r.cache.kinds {
			finding.Go(func() { r.findKind(ctx, k) })
		}
		if finding.Wait(); ctx.Err() != nil {
			return nil
		}
		for _, source := range r.cache.connect(r.client, set) {
			if err := r.core.AddSource(source); err != nil {
				return err
			}
		}
		close(r.cache.connected)
		for _, k := range r.cache.kinds {
			for _, shared := range k.informers {
				logging.Go(func() { r.logStatus(ctx, shared) })
			}
		}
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

// findKind asks the server for a kind until it has it, or ctx ends.
func (r *runner) findKind(ctx context.Context, k *cachedKind) {
	pauses := workqueue.Backoff{Base: 800 * time.Millisecond, Max: 30 * time.Second}
	log := r.failureLogger(k.gvk.GroupKind().String())
	for failures := 1; ; failures++ {
		var err error
		if k.kind, err = r.client.KindFor(ctx, k.gvk); ctx.Err() != nil {
			return
		}
		r.setMissing(k, err)
		if log(err); err == nil || sleep.For(ctx, pauses.Delay(failures)) != nil {
			return
		}
	}
}

// logStatus logs the failures of an informer until ctx ends, and a first list that takes long.
func (r *runner) logStatus(ctx context.Context, shared *informers.Shared) {
	log, slow := r.failureLogger(shared.Source.Name()), time.After(10*time.Second)
	for {
		changed, status := shared.StatusChanged(), shared.Status().Reflector
		switch {
		case ctx.Err() != nil:
			return
		case isRoutine(status):
		case status.Reason != nil:
			log(status.Reason)
		default:
			log(nil) // a nil *watch.Error is not a nil error
		}
		select {
		case <-changed:
		case <-ctx.Done():
		case <-slow:
			if !status.Synced && status.Reason == nil {
				r.log.Info("still waiting for the first list", "watch", shared.Source.Name(), "phase", status.Phase)
			}
		}
	}
}

// isRoutine reports whether healthy servers fail in this way, too: versions expire, and a watch cache
// that starts asks for a pause.
func isRoutine(s watch.Status) bool {
	return s.Reason != nil && s.Failures < 3 && (s.Reason.Kind == watch.KindExpired || s.Reason.Kind == watch.KindTooManyRequests)
}

// failureLogger returns a function that logs each new reason why a watch fails, and its recovery.
func (r *runner) failureLogger(watch string) func(error) {
	reason := ""
	return func(err error) {
		switch {
		case err != nil && err.Error() != reason:
			reason = err.Error()
			r.log.Warn("watch failed, retrying", "watch", watch, "reason", reason)
		case err == nil && reason != "":
			reason = ""
			r.log.Info("watch recovered", "watch", watch)
		}
	}
}

// logReconcile logs a failed reconcile, with the stack of a panic.
func (r *runner) logReconcile(ended *controller.Reconcile) {
	if ended.Err == nil {
		return
	}
	log := r.log.With("key", ended.Item, "tries", ended.Tries, "outcome", ended.Outcome, "error", ended.Err)
	if p, ok := errors.AsType[*worker.PanicError](ended.Err); ok {
		log.Error("reconcile panicked", "stack", string(p.Stack))
		return
	}
	log.Warn("reconcile failed")
}
