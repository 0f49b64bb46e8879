package cases

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/watch"
)

// gate is a handler that blocks until open is closed, and then records its events.
type gate struct {
	recorder
	open chan struct{}
}

func newGate() *gate { return &gate{open: make(chan struct{})} }

func (g *gate) note(e informer.Event) {
	<-g.open
	g.recorder.note(e)
}

// undelivered has changes of object o that wait for a blocked handler when a list follows.
var undelivered = map[string]struct {
	before, during func(*world) // changes before and during the outage
	quick, held    string       // expected events of a quick handler, and of one that is blocked at x
	store          string
}{
	"added, then gone": {
		func(w *world) { w.create("o=1") },
		func(w *world) { w.delete("o") },
		"ADDED x=1 initial, ADDED o=1 watch, DELETED o=1 relist?",
		"ADDED x=1 initial",
		"x=1",
	},
	"added and changed, then gone": {
		func(w *world) { w.create("o=1"); w.set("o=2") },
		func(w *world) { w.set("o=3"); w.delete("o") },
		"ADDED x=1 initial, ADDED o=1 watch, MODIFIED o=1>2 watch, DELETED o=2 relist?",
		"ADDED x=1 initial",
		"x=1",
	},
	"added, gone and made again": {
		func(w *world) { w.create("o=1") },
		func(w *world) { w.delete("o"); w.create("o=9") },
		"ADDED x=1 initial, ADDED o=1 watch, DELETED o=1 relist?, ADDED o=9 relist",
		"ADDED x=1 initial, ADDED o=9 relist",
		"o=9, x=1",
	},
	"born and gone unseen": {
		func(*world) {},
		func(w *world) { w.create("o=1"); w.delete("o") },
		"ADDED x=1 initial",
		"ADDED x=1 initial",
		"x=1",
	},
}

// The list wins over older events that still wait for a handler.
func TestCase01_RelistDoesNotRestoreADeletedObject(t *testing.T) {
	for what, input := range undelivered {
		t.Run(what, func(t *testing.T) {
			play(t, everyWay, func(t *testing.T, w *world) {
				w.create("x=1")
				i := w.newInformer(informer.Options{})
				quick, held := w.record(i), newGate()
				w.handle(i, held.note, informer.HandlerOptions{MaxPending: -1})
				w.run(i)
				rig.Settle(time.Second)

				input.before(w)
				rig.Settle(time.Second)
				w.gap(true, func() { input.during(w) })

				close(held.open)
				expect(t, "a quick handler", quick.take(), input.quick)
				expect(t, "a slow handler", held.take(), input.held)
				expect(t, "store", content(i), input.store)
			})
		})
	}
}

// Handlers with a resync, without one, and registered during the outage all get the change. An
// unchanged object causes no event.
func TestCase03_ChangeDuringDisconnectionReachesEveryHandler(t *testing.T) {
	forget := map[string]bool{"relisted": true, "resumed": false}
	playAll(t, everyWay, forget, func(t *testing.T, w *world, forget bool) {
		w.create("o=1", "same=1")
		i := w.newInformer(informer.Options{})
		plain, resyncing, late := w.record(i), &recorder{}, &recorder{}
		w.handle(i, resyncing.note, informer.HandlerOptions{Resync: 10 * time.Hour})
		w.run(i)
		rig.Settle(time.Second)

		w.gap(forget, func() {
			w.set("o=2")
			w.set("o=3")
			w.handle(i, late.note, informer.HandlerOptions{})
			rig.Settle(0)
		})

		changed, merged := "MODIFIED o=1>3 relist", "MODIFIED o=1>3 relist"
		if !forget {
			changed, merged = "MODIFIED o=1>2 watch, MODIFIED o=2>3 watch", "MODIFIED o=1>3 watch"
		}
		expect(t, "plain", plain.take(), "ADDED o=1 initial, ADDED same=1 initial, "+changed)

		for what, l := range map[string]*recorder{"resyncing": resyncing, "late": late} {
			events := l.take()
			slices.Sort(events[:2]) // a late handler gets existing objects in any order
			got := strings.Join(events, ", ")
			if begin := "ADDED o=1 initial, ADDED same=1 initial, "; got != begin+changed &&
				got != begin+merged {
				t.Errorf("%s: %s", what, got)
			}
		}
	})
}

// The watch starts 10 s after the list.
func TestCase18_ChangesBetweenListAndWatchAreDelivered(t *testing.T) {
	play(t, lists, func(t *testing.T, w *world) {
		w.create("a=1", "b=1", "c=1")
		// Skip the first watch request: it is a streaming list, which this server
		// rejects.
		w.Inject(harktest.Fault{Verb: "watch", Skip: 1, Times: 1, Delay: 10 * time.Second})

		i, l := w.startRecorded(informer.Options{})
		rig.Settle(5 * time.Second)
		expect(t, "the list", l.take(), "ADDED a=1 initial, ADDED b=1 initial, ADDED c=1 initial")

		w.delete("b")
		w.set("c=2")
		w.create("d=1", "e=1")
		w.delete("e")
		rig.Settle(time.Minute)
		expect(t, "the watch", l.take(),
			"DELETED b=1 watch, MODIFIED c=1>2 watch, ADDED d=1 watch, ADDED e=1 watch, DELETED e=1 watch")
		expect(t, "store", content(i), "a=1, c=2, d=1")
	})
}

// The connection stays open, but the server sends nothing and ignores timeoutSeconds.
func TestCase19_HalfOpenWatchIsEndedAndResumed(t *testing.T) {
	inputs := map[string]harktest.Fault{
		"from the beginning":       {},
		"after an event":           {AfterEvents: 1},
		"in the middle of a batch": {AfterEvents: 3},
	}
	playAll(t, everyWay, inputs, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("o=1")
		i := w.start(informer.Options{})
		rig.Settle(time.Second)

		fault.Verb, fault.Silent, fault.Times = "watch", true, 1
		w.Inject(fault)
		w.CloseWatches()
		rig.Settle(time.Second)

		w.set("o=2")
		w.create("p=1")
		w.delete("p")
		w.create("q=1")
		// The informer ends a watch that has been silent for 150 s.
		rig.Settle(3 * time.Minute)
		expect(t, "store", content(i), "o=2, q=1")
		if n := status(i).Counts.Timeouts; n != 1 {
			t.Errorf("%d requests timed out; want 1", n)
		}

		// A healthy watch without changes must not be mistaken for a half-open one.
		before := status(i).Counts
		rig.Settle(2 * time.Hour)
		if after := status(i).Counts; after.Timeouts != before.Timeouts || after.Relists != before.Relists {
			t.Errorf("in two quiet hours the counts went from %+v to %+v", before, after)
		}
	})
}

// The server accepts the first two requests and never answers them.
func TestCase19_HalfOpenListIsEndedToo(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("o=1")
		verb := "list"
		if w.way.streaming {
			verb = "watch"
		}
		w.Inject(harktest.Fault{Verb: verb, Resource: "configmaps", Silent: true, Times: 2})

		i := w.start(informer.Options{})
		rig.Settle(5 * time.Minute)
		expect(t, "store", content(i), "o=1")
		if s := status(i); s.Reason != nil {
			t.Errorf("status %+v; want no failure", s)
		}
	})
}

// object returns a ConfigMap from the informer's store.
func object(t *testing.T, i *informer.Informer, name string) *wire.Object {
	t.Helper()
	o, ok := i.Store().Get(watch.Key{Namespace: "default", Name: name})
	if !ok {
		t.Fatalf("the store has no %s", name)
	}
	return o
}
