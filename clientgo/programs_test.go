package clientgo_test

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// Many controllers drop a key after a few retries. During an outage they drop all
// of them, and only the updates of the relist bring those keys back.
func TestProgram_thatGivesUpDuringAnOutageIsDoneAfterIt(t *testing.T) {
	for name, code := range map[string]int{"500": 500, "503": 503} {
		t.Run(name, func(t *testing.T) {
			contract.OnBoth(t, contract.Servers, func(w *contract.World) {
				dropped := startGivingUp(w)
				w.Start()
				time.Sleep(time.Minute)

				// The events of the new objects still arrive, but all requests fail.
				lift := w.Server.Inject(harktest.Fault{Code: code})
				rig.Must(w, w.Server.Put(contract.Object("a=new"), contract.Object("b=new")))
				time.Sleep(time.Second)
				w.Server.CloseWatches()
				time.Sleep(20 * time.Second)
				contract.Expect(w, "[a b] [a=new b=new]", contract.Sorted(dropped.Take()), w.Cached())

				lift()
				rig.Settle(2 * time.Minute)
				contract.Expect(w, "[a=done b=done]", w.Cached())
			})
		})
	}
}

// startGivingUp runs a controller that marks each object as done, and tries that
// at most six times for one event. It records the names that it drops.
func startGivingUp(w *contract.World) (dropped *contract.Record) {
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[string]())
	w.Cleanup(queue.ShutDown)
	enqueue := func(object any) { queue.Add(object.(metav1.Object).GetName()) }
	w.Add(cache.ResourceEventHandlerFuncs{
		AddFunc:    enqueue,
		UpdateFunc: func(_, object any) { enqueue(object) },
	})

	markDone := func(name string) error {
		cached, err := w.Lister.ConfigMaps("default").Get(name)
		if err != nil || cached.Labels["v"] == "done" {
			return err
		}
		done := cached.DeepCopy()
		done.Labels["v"] = "done"
		_, err = w.Client.CoreV1().ConfigMaps("default").Update(w.Context(), done, metav1.UpdateOptions{})
		return err
	}

	dropped = new(contract.Record)
	go func() {
		for {
			name, isShutDown := queue.Get()
			if isShutDown {
				return
			}

			switch err := markDone(name); {
			case err == nil:
				queue.Forget(name)
			case queue.NumRequeues(name) < 5:
				queue.AddRateLimited(name)
			default:
				queue.Forget(name)
				dropped.Add("%s", name)
			}
			queue.Done(name)
		}
	}()
	return dropped
}
