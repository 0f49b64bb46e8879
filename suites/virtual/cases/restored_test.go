package cases

import (
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// After a restore an object has other content, but the version that the informer knows.
func TestCase52_RestoredServerGivesAVersionOutAgain(t *testing.T) {
	inputs := map[string]struct {
		change func(w *world)
		events string
	}{
		"the same object": {
			func(w *world) { w.set("a=2") },
			"MODIFIED a=1>2 relist",
		},
		"another object": {
			func(w *world) { w.delete("a"); w.create("a=2") },
			"DELETED a=1 relist?, ADDED a=2 relist",
		},
	}
	playAll(t, everyWay, inputs, func(t *testing.T, w *world, input struct {
		change func(w *world)
		events string
	}) {
		w.create("a=1")
		i, l := w.startRecorded(informer.Options{})
		l.take()
		before := object(t, i, "a").ResourceVersion()

		w.gap(true, func() {
			input.change(w)
			// The world began at version 1000 too, so a gets its old version again.
			w.Restart(harktest.RestartOptions{Renumber: true, StartVersion: 1000})
			w.create("b=1") // the server's version is now higher than the informer's
		})
		if after := object(t, i, "a").ResourceVersion(); after != before {
			t.Fatalf("a has version %s; the test wants it to be %s again", after, before)
		}

		expect(t, "events", l.take(), input.events+", ADDED b=1 relist")
		expect(t, "store", content(i), "a=2, b=1")
	})
}

// A list after the watch has the same version of a. Its bytes may differ, but handlers get no
// event.
func TestCase52_OneVersionIsDeliveredOnce(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		_, l := w.startRecorded(informer.Options{})
		rig.Settle(time.Second)
		w.create("a=1")
		w.set("a=2")
		l.take()

		w.gap(true, func() { w.create("b=1") })
		expect(t, "events", l.take(), "ADDED b=1 relist")
	})
}
