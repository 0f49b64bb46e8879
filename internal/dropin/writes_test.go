package dropin_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// withLateWatch runs a test on Hark, with a watch that is a minute late and a
// transform that calls onTransform.
func withLateWatch(t *testing.T, onTransform func(w *contract.World, obj any), test func(*contract.World)) {
	synctest.Test(t, func(t *testing.T) {
		w := contract.NewWorld(t, contract.WithOwnWrites[0], contract.Hark)
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			onTransform(w, obj)
			return obj, nil
		}))
		w.Start()
		w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
		test(w)
	})
}

func TestOwnWrites_areShownDespiteASlowTransform(t *testing.T) {
	withLateWatch(t, func(*contract.World, any) { time.Sleep(3 * time.Second) }, func(w *contract.World) {
		w.Put("a=1", "b=1", "c=1", "a=2")
		contract.Expect(w, "[a=2 b=1 c=1] []", w.Cached(), w.Logged.Take())
	})
}

func TestOwnWrites_delayOnlyTheirOwnReaders(t *testing.T) {
	withLateWatch(t, func(*contract.World, any) { time.Sleep(time.Second) }, func(w *contract.World) {
		w.Put("a=1", "b=1", "c=1", "d=1", "e=1")
		synctest.Wait()
		began := time.Now()

		others := contract.ShowAll(w.Lister.ConfigMaps("kube-system").List(labels.Everything()))
		contract.Expect(w, "[] 0s", others, time.Since(began))

		// The read waits for the running transform of "a", and then "e" goes ahead
		// of the other writes.
		_, err := w.Lister.ConfigMaps("default").Get("e")
		contract.Expect(w, "<nil> 2s", err, time.Since(began))
	})
}

// Such a transform waits for the very write that it is transforming. After five
// seconds (maxStall), the informer turns read-your-writes off.
func TestOwnWrites_costOnePauseIfATransformReadsItsStore(t *testing.T) {
	withLateWatch(t, func(w *contract.World, obj any) { _, _, _ = w.Store.Get(obj) }, func(w *contract.World) {
		began := time.Now()
		for n := range 20 {
			w.Put(fmt.Sprint("a=", n))
			w.Cached()
		}
		contract.Expect(w, "5s 1",
			time.Since(began).Truncate(time.Second), w.Logged.TakeCount("read-your-writes has ended"))

		rig.Settle(time.Minute)
		contract.Expect(w, "[a=19]", w.Cached())
	})
}

func TestOwnWrites_logWhenTooManyWaitForTheWatch(t *testing.T) {
	randtest.SkipIfShort(t)
	withLateWatch(t, func(*contract.World, any) {}, func(w *contract.World) {
		// The store accepts writes ahead of the watch until it holds 64 MiB of
		// them, which is after 68 of these objects.
		for n := range 70 {
			o := contract.Object(fmt.Sprint("o", n))
			o.Data = map[string]string{"text": strings.Repeat("x", 1_000_000)}
			_, err := w.Client.CoreV1().ConfigMaps("default").Create(w.Context(), o, metav1.CreateOptions{})
			rig.Must(w, err)
		}
		contract.Expect(w, "68 1",
			len(w.Store.ListKeys()), w.Logged.TakeCount("read-your-writes is suspended"))

		// Read-your-writes resumes when the watch has caught up.
		rig.Settle(time.Minute)
		w.Put("after=1")
		contract.Expect(w, "71", len(w.Store.ListKeys()))
	})
}

func TestTransform_blocksNeitherNewIndexesNorWritesToTheStore(t *testing.T) {
	contract.OnBoth(t, contract.WithOwnWrites, func(w *contract.World) {
		returned := make(chan struct{})
		defer close(returned)
		rig.Must(w, w.Informer.SetTransform(func(obj any) (any, error) {
			if contract.Show(obj) == "slow=1" {
				<-returned
			}
			return obj, nil
		}))

		w.Put("a=1")
		w.Start()
		w.Put("slow=1")
		synctest.Wait()

		began := time.Now()
		rig.Must(w, w.Informer.AddIndexers(byLetter))
		rig.Must(w, w.Store.Add(contract.Object("b=1")))
		contract.Expect(w, "0s", time.Since(began))
	})
}
