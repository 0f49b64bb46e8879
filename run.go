package hark

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/gocampus/hark/dash"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/informers"
	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/key"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/worker"
	"github.com/gocampus/hark/workqueue"
)

// Runnable is a Controller of any type.
type Runnable interface {
	Name() string
	Status() Status
	Synced() <-chan struct{}

	server() *kube.Client
	replicas() *kube.Replicas
	dashboard() *dash.Dashboard
	missing() string
	start(number int) error
	configure(kind kube.Kind, o *informer.Options)
	run(ctx context.Context, set *informers.Set) error
}

// Run runs controllers until ctx ends. The workers of a controller start when all
// of its kinds are listed. When ctx ends, no new run of a key starts. Runs that
// have started may finish within DrainTimeout.
//
// Controllers with the same client share lists and watches.
//
// If the server does not answer, or a kind or a permission is missing, Run logs
// the reason and waits. It returns nil after a clean end. Errors:
//
//   - A Go type is not in the client's scheme.
//   - A selector or a namespace is invalid.
//   - ctx ended before the caches were complete. The error has the reason.
//   - Runs did not finish in time: a *worker.DrainError.
//   - A Lease of Options.Replicas could not be released.
//   - A controller has run before.
func Run(ctx context.Context, controllers ...Runnable) error {
	for i, c := range controllers {
		if err := c.start(i); err != nil {
			return named(c, err)
		}
	}
	// Informers run until the last run of a key has ended, so that Reconcile reads
	// fresh objects.
	listening, stop := context.WithCancel(context.WithoutCancel(ctx))
	var informing, working sync.WaitGroup
	defer informing.Wait()
	defer stop()

	options := informers.Options{Configure: func(kind kube.Kind, _ kube.SourceOptions) informer.Options {
		o := informer.Options{Indexes: map[string]informer.IndexFunc{}}
		for _, c := range controllers {
			c.configure(kind, &o)
		}
		return o
	}}
	for _, c := range controllers {
		if board := c.dashboard(); board != nil {
			options.Received = board.Received
		}
	}
	sets := map[*kube.Client]*informers.Set{}
	replicas := map[*kube.Replicas]bool{nil: true}
	errs := make([]error, 2*len(controllers))
	for i, c := range controllers {
		if r := c.replicas(); !replicas[r] {
			replicas[r] = true
			working.Go(func() { errs[len(controllers)+i] = r.Run(ctx) })
		}
		set, ok := sets[c.server()]
		if !ok {
			set = informers.New(c.server(), options)
			sets[c.server()] = set
			informing.Go(func() { _ = set.Run(listening) }) // returns the cause of listening
		}
		working.Go(func() {
			if err := c.run(ctx, set); err != nil {
				errs[i] = named(c, err)
			}
		})
	}
	working.Wait()
	return errors.Join(errs...)
}

func named(c Runnable, err error) error { return fmt.Errorf("hark: controller %s: %w", c.Name(), err) }

// Run runs this controller alone: see the function Run.
func (c *Controller[T]) Run(ctx context.Context) error { return Run(ctx, c) }

func (c *Controller[T]) server() *kube.Client { return c.client }

func (c *Controller[T]) dashboard() *dash.Dashboard { return c.options.Dash }

// start finds the kinds of the Go types. number makes the index names of controllers different,
// because they may share an informer.
func (c *Controller[T]) start(number int) error {
	select {
	case c.started <- struct{}{}:
	default:
		return errors.New("the controller has run already; create a new one")
	}
	c.ready = func() {}
	if c.options.Replicas != nil {
		c.ready = c.options.Replicas.Await()
	}
	for _, k := range c.cache.kinds {
		if err := k.validate(); err != nil {
			return err
		}
		k.prefix, k.gvk = strconv.Itoa(number)+".", k.GVK
		if k.gvk.Empty() {
			var err error
			if k.gvk, err = k.typeGVK(c.client); err != nil {
				return err
			}
		}
		k.search.Store(&search{gvk: k.gvk})
	}
	return nil
}

// configure adds this controller's options for the informers of a kind.
func (c *Controller[T]) configure(kind kube.Kind, o *informer.Options) {
	for _, k := range c.cache.kinds {
		if k.gvk != kind.GVK {
			continue
		}
		o.Compact = o.Compact || c.options.Compact
		if k.owns {
			o.Indexes[ownerIndex] = byOwner
		}
		for _, i := range k.indexes {
			o.Indexes[k.prefix+i.name] = c.logPanics(i.values(kind))
		}
	}
}

// logPanics returns an index function that logs a panic of values. The store recovers the panic.
func (c *Controller[T]) logPanics(values informer.IndexFunc) informer.IndexFunc {
	return func(dst []string, raw *watch.Object) ([]string, error) {
		defer c.logPanic("index function", raw.Key(), true)
		return values(dst, raw)
	}
}

