package cases

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// widgets defines a custom kind with two objects and runs an informer of it. It returns recorders
// of the informer's events and phases.
func (w *world) widgets(o reflector.Options) (i *informer.Informer, events, states *recorder) {
	w.make(widgetDefinition(), newWidget("x", int64(1)), newWidget("y", int64(1)))
	events, states = &recorder{}, &recorder{}
	o.OnStatus = func(s watch.Status) { states.add(s.Phase.String()) }
	i = informer.New(listwatch.New(w.Client, widgetKind, kube.SourceOptions{}), informer.Options{Reflector: o})
	w.handle(i, func(e informer.Event) { events.add(string(e.Type) + " " + e.Key.Name) }, informer.HandlerOptions{MaxPending: 100})
	w.run(i)
	rig.Settle(time.Second)
	expect(w.t, "the beginning", events.take(), "ADDED x, ADDED y")
	return i, events, states
}

// checkHour checks that an informer sends few requests while its kind is missing for an hour.
func (w *world) checkHour(i *informer.Informer, states *recorder, most int) {
	w.t.Helper()
	rig.Settle(10 * time.Second)
	w.ForgetRequests()
	states.take()
	rig.Settle(time.Hour)
	if n := len(w.Requests()); n > most {
		w.t.Errorf("%d requests in an hour; want at most %d", n, most)
	}
	expect(w.t, "states in an hour", states.take(), "")
	s := status(i)
	if s.Phase != watch.PhaseWaiting || s.Reason == nil || s.Reason.Type != watch.ErrorNotFound || !strings.Contains(s.Reason.Error(), "widgets.example.com") {
		w.t.Errorf("status %+v; want waiting for the kind, by name", s)
	}
}

// Handlers get the deletion of the objects. When the kind exists again, the informer lists it at
// once.
func TestCase13_DefinitionIsDeletedAndMadeAgain(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		i, l, states := w.widgets(reflector.Options{})
		rig.Must(t, w.Delete(t.Context(), widgetDefinition()))
		w.checkHour(i, states, 80) // about 15 attempts, each with a discovery request, and a list and a watch of the definition
		expect(t, "deleted with their definition", l.take(), "DELETED x, DELETED y")
		w.make(widgetDefinition(), newWidget("x", int64(2)))
		synctest.Wait()
		expect(t, "without any time passed", l.take(), "ADDED x")
		w.make(newWidget("z", int64(2)))
		expect(t, "then", l.take(), "ADDED z")
		if s := status(i); s.Reason != nil || s.Phase != watch.PhaseWatching {
			t.Errorf("status %+v; want no failure", s)
		}
	})
}

// The definition is deleted during an outage and created again with lower versions. Meanwhile the
// store keeps the objects, or drops them with DropMissing.
func TestCase13_DefinitionIsDeletedDuringAnOutage(t *testing.T) {
	policies := map[string]bool{"kept": false, "dropped": true}
	playAll(t, bothOf, policies, func(t *testing.T, w *world, drop bool) {
		i, l, states := w.widgets(reflector.Options{DropMissing: drop})
		w.gap(true, func() { rig.Must(t, w.Delete(t.Context(), widgetDefinition())) })
		w.checkHour(i, states, 60)
		wantEvents, wantStore := "", "x, y"
		if drop {
			wantEvents, wantStore = "DELETED x, DELETED y", ""
		}
		events := l.take()
		slices.Sort(events)
		expect(t, "events", events, wantEvents)
		expect(t, "store", names(i), wantStore)
		w.Restart(harktest.RestartOptions{Renumber: true, StartVersion: 10})
		w.make(widgetDefinition(), newWidget("x", int64(2)))
		rig.Settle(6 * time.Minute) // the watch of definitions has a higher version than the server, so it is silent
		wantEvents = "ADDED x, DELETED x, DELETED y"
		if drop {
			wantEvents = "ADDED x"
		}
		events = l.take()
		slices.Sort(events)
		expect(t, "events, again", events, wantEvents)
		expect(t, "store, again", names(i), "x")
		if v := i.Status().Reflector.ResourceVersion; v != w.rv() {
			t.Errorf("version = %s; want the server's, %s", v, w.rv())
		}
	})
}

// Without permission to watch definitions the informer polls, and finds the kind within minutes.
func TestCase13_WithoutPermissionForDefinitions(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		i, l, states := w.widgets(reflector.Options{})
		w.Inject(harktest.Fault{Resource: "customresourcedefinitions", Code: 403})
		rig.Must(t, w.Delete(t.Context(), widgetDefinition()))
		w.checkHour(i, states, 60)
		l.take()
		w.make(widgetDefinition(), newWidget("x", int64(2)))
		rig.Settle(6 * time.Minute)
		expect(t, "events", l.take(), "ADDED x")
	})
}

// The definition is deleted and created again several times, after different pauses.
func TestCase13_DefinitionIsCreatedAndDeleted(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		i, l, _ := w.widgets(reflector.Options{})
		for _, pause := range []time.Duration{0, time.Second, time.Minute, 10 * time.Minute} {
			rig.Must(t, w.Delete(t.Context(), widgetDefinition()))
			rig.Settle(pause)
			w.make(widgetDefinition(), newWidget("x", int64(2)))
			rig.Settle(30 * time.Second)
			expect(t, "store after "+pause.String(), names(i), "x")
		}
		l.take()
		rig.Must(t, w.Delete(t.Context(), widgetDefinition()))
		rig.Settle(time.Minute)
		expect(t, "events", l.take(), "DELETED x")
	})
}
