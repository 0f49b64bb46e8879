package workqueue_test

import (
	"runtime"
	"testing"

	"github.com/gocampus/hark/internal/workqueue"
)

func liveHeap() int {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

func TestQueue_freesTheMemoryOfABacklog(t *testing.T) {
	const backlog = 200_000
	empty := liveHeap()
	q := workqueue.New(workqueue.Options[int]{})

	// One item stays queued, so the queue must shrink without becoming empty.
	for item := range backlog + 1 {
		q.Add(item)
	}
	for range backlog {
		item, _ := q.Get()
		q.Done(item)
	}
	if kept := liveHeap() - empty; kept > 4*backlog {
		t.Errorf("the queue keeps %d bytes for each item that is done", kept/backlog)
	}

	// The remaining item must still be deduplicated.
	q.Add(backlog)
	if q.Len() != 1 {
		t.Errorf("Len = %d after adding the last item again; want 1", q.Len())
	}
}
