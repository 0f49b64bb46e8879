package engine

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/watch"
)

// A start has many steps: each request and its answer, each call of --when, and
// the beginning and the end of each run. The engine is started once for each of
// them, and is stopped at that step.
func TestStop_forgetsNothingAtAnyStepOfAStart(t *testing.T) {
	randtest.SkipInRepetition(t)
	onUpdate := map[watch.EventType]bool{watch.EventModified: true}
	const finalizer = "example.com/f"

	for name, setup := range map[string]startSetup{
		"--once":         {settings: settings{Once: true}},
		"--state":        {hasState: true},
		"--state --once": {settings: settings{Once: true}, hasState: true},
		"--grace 1m":     {settings: settings{Grace: time.Minute}, hasState: true},
		"--on update":    {settings: settings{On: onUpdate}, hasState: true},
		"--finalizer":    {settings: settings{Finalizer: finalizer}, hasState: true, finalizers: []string{finalizer}},
		"--once --finalizer": {
			settings: settings{Once: true, Finalizer: finalizer}, finalizers: []string{finalizer},
		},

		// The grace lets the patch finish. A stop that interrupts it drops the saved key.
		"a new --finalizer": {
			settings: settings{On: onUpdate, Finalizer: finalizer, Grace: time.Minute}, hasState: true,
		},
	} {
		for _, isLate := range []bool{false, true} {
			setup.isLate = isLate
			t.Run(fmt.Sprintf("%s, late namespace %t", name, setup.isLate), func(t *testing.T) {
				// The last start ends before its step, and so shows the result without a stop.
				for step, wasReached := 1, true; wasReached; step++ {
					synctest.Test(t, func(t *testing.T) { wasReached = stopAtStep(t, setup, step) })
				}
			})
		}
	}
}

// startSetup describes a start of the engine for the ConfigMaps of startNames.
type startSetup struct {
	settings
	hasState   bool     // an earlier process has saved some of the objects
	isLate     bool     // their namespace is forbidden at first
	finalizers []string // on each object
}

// startNames holds the names of the selected objects, for all of which the program
// succeeds. In a setup with a state, each name tells how the earlier process left
// its object. A mended object was parked, and has changed since.
var startNames = []string{"new", "failing", "parked", "mended-1", "mended-2"}

func isMended(name string) bool { return strings.HasPrefix(name, "mended") }

// stopAtStep starts an engine, stops it at a step, and checks its state and its
// summary. It returns false if the start has fewer steps.
func stopAtStep(t *testing.T, setup startSetup, step int) (wasReached bool) {
	server := harktest.StartWith(t, harktest.Options{InMemory: true})
	before := setup.createObjects(t, server)
	after := before
	stop := &stopper{atStep: int64(step)}

	s := setup.settings
	s.Workers = 2
	s.WaitsForNamespaces = true
	s.State = before
	s.Save = func(saved *State) error { after = saved; return nil }
	s.WrapContext = stop.wrapContext
	s.Feed = setup.feed(t, server, stop)
	s.When = func(object, _ map[string]any) (bool, error) {
		stop.step()
		return metadataOf(object).GetName() != "unselected", nil
	}

	var succeeded rig.Lines
	w := begin(t, s, func(ctx context.Context, r *hook.Request) (hook.Result, error) {
		stop.step()
		if ctx.Err() != nil {
			return hook.Result{}, context.Cause(ctx)
		}
		succeeded.Add(r.Key.Name)
		stop.step()
		return hook.Result{}, nil
	})
	time.Sleep(2 * time.Minute)
	summary := w.end()
	done := succeeded.All()

	for _, old := range before.Keys {
		at := slices.IndexFunc(after.Keys, func(k SavedKey) bool { return k.Name == old.Name })
		switch {
		case slices.Contains(done, old.Name):
		case at < 0:
			t.Errorf("step %d: %q has not succeeded, but has left the state", step, old.Name)
		case isMended(old.Name) && !after.Keys[at].Parked.IsZero():
			if after.Keys[at].ResourceVersion != old.ResourceVersion {
				t.Errorf("step %d: %q is parked with its new version, and would never run", step, old.Name)
			}
		}
	}
	if s.Once && summary.Clean() && len(done) < len(startNames) {
		t.Errorf("step %d: the summary is clean, but only %q have succeeded", step, done)
	}

	wasReached = stop.steps.Load() >= stop.atStep
	if !wasReached && !slices.Contains(done, "mended-1") {
		t.Errorf("without a stop, only %q have succeeded", done)
	}
	return wasReached
}

