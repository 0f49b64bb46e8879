package cases

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/rig"
)

// expired has the forms in which a server rejects an expired resourceVersion.
var expired = map[string]harktest.Fault{
	"as an event":       {Code: 410, EventError: true},
	"as the answer":     {Code: 410},
	"as an event, Gone": {Code: 410, Reason: metav1.StatusReasonGone, EventError: true},
	"by its code alone": {Status: &metav1.Status{Status: "Failure", Code: 410}},
	"as an answer, Expired": {Status: &metav1.Status{
		Status:  "Failure",
		Code:    410,
		Reason:  metav1.StatusReasonExpired,
		Message: "too old resource version: 5 (100)",
	}},
}

// relist returns the expected request for a state that is at least as new as rv.
func (w *world) relist(rv string) string {
	if w.way.streaming {
		return "watch rv=" + rv + " initial"
	}
	return "list rv=" + rv
}

// consistent returns the expected request for the newest state.
func (w *world) consistent() string {
	if w.way.streaming {
		return "watch rv= initial"
	}
	return "list rv= limit=500"
}

func TestCase09_ExpiredWatchListsAtTheLastVersion(t *testing.T) {
	playAll(t, everyWay, expired, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("a=1")
		i, l := w.startRecorded(informer.Options{})
		l.take()
		old := w.rv()
		w.ForgetRequests()

		fault.Verb, fault.Times = "watch", 1
		w.Inject(fault)
		w.CloseWatches()
		rig.Settle(time.Minute)

		want := []string{"watch rv=" + old, w.relist(old)}
		if !w.way.streaming {
			want = append(want, "watch rv="+old)
		}
		expect(t, "requests", w.requested("configmaps"), strings.Join(want, ", "))
		expect(t, "events: nothing has changed", l.take(), "")
		if n := status(i).Counts.Relists; n != 1 {
			t.Errorf("%d relists; want 1", n)
		}
	})
}

// The informer asks for the newest state only after the list at its last version has failed too.
func TestCase09_ExpiredListLeadsToAConsistentRead(t *testing.T) {
	playAll(t, everyWay, expired, func(t *testing.T, w *world, fault harktest.Fault) {
		w.create("a=1", "b=1")
		i, l := w.startRecorded(informer.Options{})
		l.take()
		old := w.rv()
		w.ForgetRequests()

		// The relist must fail too. It is a second watch if the server streams, and a
		// list otherwise.
		fault.Verb, fault.Times = "watch", 1
		again := fault
		again.EventError = false
		if w.way.streaming {
			fault.Times = 2
		} else {
			again.Verb = "list"
			w.Inject(again)
		}
		w.Inject(fault)
		w.CloseWatches()
		rig.Settle(time.Minute)

		want := []string{"watch rv=" + old, w.relist(old), w.consistent()}
		if !w.way.streaming {
			want = append(want, "watch rv="+w.rv())
		}
		expect(t, "requests", w.requested("configmaps"), strings.Join(want, ", "))
		expect(t, "events", l.take(), "")
		expect(t, "store", content(i), "a=1, b=1")
	})
}

// The server answers every watch with 410. The backoff limits the number of requests, and only the
// first list is a consistent read.
func TestCase09_ServerThatExpiresEveryWatchGetsFewRequests(t *testing.T) {
	play(t, lists, func(t *testing.T, w *world) {
		w.create("a=1")
		w.Inject(harktest.Fault{Verb: "watch", Code: 410, EventError: true})

		i := w.start(informer.Options{})
		rig.Settle(time.Hour)

		// Each try is a list and a watch. After six shorter pauses the backoff is
		// 30 s, which jitter can shorten to 24 s.
		requested := w.requested("configmaps")
		if n := len(requested); n > 2*(6+60*60/24) {
			t.Errorf("%d requests in an hour", n)
		}
		consistent := slices.DeleteFunc(requested, func(line string) bool { return line != w.consistent() })
		if len(consistent) != 1 {
			t.Errorf("%d consistent reads; want the first one alone", len(consistent))
		}
		expect(t, "store", content(i), "a=1")
	})
}

// pagesOf2 makes the informer list in pages of two objects.
var pagesOf2 = informer.Options{Reflector: reflector.Options{PageSize: 2, NoStreaming: true}}

// Objects change between two pages, and the server compacts the version of the pages.
func TestCase09_ExpiredContinueTokenStartsAFullList(t *testing.T) {
	for page := 1; page <= 2; page++ {
		t.Run(fmt.Sprintf("after page %d", page), func(t *testing.T) {
			play(t, lists, func(t *testing.T, w *world) {
				w.create("a=1", "b=1", "c=1", "d=1", "e=1")
				w.Inject(harktest.Fault{Verb: "list", Skip: page, Times: 1, Delay: 10 * time.Second})
				i, l := w.startRecorded(pagesOf2)
				rig.Settle(5 * time.Second)

				w.set("a=2")
				w.delete("b")
				w.create("aa=1")
				w.Compact()
				rig.Settle(time.Minute)

				expect(t, "events", l.take(),
					"ADDED a=2 initial, ADDED aa=1 initial, ADDED c=1 initial, ADDED d=1 initial, ADDED e=1 initial")
				expect(t, "store", content(i), "a=2, aa=1, c=1, d=1, e=1")

				want := strings.Repeat("list rv= limit=2 continue, ", page)
				expect(t, "requests", w.requested("configmaps"),
					"list rv= limit=2, "+want+"list rv=, watch rv="+w.rv())
			})
		})
	}
}

// The continue token and the first full list both get 410.
func TestCase09_ContinueTokenIsRefusedTwice(t *testing.T) {
	play(t, lists, func(t *testing.T, w *world) {
		w.create("a=1", "b=1", "c=1")
		w.Inject(harktest.Fault{Verb: "list", Skip: 1, Times: 2, Code: 410})

		_, l := w.startRecorded(pagesOf2)
		rig.Settle(time.Minute)
		expect(t, "events", l.take(), "ADDED a=1 initial, ADDED b=1 initial, ADDED c=1 initial")
		expect(t, "requests", w.requested("configmaps"),
			"list rv= limit=2, list rv= limit=2 continue, list rv=, list rv=, watch rv="+w.rv())
	})
}
