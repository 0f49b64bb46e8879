package harkctrl

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/authorship"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/queueing"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// harkController is Hark's controller behind the queue of a stock controller. The stock controller has the life cycle:
//
//	it starts its sources   → starter runs the core, which waits
//	its workers call Get    → connect gives the core its informers, and the term begins
//	its context ends        → the core stops, and then Get reports the shutdown
type harkController struct {
	builder    *Builder
	reconciler reconcile.Reconciler
	core       *controller.Controller
	authorship *authorship.Tracker
	tracker    *reads.Tracker // nil without Builder.Reads
	requested  requested
	// delayed has the requests with a delay, which client-go's queue keeps when the key runs earlier. It is nil for the priority queue.
	delayed *requested
	// kindsRead has each *kind that a reconcile has read.
	kindsRead sync.Map
	log       *slog.Logger

	// newQueue sets these fields, before any source starts.
	limiter clientqueue.TypedRateLimiter[reconcile.Request]
	metrics *queueMetrics

	// connect sets these fields, and then closes connected.
	primary   *kind  // of For, or nil
	resource  string // of the core's keys
	tracked   map[*kind]*cached.Kind
	connected chan struct{}

	hasWorkers     chan struct{} // closed by the first Get
	noteHasWorkers func()
	stopping       <-chan struct{} // Done of the core's context; set before the core runs
	stopped        chan struct{}   // closed when the core has stopped
	// handOver passes each reconcile from a worker of the core to one of the stock controller. They have equally many.
	handOver chan *run
	// running has the *run of each reconcile.Request from Get to Done.
	running sync.Map
}

// forever is the core's DrainTimeout. The manager's GracefulShutdownTimeout limits the wait for reconciles.
const forever = 100 * 365 * 24 * time.Hour

func newHarkController(b *Builder, r reconcile.Reconciler, workers int) *harkController {
	c := &harkController{
		builder:    b,
		reconciler: r,
		log:        slogOf(b.cache.logger).With("controller", b.name),
		tracked:    map[*kind]*cached.Kind{},
		connected:  make(chan struct{}),
		hasWorkers: make(chan struct{}),
		stopped:    make(chan struct{}),
		handOver:   make(chan *run),
	}
	c.noteHasWorkers = sync.OnceFunc(func() { close(c.hasWorkers) })
	c.authorship = authorship.New(func(k controller.Key, cause observe.Cause, author queueing.Author) {
		c.core.EnqueueChange(k, cause, lenient(author), "")
	})
	if !b.usesPriorityQueue() {
		c.delayed = &requested{}
	}
	client := b.cache.client
	fieldManager, _, _ := strings.Cut(client.Config().UserAgent, "/")
	options := controller.Options{
		Name:         b.name,
		FieldManager: fieldManager,
		Reconcile:    authorship.ReportBypass(client, c.authorship.Wrap(c.reconcile), c.logBypass),
		AuthorOf:     c.authorOf,
		AfterEnd:     func(*controller.Reconcile) {}, // the stock controller logs failures
		Queue:        controller.QueueOptions(),
		Workers:      workers,
		DrainTimeout: forever,
	}
	options.LogTo(func() *slog.Logger { return c.log })
	if slices.ContainsFunc(b.watches, func(w *kindWatch) bool { return w.reads }) {
		c.tracker = reads.New(func(k controller.Key) bool { return c.core.Covers(k) })
		options.OnEnd = c.tracker.End
	}
	c.core = controller.New(options)
	c.core.Listen(requestListener{c})
	c.core.ListenToScope(requestListener{c})
	chooseReporters(b.watches)
	return c
}

// authorOf is authorship.Tracker.AuthorOf with a lenient result.
func (c *harkController) authorOf(k controller.Key, cause observe.Cause) (author queueing.Author, isDecided bool) {
	author, isDecided = c.authorship.AuthorOf(k, cause)
	return lenient(author), isDecided
}

// lenient lets the event of an own write run a key once more after an error, also after a terminal one. Reconcilers for
// controller-runtime rely on that for their next step. Only a series of such runs is slowed down.
func lenient(author queueing.Author) queueing.Author { return min(author, queueing.PerhapsSelf) }

// chooseReporters sets reportsChanges. The core reports the changes of a kind with tracked reads.
func chooseReporters(watches []*kindWatch) {
	isReported := map[kindID]bool{}
	for _, w := range watches {
		if w.reads {
			isReported[w.id] = true
		}
	}
	for _, w := range watches {
		if w.handler != nil && !isReported[w.id] {
			isReported[w.id] = true
			w.reportsChanges = true
		}
	}
}

func (c *harkController) logBypass(k controller.Key) {
	c.log.Warn("Reconcile writes with a client that is not made from the manager's GetConfig, so its next reads may not show these writes; "+
		"make the client from that configuration", "key", k.Key)
}

// starter is the source that runs the core.
type starter struct{ controller *harkController }