func (c *Controller[T]) run(ctx context.Context, set *informers.Set) error {
	defer c.queue.ShutDown()
	defer c.ready()
	if err := c.findKinds(ctx); err != nil {
		return err
	}
	var logging sync.WaitGroup
	defer logging.Wait()
	running, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	if c.record != nil {
		logging.Go(func() { c.record.Run(running) })
		logging.Go(func() { c.options.Dash.AskServer(running, c.client) })
	}
	for _, k := range c.cache.kinds {
		var err error
		if k.shared, err = set.Acquire(k.kind, kube.SourceOptions{
			Namespace: k.Namespace, LabelSelector: k.LabelSelector, FieldSelector: k.FieldSelector}); err != nil {
			return err
		}
		defer k.shared.Release()
		logging.Go(func() { c.logStatus(ctx, k.shared) })
	}
	close(c.cache.ready)
	for _, k := range c.cache.kinds {
		if err := c.waitSync(ctx, k.shared); err != nil {
			return err
		}
	}
	// Register the handlers last: the functions of hark.Watches need complete
	// caches.
	if err := c.handle(ctx); err != nil {
		return err
	}
	c.ready()
	if c.options.Replicas != nil {
		logging.Go(func() { c.takeOver(running, c.cache.kinds[0].shared.Store()) })
	}
	close(c.synced)
	c.options.Logger.Info("controller started", "controller", c.options.Name, "objects", c.cache.kinds[0].shared.Store().Len())
	return c.pool.Run(ctx)
}

// findKinds asks the server for all kinds. It waits for a server that does not answer and for
// missing kinds, and logs the reason.
func (c *Controller[T]) findKinds(ctx context.Context) error {
	errs := make([]error, len(c.cache.kinds))
	var finding sync.WaitGroup
	for i, k := range c.cache.kinds {
		finding.Go(func() { k.kind, errs[i] = c.findKind(ctx, k) })
	}
	finding.Wait()
	return errors.Join(errs...)
}

func (c *Controller[T]) findKind(ctx context.Context, k *cached) (kube.Kind, error) {
	pauses := workqueue.Backoff{Base: 800 * time.Millisecond, Max: 30 * time.Second}
	log := c.logTrouble(k.gvk.GroupKind().String())
	var reason error
	for failures := 1; ; failures++ {
		kind, err := c.client.KindFor(ctx, k.gvk)
		if err == nil {
			log(nil)
			k.search.Store(&search{gvk: k.gvk})
			return kind, nil
		}
		if ctx.Err() == nil { // otherwise err only says that ctx has ended
			reason = err
			log(err)
			k.failed(err)
		}
		if ended := sleep.For(ctx, pauses.Delay(failures)); ended != nil {
			return kind, fmt.Errorf("%w: %w", ended, cmp.Or(reason, err))
		}
	}
}

// missing says which kind is not found yet, and why, or returns "".
func (c *Controller[T]) missing() string {
	for _, k := range c.cache.kinds {
		if s := k.search.Load(); s != nil && s.failure != nil {
			return fmt.Sprintf("%s: %v", s.gvk.GroupKind(), s.failure)
		}
	}
	return ""
}

// waitSync waits for the first list. After ten seconds it logs that it still waits, unless
// logStatus has logged a failure.
func (c *Controller[T]) waitSync(ctx context.Context, shared *informers.Shared) error {
	soon, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	if shared.WaitSync(soon) == nil {
		return nil
	}
	if s := shared.Status().Reflector; ctx.Err() == nil && s.Reason == nil {
		c.options.Logger.Warn("still waiting for the first list", "controller", c.options.Name, "watch", shared.String(), "phase", s.Phase)
	}
	return shared.WaitSync(ctx)
}

// handle registers a handler for each kind whose changes lead to runs, and waits until it has
// handled all existing objects.
func (c *Controller[T]) handle(ctx context.Context) error {
	for i, k := range c.cache.kinds {
		mapped := len(k.watches) > 0
		quick := !mapped || k.owns && len(k.watches) == 1 && k.watches[0].filter == nil // no function of the user
		handle, o := c.enqueueFor(k), informer.HandlerOptions{Name: c.options.Name, Quick: quick, OnOverflow: c.enqueueAll}
		switch {
		case i == 0:
			handle, o.Resync, o.Quick = c.enqueue, c.options.Resync, quick && k.filter == nil
			if mapped {
				handle = c.enqueueBoth
			}
		case !mapped:
			continue
		}
		handler, err := k.shared.Handle(handle, o)
		if err != nil {
			return err
		}
		if err := handler.WaitSync(ctx); err != nil {
			return fmt.Errorf("%s: %w", k.shared, err)
		}
	}
	return nil
}

