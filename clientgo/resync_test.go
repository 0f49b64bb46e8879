package clientgo_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// resyncEvery builds an informer with one object. The result adds a handler,
// which records the times of its resyncs.
func (w *world) resyncEvery(period time.Duration) (addHandler func(time.Duration) *record) {
	periods := map[metav1.Object]time.Duration{&corev1.ConfigMap{}: period}
	w.build("", nil, informers.WithCustomResyncConfig(periods))
	w.put("a=1")

	began := time.Now()
	return func(period time.Duration) *record {
		times := new(record)
		_, err := w.informer.AddEventHandlerWithResyncPeriod(cache.ResourceEventHandlerFuncs{
			UpdateFunc: func(_, _ any) { times.add("%s", time.Since(began)) },
		}, period)
		rig.Must(w, err)
		return times
	}
}

func TestResync_comesAtMultiplesOfTheShortestPeriodBeforeTheStart(t *testing.T) {
	onBoth(t, wrapped, func(w *world) {
		addHandler := w.resyncEvery(10 * time.Second)
		long := addHandler(10 * time.Second)
		short := addHandler(4 * time.Second)
		w.start()
		time.Sleep(9 * time.Second)
		late := addHandler(time.Second)

		time.Sleep(16 * time.Second)
		expect(w, "[12s 24s]", long.take())
		expect(w, "[4s 8s 12s 16s 20s 24s]", short.take())
		expect(w, "[16s 20s 24s]", late.take())
	})
}

func TestResync_countsFromTheEndOfTheFirstList(t *testing.T) {
	onBoth(t, wrapped[1:], func(w *world) {
		times := w.resyncEvery(10 * time.Second)(10 * time.Second)
		w.server.Inject(harktest.Fault{Verb: "list", Delay: 7 * time.Second})
		w.start()
		time.Sleep(30 * time.Second)
		expect(w, "[17s 27s]", times.take())
	})
}

func TestResync_queuesUpForASlowHandler(t *testing.T) {
	onBoth(t, wrapped, func(w *world) {
		w.put("a=1")
		var events record
		w.add(cache.ResourceEventHandlerFuncs{
			AddFunc:    func(any) { time.Sleep(3*resync + time.Minute) },
			UpdateFunc: events.OnUpdate,
		})
		w.start()
		w.put("a=2")
		time.Sleep(3*resync + time.Minute)
		expect(w, "[a=1>a=2 a=2>a=2 a=2>a=2 a=2>a=2]", events.take())
	})
}