// createObjects creates the ConfigMaps, and returns the state of the earlier process.
func (setup startSetup) createObjects(t *testing.T, server *harktest.Server) *State {
	state := &State{}
	for _, name := range startNames {
		m := selectedMap(name)
		m.Finalizers = setup.finalizers
		rig.Must(t, server.Create(t.Context(), m))
		if !setup.hasState || name == "new" {
			continue
		}

		saved := SavedKey{
			Resource: "configmaps", Namespace: m.Namespace, Name: name,
			UID: string(m.UID), ResourceVersion: m.ResourceVersion, Tries: 1, Failures: 1, Error: "no",
		}
		if name != "failing" {
			saved.Parked = time.Now()
		}
		state.Keys = append(state.Keys, saved)

		if isMended(name) {
			rig.Must(t, server.Change(t.Context(), m, func() { m.Data = map[string]string{"mended": "yes"} }))
		}
	}

	// The newest object arrives first. --when rejects it, so a stop at that step
	// finds no work in the mailboxes yet.
	rig.Must(t, server.Create(t.Context(), selectedMap("unselected")))
	return state
}

// feed returns a feed with an informer whose requests and answers are steps of stop.
func (setup startSetup) feed(
	t *testing.T, server *harktest.Server, stop *stopper,
) func(context.Context, *Engine) error {
	config := server.Config()
	config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		stop.step()
		defer stop.step()
		return next.RoundTrip(r)
	}))
	source := listwatch.New(rig.Connect(t, config), kind("", "ConfigMap", "configmaps"), listwatch.Options{})

	var options informer.Options
	if setup.isLate {
		options.Scope.Namespaces = scope.NewNamespaceSet("of the test")
		options.Scope.Namespaces.Set([]string{"default", "kube-public"})
		lift := server.Inject(harktest.Fault{Namespace: "default", Code: http.StatusForbidden})
		time.AfterFunc(time.Second, lift)
	}

	return func(ctx context.Context, e *Engine) error {
		i := informer.New(source, options)
		if err := e.AddPrimary(source, i); err != nil {
			return err
		}

		var syncing sync.WaitGroup
		defer syncing.Wait()
		syncing.Go(func() { _ = e.Sync(ctx) }) // it fails only after a stop
		return i.Run(ctx)
	}
}

// stopper counts the steps of a start, and stops the engine at one of them.
type stopper struct {
	atStep int64
	steps  atomic.Int64
	cancel context.CancelFunc // set by wrapContext, before the first step
}

func (s *stopper) wrapContext(ctx context.Context) context.Context {
	ctx, s.cancel = context.WithCancel(ctx)
	return ctx
}

// step counts a step. The chosen one is slow: the rest of the engine gets as far
// as it can, both before the stop and after it.
func (s *stopper) step() {
	if s.steps.Add(1) == s.atStep {
		yield()
		s.cancel()
		yield()
	}
}

func TestStop_countsTheObjectsThatHaveNotGotTheFinalizer(t *testing.T) {
	for _, once := range []bool{false, true} {
		for stopAfter, want := range map[time.Duration]int{1500 * time.Millisecond: 3, time.Minute: 0} {
			synctest.Test(t, func(t *testing.T) {
				rejectAll := func(_, _ map[string]any) (bool, error) { return false, nil }
				f := selecting{
					server: harktest.StartWith(t, harktest.Options{InMemory: true}),
					world: begin(t, settings{
						Once: once, Workers: 1, Grace: time.Minute, Finalizer: "example.com/f", When: rejectAll,
					}, nil),
				}
				for _, name := range []string{"a", "b", "c", "d", "e"} {
					f.do(f.server.Create(t.Context(), selectedMap(name)))
				}

				// The stop lets the second patch finish. The events come too late to matter.
				f.server.Inject(harktest.Fault{Verb: "patch", Delay: time.Second})
				f.server.Inject(harktest.Fault{EventDelay: 10 * time.Second})
				f.addSource()
				time.Sleep(stopAfter)

				if s := f.end(); s.NotRun != want || s.Clean() != (want == 0) {
					t.Errorf("once %t, stopped after %v: %+v; want %d not run", once, stopAfter, s, want)
				}
			})
		}
	}
}
