package cases

import (
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// resent has changes during an outage. Then the server sends its whole state instead of these
// changes.
var resent = map[string]struct {
	before []string
	gap    func(w *world)
	store  string
}{
	"one gone, one changed, one as before": {
		[]string{"a=1", "b=1", "c=1"},
		func(w *world) { w.delete("a"); w.set("b=2") },
		"b=2, c=1",
	},
	"one gone, the other changed": {
		[]string{"a=1", "b=1"},
		func(w *world) { w.delete("a"); w.set("b=2") },
		"b=2",
	},
	"one gone, the newest as before": {
		[]string{"a=1", "b=1"},
		func(w *world) { w.delete("a") },
		"b=1",
	},
	"one gone, one new, one as before": {
		[]string{"a=1", "b=1"},
		func(w *world) { w.delete("b"); w.create("c=1") },
		"a=1, c=1",
	},
	"one made again, one gone": {
		[]string{"a=1", "b=1"},
		func(w *world) { w.delete("a", "b"); w.create("b=2") },
		"b=2",
	},
	"only changes": {
		[]string{"a=1", "b=1", "c=1"},
		func(w *world) { w.set("a=2"); w.set("c=2") },
		"a=2, b=1, c=2",
	},
}

// The server accepts the old version and sends Added for each of its objects, on one watch or on
// all.
func TestCase51_ServerSendsItsStateOnResume(t *testing.T) {
	for what, times := range map[string]int{"once": 1, "always": 0} {
		t.Run(what, func(t *testing.T) {
			playAll(t, everyWay, resent, func(t *testing.T, w *world, input struct {
				before []string
				gap    func(w *world)
				store  string
			}) {
				w.create(input.before...)
				i, l := w.startRecorded(informer.Options{})
				rig.Settle(time.Hour)
				l.take()
				w.ForgetRequests()

				w.gap(false, func() { input.gap(w) },
					harktest.Fault{Verb: "watch", IgnoreVersion: true, Times: times})
				expect(t, "store", content(i), input.store)

				w.create("live=1")
				expect(t, "store after a live change", content(i), input.store+", live=1")

				rig.Settle(time.Hour)
				if n := len(w.answered("configmaps")); n > 60 {
					t.Errorf("%d requests in an hour", n)
				}
			})
		})
	}
}
