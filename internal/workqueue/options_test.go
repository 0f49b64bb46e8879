package workqueue_test

import (
	"testing"

	"github.com/gocampus/hark/internal/workqueue"
)

// controllerOptions returns the options of a controller's queue.
func controllerOptions[T comparable](lane func(T) string) workqueue.Options[T] {
	o := workqueue.Options[T]{Fair: true, Lane: lane, Jitter: true}
	o.Pace = workqueue.DefaultPace()
	return o
}

func changeBy(author workqueue.Author) (o workqueue.AddOptions) {
	o.Author = author
	return o
}

func TestOutcome_endsWithThoseOfAController(t *testing.T) {
	for o, want := range map[workqueue.Outcome]string{
		workqueue.Interrupted: "interrupted",
		workqueue.Skipped:     "skipped",
		workqueue.Waiting:     "waiting",
	} {
		if o.String() != want {
			t.Errorf("outcome %d is %s; want %s", o, o, want)
		}
	}
}

func TestAddWith_allocatesNothingForAQueuedItem(t *testing.T) {
	q := workqueue.New(controllerOptions[string](nil))
	defer q.ShutDown()

	add := func() {
		var o workqueue.AddOptions
		o.Batch = "many"
		q.AddWith("a", o)
	}
	if allocations := testing.AllocsPerRun(100, add); allocations > 0 {
		t.Errorf("%v allocations; want none", allocations)
	}
}
