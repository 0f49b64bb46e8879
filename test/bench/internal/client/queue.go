package client

import (
	"strconv"
	"sync"

	clientqueue "k8s.io/client-go/util/workqueue"

	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// QueueCPU names the CPU time that one key needs in a work queue.
const QueueCPU = "queue cpu"

// queueRuns is the number of times that the keys go through the queue. One time
// takes a tenth of a second or less.
const queueRuns = 10

// measureWorkQueue measures a work queue with two producers and four workers.
func (j *Job) measureWorkQueue() Result {
	keys := make([]watch.Key, j.Queue)
	for i := range keys {
		keys[i] = watch.Key{Namespace: "team-" + strconv.Itoa(i%100), Name: "service-" + strconv.Itoa(i)}
	}
	began := processCPUTime()
	for range queueRuns {
		if j.Side == "hark" {
			sendKeysThroughQueue(workqueue.New(workqueue.Options[watch.Key]{}), keys)
		} else {
			sendKeysThroughQueue(clientqueue.NewTypedRateLimitingQueue(clientqueue.DefaultTypedControllerRateLimiter[watch.Key]()), keys)
		}
	}
	return Result{QueueCPU: (processCPUTime() - began).Seconds() / float64(queueRuns*len(keys))}
}

// sendKeysThroughQueue sends keys through a queue and shuts it down.
func sendKeysThroughQueue(q interface {
	queue[watch.Key]
	Add(watch.Key)
	ShutDown()
}, keys []watch.Key,
) {
	var producers, workers sync.WaitGroup
	for range 4 {
		workers.Go(func() {
			for {
				k, shutdown := q.Get()
				if shutdown {
					return
				}
				q.Done(k)
			}
		})
	}
	half := len(keys) / 2
	for _, part := range [][]watch.Key{keys[:half], keys[half:]} {
		producers.Go(func() {
			for _, k := range part {
				q.Add(k)
			}
		})
	}
	producers.Wait()
	q.ShutDown()
	workers.Wait()
}
