package hark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/authorship"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/queueing"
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
	name       string
	client     *kube.Client
	elector    *replicas.Elector // may be nil
	factory    *factory.Factory  // nil before Run, unless the user has given one
	cache      *Cache
	core       *controller.Controller
	authorship *authorship.Tracker
	resync     time.Duration
	started    atomic.Bool

	tracker        *reads.Tracker       // nil if no kind is tracked
	finalizer      *finalizer.Finalizer // nil without Options.Finalizer
	finalizerNames []string             // with the former ones

	mu      sync.Mutex
	missing []observe.Informer // by the index in Cache.kinds; shown until the kinds have their informers
	lost    []controller.Key   // the first keys whose clean-ups were given up
}

// ErrUnfinished is wrapped by the error of Run if work was not done. The error names the keys.
var ErrUnfinished = controller.ErrUnfinished

// Run runs controllers until ctx ends. Controllers with the same client share lists and watches.
// The workers of a controller start when all of its kinds are listed. If the server does not
// answer, or a kind or a permission is missing that is not optional, Run logs the reason and waits.
//
// Run may be called at any time, also while other calls use the same Factory or Elector. A call starts and ends only
// its own controllers. The last call that uses an Elector releases its Leases, so it also waits for the
// reconciles of calls that are still ending. Controllers of different calls may have the same name and kind.
//
// When ctx ends, no further reconcile starts. The running ones may finish within
// Options.DrainTimeout. Then their contexts end, and Run waits for one more second. If a reconcile is still
// running, the program should exit: its Lease is left to expire. Run returns nil after a clean end.
// If one controller cannot start or go on, Run stops the others too. Errors:
//
//   - A Go type is not in the client's scheme, or a kube.View has a field that its kind lacks.
//   - A selector, a namespace or the name of a finalizer is invalid, or the namespaces are chosen in two ways.
//   - Two of the controllers have the same name, or the same client, kind and finalizer in a common namespace.
//   - A controller of another call has the same client, kind and finalizer, and may get the same objects. If that
//     one is stopping, the new one waits for it instead.
//   - A controller has run before.
//   - ctx ended before the caches were complete. The error has the reason.
//   - Reconciles were interrupted or stuck, or the clean-up of an object that is gone was given up: ErrUnfinished.
//   - A Lease of Options.Replicas could not be released.
func Run(ctx context.Context, controllers ...Runnable) error {
	if err := checkControllers(controllers); err != nil {
		return err
	}
	for _, c := range controllers {
		c.untyped().adoptLogger(ctx)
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

// checkControllers marks the controllers as started, and makes the checks that need no server. After an error
// none of them can run, so it tells their observers that they have ended.
func checkControllers(controllers []Runnable) (err error) {
	var fresh []*untypedController
	for _, c := range controllers {
		if c.untyped().started.Swap(true) {
			err = prefixControllerName(c, errors.New("Run was called twice; create a new controller"))
			continue
		}
		fresh = append(fresh, c.untyped())
	}
	for i := range controllers {
		if err == nil {
			err = checkController(controllers[i], controllers[:i])
		}
	}
	if err != nil {
		for _, r := range fresh {
			r.core.Discard()
		}
	}
	return err
}

func checkController(c Runnable, others []Runnable) error {
	r := c.untyped()
	if err := r.checkOptions(); err != nil {
		return prefixControllerName(c, err)
	}
	for _, other := range others {
		if other.Name() == c.Name() {
			return fmt.Errorf("hark: two controllers are named %q: give each its own Options.Name", c.Name())
		}
		if r.sharesFinalizer(other.untyped()) && r.cache.rule.MayOverlap(other.untyped().cache.rule) {
			return fmt.Errorf("hark: two controllers use one of the finalizers %q: give each its own, or other namespaces", r.finalizerNames)
		}
	}
	return nil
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
			log := slog.New(stoppableLogHandler{r.cache.loggers.Load().base.Handler(), ctx.Done()})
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
	return !chans.IsClosed(l.end) && l.Handler.Enabled(ctx, level)
}

func prefixControllerName(c Runnable, err error) error {
	return fmt.Errorf("hark: controller %s: %w", c.Name(), err)
}

// checkOptions makes the checks that need no server.
func (r *untypedController) checkOptions() error {
	if r.factory != nil && r.factory.Client() != r.client {
		return errors.New("Options.Factory has another client than the controller")
	}
	if err := r.cache.rule.Validate(); err != nil {
		return err
	}
	for _, name := range r.finalizerNames {
		if err := finalizer.ValidateName(name); err != nil {
			return err
		}
	}
	for _, k := range r.cache.kinds {
		for _, w := range k.watches {
			names := factory.Rule{Names: factory.NamesOf(w.Namespaces...)}
			if err := cmp.Or(names.Validate(), w.sourceOptions().Validate()); err != nil {
				return fmt.Errorf("%s: %w", k.goType, err)
			}
		}
		if k.gvk.Empty() {
			gvk, err := k.watches[0].typeGVK(r.client)
			if err != nil {
				return err
			}
			k.gvk = gvk
		}
		r.reportMissingKind(k, nil)
	}
	return nil
}

func (r *untypedController) run(ctx context.Context) error {
	defer r.cache.disconnect()
	defer r.releaseFinalizer()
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
	errs := make([]error, len(r.cache.kinds))
	var finding sync.WaitGroup
	for i, k := range r.cache.kinds {
		if k.isOptional() {
			k.kind = listwatch.GuessKind(k.gvk)
			continue
		}
		finding.Go(func() {
			k.kind, errs[i] = r.factory.WaitKind(ctx, k.gvk, func(reason error) { r.reportMissingKind(k, reason) })
			if errs[i] == nil {
				r.reportMissingKind(k, nil)
			}
		})
	}
	finding.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	for _, k := range r.cache.kinds {
		if err := r.factory.CheckView(ctx, k.kind, listwatch.OptionsFor(kube.SourceOptions{}, k.goType)); err != nil {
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

func (r *untypedController) enqueue(k Key, o workqueue.AddOptions) error {
	if !chans.IsClosed(r.core.Synced()) {
		return ErrNotSynced
	}
	key := r.cache.queueKey(k)
	isCovered := r.core.Covers(key)
	switch {
	case r.cache.rule.Shards != nil && !isCovered && !r.core.WorksOn(key):
		return ErrNotWorking
	case !isCovered:
		return ErrOutsideSelection
	case !r.core.HasNamespace(key):
		return ErrNotSynced
	}
	return r.core.Enqueue(key, controller.CauseWithoutObject(observe.ReasonProgram), o)
}

// authorOf is controller.Options.AuthorOf. The finalizer's work never waits for a backoff.
func (r *untypedController) authorOf(k controller.Key, cause observe.Cause) (author queueing.Author, isDecided bool) {
	isOfTheKey := r.finalizer != nil && cause.Key == k.Key && cause.Kind.String() == k.Resource
	if isOfTheKey && r.finalizer.Needs(informer.Event{Type: cause.Type, Key: cause.Key, Old: cause.Old, New: cause.New}) {
		return queueing.Other, true
	}
	return r.authorship.AuthorOf(k, cause)
}

func (r *untypedController) enqueueChange(k controller.Key, cause observe.Cause, author queueing.Author) {
	r.core.EnqueueChange(k, cause, author, "")
}

// waitForOutage lets a key wait if its reconcile has failed because the server cannot serve a request of Hark's own. It
// returns the error of the reconcile, which may be nil.
func (r *untypedController) waitForOutage(ctx context.Context, call *controller.Reconcile, err error) error {
	failed, ok := errors.AsType[*controller.RequestError](err)
	if !ok || !controller.IsOutage(failed) || controller.IsWait(err) {
		return err
	}
	return r.core.WaitForServer(ctx, call, err)
}

// protectLane returns Options.Lane for the core, or nil. A key whose function panics keeps its namespace as lane.
func (r *untypedController) protectLane(lane func(*Cache, Key) string) func(controller.Key) string {
	if lane == nil {
		return nil
	}
	return func(k controller.Key) (name string) {
		err := controller.Protect(&r.cache.kinds[0].kind, k.Key, func() error {
			name = lane(r.cache.forHandlers(), k.Key)
			return nil
		})
		if err != nil {
			r.log().Warn("lane failed", "error", err)
		}
		return name
	}
}

// maxLost bounds the keys that the error of Run counts.
const maxLost = 1000

// reportLostCleanups logs objects that are gone without their clean-up, and keeps them for the error of Run.
func (r *untypedController) reportLostCleanups(keys []controller.Key, reason error) {
	if reason == nil {
		reason = errors.New("this process has stopped working on the key")
	}
	for _, k := range keys {
		r.log().Error("object is gone, and its clean-up is given up", "key", k.Key, "reason", reason)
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
	log := r.log().With("key", ended.Item)
	details := []any{"tries", ended.Tries, "outcome", ended.Outcome, "error", ended.Err}
	if p, ok := errors.AsType[*workqueue.PanicError](ended.Err); ok {
		log.Error("reconcile panicked", append(details, "stack", string(p.Stack))...)
		return
	}
	log.Error("reconcile failed", details...)
}

// maxLoggedFields bounds the fields in the line for a hot loop or a fight.
const maxLoggedFields = 5

// logLoop logs a hot loop with the change that keeps it going.
func (r *untypedController) logLoop(k controller.Key, loop workqueue.Loop, cause observe.Cause) {
	log := withChange(r.log().With("key", k.Key, "reconciles", loop.Runs, "rest", loop.Rest), cause)
	log.Warn("hot loop: each reconcile causes the next one, slowing the key down; write only what differs")
}

func (r *untypedController) logFight(k controller.Key, fight controller.Fight) {
	log := withChange(r.log().With("key", k.Key, "repeats", fight.Repeats), fight.Change)
	if fight.Writer != "" {
		log = log.With("writer", fight.Writer)
	}
	log.Warn("fight: another writer keeps undoing this change; let only one of them manage these fields")
}

// withChange adds the object and the changed fields to a logger. It adds no values, so none of a Secret.
func withChange(log *slog.Logger, cause observe.Cause) *slog.Logger {
	if cause.Kind != nil {
		log = log.With("object", cause.Kind.String()+"/"+cause.Key.String(), "event", cause.Type)
	}
	if fields := cause.ChangedFields(); len(fields) > 0 {
		log = log.With("fields", strings.Join(fields[:min(len(fields), maxLoggedFields)], ", "))
	}
	return log
}

func (r *untypedController) logStuck(stuck workqueue.Running[controller.Key]) {
	r.log().Error("reconcile is stuck", "key", stuck.Item.Key, "running", time.Since(stuck.Started).Round(time.Second), "stack", stuck.Stack)
}