// Start implements source.Source.
func (s starter) Start(ctx context.Context, _ requestQueue) error {
	c := s.controller
	c.stopping = ctx.Done()
	c.attach(c.builder.cache.metrics)
	c.core.Observe(observe.Hooks{Run: func(ctx context.Context) { c.metrics.updateUntilEnd(ctx, c.core) }})
	go func() {
		defer close(c.stopped)
		if err := c.core.Run(ctx, c.connect); err != nil && ctx.Err() == nil {
			c.log.Error("controller has stopped", "error", err)
		}
	}()
	return nil
}

// String names the source in the stock controller's log.
func (s starter) String() string { return "Hark's controller" }

// connect waits until the stock controller has synced its sources and may work. Then it gives the core their informers.
func (c *harkController) connect(ctx context.Context) error {
	select {
	case <-c.hasWorkers:
	case <-ctx.Done():
		return ctx.Err()
	}
	b := c.builder
	isAdded := map[*kind]bool{}
	for _, w := range slices.Insert(slices.Clone(b.watches), 0, b.primary) {
		if w == nil {
			continue
		}
		k, err := b.cache.kindOf(w.id)
		if err != nil {
			return err
		}
		if w == b.primary {
			c.primary = k
			c.resource = k.objects.Kind.String()
		}
		if w.reads && c.tracked[k] == nil {
			c.track(k)
		}
		if isAdded[k] {
			continue
		}
		isAdded[k] = true
		for _, i := range k.objects.Informers {
			c.core.AddSource(&controller.Source{Informer: i.Informer, Selection: i.Source, Primary: w == b.primary})
		}
	}
	close(c.connected)
	return nil
}

// track lets the changes of a kind reconcile their readers, if the predicates of one of its Reads accept them.
func (c *harkController) track(k *kind) {
	tracked := k.objects
	tracked.Reads = k.trackIn(c.tracker)
	c.tracked[k] = &tracked
	passes := func(_ *kube.Kind, e informer.Event) bool {
		return slices.ContainsFunc(c.builder.watches, func(w *kindWatch) bool { return w.reads && w.id == k.id && w.wakesReaders(k, e) })
	}
	for _, i := range tracked.Informers {
		c.core.AddSource(tracked.Reads.Source(i, passes))
	}
}

// keyOf returns the core's key for a name. connected must be closed.
func (c *harkController) keyOf(name watch.Key) controller.Key {
	return controller.Key{Resource: c.resource, Key: name}
}

func (c *harkController) attach(observer observe.Observer) {
	c.core.Observe(observer.Attach(observedController{c}))
}

// observedController implements observe.Controller and observe.ReadTracker.
type observedController struct{ *harkController }

// Status also has the informers of the kinds that only Reconcile names.
func (c observedController) Status() observe.Status {
	s := c.core.Status()
	if !chans.IsClosed(c.connected) {
		s.Waiting = "waiting for the first lists"
		s.AwaitsElection = c.builder.awaitsElection()
	}
	if s.AwaitsElection {
		s.Waiting = "waiting for the manager's leader election"
	}
	named := len(s.Informers)
	for read := range c.kindsRead.Range {
		k := read.(*kind)
		if c.builder.cache.lookUp(k.id) != k { // its informer was removed
			c.kindsRead.Delete(k)
			continue
		}
		for _, i := range k.objects.Informers {
			described := controller.DescribeInformer(i.Informer, i.Source)
			if !slices.ContainsFunc(s.Informers, func(other observe.Informer) bool { return other.Name == described.Name }) {
				s.Informers = append(s.Informers, described)
			}
		}
	}
	slices.SortFunc(s.Informers[named:], func(a, b observe.Informer) int { return strings.Compare(a.Name, b.Name) })
	return s
}

func (c observedController) Keys() []observe.KeyStatus {
	if !chans.IsClosed(c.connected) {
		return nil
	}
	return c.core.Keys(c.resource)
}

func (c observedController) Objects(yield func(watch.Key) bool) {
	for _, k := range c.core.ObjectKeys() {
		if !yield(k.Key) {
			return
		}
	}
}

func (c observedController) Object(k watch.Key) (*watch.Object, bool) {
	if !chans.IsClosed(c.connected) {
		return nil, false
	}
	object := c.core.Object(c.keyOf(k))
	return object, object != nil
}

func (c observedController) Reads(k watch.Key) []observe.Read { return c.tracker.Of(k) }

func (c observedController) MissingObjects() map[watch.Key]observe.Read {
	return c.tracker.MissingObjects()
}

func (c observedController) Requeue(k watch.Key) error {
	if !chans.IsClosed(c.core.Synced()) {
		return fmt.Errorf("harkctrl: %w", controller.ErrNotWorking)
	}
	o := workqueue.AddOptions{Class: workqueue.Urgent}
	c.requested.add(k, o)
	return c.core.Enqueue(c.keyOf(k), controller.CauseWithoutObject(observe.ReasonProgram), o)
}
