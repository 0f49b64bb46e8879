package workqueue_test

import (
	"context"
	"errors"
	"fmt"

	"github.com/gocampus/hark/workqueue"
)

// A key that fails is retried with backoff. A key with a permanent error is parked. Parked lists
// it, and Add runs it again.
func ExamplePool() {
	queue := workqueue.New(workqueue.Options[string]{})
	tries := 0
	reconcile := func(_ context.Context, key string) (workqueue.Result, error) {
		switch {
		case key == "default/broken":
			return workqueue.Result{}, workqueue.Permanent(errors.New("the spec is invalid"))
		case key == "default/web" && tries < 2:
			tries++
			return workqueue.Result{}, errors.New("not yet")
		}
		if key == "default/web" {
			fmt.Println(key, "succeeded after", tries, "failures")
			queue.ShutDown() // ends the example
		}
		return workqueue.Result{}, nil
	}
	pool := workqueue.NewPool(queue, reconcile, workqueue.PoolOptions[string]{Workers: 1})
	queue.Add("default/db")
	queue.Add("default/broken")
	queue.Add("default/web")
	if err := pool.Run(context.Background()); err != nil {
		fmt.Println(err)
	}
	for _, parked := range pool.Parked() {
		fmt.Printf("parked: %s: %v\n", parked.Item, parked.Err)
	}
	// Output:
	// default/web succeeded after 2 failures
	// parked: default/broken: the spec is invalid
}
