package parity

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/suites/virtual/parity/internal/testbed"
)

// scenario is a reconciler, and what happens around it.
type scenario struct {
	name string

	// reconcile gets each Task that exists. Its client reads from the cache.
	reconcile func(
		ctx context.Context, c client.Client, task *Task,
	) (requeueAfter time.Duration, err error)
	watches []watch

	// ignoresStatus drops the updates of a Task that keep its generation, on all
	// sides.
	ignoresStatus bool

	// hasStandby turns on leader election, so that play can start a second replica.
	hasStandby bool

	// mayHandOver lets a leader exit after it has handed its Lease to the standby.
	// It is not restarted, because the fault may keep any side from starting.
	mayHandOver bool

	// faultyKind is the resource that play breaks, or "". Warnings that name it
	// are justified, and do not count against Hark.
	faultyKind string

	// guaranteeCost is the number of small requests that hark.Controller may add
	// for a guarantee that the peer lacks.
	guaranteeCost int

	// play acts as the users and the other controllers. It starts the controller,
	// waits for the end state, and records the times that matter.
	play func(w *world)
}

// condition is the state of the client, the server and the network during a run.
type condition struct {
	rateLimit bool
	lateWatch bool
	refusal   refusal
}

const (
	// watchDelay is the delay of each event of a late watch. It is no multiple of
	// roundTrip, so no event races with the end of a reconcile.
	watchDelay = time.Second + 1237*time.Microsecond

	// patience is the time after which an awaited state counts as never reached.
	patience = 15 * time.Minute

	// quietTime follows the end state, so that late requests and warnings count too.
	quietTime = 30 * time.Second
)

// timing is a time that the users of a controller feel.
type timing struct {
	name string
	took time.Duration
	// unrelated is set if the timed objects have nothing to do with the
	// unversioned writes, so that Hark gets no extra time for those.
	unrelated bool
}

// outcome is the result of one run.
type outcome struct {
	traffic
	timings  []timing
	warnings []string
	missing  string // the first awaited state that was not reached, or ""
}

// world is the cluster of one run. Its methods act on the server directly, so
// they cause no traffic.
type world struct {
	t       *testing.T
	server  *harktest.Server
	network *network
	// launch starts a replica of the controller, and does not wait for its cache.
	launch func()
	// leader stops the replica that has reconciled last.
	leader  atomic.Pointer[context.CancelFunc]
	timings []timing
	missing string
}

// run plays a scenario on one side, in virtual time.
func run(t *testing.T, s *scenario, on side, c condition) (result outcome) {
	synctest.Test(t, func(t *testing.T) {
		server := testbed.StartServer(t, harktest.Options{})
		w := &world{t: t, server: server, network: newNetwork(c.refusal)}
		if c.lateWatch {
			server.Inject(harktest.Fault{Verb: "watch", EventDelay: watchDelay})
		}

		config := server.Config()
		flaky.Install(config, flaky.Intercept(w.network.intercept))
		if c.rateLimit {
			config.QPS = rest.DefaultQPS
			config.Burst = rest.DefaultBurst
		}

		ctx, stop := context.WithCancel(t.Context())
		var running sync.WaitGroup
		defer running.Wait()
		defer stop()

		w.launch = func() {
			w.network.allowDiscovery()
			ctx, stopReplica := context.WithCancel(ctx)
			runController, err := on.build(rest.CopyConfig(config), w.notingLeader(s, stopReplica))
			w.check(err)
			running.Go(func() {
				switch err := runController(ctx); {
				case s.mayHandOver && errors.Is(err, replicas.ErrLeaseLost):
					t.Logf("%s: %v", on.name, err)
				case err != nil:
					t.Errorf("%s: %v", on.name, err)
				}
			})
		}

		warnings.reset(s.faultyKind)
		s.play(w)
		time.Sleep(quietTime)

		result = outcome{
			traffic:  w.network.snapshot(),
			timings:  w.timings,
			warnings: warnings.all(),
			missing:  w.missing,
		}
	})
	return result
}

// notingLeader returns the scenario for one replica, whose reconciles set
// world.leader.
func (w *world) notingLeader(s *scenario, stop context.CancelFunc) *scenario {
	noting := *s
	noting.reconcile = func(ctx context.Context, c client.Client, task *Task) (time.Duration, error) {
		w.leader.Store(&stop)
		return s.reconcile(ctx, c, task)
	}
	return &noting
}

func (w *world) stopLeader() { (*w.leader.Load())() }

func (w *world) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

// start starts the controller and gives it time to fill its cache.
// controller-runtime polls for that, and its delay must not hide one of Hark's.
func (w *world) start() {
	w.launch()
	time.Sleep(5 * time.Second)
}

// record adds the time since begin to the timing of a name.
func (w *world) record(name string, begin time.Time) {
	w.add(timing{name: name, took: time.Since(begin)})
}

func (w *world) add(t timing) {
	for i := range w.timings {
		if w.timings[i].name == t.name {
			w.timings[i].took += t.took
			return
		}
	}
	w.timings = append(w.timings, t)
}

func (w *world) create(object client.Object) {
	w.t.Helper()
	w.check(w.server.Create(w.t.Context(), object))
	time.Sleep(betweenChanges)
}

func (w *world) change(object client.Object, change func()) {
	w.t.Helper()
	w.check(w.server.Change(w.t.Context(), object, change))
	time.Sleep(betweenChanges)
}

func (w *world) delete(object client.Object) {
	w.t.Helper()
	w.check(w.server.Delete(w.t.Context(), object))
	time.Sleep(betweenChanges)
}

// betweenChanges is the pause after each change by a user, so that a controller
// sees the changes in a fixed order, and its workers do not act at the same
// instant.
const betweenChanges = 7 * time.Microsecond

// await returns when an object exists and reached is true. It reads the object
// into its argument.
func (w *world) await(object client.Object, reached func() bool) {
	w.awaitWrite(object, func(exists bool) bool { return exists && reached() })
}

func (w *world) awaitCreation(object client.Object) {
	w.awaitWrite(object, func(exists bool) bool { return exists })
}

func (w *world) awaitDeletion(object client.Object) {
	w.awaitWrite(object, func(exists bool) bool { return !exists })
}

// awaitStatus returns when the status of each Task is equal to its spec.
func (w *world) awaitStatus(tasks ...*Task) {
	for _, task := range tasks {
		w.await(task, func() bool { return task.Status == task.Spec })
	}
}

// awaitWrite reads an object after each write of the controller, until reached
// is true. Once one wait has timed out, all later ones return at once.
func (w *world) awaitWrite(object client.Object, reached func(exists bool) bool) {
	timeout := time.After(patience)
	for w.missing == "" {
		err := w.server.Get(w.t.Context(), object)
		w.check(client.IgnoreNotFound(err))
		if reached(!apierrors.IsNotFound(err)) {
			return
		}

		select {
		case <-w.network.written:
		case <-timeout:
			w.missing = fmt.Sprintf("%T %s", object, object.GetName())
		}
	}
}
