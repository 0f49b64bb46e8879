package workqueue_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/workqueue"
)

// ledger records for each item its last change, the change that the last run read, and overlapping
// runs.
type ledger struct {
	changed, seen [64]atomic.Int64
	running       [64]atomic.Bool
	overlaps      atomic.Int64
}

func (l *ledger) run(item int) {
	if l.running[item].Swap(true) {
		l.overlaps.Add(1)
	}
	l.seen[item].Store(l.changed[item].Load())
	l.running[item].Store(false)
}

func (l *ledger) check(t *testing.T) {
	t.Helper()
	if n := l.overlaps.Load(); n != 0 {
		t.Errorf("%d runs overlapped with another run of the same item", n)
	}
	for item := range l.changed {
		if changed, seen := l.changed[item].Load(), l.seen[item].Load(); changed != seen {
			t.Errorf("item %d: the last change is %d; the last run read %d", item, changed, seen)
		}
	}
}

// Each change adds its item to the queue, by a random method. The last run of each item must read
// its last change.
func TestQueue_losesNoChangeAndRunsNoItemTwiceAtOnce(t *testing.T) {
	for name, options := range map[string]workqueue.Options[int]{
		"plain": {Backoff: workqueue.Backoff{Base: time.Microsecond, Max: time.Millisecond}},
		"times and lanes": {
			Lane:    func(item int) string { return fmt.Sprint(item % 5) },
			Backoff: workqueue.Backoff{Base: time.Microsecond, Max: time.Millisecond},
		},
	} {
		t.Run(name, func(t *testing.T) {
			q := workqueue.New(options)
			var book ledger
			var producers, workers sync.WaitGroup

			seed := randtest.Seed(t)
			for i := range uint64(4) {
				producers.Go(func() { produce(q, &book, rand.New(rand.NewPCG(seed, i)), 3000) })
			}
			for i := range uint64(6) {
				workers.Go(func() { consume(q, &book, rand.New(rand.NewPCG(seed, 4+i)), i%2 == 0) })
			}
			producers.Wait()

			for q.Stats().Delayed > 0 { // a drain would drop delayed items
				runtime.Gosched()
			}
			q.ShutDownWithDrain()
			workers.Wait()

			book.check(t)
			if s := q.Stats(); s.Misused != 0 || s.Processing != 0 {
				t.Errorf("%+v", s)
			}
		})
	}
}

// produce changes random items, and adds each to the queue by a random method.
func produce(q *workqueue.Queue[int], book *ledger, rng *rand.Rand, changes int) {
	for range changes {
		item := rng.IntN(len(book.changed))
		book.changed[item].Add(1)
		switch rng.IntN(5) {
		case 0:
			q.AddAfter(item, time.Duration(rng.IntN(200))*time.Microsecond)
		case 1:
			q.AddRateLimited(item)
		case 2:
			q.AddWith(item, workqueue.AddOptions{
				Class:   workqueue.Class(rng.IntN(3) - 1),
				After:   time.Duration(rng.IntN(100)) * time.Microsecond,
				Replace: true,
			})
		case 3:
			q.Forget(item)
			q.Add(item)
		default:
			q.Add(item)
		}

		if rng.IntN(200) == 0 {
			q.Snapshot()
		}
	}
}

// consume handles items. If impatient is set, the context of GetContext often ends.
func consume(q *workqueue.Queue[int], book *ledger, rng *rand.Rand, impatient bool) {
	for {
		ctx, cancel := context.Background(), context.CancelFunc(func() {})
		if impatient {
			ctx, cancel = context.WithTimeout(ctx, time.Duration(rng.IntN(50))*time.Microsecond)
		}
		item, err := q.GetContext(ctx)
		cancel()

		switch {
		case errors.Is(err, workqueue.ErrShutDown):
			return
		case err == nil:
			book.run(item)
			q.Done(item)
		}
	}
}

func TestQueueGetContext_returnsTheCauseOfItsContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{})
		cause := errors.New("enough")
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(time.Minute, func() { cancel(cause) })

		if item, err := q.GetContext(ctx); err != cause || item != "" {
			t.Fatalf("GetContext = %q, %v; want %v", item, err, cause)
		}

		// An ended context wins even if an item is ready, and the item stays
		// queued.
		q.Add("a")
		if item, err := q.GetContext(ctx); err != cause {
			t.Fatalf("GetContext with an ended context = %q, %v; want %v", item, err, cause)
		}
		if item, err := q.GetContext(t.Context()); item != "a" || err != nil {
			t.Fatalf("GetContext = %q, %v; want a", item, err)
		}

		q.ShutDown()
		if item, err := q.GetContext(t.Context()); !errors.Is(err, workqueue.ErrShutDown) {
			t.Fatalf("GetContext after ShutDown = %q, %v; want ErrShutDown", item, err)
		}
	})
}
