package workqueue_test

import (
	"fmt"

	"github.com/gocampus/hark/workqueue"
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

	for range 2 {
		key, _ := q.Get()
		fmt.Println(key)
		q.Done(key)
	}
	q.ShutDown()
	// Output:
	// default/db
	// default/web
}
