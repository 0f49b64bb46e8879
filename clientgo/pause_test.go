//go:build clientgo38

package clientgo_test

import (
	"testing"
	"testing/synctest"

	"k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/internal/testing/contract"
)

func TestNewQueue_pausesLikeTheQueueOfClientGo(t *testing.T) {
	type queue = workqueue.TypedRateLimitingInterface[string]
	limiter := workqueue.DefaultTypedControllerRateLimiter[string]()

	for name, newQueue := range map[string]func() queue{
		"client-go": func() queue { return workqueue.NewTypedRateLimitingQueue(limiter) },
		"Hark":      func() queue { return clientgo.NewQueue("", limiter) },
	} {
		contract.RunInBubble(t, name, func(t *testing.T) {
			q := newQueue()
			defer q.ShutDown()
			q.(workqueue.Pausable).Pause()
			q.Add("a")

			var taken contract.Record
			go func() {
				item, _ := q.Get()
				taken.Add("%s", item)
			}()
			synctest.Wait()
			contract.Expect(t, "[]", taken.Take())

			q.(workqueue.Pausable).Resume()
			contract.Expect(t, "[a]", taken.Take())
		})
	}
}
