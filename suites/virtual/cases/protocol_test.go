package cases

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/rig"
)

// withheld has faults in which the bookmark at the end of the initial events never comes.
var withheld = map[string]harktest.Fault{
	"its end":                       {NoInitialEnd: true},
	"all bookmarks":                 {NoBookmarks: true},
	"its end, then it is silent":    {NoInitialEnd: true, Silent: true, AfterEvents: 2},
	"its end, and it sends nothing": {NoInitialEnd: true, NoInitialEvents: true},
}

func TestCase07_EndOfInitialEventsNeverComes(t *testing.T) {
	playAll(t, streams, withheld, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("a=1", "b=1")
		fault.Verb = "watch"
		lift := w.Inject(fault)

		var reasons recorder
		i, l := w.startRecorded(informer.Options{Reflector: reflector.Options{
			OnStatus: func(s reflector.Status) {
				if s.Reason != nil && !s.Synced {
					reasons.add(s.Reason.Error())
				}
			},
		}})

		ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		rig.Must(t, i.WaitSync(ctx))
		expect(t, "events", l.take(), "ADDED a=1 initial, ADDED b=1 initial")
		if shown := reasons.take(); len(shown) > 0 {
			t.Errorf("the list worked, but the status had %q", shown)
		}

		// The next relist must not try to stream again, although that would work now.
		lift()
		w.gap(true, func() { w.set("a=2") })
		expect(t, "store", content(i), "a=2, b=1")
		streamed := slices.DeleteFunc(w.requested("configmaps"), func(line string) bool {
			return !strings.HasSuffix(line, "initial")
		})
		if len(streamed) != 1 {
			t.Errorf("streamed %q; want one streaming list, then only LIST and WATCH", streamed)
		}
	})
}

// The server closes the watch before the bookmark that ends the initial events.
func TestCase07_ServerClosesBeforeTheEndOfInitialEvents(t *testing.T) {
	play(t, streams, func(t *testing.T, w *world) {
		w.create("a=1")
		w.Inject(harktest.Fault{Verb: "watch", NoInitialEnd: true})
		i := w.start(informer.Options{})
		rig.Settle(3 * time.Second)

		w.CloseWatches()
		rig.Settle(time.Second)
		expect(t, "store", content(i), "a=1")
		if s := status(i); !s.Synced || s.Phase != reflector.PhaseWatching {
			t.Errorf("status %+v; want it synced, by a list", s)
		}
	})
}

// With an old etcd, kube-apiserver answers a streaming list with an ERROR event of code 500.
func TestCase07_ListFollowsAnyFailedStreamingList(t *testing.T) {
	faults := map[string]harktest.Fault{
		"error event": {EventError: true},
		"cut":         {CutEvent: true},
		"401":         {Code: 401},
		"403":         {Code: 403},
		"404":         {Code: 404},
		"410":         {Code: 410},
		"422":         {Code: 422},
		"429":         {Code: 429},
		"501":         {Code: 501},
		"retry after": {Code: 503, RetryAfter: time.Second},
	}
	playAll(t, streams, faults, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("a=1")
		fault.Verb = "watch"
		w.Inject(fault)

		busy := fault.Code == 429 || fault.RetryAfter > 0
		i := w.start(informer.Options{Reflector: reflector.Options{
			OnStatus: func(s reflector.Status) {
				if s.Reason != nil && !s.Synced && !busy {
					t.Errorf("the status shows %v", s.Reason)
				}
			},
		}})

		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		rig.Must(t, i.WaitSync(ctx))
		expect(t, "store", content(i), "a=1")
	})
}

// tooLarge has the errors for a version that the server has not reached, from new and old servers.
var tooLarge = map[string]harktest.Fault{
	"with a cause": {Times: 1, Status: &metav1.Status{
		Status:  "Failure",
		Code:    504,
		Reason:  metav1.StatusReasonTimeout,
		Message: "Timeout: it is too large",
		Details: &metav1.StatusDetails{
			Causes: []metav1.StatusCause{{Type: metav1.CauseTypeResourceVersionTooLarge}},
		},
	}},
	"by its text": {Times: 1, Status: &metav1.Status{
		Status:  "Failure",
		Code:    504,
		Reason:  metav1.StatusReasonTimeout,
		Message: "Timeout: Too large resource version: 100, current: 50",
	}},
	"by its text, without a reason": {
		Times:   1,
		Code:    504,
		Message: "Too large resource version: 100, current: 50",
	},
}

func TestCase08_TooLargeVersionLeadsToAConsistentRead(t *testing.T) {
	playAll(t, everyWay, tooLarge, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("a=1", "b=1")
		_, l := w.startRecorded(informer.Options{})
		l.take()
		old := w.rv()
		w.ForgetRequests()

		fault.Verb = "list"
		if w.way.streaming {
			fault.Verb, fault.Skip = "watch", 1 // the first watch gets 410
		}
		w.gap(true, func() { w.set("a=2"); w.delete("b") }, fault)
		expect(t, "events", l.take(), "DELETED b=1 relist?, MODIFIED a=1>2 relist")

		want := []string{"watch rv=" + old, "list rv=" + old, "list rv= limit=500", "watch rv=" + w.rv()}
		if w.way.streaming {
			want = []string{"watch rv=" + old, "watch rv=" + old + " initial", "watch rv= initial"}
		}
		expect(t, "requests", w.answered("configmaps"), strings.Join(want, ", "))
	})
}

// The server is restored from a backup, so its versions start again from another number.
func TestCase08_ServerWithNewVersionNumbersIsAccepted(t *testing.T) {
	starts := map[string]uint64{"from 0": 0, "a little lower": 998, "higher": 5000}
	playAll(t, everyWay, starts, func(t *testing.T, w *world, start uint64) {
		w.create("a=1", "b=1", "c=1")
		i, l := w.startRecorded(informer.Options{})
		synctest.Wait() // the informer must have a version from before the restore

		w.gap(false, func() {
			w.set("a=2")
			w.delete("b")
			w.Restart(harktest.RestartOptions{Renumber: true, StartVersion: start})
		})
		rig.Settle(10 * time.Minute) // a server may keep a watch with a too high version open and silent
		expect(t, "store", content(i), "a=2, c=1")

		l.take()
		w.set("c=2")
		expect(t, "then", l.take(), "MODIFIED c=1>2 watch")
		expect(t, "store", content(i), "a=2, c=2")
		if got := i.Status().Reflector.ResourceVersion; got != w.rv() {
			t.Errorf("version = %s; want the server's, %s", got, w.rv())
		}
	})
}
