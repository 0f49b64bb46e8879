package workqueue_test

import (
	"fmt"
	"time"

	"github.com/gocampus/hark/internal/workqueue"
)

func Example() {
	q := workqueue.New(workqueue.Options[string]{})
	q.Add("default/web")
	q.Add("default/db")
	q.Add("default/web") // is already queued

	fmt.Println("queued:", q.Len())
	for range 2 {
		key, _ := q.Get()
		fmt.Println("working on", key)
		q.Forget(key) // after success; after an error call AddRateLimited
		q.Done(key)   // always
	}
	q.ShutDown()
	_, shutdown := q.Get()
	fmt.Println("shutdown:", shutdown)
	// Output:
	// queued: 2
	// working on default/web
	// working on default/db
	// shutdown: true
}

// In a fair queue, a change goes before the first list.
func ExampleQueue_AddWith() {
	q := workqueue.New(workqueue.Options[string]{Fair: true})
	q.AddWith("default/web", workqueue.AddOptions{Class: workqueue.Routine})
	q.Add("default/db")
	q.AddWith("default/cache", workqueue.AddOptions{After: time.Hour})
	q.AddWith("default/cache", workqueue.AddOptions{After: 2 * time.Hour, Replace: true})

	for range 2 {
		key, _ := q.Get()
		fmt.Println(key)
		q.Done(key)
	}
	fmt.Println("delayed:", q.Stats().Delayed)
	q.ShutDown()
	// Output:
	// default/db
	// default/web
	// delayed: 1
}

// Snapshot returns the keys in the queue.
func ExampleQueue_Snapshot() {
	q := workqueue.New(workqueue.Options[string]{})
	q.Add("default/web")
	key, _ := q.Get()
	q.AddRateLimited(key)
	q.Done(key)

	for _, entry := range q.Snapshot().Delayed {
		fmt.Printf("%s failed %d time\n", entry.Item, entry.Failures)
	}
	q.ShutDown()
	// Output:
	// default/web failed 1 time
}
