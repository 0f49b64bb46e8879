package workqueue_test

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/workqueue"
)

func TestQueue_freesTheMemoryOfABacklog(t *testing.T) {
	const backlog = 200_000
	empty := heaptest.Live()
	q := workqueue.New(workqueue.Options[int]{})

	// One item stays queued, so the queue must shrink without becoming empty.
	for item := range backlog + 1 {
		q.Add(item)
	}
	for range backlog {
		item, _ := q.Get()
		q.Done(item)
	}
	if kept := heaptest.Live() - empty; kept > 4*backlog {
		t.Errorf("the queue keeps %d bytes for each item that is done", kept/backlog)
	}

	// The remaining item must still be deduplicated.
	q.Add(backlog)
	if q.Len() != 1 {
		t.Errorf("Len = %d after adding the last item again; want 1", q.Len())
	}
}

// A controller's queue holds every object at the start, which is the peak of its memory.
func TestQueue_keepsAFairBacklogSmall(t *testing.T) {
	heaptest.SkipIfRace(t)
	const backlog, maxBytes = 100_000, 240
	type key struct{ namespace, name string }
	items := make([]key, backlog)
	for n := range items {
		items[n] = key{"default", strconv.Itoa(n)}
	}

	q := workqueue.New(workqueue.Options[key]{Fair: true})
	empty := heaptest.Live()
	for _, item := range items {
		q.Add(item)
	}
	if perItem := (heaptest.Live() - empty) / backlog; perItem > maxBytes || q.Len() != len(items) {
		t.Errorf("each of %d items takes %d bytes; want at most %d", q.Len(), perItem, maxBytes)
	}
	runtime.KeepAlive(items)
}
