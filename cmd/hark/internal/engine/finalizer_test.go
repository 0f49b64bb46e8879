package engine

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// selecting is an engine for the ConfigMaps with the label "on".
type selecting struct {
	*world
	server *harktest.Server
}

func selectedMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		Namespace: "default", Name: name, Labels: map[string]string{"on": ""},
	}
}

// beginFinalized is like beginSelecting with a finalizer, and lets a minute pass.
func beginFinalized(
	t *testing.T,
	s settings,
	work func(context.Context, *hook.Request) (hook.Result, error),
	names ...string,
) selecting {
	s.Finalizer = "example.com/f"
	var objects []*corev1.ConfigMap
	for _, name := range names {
		objects = append(objects, selectedMap(name))
	}
	f := beginSelecting(t, s, work, objects...)
	time.Sleep(time.Minute)
	return f
}

// beginSelecting starts a server with the given objects, and an engine that
// watches its selected ConfigMaps.
func beginSelecting(
	t *testing.T,
	s settings,
	work func(context.Context, *hook.Request) (hook.Result, error),
	objects ...*corev1.ConfigMap,
) selecting {
	f := selecting{
		server: harktest.StartWith(t, harktest.Options{InMemory: true}),
		world:  begin(t, s, work),
	}
	for _, object := range objects {
		f.do(f.server.Create(t.Context(), object))
	}
	f.addSource()
	return f
}

func (f selecting) addSource() { f.addSourceWith(rig.Connect(f.t, f.server.Config())) }

func (f selecting) addSourceWith(client *kube.Client) {
	source := listwatch.New(client, kind("", "ConfigMap", "configmaps"),
		listwatch.Options{LabelSelector: "on"})
	i := informer.New(source, informer.Options{})
	f.do(f.engine.AddPrimary(source, i))
	go i.Run(f.t.Context())
	f.synced()
}

func (f selecting) do(err error) {
	f.t.Helper()
	rig.Must(f.t, err)
}

// change updates a ConfigMap, and gives the engine a second to react.
func (f selecting) change(name string, change func(*corev1.ConfigMap)) {
	m := selectedMap(name)
	f.do(f.server.Change(f.t.Context(), m, func() { change(m) }))
	time.Sleep(time.Second)
}

func unselect(m *corev1.ConfigMap) { m.Labels = nil }

// types returns the types of all runs so far, separated by spaces.
func (f selecting) types() string {
	var types []string
	for _, r := range f.requests() {
		types = append(types, string(r.Type))
	}
	return strings.Join(types, " ")
}

func TestCleanup_doesNotWaitForARunForLeavingTheSelection(t *testing.T) {
	for _, failure := range []error{nil, errWrong} {
		synctest.Test(t, func(t *testing.T) {
			s := settings{On: map[watch.EventType]bool{watch.EventAdded: true, hook.Unselected: true}}
			s.Backoff.Base = time.Hour
			f := beginFinalized(t, s, func(_ context.Context, r *hook.Request) (hook.Result, error) {
				if r.Type == hook.Unselected {
					return hook.Result{RequeueAfter: time.Hour}, failure
				}
				return hook.Result{}, nil
			}, "a")

			f.change("a", unselect)
			f.do(f.server.Delete(t.Context(), selectedMap("a")))
			f.change("a", func(m *corev1.ConfigMap) { m.Labels = selectedMap("a").Labels })
			time.Sleep(time.Minute)

			if got := f.types(); got != "ADDED UNSELECTED DELETED" ||
				f.server.Get(t.Context(), selectedMap("a")) == nil {
				t.Errorf("runs: %s; want one of each type, and that the object is gone", got)
			}
		})
	}
}

// yield lets the other goroutines run. Unlike a sleep, it works while one of them
// waits for a mutex, which keeps virtual time from passing.
func yield() {
	for range 10_000 {
		runtime.Gosched()
	}
}

// yieldingLane lets the workers run each time that a key is about to be queued.
func yieldingLane(controller.Key) string {
	yield()
	return ""
}

func TestFinalizer_doesNotShortenTheBackoffOfARun(t *testing.T) {
	held := selectedMap("a")
	held.Finalizers = []string{"example.com/f"}
	for _, failing := range []watch.EventType{watch.EventAdded, hook.Unselected} {
		synctest.Test(t, func(t *testing.T) {
			s := settings{On: map[watch.EventType]bool{failing: true}, Lane: yieldingLane}
			s.Backoff.Base = time.Hour
			f := beginFinalized(t, s, alwaysFails)

			f.do(f.server.Create(t.Context(), held.DeepCopy()))
			time.Sleep(time.Second)
			f.change("a", unselect)
			if got := f.types(); got != string(failing) {
				t.Errorf("runs: %s; want one of type %s", got, failing)
			}
		})
	}
}

