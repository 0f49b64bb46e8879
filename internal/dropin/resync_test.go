package dropin_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// resyncEvery builds an informer with one object and a resync period. It
// returns a function that adds a handler with its own period, which records the
// times of its resyncs.
func resyncEvery(w *contract.World, period time.Duration) (addHandler func(time.Duration) *contract.Record) {
	periods := map[metav1.Object]time.Duration{&corev1.ConfigMap{}: period}
	w.Build("", nil, informers.WithCustomResyncConfig(periods))
	w.Put("a=1")

	began := time.Now()
	return func(period time.Duration) *contract.Record {
		times := new(contract.Record)
		_, err := w.Informer.AddEventHandlerWithResyncPeriod(cache.ResourceEventHandlerFuncs{
			UpdateFunc: func(_, _ any) { times.Add("%s", time.Since(began)) },
		}, period)
		rig.Must(w, err)
		return times
	}
}

func TestResync_comesAtMultiplesOfTheShortestPeriodBeforeTheStart(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		addHandler := resyncEvery(w, 10*time.Second)
		long := addHandler(10 * time.Second)
		short := addHandler(4 * time.Second)
		w.Start()
		time.Sleep(9 * time.Second)
		late := addHandler(time.Second)

		// All handlers share one clock, which ticks every 4 s. The late handler
		// cannot speed it up: it is first due at 13 s, and waits for the next tick.
		time.Sleep(16 * time.Second)
		contract.Expect(w, "[12s 24s]", long.Take())
		contract.Expect(w, "[4s 8s 12s 16s 20s 24s]", short.Take())
		contract.Expect(w, "[16s 20s 24s]", late.Take())
	})
}

func TestResync_countsFromTheEndOfTheFirstList(t *testing.T) {
	contract.OnBoth(t, contract.Plain[1:], func(w *contract.World) {
		times := resyncEvery(w, 10*time.Second)(10 * time.Second)
		w.Server.Inject(harktest.Fault{Verb: "list", Delay: 7 * time.Second})
		w.Start()
		time.Sleep(30 * time.Second)
		contract.Expect(w, "[17s 27s]", times.Take())
	})
}

func TestResync_queuesUpForASlowHandler(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		w.Put("a=1")
		var events contract.Record
		w.Add(cache.ResourceEventHandlerFuncs{
			AddFunc:    func(any) { time.Sleep(3*contract.ResyncPeriod + time.Minute) },
			UpdateFunc: events.OnUpdate,
		})

		w.Start()
		w.Put("a=2")
		time.Sleep(3*contract.ResyncPeriod + time.Minute)
		contract.Expect(w, "[a=1>a=2 a=2>a=2 a=2>a=2 a=2>a=2]", events.Take())
	})
}

func TestResync_waitsWhileListsFailAndCountsFromTheNext(t *testing.T) {
	contract.OnBoth(t, contract.Plain, func(w *contract.World) {
		times := resyncEvery(w, 10*time.Minute)(10 * time.Minute)
		w.Start()
		time.Sleep(time.Minute)

		lift := w.Server.Inject(harktest.Fault{Code: 503})
		w.Server.CloseWatches()
		time.Sleep(25 * time.Minute)
		contract.Expect(w, "[]", times.Take())

		// The relist comes within a minute, and the resync ten minutes after it.
		lift()
		time.Sleep(10 * time.Minute)
		contract.Expect(w, "1", len(times.Take()))
		time.Sleep(2 * time.Minute)
		contract.Expect(w, "1", len(times.Take()))
	})
}
