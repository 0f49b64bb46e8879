package hark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/authorship"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/logs"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
)

// untypedController is the part of a Controller that does not depend on its type.
type untypedController struct {
	name       string
	manager    *Manager
	client     *kube.Client
	elector    *election.Elector // may be nil
	factory    *factory.Factory  // nil before Run
	cache      *Cache
	core       *controller.Controller
	authorship *authorship.Tracker
	resync     time.Duration
	started    atomic.Bool

	tracker        *reads.Tracker       // nil if no kind is tracked
	finalizer      *finalizer.Finalizer // nil without Options.Finalizer
	finalizerNames []string             // with the former ones

	// finalizerSelectors has the selectors of the controller with
	// Finalizer.SelectedOnly, and is "" otherwise.
	finalizerSelectors string

	// mu guards the fields below.
	mu sync.Mutex

	// missing stands in for the informers in the status until they exist. It has
	// the order of Cache.kinds.
	missing []telemetry.Informer

	// lost has the first maxLost keys whose cleanups were given up.
	lost []controller.Key
}

// prefixName adds the name of the controller to an error, which may be nil.
func (r *untypedController) prefixName(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("hark: controller %s: %w", r.name, err)
}

// checkOptions makes the checks that need no server. It also fills in the GVK of
// each kind, and adds the kind to the status.
func (r *untypedController) checkOptions() error {
	for _, name := range r.finalizerNames {
		if err := finalizer.ValidateName(name); err != nil {
			return err
		}
	}

	for _, k := range r.cache.kinds {
		for _, w := range k.watches {
			names := factory.Rule{Names: factory.NamesOf(w.namespaces...)}
			if err := cmp.Or(names.Validate(), w.sourceOptions().Validate()); err != nil {
				return fmt.Errorf("%s: %w", k.goType, err)
			}
		}

		if k.gvk.Empty() {
			gvk, err := r.client.GVKFor(reflect.New(k.goType).Interface())
			if err != nil {
				return err
			}
			k.gvk = gvk
		}
		r.reportMissingKind(k, nil)
	}
	return nil
}

// run runs the controller until ctx ends, and then releases its finalizer and
// its informers.
func (r *untypedController) run(ctx context.Context) error {
	defer r.cache.disconnect()
	defer r.releaseFinalizer()

	// The deferred calls run in reverse: cancel ends the goroutine below before
	// Wait waits for it.
	var logging sync.WaitGroup
	defer logging.Wait()
	running, cancel := context.WithCancel(ctx)
	defer cancel()
	r.cache.running = running

	logging.Go(func() {
		select {
		case <-r.core.Synced():
			r.log().Info("controller started")
		case <-running.Done():
		}
	})

	err := r.core.Run(ctx, r.connect)
	if ctx.Err() != nil && !chans.IsClosed(r.cache.connected) {
		return fmt.Errorf("%w while %s", context.Cause(ctx), r.status().Waiting)
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	return errors.Join(err, controller.Unfinished("without a clean-up", r.lost))
}

// connect waits until the server has all kinds, and gives the core its sources.
func (r *untypedController) connect(ctx context.Context) error {
	defer close(r.cache.connecting)

	// Look for all kinds at once, so that the status names every missing one. An
	// optional kind may never appear, so it is not waited for.
	errs := make([]error, len(r.cache.kinds))
	var finding sync.WaitGroup
	for i, k := range r.cache.kinds {
		if k.isOptional() {
			k.kind = listwatch.GuessKind(k.gvk)
			continue
		}
		finding.Go(func() {
			k.kind, errs[i] = r.factory.WaitKind(ctx, k.gvk, func(reason error) {
				r.reportMissingKind(k, reason)
			})
			if errs[i] == nil {
				r.reportMissingKind(k, nil)
			}
		})
	}
	finding.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}

	// Make the remaining checks before any informer starts.
	for _, k := range r.cache.kinds {
		options := listwatch.OptionsFor(listwatch.Options{}, k.goType)
		if err := r.factory.CheckView(ctx, k.kind, options); err != nil {
			return err
		}
	}
	if err := r.claimFinalizer(ctx); err != nil {
		return err
	}

	for _, k := range r.cache.kinds {
		if err := r.connectKind(k); err != nil {
			return err
		}
	}
	r.connectNamespaces()
	close(r.cache.connected)
	return nil
}