func TestStop_runsWaitingCleanupsOrNamesThem(t *testing.T) {
	for grace, wantLeft := range map[time.Duration]int{time.Minute: 0, 1500 * time.Millisecond: 2} {
		synctest.Test(t, func(t *testing.T) {
			names := []string{"a", "b", "c", "d"}
			f := beginFinalized(t, settings{Workers: 1, Grace: grace},
				func(context.Context, *hook.Request) (hook.Result, error) {
					time.Sleep(time.Second)
					return hook.Result{}, nil
				}, names...)

			for _, name := range names {
				f.do(f.server.Delete(t.Context(), selectedMap(name)))
			}
			synctest.Wait()

			if s := f.end(); s.Undone() < wantLeft || s.Clean() != (wantLeft == 0) || s.Done+s.Undone() != 4 {
				t.Errorf("--grace %v: summary %+v; want %d left", grace, s, wantLeft)
			}
			if s := f.result; s.HasFailures() || len(s.FailingKeys) > 0 ||
				s.NotRun != len(s.WaitingCleanups) || s.NotRun < wantLeft {
				t.Errorf("--grace %v: summary %+v; want that the cleanups count as not run", grace, s)
			}
		})
	}
}

func TestStop_namesTheWaitingCleanupOfAnObjectThatWasParked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := settings{Workers: 1, Finalizer: "example.com/f", State: &State{}}
		f := selecting{server: harktest.StartWith(t, harktest.Options{InMemory: true})}
		for _, name := range []string{"a", "b"} {
			m := selectedMap(name)
			m.Finalizers = []string{s.Finalizer}
			rig.Must(t, f.server.Create(t.Context(), m))
			s.State.Keys = append(s.State.Keys, SavedKey{
				Resource: "configmaps", Namespace: "default", Name: name,
				ResourceVersion: m.ResourceVersion, Tries: 1, Parked: time.Now(),
			})
			rig.Must(t, f.server.Delete(t.Context(), m))
		}

		// One cleanup takes the only worker, so the other does not begin.
		f.world = begin(t, s, func(ctx context.Context, _ *hook.Request) (hook.Result, error) {
			<-ctx.Done()
			return hook.Result{}, context.Cause(ctx)
		})
		f.addSource()
		f.expectRuns(1)

		if s := f.end(); s.Interrupted != 1 || s.NotRun != 1 || len(s.WaitingCleanups) != 1 {
			t.Errorf("summary %+v; want one interrupted and one waiting cleanup", s)
		}
	})
}

func TestFinalizer_keepsAnObjectParkedWhenItIsAddedAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := beginFinalized(t, settings{MaxTries: 1}, alwaysFails, "a")
		f.change("a", func(m *corev1.ConfigMap) { m.Finalizers = nil })
		if s := f.end(); len(s.ParkedKeys) != 1 || f.types() != "ADDED" {
			t.Errorf("runs: %s, summary %+v; want one parked", f.types(), s)
		}
	})
}

func TestState_replacesAFormerFinalizerOfAParkedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		object := selectedMap("a")
		object.Finalizers = []string{"example.com/former"}
		f := selecting{server: harktest.StartWith(t, harktest.Options{InMemory: true})}
		rig.Must(t, f.server.Create(t.Context(), object))

		saved := SavedKey{
			Resource:        "configmaps",
			Namespace:       "default",
			Name:            "a",
			ResourceVersion: object.ResourceVersion,
			Tries:           1,
			Parked:          time.Now(),
		}
		f.world = begin(t, settings{
			Finalizer:        "example.com/f",
			FormerFinalizers: []string{"example.com/former"},
			State:            &State{Keys: []SavedKey{saved}},
		}, nil)
		f.addSource()
		time.Sleep(time.Minute)

		f.do(f.server.Get(t.Context(), object))
		if got := strings.Join(object.Finalizers, " "); got != "example.com/f" {
			t.Errorf("finalizers: %s; want only the new name", got)
		}
	})
}

func TestFinalizer_replacesAFormerNameThatAParkedObjectGets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		former := []string{"example.com/former"}
		f := beginFinalized(t, settings{MaxTries: 1, FormerFinalizers: former}, alwaysFails, "a")
		f.change("a", func(m *corev1.ConfigMap) { m.Finalizers = former })

		object := selectedMap("a")
		f.do(f.server.Get(t.Context(), object))
		if got := strings.Join(object.Finalizers, " "); got != "example.com/f" || f.types() != "ADDED" {
			t.Errorf("finalizers: %s, runs: %s; want only the new name, and one run", got, f.types())
		}
	})
}

