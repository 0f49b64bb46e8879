package client

import (
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"

	"github.com/gocampus/hark/internal/queueing"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// QueueCPU names the CPU time that one key needs in a work queue.
const QueueCPU = "queue cpu"

// Sides of Job.Queue that have the options of Hark's controller, and this number of namespaces instead of 100.
const (
	FewLanes  = "hark+controller+10"
	ManyLanes = "hark+controller+10000"
)

// queueRuns is the number of times that the keys go through the queue. One time
// takes a few tenths of a second or less.
const queueRuns = 5

// keyQueue is what the queues of all sides have in common.
type keyQueue interface {
	queue[watch.Key]
	Add(watch.Key)
	ShutDown()
}

// queueSides has the queue of each side, and the number of namespaces. No queue has metrics.
var queueSides = map[string]struct {
	newQueue   func() keyQueue
	namespaces int
}{
	"client-go": {func() keyQueue {
		return clientqueue.NewTypedRateLimitingQueue(clientqueue.DefaultTypedControllerRateLimiter[watch.Key]())
	}, 100},
	"manager":         {func() keyQueue { return priorityqueue.New[watch.Key]("") }, 100},
	"hark":            {func() keyQueue { return workqueue.New(workqueue.Options[watch.Key]{}) }, 100},
	"hark+controller": {newControllerQueue, 100},
	FewLanes:          {newControllerQueue, 10},
	ManyLanes:         {newControllerQueue, 10_000},
}

func newControllerQueue() keyQueue {
	o := workqueue.Options[watch.Key]{Lane: func(k watch.Key) string { return k.Namespace }, Jitter: true}
	*queueing.PaceOf(&o) = queueing.Pace(workqueue.DefaultPace())
	return workqueue.New(o)
}

// measureWorkQueue measures a work queue with two producers and four workers. Each key goes through a queue
// once, so no pace delays it.
func (j *Job) measureWorkQueue() (Result, error) {
	side, ok := queueSides[j.Side]
	if !ok {
		return nil, fmt.Errorf("client: the side %q has no queue", j.Side)
	}
	keys := make([]watch.Key, j.Queue)
	for i := range keys {
		keys[i] = watch.Key{Namespace: "team-" + strconv.Itoa(i%side.namespaces), Name: "service-" + strconv.Itoa(i)}
	}
	runtime.GC()
	result := Result{}
	err := j.profiled("queue", func() error {
		began := processCPUTime()
		for range queueRuns {
			sendKeysThroughQueue(side.newQueue(), keys)
		}
		result[QueueCPU] = (processCPUTime() - began).Seconds() / float64(queueRuns*len(keys))
		return nil
	})
	return result, err
}

// sendKeysThroughQueue sends different keys through a queue and shuts it down.
func sendKeysThroughQueue(q keyQueue, keys []watch.Key) {
	var running sync.WaitGroup
	var done atomic.Int64
	for range 4 {
		running.Go(func() {
			for {
				k, shutdown := q.Get()
				if shutdown {
					return
				}
				q.Done(k)
				if done.Add(1) == int64(len(keys)) {
					q.ShutDown() // not earlier: controller-runtime's queue would drop the rest
				}
			}
		})
	}
	half := len(keys) / 2
	for _, part := range [][]watch.Key{keys[:half], keys[half:]} {
		running.Go(func() {
			for _, k := range part {
				q.Add(k)
			}
		})
	}
	running.Wait()
}

// measureInVirtualTimeAndExit prints the result of play, and ends the process. Virtual time exists only in a
// test, so the result is followed by a test's verdict.
func (j *Job) measureInVirtualTimeAndExit(play func(t *testing.T, side string) map[string]float64, out io.Writer) {
	measure := func(t *testing.T) {
		if err := json.NewEncoder(out).Encode(play(t, j.Side)); err != nil {
			t.Error(err)
		}
	}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: j.Side, F: measure}}, nil, nil)
}
