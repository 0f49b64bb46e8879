package main

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/workqueue"
)

// After a restart 2,000 unchanged objects wait. Then one object changes.
func TestClaim_changesFirst(t *testing.T) {
	for _, c := range []struct {
		name    string
		options workqueue.Options[string]
		want    time.Duration
	}{
		{"先进先出", workqueue.Options[string]{}, 200 * time.Second},
		{"变化优先", workqueue.ControllerOptions[string](nil), 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			q := workqueue.New(c.options)
			defer q.ShutDown()
			for i := range 2000 {
				q.AddWith(fmt.Sprint("default/old-", i), workqueue.AddOptions{Class: workqueue.Routine})
			}
			q.Add("default/new")

			begin := time.Now()
			for key, _ := q.Get(); key != "default/new"; key, _ = q.Get() {
				time.Sleep(100 * time.Millisecond) // the work
				q.Done(key)
			}
			waited := time.Since(begin)
			t.Logf("%s：default/new 等待了 %v 秒", c.name, waited.Seconds())
			if waited != c.want {
				t.Errorf("want %v", c.want)
			}
		})
	}
}
