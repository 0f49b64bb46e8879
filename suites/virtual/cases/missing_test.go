package cases

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/rig"
)

// widgets defines a custom kind with two objects and runs an informer of it. It returns recorders
// of the informer's events and phases.
func (w *world) widgets(o reflector.Options) (i *informer.Informer, events, states *recorder) {
	w.make(widgetDefinition(), newWidget("x", int64(1)), newWidget("y", int64(1)))

	events, states = &recorder{}, &recorder{}
	o.OnStatus = func(s reflector.Status) { states.add(s.Phase.String()) }
	i = informer.New(listwatch.New(w.Client, widgetKind, listwatch.Options{}), informer.Options{Reflector: o})
	w.handle(i,
		func(e informer.Event) { events.add(string(e.Type) + " " + e.Key.Name) },
		informer.HandlerOptions{MaxPending: 100})

	w.run(i)
	rig.Settle(time.Second)
	expect(w.t, "the beginning", events.take(), "ADDED x, ADDED y")
	return i, events, states
}

// checkHour checks that an informer sends few requests while its kind is missing for an hour.
func (w *world) checkHour(i *informer.Informer, states *recorder) {
	const most = 3 * 135 // a list and two small requests of discovery after each backoff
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
	if s.Phase != reflector.PhaseWaiting || s.Reason == nil || s.Reason.Type != watcherr.NotFound ||
		!strings.Contains(s.Reason.Error(), "widgets.example.com") {
		w.t.Errorf("status %+v; want waiting for the kind, by name", s)
	}
}

// Handlers get the deletion of the objects. When the kind exists again, the informer lists it.
func TestCase13_DefinitionIsDeletedAndMadeAgain(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		i, l, states := w.widgets(reflector.Options{})

		rig.Must(t, w.Delete(t.Context(), widgetDefinition()))
		w.checkHour(i, states)
		expect(t, "deleted with their definition", l.take(), "DELETED x, DELETED y")

		w.make(widgetDefinition(), newWidget("x", int64(2)))
		// The longest backoff is 36 s: 30 s and 20 % of jitter.
		rig.Settle(37 * time.Second)
		expect(t, "after the backoff", l.take(), "ADDED x")

		w.make(newWidget("z", int64(2)))
		expect(t, "then", l.take(), "ADDED z")
		if s := status(i); s.Reason != nil || s.Phase != reflector.PhaseWatching {
			t.Errorf("status %+v; want no failure", s)
		}
	})
}

// The definition is deleted during an outage and created again with lower versions. Meanwhile the
// store keeps the objects.
func TestCase13_DefinitionIsDeletedDuringAnOutage(t *testing.T) {
	play(t, bothOf, func(t *testing.T, w *world) {
		i, l, states := w.widgets(reflector.Options{})

		w.gap(true, func() { rig.Must(t, w.Delete(t.Context(), widgetDefinition())) })
		w.checkHour(i, states)
		events := l.take()
		slices.Sort(events)
		expect(t, "events", events, "")
		expect(t, "store", names(i), "x, y")

		w.Restart(harktest.RestartOptions{Renumber: true, StartVersion: 10})
		w.make(widgetDefinition(), newWidget("x", int64(2)))
		rig.Settle(time.Minute)
		events = l.take()
		slices.Sort(events)
		expect(t, "events, again", events, "ADDED x, DELETED x, DELETED y")
		expect(t, "store, again", names(i), "x")
		if v := i.Status().Reflector.ResourceVersion; v != w.rv() {
			t.Errorf("version = %s; want the server's, %s", v, w.rv())
		}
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
			rig.Settle(time.Minute)
			expect(t, "store after "+pause.String(), names(i), "x")
		}

		l.take()
		rig.Must(t, w.Delete(t.Context(), widgetDefinition()))
		rig.Settle(time.Minute)
		expect(t, "events", l.take(), "DELETED x")
	})
}
