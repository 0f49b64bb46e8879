package workqueue_test

import (
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/workqueue"
)

func TestTurns_hasTheOrderOfAQueueWithLanes(t *testing.T) {
	random := randtest.New(t)
	synctest.Test(t, func(t *testing.T) {
		// The lanes differ in size.
		laneOf := func(item int) string { return strconv.Itoa(min(item%8, 3)) }
		queue := workqueue.New(workqueue.Options[int]{Lane: laneOf})
		turns := workqueue.NewTurns[int]()

		var running []int
		for step := range 20_000 {
			// The queue grows and drains in turns.
			adds := 1 + 3*(step/500%2)
			switch choice := random.IntN(adds + 6); {
			case choice < adds:
				queue.Add(step)
				turns.Push(step, laneOf(step))
			case choice < adds+3 && queue.Len() > 0:
				want, _ := queue.Get()
				if got := turns.Pop(); got != want || turns.Len() != queue.Len() {
					t.Fatalf("step %d: got %d of %d items; want %d of %d", step, got, turns.Len(), want, queue.Len())
				}
				running = append(running, want)
			case len(running) > 0:
				time.Sleep(time.Duration(random.IntN(50)) * time.Millisecond)
				at := random.IntN(len(running))
				queue.Done(running[at])
				turns.Done(running[at])
				running = slices.Delete(running, at, at+1)
			}
		}
	})
}
