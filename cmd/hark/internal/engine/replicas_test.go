package engine

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// replica starts an engine that competes for the Lease x.
func replica(
	t *testing.T,
	server *harktest.Server,
	s settings,
	work func(context.Context, *hook.Request) (hook.Result, error),
) *world {
	t.Helper()
	s.Replicas = newElector(t, server)
	w := begin(t, s, work)
	w.synced()
	time.Sleep(time.Second)
	return w
}

// newElector returns an Elector for the Lease x.
func newElector(t *testing.T, server *harktest.Server) *election.Elector {
	t.Helper()
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		t.Fatal(err)
	}

	elector, err := election.New(client, election.Options{
		Namespace: "default",
		Name:      "x",
		Logger:    slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	return elector
}

// The first process handles one update long before its end, and has another one waiting.
func TestEngine_runsEachUpdateOnceInAHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		s := settings{
			On:       map[watch.EventType]bool{watch.EventModified: true},
			Debounce: 10 * time.Second,
			Grace:    time.Minute,
		}
		first, second := replica(t, server, s, nil), replica(t, server, s, nil)

		// The first event of each name is an addition, which On ignores.
		for _, name := range []string{"old", "old", "waits", "waits"} {
			time.Sleep(10 * time.Second)
			first.set(pods, name)
			second.set(pods, name)
		}

		time.Sleep(5 * time.Second)
		first.end()
		time.Sleep(time.Minute)
		first.expectRuns(2)
		second.expectRuns(0)
	})
}

func TestEngine_runsKeysOfAStoppedProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		other := replica(t, server, settings{}, nil)
		w := replica(t, server, settings{}, nil)

		// w is the standby, so it receives these events but runs nothing.
		w.deliver(pods, "changed", watch.CauseInitial)
		w.deliver(pods, "quiet", watch.CauseInitial)
		for _, name := range []string{"long gone", "gone"} {
			w.set(pods, name)
			w.remove(pods, name)
			time.Sleep(2 * time.Minute)
		}
		w.set(pods, "changed")
		w.set(pods, "just gone")
		w.remove(pods, "just gone")
		w.expectRuns(0)

		other.end()
		time.Sleep(time.Second)
		runs := w.expectRuns(2)
		slices.SortFunc(runs, func(a, b *hook.Request) int { return len(a.Key.Name) - len(b.Key.Name) })
		expectRequests(t, runs,
			"ADDED pods/default/quiet #1 [ADDED takeover 2]",
			"ADDED pods/default/changed #1 [ADDED takeover 5]")
		if s := w.end(); s.Done != 2 || s.Undone() != 0 {
			t.Errorf("the summary is %+v", s)
		}
	})
}

func TestEngine_endsItsRunsWithoutTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		w := replica(t, server, settings{MaxTries: 1},
			func(ctx context.Context, r *hook.Request) (hook.Result, error) {
				if r.Key.Name == "parked" {
					return hook.Result{}, errWrong
				}
				<-ctx.Done()
				return hook.Result{}, context.Cause(ctx)
			})
		w.set(pods, "long")
		w.set(pods, "parked")
		w.expectRuns(2)

		server.Inject(harktest.Fault{Resource: "leases", Code: 503})
		time.Sleep(time.Minute)
		w.set(pods, "late")
		w.expectRuns(2)
		ends := w.outcomes()
		if last := ends[len(ends)-1]; len(ends) != 2 ||
			last.Outcome != workqueue.Interrupted || !errors.Is(last.Err, election.ErrLeaseLost) {
			t.Errorf("the runs ended with %+v", ends)
		}
	})
}

func TestRequeue_isRefusedWithoutTheLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		w := replica(t, server, settings{}, nil)
		w.set(pods, "a")
		w.expectRuns(1)
		k := controller.Key{Resource: "pods", Key: keyOf("a")}

		server.Inject(harktest.Fault{Resource: "leases", Code: http.StatusServiceUnavailable})
		time.Sleep(time.Minute)
		if err := w.engine.Requeue(k); !errors.Is(err, controller.ErrNotWorking) {
			t.Errorf("Requeue: %v; want ErrNotWorking", err)
		}
	})
}

func TestEngine_namesUpdatesThatItLeavesInAHandOver(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		w := replica(t, server, settings{
			On:    map[watch.EventType]bool{watch.EventModified: true},
			Grace: time.Minute,
		}, alwaysFails)
		w.set(pods, "a")
		w.set(pods, "a")
		time.Sleep(10 * time.Second)

		w.end()
		if len(w.left) != 1 {
			t.Errorf("left: %v; want the key", w.left)
		}
	})
}

// slowParent cancels its children a second after its own end. That widens the
// short gap which every context has between the two.
type slowParent struct{ context.Context }

// Value hides the embedded context, so that package context uses AfterFunc.
func (slowParent) Value(any) any { return nil }

func (p slowParent) AfterFunc(f func()) (stop func() bool) {
	return context.AfterFunc(p.Context, func() {
		time.Sleep(time.Second)
		f()
	})
}

func TestSummary_keepsAParkedKeyIfTheElectorStopsFirst(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		s := settings{
			MaxTries:    1,
			WrapContext: func(ctx context.Context) context.Context { return slowParent{ctx} },
		}
		w := replica(t, server, s, alwaysFails)
		w.set(pods, "parked")
		w.expectRuns(1)

		if s := w.end(); len(s.ParkedKeys) != 1 || len(w.engine.Failures()) != 1 {
			t.Errorf("the summary is %+v, and the state has %v; want the key in both", s, w.engine.Failures())
		}
	})
}