// enqueueAll runs all keys, because a handler has missed states that Reconcile may have read.
func (c *Controller[T]) enqueueAll() {
	for o := range c.cache.kinds[0].shared.Store().All() {
		c.add(o.Key().Clone())
	}
}

// enqueueBoth is the handler of the controller's own kind if it is also in Options.Watches.
func (c *Controller[T]) enqueueBoth(e informer.Event) {
	c.enqueue(e)
	if e.Cause != watch.CauseResync {
		c.enqueueFor(c.cache.kinds[0])(e)
	}
}

// enqueue is the handler of the controller's own kind. A resync does not run parked keys.
func (c *Controller[T]) enqueue(e informer.Event) {
	resync := e.Cause == watch.CauseResync
	if resync && c.pool.IsParked(e.Key) {
		return
	}
	main := c.cache.kinds[0]
	if !resync && !c.matters(main.kind, main.filter, e) {
		c.record.Dropped(e.Key, "Options.Filter")
		return
	}
	c.record.Changed(&main.kind, &e, e.Key)
	c.add(e.Key)
}

// matters reports whether an event leads to runs. It asks the user's filter about updates, but
// not about the one that begins a deletion.
func (c *Controller[T]) matters(kind kube.Kind, leads filter, e informer.Event) (yes bool) {
	if leads == nil || e.Old == nil || e.New == nil || deleting(e.New) && !deleting(e.Old) {
		return true
	}
	yes = true
	defer c.logPanic("filter", e.Key, false)
	return leads(kind, e.Old, e.New)
}

func deleting(o *watch.Object) bool { return (*wire.Object)(o).Deleting() }

// enqueueFor returns the handler for a kind of Options.Watches.
func (c *Controller[T]) enqueueFor(k *cached) func(informer.Event) {
	return func(e informer.Event) {
		var keys []key.Key
		for _, w := range k.watches {
			if !c.matters(k.kind, w.filter, e) {
				continue
			}
			if e.Old != nil {
				keys = append(keys, c.keys(k, w.keys, e.Old)...)
			}
			if e.New != nil {
				keys = append(keys, c.keys(k, w.keys, e.New)...)
			}
		}
		slices.SortFunc(keys, key.Key.Compare)
		keys = slices.Compact(keys)
		for i := range keys {
			keys[i] = keys[i].Clone() // the key may keep an object's bytes in memory
		}
		c.record.Changed(&k.kind, &e, keys...)
		for _, k := range keys {
			c.add(k)
		}
	}
}

func (c *Controller[T]) keys(k *cached, of mapping, raw *watch.Object) []key.Key {
	defer c.logPanic("function of hark.Watches", raw.Key(), false)
	keys, err := of(c.cache, k.kind, raw)
	if err != nil {
		c.cache.failed(err)
	}
	return keys
}

// logStatus logs the failures of an informer until ctx ends.
func (c *Controller[T]) logStatus(ctx context.Context, shared *informers.Shared) {
	log := c.logTrouble(shared.String())
	for {
		changed := shared.StatusChanged()
		reason := shared.Status().Reflector.Reason
		switch {
		case ctx.Err() != nil:
			return
		case reason != nil:
			log(reason)
		default:
			log(nil) // a nil *watch.Error in reason is not a nil error
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// logTrouble logs each new reason why a watch fails, and its recovery.
func (c *Controller[T]) logTrouble(what string) func(error) {
	trouble := ""
	return func(err error) {
		switch {
		case err != nil && err.Error() != trouble:
			trouble = err.Error()
			c.options.Logger.Warn("watch failed, retrying", "controller", c.options.Name, "watch", what, "reason", trouble)
		case err == nil && trouble != "":
			trouble = ""
			c.options.Logger.Info("watch recovered", "controller", c.options.Name, "watch", what)
		}
	}
}

// logPanic logs a panic of the user's function. Call it with defer. If again is
// set, it panics again.
func (c *Controller[T]) logPanic(what string, k key.Key, again bool) {
	value := recover()
	if value == nil {
		return
	}
	c.options.Logger.Error(what+" panicked", "controller", c.options.Name, "object", k, "error", value, "stack", string(debug.Stack()))
	if again {
		panic(value)
	}
}

// ended is called after each run.
func (c *Controller[T]) ended(r worker.Run[key.Key]) {
	c.record.Ended(r)
	c.logRun(r)
}

// logRun logs a failed run, with the stack of a panic.
func (c *Controller[T]) logRun(r worker.Run[key.Key]) {
	if r.Err == nil {
		return
	}
	log := c.options.Logger.With("controller", c.options.Name, "key", r.Item, "tries", r.Tries, "outcome", r.Outcome, "error", r.Err)
	if p, ok := errors.AsType[*worker.PanicError](r.Err); ok {
		log.Error("reconcile panicked", "stack", string(p.Stack))
		return
	}
	log.Warn("reconcile failed")
}
