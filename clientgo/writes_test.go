package clientgo_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// withLateWatch runs a test on Hark, with a watch that is a minute late and a
// transform that calls onTransform.
func withLateWatch(t *testing.T, onTransform func(w *world, obj any), test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		const isHark = true
		w := newWorld(t, wrapped[0], isHark)
		rig.Must(w, w.informer.SetTransform(func(obj any) (any, error) {
			onTransform(w, obj)
			return obj, nil
		}))
		w.start()
		w.server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
		test(w)
	})
}

func TestOwnWrites_areShownDespiteASlowTransform(t *testing.T) {
	withLateWatch(t, func(*world, any) { time.Sleep(3 * time.Second) }, func(w *world) {
		w.put("a=1", "b=1", "c=1", "a=2")
		expect(w, "[a=2 b=1 c=1] []", w.cached(), logged.take())
	})
}

func TestOwnWrites_delayOnlyTheirOwnReaders(t *testing.T) {
	withLateWatch(t, func(*world, any) { time.Sleep(time.Second) }, func(w *world) {
		w.put("a=1", "b=1", "c=1", "d=1", "e=1")
		synctest.Wait()
		began := time.Now()

		others := showAll(w.lister.ConfigMaps("kube-system").List(labels.Everything()))
		expect(w, "[] 0s", others, time.Since(began))

		// It waits for the call that is running, and for its own.
		_, err := w.lister.ConfigMaps("default").Get("e")
		expect(w, "<nil> 2s", err, time.Since(began))
	})
}

func TestOwnWrites_costOnePauseIfATransformReadsItsStore(t *testing.T) {
	withLateWatch(t, func(w *world, obj any) { _, _, _ = w.store.Get(obj) }, func(w *world) {
		began := time.Now()
		for n := range 20 {
			w.put(fmt.Sprint("a=", n))
			w.cached()
		}
		expect(w, "5s 1", time.Since(began).Truncate(time.Second), logged.takeCount("read-your-writes has ended"))

		rig.Settle(time.Minute)
		expect(w, "[a=19]", w.cached())
	})
}

func TestOwnWrites_logWhenTooManyWaitForTheWatch(t *testing.T) {
	randtest.SkipIfShort(t)
	withLateWatch(t, func(*world, any) {}, func(w *world) {
		for n := range 70 {
			o := object(fmt.Sprint("o", n))
			o.Data = map[string]string{"text": strings.Repeat("x", 1_000_000)}
			_, err := w.client.CoreV1().ConfigMaps("default").Create(w.Context(), o, metav1.CreateOptions{})
			rig.Must(w, err)
		}
		expect(w, "68 1", len(w.store.ListKeys()), logged.takeCount("read-your-writes is suspended"))

		rig.Settle(time.Minute)
		w.put("after=1")
		expect(w, "71", len(w.store.ListKeys()))
	})
}

func TestTransform_blocksNeitherNewIndexesNorWritesToTheStore(t *testing.T) {
	onBoth(t, wrapped, func(w *world) {
		returned := make(chan struct{})
		defer close(returned)
		rig.Must(w, w.informer.SetTransform(func(obj any) (any, error) {
			if show(obj) == "slow=1" {
				<-returned
			}
			return obj, nil
		}))
		w.put("a=1")
		w.start()
		w.put("slow=1")
		synctest.Wait()

		began := time.Now()
		rig.Must(w, w.informer.AddIndexers(byLetter))
		rig.Must(w, w.store.Add(object("b=1")))
		expect(w, "0s", time.Since(began))
	})
}
