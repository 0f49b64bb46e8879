package workqueue_test

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/workqueue"
)

var seedFlag = flag.Uint64("seed", 0, "run the random operations with this seed only")

// model is a simple queue: one list of items.
type model struct {
	items  []*modelItem
	clock  int              // counts arrivals
	turns  int              // deliveries while priorities differed
	lanes  map[int][]string // by priority: lanes with queued items, in the order of their turns
	failed workqueue.Backoff
}

type modelItem struct {
	name, lane      string
	ready, delayed  bool
	processing      bool
	priority        int
	due             time.Duration
	arrived, joined int // times of queuing or delaying, and of joining the lane
	failures        int
	pause           time.Duration
}

func (m *model) find(name string) *modelItem {
	for _, it := range m.items {
		if it.name == name {
			return it
		}
	}
	it := &modelItem{name: name, lane: laneOf(name)}
	m.items = append(m.items, it)
	return it
}

// laneOf returns one of two lanes.
func laneOf(name string) string { return []string{"even", "odd"}[name[0]%2] }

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
	if !it.ready && !it.delayed {
		it.priority = o.Priority
	} else if o.Priority > it.priority {
		queued := it.ready && !it.processing
		if queued {
			m.leave(it)
		}
		it.priority = o.Priority
		if queued {
			m.join(it)
		}
	}
	switch {
	case it.ready && (due == 0 || !o.Replace), it.delayed && due >= it.due && !o.Replace, it.delayed && due == it.due:
		return
	case it.ready && !it.processing:
		m.leave(it)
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
	if !it.processing {
		m.join(it)
	}
}

func (m *model) join(it *modelItem) {
	it.joined = m.tick()
	if !slices.Contains(m.lanes[it.priority], it.lane) {
		m.lanes[it.priority] = append(m.lanes[it.priority], it.lane)
	}
}

// leave removes the lane of a queued item if no other item is queued there.
func (m *model) leave(it *modelItem) {
	if len(m.line(it.priority, it.lane)) == 1 {
		m.lanes[it.priority] = slices.DeleteFunc(m.lanes[it.priority], func(lane string) bool { return lane == it.lane })
	}
}

// line returns the queued items of a priority and lane in their order.
func (m *model) line(priority int, lane string) []*modelItem {
	var line []*modelItem
	for _, it := range m.items {
		if it.ready && !it.processing && it.priority == priority && it.lane == lane {
			line = append(line, it)
		}
	}
	slices.SortFunc(line, func(a, b *modelItem) int { return a.joined - b.joined })
	return line
}

func (m *model) promote(now time.Duration) {
	var due []*modelItem
	for _, it := range m.items {
		if it.delayed && it.due <= now {
			due = append(due, it)
		}
	}
	slices.SortFunc(due, func(a, b *modelItem) int { return cmp.Or(cmp.Compare(a.due, b.due), a.arrived-b.arrived) })
	for _, it := range due {
		m.enqueue(it)
	}
}

func (m *model) get() (name string, priority int) {
	var first []*modelItem // the first item of each lane, in the order of turns
	for _, priority := range slices.Backward(slices.Sorted(maps.Keys(m.lanes))) {
		for _, lane := range m.lanes[priority] {
			first = append(first, m.line(priority, lane)[0])
		}
	}
	it := first[0]
	if first[len(first)-1].priority < it.priority {
		if m.turns++; m.turns%10 == 0 {
			queued := slices.DeleteFunc(slices.Clone(m.items), func(it *modelItem) bool { return !it.ready || it.processing })
			it = slices.MinFunc(queued, func(a, b *modelItem) int { return a.arrived - b.arrived })
		}
	}
	lanes := m.lanes[it.priority]
	if it.priority == first[0].priority && it.lane == first[0].lane {
		m.lanes[it.priority] = append(slices.Clone(lanes[1:]), lanes[0])
	}
	m.leave(it)
	it.ready, it.processing = false, true
	return it.name, it.priority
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
	if it.ready && !it.processing {
		m.leave(it)
	}
	it.ready, it.delayed, it.failures, it.pause = false, false, 0, 0
}

// checkStats compares the counts of a snapshot with its entries.
func checkStats(s workqueue.Snapshot[string]) error {
	retrying, oldest := 0, time.Time{}
	for _, e := range slices.Concat(s.Delayed, s.Processing) {
		if !e.Due.IsZero() && e.Failures > 0 {
			retrying++
		}
	}
	for _, e := range s.Queued {
		if oldest.IsZero() || e.Queued.Before(oldest) {
			oldest = e.Queued
		}
	}
	if s.Stats.Retrying != retrying || !s.Stats.OldestQueued.Equal(oldest) {
		return fmt.Errorf("%+v; want Retrying %d, OldestQueued %v", s.Stats, retrying, oldest)
	}
	return nil
}

// view is a comparable description of a queue or model.
type view map[string]string

func (m *model) view() view {
	v := view{}
	for _, it := range m.items {
		if it.ready || it.delayed || it.processing {
			v.add(it.name, it.ready && !it.processing, it.processing, it.ready && it.processing, it.delayed, it.due, it.priority, it.failures)
		}
	}
	return v
}

func (v view) add(name string, queued, processing, again, delayed bool, due time.Duration, priority, failures int) {
	if !delayed {
		due = 0
	}
	v[name] = fmt.Sprintf("queued %t processing %t again %t due %v priority %d failures %d", queued, processing, again, due, priority, failures)
}

func viewOf(s workqueue.Snapshot[string], start time.Time) view {
	v := view{}
	for _, e := range slices.Concat(s.Queued, s.Delayed, s.Processing) {
		v.add(e.Item, !e.Queued.IsZero(), !e.Started.IsZero(), e.Again, !e.Due.IsZero(), e.Due.Sub(start), e.Priority, e.Failures)
	}
	return v
}

func TestQueue_agreesWithAModel(t *testing.T) {
	for range 100 {
		seed := cmp.Or(*seedFlag, rand.Uint64())
		synctest.Test(t, func(t *testing.T) {
			if trace, err := walk(rand.New(rand.NewPCG(seed, 0))); err != nil {
				t.Fatalf("-seed=%d: after\n%s\n%v", seed, strings.Join(trace, "\n"), err)
			}
		})
	}
}

func walk(random *rand.Rand) (trace []string, err error) {
	backoff := workqueue.Backoff{Base: 3 * time.Millisecond, Max: 40 * time.Millisecond}
	start := time.Now()
	q := workqueue.New(workqueue.Options[string]{Backoff: backoff, Lane: laneOf, Times: true})
	defer q.ShutDown()
	m := &model{lanes: map[int][]string{}, failed: backoff}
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
				Priority:    random.IntN(4) - 2,
			}
			trace = append(trace, fmt.Sprintf("%v: add %s %+v", now, name, o))
			q.AddWith(name, o)
			m.add(name, o, now)
		case 3, 4:
			if q.Len() == 0 {
				continue
			}
			got, priority, _ := q.GetWithPriority()
			trace = append(trace, fmt.Sprintf("%v: get %s", now, got))
			if want, wantPriority := m.get(); got != want || priority != wantPriority {
				return trace, fmt.Errorf("got %s, priority %d; want %s, %d", got, priority, want, wantPriority)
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
