package workqueue_test

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/workqueue"
)

// model is a simple first-in, first-out queue: one list of items.
type model struct {
	items  []*modelItem
	clock  int // counts arrivals
	failed workqueue.Backoff
}

type modelItem struct {
	name           string
	ready, delayed bool
	processing     bool
	due            time.Duration
	arrived        int // time of queuing or delaying
	failures       int
	pause          time.Duration
}

func (m *model) find(name string) *modelItem {
	for _, it := range m.items {
		if it.name == name {
			return it
		}
	}
	it := &modelItem{name: name}
	m.items = append(m.items, it)
	return it
}

func (m *model) tick() int { m.clock++; return m.clock }

func (m *model) add(name string, o workqueue.AddOptions, now time.Duration) {
	it, due := m.find(name), time.Duration(0)
	if o.After > 0 {
		due = now + o.After
	}
	if o.RateLimited {
		if it.failures == 0 || now >= it.pause {
			it.failures++
			it.pause = now + m.failed.Delay(it.failures)
		}
		if due == 0 || it.pause < due {
			due = it.pause
		}
	}

	// The pending delivery stays if the new request would not move it.
	switch {
	case it.ready && (due == 0 || !o.Replace),
		it.delayed && due >= it.due && !o.Replace,
		it.delayed && due == it.due:
		return
	}

	it.ready, it.delayed = false, false
	if due == 0 {
		m.enqueue(it)
		return
	}
	it.delayed, it.due, it.arrived = true, due, m.tick()
}

func (m *model) enqueue(it *modelItem) {
	it.ready, it.delayed, it.arrived = true, false, m.tick()
}

// promote queues the delayed items that are due, the earliest first.
func (m *model) promote(now time.Duration) {
	var due []*modelItem
	for _, it := range m.items {
		if it.delayed && it.due <= now {
			due = append(due, it)
		}
	}

	slices.SortFunc(due, func(a, b *modelItem) int {
		return cmp.Or(cmp.Compare(a.due, b.due), a.arrived-b.arrived)
	})
	for _, it := range due {
		m.enqueue(it)
	}
}

func (m *model) get() string {
	queued := slices.DeleteFunc(slices.Clone(m.items), func(it *modelItem) bool {
		return !it.ready || it.processing
	})
	it := slices.MinFunc(queued, func(a, b *modelItem) int { return a.arrived - b.arrived })
	it.ready, it.processing = false, true
	return it.name
}

func (m *model) done(name string) {
	if it := m.find(name); it.processing {
		it.processing = false
		if it.ready {
			m.enqueue(it)
		}
	}
}

func (m *model) remove(name string) {
	it := m.find(name)
	it.ready, it.delayed, it.failures, it.pause = false, false, 0, 0
}

// checkStats compares the counts of a snapshot with its entries.
func checkStats(s workqueue.Snapshot[string]) error {
	oldest := time.Time{}
	for _, e := range s.Queued {
		if oldest.IsZero() || e.Queued.Before(oldest) {
			oldest = e.Queued
		}
	}

	if s.Stats.Queued != len(s.Queued) || !s.Stats.OldestQueued.Equal(oldest) {
		return fmt.Errorf("%+v; want Queued %d, OldestQueued %v", s.Stats, len(s.Queued), oldest)
	}
	return nil
}

// view is a comparable description of a queue or model.
type view map[string]string

func (m *model) view() view {
	v := view{}
	for _, it := range m.items {
		if it.ready || it.delayed || it.processing {
			v.add(it.name, it.ready && !it.processing, it.processing, it.ready && it.processing,
				it.delayed, it.due, it.failures)
		}
	}
	return v
}

func (v view) add(name string, queued, processing, again, delayed bool, due time.Duration, failures int) {
	if !delayed {
		due = 0
	}
	v[name] = fmt.Sprintf("queued %t processing %t again %t due %v failures %d",
		queued, processing, again, due, failures)
}

func viewOf(s workqueue.Snapshot[string], start time.Time) view {
	v := view{}
	for _, e := range slices.Concat(s.Queued, s.Delayed, s.Processing) {
		v.add(e.Item, !e.Queued.IsZero(), !e.Started.IsZero(), e.Again,
			!e.Due.IsZero(), e.Due.Sub(start), e.Failures)
	}
	return v
}

func TestQueue_agreesWithAModel(t *testing.T) {
	randtest.Run(t, 100, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			if trace, err := walk(rand.New(rand.NewPCG(seed, 0))); err != nil {
				t.Fatalf("after\n%s\n%v", strings.Join(trace, "\n"), err)
			}
		})
	})
}

// walk applies the same random operations to a queue and to the model, and
// stops at the first difference. It returns the operations so far.
func walk(random *rand.Rand) (trace []string, err error) {
	backoff := workqueue.Backoff{Base: 3 * time.Millisecond, Max: 40 * time.Millisecond}
	start := time.Now()
	q := workqueue.New(workqueue.Timed(workqueue.Options[string]{Backoff: backoff}))
	defer q.ShutDown()
	m := &model{failed: backoff}

	for range 300 {
		now := time.Since(start)
		m.promote(now)

		name := string(rune('a' + random.IntN(6)))
		switch random.IntN(9) {
		case 0, 1, 2:
			o := workqueue.AddOptions{
				After:       time.Duration(random.IntN(20)-8) * time.Millisecond,
				RateLimited: random.IntN(4) == 0,
				Replace:     random.IntN(3) == 0,
				Class:       workqueue.Class(random.IntN(3) - 1),
			}
			trace = append(trace, fmt.Sprintf("%v: add %s %+v", now, name, o))
			q.AddWith(name, o)
			m.add(name, o, now)
		case 3, 4:
			if q.Len() == 0 {
				continue
			}
			got, _ := q.Get()
			trace = append(trace, fmt.Sprintf("%v: get %s", now, got))
			if want := m.get(); got != want {
				return trace, fmt.Errorf("got %s; want %s", got, want)
			}
		case 5, 6:
			trace = append(trace, fmt.Sprintf("%v: done %s", now, name))
			q.Done(name)
			m.done(name)
		case 7:
			trace = append(trace, fmt.Sprintf("%v: remove %s", now, name))
			q.Remove(name)
			m.remove(name)
		default:
			if random.IntN(4) == 0 {
				trace = append(trace, fmt.Sprintf("%v: forget %s", now, name))
				q.Forget(name)
				it := m.find(name)
				it.failures, it.pause = 0, 0
			}
			time.Sleep(time.Duration(random.IntN(8)) * time.Millisecond)
			m.promote(time.Since(start))
		}

		if err := checkStats(q.Snapshot()); err != nil {
			return trace, err
		}
		if got, want := viewOf(q.Snapshot(), start), m.view(); !reflect.DeepEqual(got, want) {
			return trace, fmt.Errorf("the queue has\n%v\nwant\n%v", got, want)
		}
	}
	return trace, nil
}