func TestRequeueAfter_ofAnUnselectedRunEndsWhenTheObjectReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := settings{On: map[watch.EventType]bool{hook.Unselected: true}}
		f := beginSelecting(t, s, func(context.Context, *hook.Request) (hook.Result, error) {
			return hook.Result{RequeueAfter: time.Minute}, nil
		}, selectedMap("a"))

		f.change("a", unselect)
		time.Sleep(90 * time.Second)

		f.change("a", func(m *corev1.ConfigMap) { m.Labels = selectedMap("a").Labels })
		time.Sleep(time.Hour)
		if got := f.types(); got != "UNSELECTED UNSELECTED" {
			t.Errorf("runs: %.80s; want two, both before the return", got)
		}
	})
}

func TestState_runsNoProgramForDeletionsForAnotherObjectOfTheName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		state := &State{Keys: []SavedKey{
			{Resource: "pods", Namespace: "default", Name: "a", UID: "earlier", Tries: 1},
		}}
		w := begin(t, settings{On: map[watch.EventType]bool{watch.EventDeleted: true}, State: state}, nil)
		w.deliver(pods, "a", watch.CauseInitial)
		w.expectRuns(0)
	})
}

func TestDebounce_doesNotStarveDeletions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{Debounce: 2 * time.Second}, nil)
		for range 35 { // longer than ten times the debounce
			w.set(pods, "a")
			time.Sleep(300 * time.Millisecond)
			w.remove(pods, "a")
			time.Sleep(300 * time.Millisecond)
		}

		if len(w.requests()) == 0 {
			t.Error("nothing has run")
		}
	})
}

func TestEngine_runsALaterDeletionBehindAFailingOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := begin(t, settings{On: map[watch.EventType]bool{watch.EventDeleted: true}}, alwaysFails)
		for range 2 {
			w.set(pods, "a")
			w.remove(pods, "a")
		}

		// The failing deletion holds up the second object only for
		// newObjectPatience, which is a minute.
		synctest.Sleep(70 * time.Second)

		runs := w.requests()
		if last := fmt.Sprint(runs[len(runs)-1].Last["spec"]); last != "2" {
			t.Errorf("the last run is for object %s; want 2", last)
		}
	})
}

var errRefused = errors.New("the name is not safe")

// refusing returns the settings and the program of a command that refuses every name.
func refusing(on ...watch.EventType) (settings, func(context.Context, *hook.Request) (hook.Result, error)) {
	s := settings{
		On:       map[watch.EventType]bool{},
		MaxTries: 3,
		CheckKey: func(hook.Key) error { return errRefused },
	}
	for _, eventType := range on {
		s.On[eventType] = true
	}
	return s, func(context.Context, *hook.Request) (hook.Result, error) { return hook.Result{}, errRefused }
}

func TestRefusedName_countsAsAbandonedAfterItsDeletion(t *testing.T) {
	remove := func(f selecting) { f.do(f.server.Delete(f.t.Context(), selectedMap("a"))) }
	terminate := func(f selecting) {
		f.change("a", func(m *corev1.ConfigMap) { m.Finalizers = []string{"example.com/other"} })
		remove(f)
	}
	deletions := map[string]func(selecting){
		"gone":        remove,
		"terminating": terminate,
		"terminating, then gone": func(f selecting) {
			terminate(f)
			f.change("a", func(m *corev1.ConfigMap) { m.Finalizers = nil })
		},
		"terminating, then unselected": func(f selecting) {
			terminate(f)
			f.change("a", unselect)
		},
		"unselected first": func(f selecting) {
			f.change("a", unselect)
			remove(f)
		},
		"unselected and back": func(f selecting) {
			f.change("a", unselect)
			f.change("a", func(m *corev1.ConfigMap) { m.Labels = selectedMap("a").Labels })
			remove(f)
		},
		"while lookups fail": func(f selecting) {
			f.server.Inject(harktest.Fault{Verb: "list", Code: http.StatusServiceUnavailable, Times: 2})
			remove(f)
		},
	}
	for _, on := range [][]watch.EventType{
		{watch.EventAdded},
		{watch.EventDeleted},
		{hook.Unselected},
		{watch.EventAdded, watch.EventModified, watch.EventDeleted, hook.Unselected},
	} {
		for name, deletion := range deletions {
			t.Run(fmt.Sprint(on, "/", name), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					s, work := refusing(on...)
					f := beginFinalized(t, s, work, "a")
					deletion(f)
					f.wantOneMissedDeletion()
				})
			})
		}
	}
}

func TestRefusedName_countsEvenIfNoWorkerHasSeenIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, work := refusing(watch.EventAdded)
		s.Debounce = 10 * time.Second
		f := beginFinalized(t, s, work)

		f.do(f.server.Create(t.Context(), selectedMap("a")))
		time.Sleep(time.Second)
		f.do(f.server.Delete(t.Context(), selectedMap("a")))
		f.wantOneMissedDeletion()
	})
}