// enqueue adds a key at the request of the program or of an observer. See
// Controller.Enqueue for the errors.
func (r *untypedController) enqueue(k Key, o workqueue.AddOptions) error {
	if !chans.IsClosed(r.core.Synced()) {
		return ErrNotSynced
	}

	key := r.cache.queueKey(k)
	isCovered := r.core.Covers(key)
	switch {
	case r.cache.rule.Shards != nil && !isCovered && !r.core.WorksOn(key):
		// The cache is divided, and this process does not hold the key's shard.
		return ErrNotWorking
	case !isCovered:
		return ErrOutsideSelection
	case !r.core.HasNamespace(key):
		return ErrNotSynced
	}
	return r.core.Enqueue(key, controller.CauseWithoutObject(telemetry.ReasonProgram), o)
}

// authorOf implements controller.Options.AuthorOf. Progress of the finalizer
// counts as another writer's change, so that the next step does not wait for a
// backoff.
func (r *untypedController) authorOf(
	k controller.Key, cause telemetry.Cause,
) (author workqueue.Author, isDecided bool) {
	isOfTheKey := r.finalizer != nil && cause.Key == k.Key && cause.Kind.String() == k.Resource
	event := informer.Event{Type: cause.Type, Key: cause.Key, Old: cause.Old, New: cause.New}
	if isOfTheKey && r.finalizer.IsProgress(event) {
		return workqueue.Other, true
	}
	return r.authorship.AuthorOf(k, cause)
}

func (r *untypedController) enqueueChange(
	k controller.Key, cause telemetry.Cause, author workqueue.Author,
) {
	r.core.EnqueueChange(k, cause, author, "")
}

// protectLane returns QueueOptions.Lane for the core, or nil. A key whose
// function panics keeps its namespace as lane.
func (r *untypedController) protectLane(
	lane func(context.Context, *Cache, Key) string,
) func(controller.Key) string {
	if lane == nil {
		return nil
	}

	return func(k controller.Key) (name string) {
		err := controller.Protect(&r.cache.kinds[0].kind, k.Key, func() error {
			name = lane(r.cache.running, r.cache.forHandlers(), k.Key)
			return nil
		})
		if err != nil {
			r.log().Warn("lane failed", "error", err,
				"hint", "the namespace is used instead; fix Options.Queue.Lane")
		}
		return name
	}
}

// maxLost bounds the keys that the error of Run counts.
const maxLost = 1000

// reportLostCleanups logs objects that are gone without their clean-up, and
// keeps them for the error of Run.
func (r *untypedController) reportLostCleanups(keys []controller.Key, reason error) {
	if reason == nil {
		reason = errors.New("this process has stopped working on the key")
	}
	for _, k := range keys {
		r.log().Error("object is gone, and its clean-up is given up", "key", k.Key, "reason", reason,
			"hint", "delete what the controller has created for it by hand")
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	r.lost = append(r.lost, keys...)
	r.lost = r.lost[:min(len(r.lost), maxLost)]
}

// logReconcile logs a failed reconcile, with the stack of a panic.
func (r *untypedController) logReconcile(ended *controller.Reconcile) {
	if ended.Err == nil || !ended.IsCounted() {
		return
	}
	logs.ReportFailure(r.cache.running, ended.Err)

	log := r.log().With("key", ended.Item)
	details := []any{"tries", ended.Tries, "outcome", ended.Outcome, "error", ended.Err}
	if ended.Outcome == workqueue.Parked {
		details = append(details, "hint", "it is retried when the object changes")
	}

	if p, ok := errors.AsType[*workqueue.PanicError](ended.Err); ok {
		log.Error("reconcile panicked", append(details, "stack", string(p.Stack))...)
		return
	}
	if errors.Is(ended.Err, election.ErrHandedOver) {
		log.Info("reconcile interrupted by a planned failover; the next leader repeats it",
			details...)
		return
	}
	log.Error("reconcile failed", details...)
}

// logBypass says that a reconcile has written with a client whose writes the
// caches do not see.
func (r *untypedController) logBypass(k controller.Key) {
	r.log().Warn("Reconcile writes with a client that is not made from kube.Client.Config, so its next reads may not show these writes; "+
		"make the client from that configuration", "key", k.Key)
}
