package clientgo

import (
	"testing"

	clientqueue "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/internal/workqueue"
)

// pausingQueue stands for the plain queue of client-go 0.38.
type pausingQueue struct {
	clientqueue.TypedInterface[string]
	isPaused bool
}

func (q *pausingQueue) Pause()  { q.isPaused = true }
func (q *pausingQueue) Resume() { q.isPaused = false }

func TestFairQueue_passesPauseAndResumeOn(t *testing.T) {
	plain := new(pausingQueue)
	order := fairOrder[string]{workqueue.NewTurns[string]()}
	fair := newFairQueue[string](plain, order).(pausable)

	fair.Pause()
	wasPaused := plain.isPaused
	fair.Resume()
	if !wasPaused || plain.isPaused {
		t.Errorf("paused after Pause: %t; after Resume: %t", wasPaused, plain.isPaused)
	}
}

func TestNewQueue_isPausableIfTheQueueOfClientGoIs(t *testing.T) {
	limiter := clientqueue.DefaultTypedControllerRateLimiter[string]()
	stock, fair := clientqueue.NewTypedRateLimitingQueue(limiter), NewQueue("", limiter)
	defer stock.ShutDown()
	defer fair.ShutDown()

	_, want := stock.(pausable)
	if _, got := fair.(pausable); got != want {
		t.Errorf("pausable: %t, but %t in client-go", got, want)
	}
}
