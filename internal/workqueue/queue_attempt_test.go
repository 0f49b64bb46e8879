package workqueue_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/workqueue"
)

func TestAttempt_describesOnlyTheCurrentRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{Lane: func(string) string { return "team" }})
		q.AddWith("a", workqueue.AddOptions{Class: workqueue.Routine})
		if a, ok := q.Attempt("a"); ok {
			t.Errorf("a queued item has the run %+v", a)
		}

		time.Sleep(time.Second)
		q.Get()
		started := time.Now()
		time.Sleep(time.Minute)
		q.Add("a") // the next run is a change

		want := workqueue.Attempt[string]{
			Item:    "a",
			Started: started,
			Class:   workqueue.Routine,
			Lane:    "team",
			Waited:  time.Second,
		}
		if a, ok := q.Attempt("a"); !ok || a != want {
			t.Errorf("Attempt = %+v, %v; want %+v", a, ok, want)
		}
	})
}
