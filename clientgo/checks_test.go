package clientgo_test

// Hark asks for the server's version where client-go does not. These tests let
// that request fail.

import (
	"fmt"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// onListFaults runs a test with each way in which lists can fail.
func onListFaults(t *testing.T, test func(*world, harktest.Fault)) {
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
			onBoth(t, wrapped, func(w *world) { test(w, fault) })
		})
	}
}

func TestInformer_watchesWhileListsFail(t *testing.T) {
	onListFaults(t, func(w *world, fault harktest.Fault) {
		w.put("a=0")
		w.start()
		time.Sleep(time.Minute)

		up := w.server.GoDown()
		time.Sleep(100 * time.Millisecond)
		w.server.Inject(fault)
		rig.Must(w, up())
		time.Sleep(3 * time.Second)

		for n := range 20 {
			rig.Must(w, w.server.Update(w.Context(), object(fmt.Sprint("a=", n+1))))
			rig.Settle(time.Millisecond)
			expect(w, fmt.Sprintf("[a=%d]", n+1), w.cached())
			time.Sleep(10 * time.Second)
		}
	})
}

func TestInformer_noticesARestoreAlthoughListsFailAtFirst(t *testing.T) {
	onListFaults(t, func(w *world, fault harktest.Fault) {
		if !w.isHark {
			return // client-go does not look for restores.
		}
		w.build("default", nil)
		w.start()
		for n := range 40 {
			w.put(fmt.Sprint("lost=", n))
		}
		time.Sleep(time.Minute)

		up := w.server.GoDown()
		rig.Must(w, w.server.Delete(w.Context(), object("lost")))
		w.server.Restart(harktest.RestartOptions{Renumber: true})
		time.Sleep(5 * time.Second)
		lift := w.server.Inject(fault)
		rig.Must(w, up())

		// Other writes raise the server's version above the informer's.
		for n := range 60 {
			w.put(fmt.Sprint("kube-system/busy=", n))
			time.Sleep(time.Second)
		}
		lift()
		rig.Settle(time.Minute)
		expect(w, "[]", w.cached())
	})
}

func TestInformer_followsBySlowListsIfItMayNotWatch(t *testing.T) {
	for delay, want := range map[time.Duration]int{15 * time.Second: 10, 50 * time.Second: 5} {
		onBoth(t, wrapped, func(w *world) {
			w.put("a=0")
			w.server.Inject(harktest.Fault{Verb: "watch", Code: 403})
			w.server.Inject(harktest.Fault{Verb: "list", Delay: delay})
			events := w.handle()
			w.start()

			for n := range 60 {
				rig.Must(w, w.server.Update(w.Context(), object(fmt.Sprint("a=", n+1))))
				time.Sleep(5 * time.Second)
			}
			versions := len(events.take())
			w.Logf("lists of %s have shown %d versions", delay, versions)
			expect(w, "true", versions >= want)
		})
	}
}
