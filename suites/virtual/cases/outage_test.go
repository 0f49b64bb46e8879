package cases

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// The first request after the outage gets 410, and the list follows at once. Until it is complete,
// the status has a reason.
func TestCase53_OutageInWhichTheVersionExpired(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("a=1", "b=1")
		var i *informer.Informer
		var outage cell[bool]
		i = w.newInformer(informer.Options{Reflector: reflector.Options{
			OnStatus: func(s reflector.Status) {
				if n := i.Store().Len(); outage.get() && s.Reason == nil && n != 1 {
					t.Errorf("phase %s without a reason; the store still has %d objects", s.Phase, n)
				}
			},
		}})
		w.run(i)
		rig.Settle(time.Minute)

		outage.change(func(on *bool) { *on = true })
		up := w.GoDown()
		time.Sleep(5 * time.Minute)
		w.delete("a")
		w.Compact()
		rig.Must(t, up())
		w.ForgetRequests()
		rig.Settle(time.Minute)
		expect(t, "store", content(i), "b=1")

		var first, last time.Time
		for _, r := range w.Requests() {
			if r.Resource == "configmaps" && first.IsZero() {
				first = r.Start
			}
			last = r.Start
		}
		if took := last.Sub(first); took > time.Second {
			t.Errorf("the last of %q came %s after the first", w.requested("configmaps"), took)
		}
	})
}

// The server rejects each watch after 6 s. The informer must not count it as a watch that lasted,
// and must increase the backoff.
func TestCase54_OverloadedServerGetsFewRequests(t *testing.T) {
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("a=1")
		i := w.start(informer.Options{})
		rig.Settle(time.Hour)

		w.Inject(harktest.Fault{Verb: "watch", Code: 503, Delay: 6 * time.Second})
		w.CloseWatches()
		w.ForgetRequests()
		rig.Settle(time.Hour)

		if n := len(w.requested("configmaps")); n < 120 || n > 260 || status(i).Counts.Relists > 0 {
			t.Errorf("%d requests in an hour; want a watch and a check about every 36 s, and no relist", n)
		}
		if s := status(i); s.Failures < 60 || s.Reason == nil {
			t.Errorf("status %+v; want the failures and their reason", s)
		}
	})
}

// The informer must wait before it opens the next watch.
func TestCase55_WatchesThatEndAfterOneEvent(t *testing.T) {
	randtest.SkipIfShort(t)
	play(t, everyWay, func(t *testing.T, w *world) {
		w.create("a=1")
		i := w.start(informer.Options{})
		rig.Settle(time.Minute)

		w.Inject(harktest.Fault{Verb: "watch", AfterEvents: 1, EventError: true, Code: 500})
		w.CloseWatches()
		w.ForgetRequests()
		for range 1000 {
			w.set("a=2")
			w.set("a=3")
			synctest.Sleep(10 * time.Millisecond)
		}

		if n := len(w.requested("configmaps")); n > 20 {
			t.Errorf("%d requests in 10 s", n)
		}

		rig.Settle(time.Hour)
		expect(t, "store", content(i), "a=3")
	})
}
