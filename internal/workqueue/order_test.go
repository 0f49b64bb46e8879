package workqueue_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/workqueue"
)

// orderQueue is a fair queue whose runs a test begins and ends one by one.
type orderQueue struct {
	*workqueue.Queue[string]
	t *testing.T
}

func newOrderQueue(t *testing.T) orderQueue {
	q := orderQueue{workqueue.New(workqueue.Options[string]{Lane: namespaceOf}), t}
	t.Cleanup(q.ShutDown)
	return q
}

func (q orderQueue) addMany(lane string, class workqueue.Class, n int) {
	for i := range n {
		q.AddWith(fmt.Sprint(lane, "/", i), workqueue.AddOptions{Class: class})
	}
}

// begin gets the next item, which must be want.
func (q orderQueue) begin(want string) {
	q.t.Helper()
	if got, _ := q.Get(); got != want {
		q.t.Fatalf("got %s; want %s", got, want)
	}
}

// runUntil runs items for 100 ms each, until the given one has run. It returns
// how many others came before it.
func (q orderQueue) runUntil(item string) (others int) {
	for ; ; others++ {
		got, _ := q.Get()
		time.Sleep(100 * time.Millisecond)
		q.Done(got)
		if got == item {
			return others
		}
	}
}

func TestQueue_runsChangesFirstBesideAStuckRoutineRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newOrderQueue(t)
		q.AddWith("a/stuck", workqueue.AddOptions{Class: workqueue.Routine})
		q.begin("a/stuck")
		time.Sleep(10 * time.Minute)

		q.addMany("a", workqueue.Routine, 1000)
		q.begin("a/0") // the queue expects it to hang too
		q.Add("b/change")
		q.Done("a/0")
		if others := q.runUntil("b/change"); others > 0 {
			t.Errorf("%d routine runs came before the change", others)
		}
	})
}

func TestQueue_runsChangesFirstAfterASlowOneBesideRoutineWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newOrderQueue(t)
		q.addMany("list", workqueue.Routine, 10_000)
		q.Add("a/slow")
		q.begin("a/slow")

		// While the slow change runs, a second worker gives routine work half
		// of the time.
		q.runUntil("list/3000")
		q.Add("b/first")
		q.runUntil("b/first")
		q.Done("a/slow")

		q.Add("b/second")
		if others := q.runUntil("b/second"); others > 0 {
			t.Errorf("%d routine runs came before the change", others)
		}
	})
}

func TestQueue_chargesNoLaneForTimeThatNoOtherWanted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newOrderQueue(t)

		q.Add("b/slow")
		q.begin("b/slow")
		q.Add("a/slow")
		q.begin("a/slow")
		time.Sleep(time.Second)
		q.Done("b/slow")

		// Lane a uses a minute of worker time while no other lane has work.
		q.Add("a/quick")
		q.runUntil("a/quick")
		time.Sleep(time.Minute)
		q.Done("a/slow")
		time.Sleep(24 * time.Hour)

		q.addMany("b", workqueue.Change, 1000)
		q.Add("a/next")
		if others := q.runUntil("a/next"); others > 1 {
			t.Errorf("%d runs of the other lane came first", others)
		}
	})
}

func TestQueue_takesTheRetryOfALateOrSlowChangeForAChange(t *testing.T) {
	for name, c := range map[string]struct{ waits, takes time.Duration }{
		"late": {waits: time.Minute},
		"slow": {takes: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := newOrderQueue(t)
				q.Add("a/change")
				q.addMany("a", workqueue.Routine, 1000)

				time.Sleep(c.waits)
				q.begin("a/change")
				time.Sleep(c.takes)
				q.AddRateLimited("a/change")
				q.Done("a/change")

				// Routine work may first get its share, but the retry must not wait
				// for all 1,000 items.
				if others := q.runUntil("a/change"); others > 200 {
					t.Errorf("%d routine runs came before the retry", others)
				}
			})
		})
	}
}
