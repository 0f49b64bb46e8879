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
	t.Run("growing and draining", func(t *testing.T) {
		compareTurns(t, func(step int) int { return 1 + 3*(step/500%2) })
	})
	t.Run("often empty", func(t *testing.T) {
		compareTurns(t, func(step int) int { return 1 + 15*(step%40/32) })
	})
}

// compareTurns takes random steps. addsAt returns the weight of Push at a step, where Pop
// and Done have 3 each.
func compareTurns(t *testing.T, addsAt func(step int) int) {
	random := randtest.New(t)
	synctest.Test(t, func(t *testing.T) {
		// The lanes differ in size.
		laneOf := func(item int) string { return strconv.Itoa(min(item%8, 3)) }
		queue := workqueue.New(workqueue.Options[int]{Lane: laneOf})
		turns := workqueue.NewTurns[int]()

		var running []int
		for step := range 200_000 {
			adds := addsAt(step)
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
