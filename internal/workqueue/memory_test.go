package workqueue_test

import (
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