func TestRefusedName_staysCountedIfItsNamespaceReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, work := refusing(watch.EventAdded)
		s.Finalizer = "example.com/f"
		f := beginScoping(t, s, work)

		held := selectedMap("a")
		held.Finalizers = []string{"example.com/other"}
		f.do(f.server.Create(t.Context(), held))
		time.Sleep(time.Minute)
		f.do(f.server.Delete(t.Context(), held))

		for _, namespaces := range [][]string{nil, tenants} {
			time.Sleep(time.Minute)
			f.scope.Set(namespaces)
		}
		f.wantOneMissedDeletion()
	})
}

func TestRefusedName_isNoReasonToCountADeletionFromBeforeTheStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, work := refusing(watch.EventAdded)
		s.Finalizer = "example.com/f"
		f := selecting{world: begin(t, s, work), server: harktest.StartWith(t, harktest.Options{InMemory: true})}

		held := selectedMap("a")
		held.Finalizers = []string{"example.com/other"}
		f.do(f.server.Create(t.Context(), held))
		f.do(f.server.Delete(t.Context(), held))

		f.addSource()
		f.change("a", func(m *corev1.ConfigMap) { m.Finalizers = nil })
		if got := f.end(); got.Undone() != 0 {
			t.Errorf("summary %+v; want nothing undone", got)
		}
	})
}

func TestRefusedName_countsOnlyOnTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		rig.Must(t, server.Create(t.Context(), selectedMap("a")))
		start := func() selecting {
			s, work := refusing(watch.EventAdded)
			s.Finalizer = "example.com/f"
			s.Replicas = must.Get(election.New(rig.Connect(t, server.Config()),
				election.Options{Namespace: "default", Name: "x", Logger: rig.Quiet}))
			f := selecting{world: begin(t, s, work), server: server}
			f.addSource()
			time.Sleep(time.Minute)
			return f
		}
		leader := start()
		standby := start()

		// While the object lives, the next leader can still report it.
		leader.change("a", func(m *corev1.ConfigMap) { m.Data = map[string]string{"a": "b"} })
		if got := leader.engine.Summary(); got.Parked() != 1 || got.Abandoned != 0 {
			t.Errorf("before the deletion: summary %+v; want 1 parked, and none abandoned", got)
		}

		rig.Must(t, server.Delete(t.Context(), selectedMap("a")))
		leader.wantOneMissedDeletion()
		if got := standby.end(); got.Undone() != 0 {
			t.Errorf("the standby has the summary %+v; want nothing undone", got)
		}
	})
}

// wantOneMissedDeletion ends the engine after a minute, and checks its summary. With
// leader election, only abandoned work fails the command.
func (f selecting) wantOneMissedDeletion() {
	f.t.Helper()
	time.Sleep(time.Minute)
	got := f.end()
	if got.Undone() != 1 || got.Abandoned != 1 || got.ParkedKeys[0].Error != errRefused.Error() {
		f.t.Errorf("summary %+v; want one object that was abandoned for its name", got)
	}
}

func TestRefusedName_withoutAFinalizerCountsOnlyASelectedDeletion(t *testing.T) {
	for second, wantParked := range map[watch.EventType]int{watch.EventDeleted: 1, watch.EventModified: 0} {
		synctest.Test(t, func(t *testing.T) {
			s, work := refusing(watch.EventAdded, second)
			f := beginSelecting(t, s, work, selectedMap("a"))
			time.Sleep(time.Minute)
			if got := f.engine.Summary(); got.Parked() != 1 {
				t.Fatalf("before the deletion: summary %+v; want 1 parked", got)
			}

			f.do(f.server.Delete(t.Context(), selectedMap("a")))
			time.Sleep(time.Minute)
			if got := f.end(); got.Parked() != wantParked || got.Undone() != wantParked {
				t.Errorf("on ADDED and %s: summary %+v; want %d parked", second, got, wantParked)
			}
		})
	}
}

func TestRefusedName_withOnceCountsOnlyTheObjectsOfTheFirstList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, _ := refusing(watch.EventAdded)
		s.Once = true
		s.Workers = 2
		s.CheckKey = func(k hook.Key) error {
			if k.Name == "slow" {
				return nil
			}
			return errRefused
		}
		keepRunning := func(context.Context, *hook.Request) (hook.Result, error) {
			time.Sleep(90 * time.Second)
			return hook.Result{}, nil
		}
		f := beginFinalized(t, s, keepRunning, "a", "slow")

		f.do(f.server.Create(t.Context(), selectedMap("late")))
		f.do(f.server.Delete(t.Context(), selectedMap("late")))
		f.do(f.server.Delete(t.Context(), selectedMap("a")))
		f.wantOneMissedDeletion()
	})
}
