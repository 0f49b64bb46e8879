package dropin_test

// Hark asks for the server's version where client-go does not. These tests let
// that request fail.

import (
	"context"
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// onListFaults runs a test with each way in which lists can fail.
func onListFaults(t *testing.T, test func(*contract.World, harktest.Fault)) {
	for name, fault := range map[string]harktest.Fault{
		"one 503": {Code: 503, Times: 1},
		"503":     {Code: 503},
		"403":     {Code: 403},
		"429":     {Code: 429, RetryAfter: time.Second},
		"slow":    {Delay: 20 * time.Second},
		"silent":  {Silent: true},
	} {
		fault.Verb = "list"
		t.Run(name, func(t *testing.T) {
			contract.OnBoth(t, contract.Plain, func(w *contract.World) { test(w, fault) })
		})
	}
}

func TestInformer_watchesWhileListsFail(t *testing.T) {
	onListFaults(t, func(w *contract.World, fault harktest.Fault) {
		w.Put("a=0")
		w.Start()
		time.Sleep(time.Minute)

		up := w.Server.GoDown()
		time.Sleep(100 * time.Millisecond)
		w.Server.Inject(fault)
		rig.Must(w, up())
		time.Sleep(3 * time.Second)

		// A long silence leads to a check.
		lift := w.Server.Inject(harktest.Fault{EventDelay: time.Hour})
		time.Sleep(3 * time.Minute)
		lift()

		for n := range 20 {
			rig.Must(w, w.Server.Update(w.Context(), contract.Object(fmt.Sprint("a=", n+1))))
			rig.Settle(time.Millisecond)
			contract.Expect(w, fmt.Sprintf("[a=%d]", n+1), w.Cached())
			time.Sleep(10 * time.Second)
		}
	})
}

func TestInformer_noticesARestoreAlthoughListsFailAtFirst(t *testing.T) {
	onListFaults(t, func(w *contract.World, fault harktest.Fault) {
		w.Build("default", nil)
		w.Start()
		for n := range 40 {
			w.Put(fmt.Sprint("lost=", n))
		}
		time.Sleep(time.Minute)

		up := w.Server.GoDown()
		rig.Must(w, w.Server.Delete(w.Context(), contract.Object("lost")))
		w.Server.Restart(harktest.RestartOptions{Renumber: true})
		time.Sleep(5 * time.Second)
		lift := w.Server.Inject(fault)
		rig.Must(w, up())

		// Only the silence of the watch leads to a check.
		time.Sleep(3 * time.Minute)
		lift()
		rig.Settle(time.Minute)

		// client-go nearly always keeps the lost object, but that depends on its timing.
		if w.IsHark {
			contract.Expect(w, "[]", w.Cached())
		}
	})
}

func TestInformer_followsBySlowListsIfItMayNotWatch(t *testing.T) {
	for delay, want := range map[time.Duration]int{15 * time.Second: 10, 50 * time.Second: 5} {
		contract.OnBoth(t, contract.Plain, func(w *contract.World) {
			w.Put("a=0")
			w.Server.Inject(harktest.Fault{Verb: "watch", Code: 403})
			w.Server.Inject(harktest.Fault{Verb: "list", Delay: delay})
			events := w.Handle()
			w.Start()

			for n := range 60 {
				rig.Must(w, w.Server.Update(w.Context(), contract.Object(fmt.Sprint("a=", n+1))))
				time.Sleep(5 * time.Second)
			}

			versions := len(events.Take())
			w.Logf("lists of %s have shown %d versions", delay, versions)
			contract.Expect(w, "true", versions >= want)
		})
	}
}

func TestInformer_sendsOnlyWatchesAfterABriefOutage(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		w.Start()
		time.Sleep(time.Minute)
		w.Server.ForgetRequests()

		refuseConnections(w, 2*time.Second)
		time.Sleep(10 * time.Minute)

		for _, r := range w.Server.Requests() {
			contract.Expect(w, "watch false", r.Verb, r.Query.Has("sendInitialEvents"))
		}
	})
}

func TestInformer_checksOnceAfterALongOutage(t *testing.T) {
	contract.OnBoth(t, contract.Servers, func(w *contract.World) {
		w.Start()
		time.Sleep(time.Minute)
		w.Server.ForgetRequests()

		refuseConnections(w, 13*time.Second)
		time.Sleep(10 * time.Minute)

		var limits []string
		for _, r := range w.Server.Requests() {
			if r.Verb == "list" || r.Query.Has("sendInitialEvents") {
				limits = append(limits, r.Query.Get("limit"))
			}
		}
		want := w.Differs("restore-check", `[]`, `["1"]`)
		if w.HasWrapperType {
			want = `[]` // the versions of such a client may mean nothing
		}
		contract.Expect(w, want, fmt.Sprintf("%q", limits))
	})
}

func TestInformer_checksOnlyWithASpareTokenButWaitsForTheAnswer(t *testing.T) {
	contract.RunInBubble(t, "Hark", func(t *testing.T) {
		w := contract.NewWorld(t, contract.Plain[0], contract.Hark)
		limiter := flowcontrol.NewTokenBucketRateLimiter(1, 1)
		w.Config.RateLimiter = limiter
		w.Client = kubernetes.NewForConfigOrDie(w.Config)
		w.Build("", nil)
		for n := range 40 {
			w.Put(fmt.Sprint("lost=", n))
		}
		w.Start()

		busy, relax := context.WithCancel(t.Context())
		go wait.UntilWithContext(busy, func(ctx context.Context) { _ = limiter.Wait(ctx) }, 0)
		time.Sleep(time.Minute)
		refuseConnections(w, 15*time.Second)
		rig.Must(t, w.Server.Drop(contract.Object("lost")))
		w.Server.Restart(harktest.RestartOptions{Renumber: true})
		w.Server.Inject(harktest.Fault{Verb: "list", Delay: 5 * time.Second})
		rig.Settle(30 * time.Second)
		contract.Expect(t, "[lost=39]", w.Cached())

		relax()
		rig.Settle(time.Minute)
		contract.Expect(t, "[]", w.Cached())
	})
}

// Checks use only spare tokens, and this program leaves none.
func TestInformer_followsByListsAlthoughTheRateLimiterIsCrowded(t *testing.T) {
	for _, code := range []int{403, 405, 503} {
		contract.OnBoth(t, contract.Plain, func(w *contract.World) {
			config := rest.CopyConfig(w.Config)
			config.RateLimiter = flowcontrol.NewTokenBucketRateLimiter(1, 1)
			go wait.UntilWithContext(w.Context(), func(ctx context.Context) { _ = config.RateLimiter.Wait(ctx) }, 0)
			w.Client = kubernetes.NewForConfigOrDie(config)
			w.Build("", nil)
			w.Server.Inject(harktest.Fault{Verb: "watch", Code: code})
			w.Start()
			time.Sleep(10 * time.Second)

			rig.Must(w, w.Server.Create(w.Context(), contract.Object("a=1")))
			rig.Settle(4 * time.Minute)
			contract.Expect(w, "[a=1]", w.Cached())
		})
	}
}
