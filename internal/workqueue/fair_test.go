package workqueue_test

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"

	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/workqueue"
)

func namespaceOf(item string) string {
	namespace, _, _ := strings.Cut(item, "/")
	return namespace
}

// forSeeds runs a random test in virtual time.
func forSeeds(t *testing.T, seeds int, test func(*rand.Rand) error) {
	randtest.Run(t, seeds, func(t *testing.T, seed uint64) {
		synctest.Test(t, func(t *testing.T) {
			if err := test(rand.New(rand.NewPCG(seed, 0))); err != nil {
				t.Fatal(err)
			}
		})
	})
}

// window is the period in which an item must become queued, given all the
// requests for it since its last delivery.
type window struct {
	earliest, latest time.Time

	// The retry limit may delay a retry beyond latest, unless the item was also wanted at once.
	isRetry, wantedNow bool

	// isOwn is set if the first request was for the item's own change.
	isOwn bool
}

func (w window) mayBeLimited() bool { return w.isRetry && !w.wantedNow }

// windowModel tracks whether each item has been requested, and for when. It
// does not model the order of the items.
type windowModel struct {
	options    workqueue.Options[string]
	queue      *workqueue.Queue[string]
	wanted     map[string]window
	processing map[string]bool
	ended      map[string]time.Time
	trace      []string
}

func (m *windowModel) logf(format string, args ...any) {
	m.trace = append(m.trace, time.Now().Format("04:05.000 ")+fmt.Sprintf(format, args...))
}

// add adds an item to the queue, and works out its window.
func (m *windowModel) add(item string, o workqueue.AddOptions) {
	m.logf("add %s %+v", item, o)
	m.queue.AddWith(item, o)

	now := time.Now()
	w := window{earliest: now.Add(o.After), latest: now.Add(o.After + o.Spread), isRetry: o.RateLimited}
	w.wantedNow = o.After+o.Spread == 0 && !o.RateLimited
	w.isOwn = o.Author != workqueue.Other
	followsOwn := o.Class == workqueue.Routine && m.wanted[item].isOwn
	switch {
	case o.RateLimited:
		// Jitter adds up to 10 % to the backoff.
		w.latest = now.Add(m.options.Backoff.Max * 11 / 10)
	case w.isOwn, w.wantedNow && followsOwn:
		// The pace may hold back an own change, and routine work does not end that.
		w.latest = now.Add(max(m.options.Pace.Rest, 10*m.options.Debounce))
	case w.wantedNow && o.Class != workqueue.Urgent:
		// Further changes can extend the debounce to ten times its length.
		w.latest = now.Add(10 * m.options.Debounce)
	}

	// When two requests merge, the earlier times win. The exception is a retry
	// that the limit may have held back, whose deadline may be long past.
	if earlier, isWanted := m.wanted[item]; isWanted {
		w.earliest = slices.MinFunc([]time.Time{w.earliest, earlier.earliest}, time.Time.Compare)
		if leavesLimit := w.wantedNow && earlier.mayBeLimited(); !leavesLimit {
			w.latest = slices.MinFunc([]time.Time{w.latest, earlier.latest}, time.Time.Compare)
		}
		w.isRetry = w.isRetry || earlier.isRetry
		w.wantedNow = w.wantedNow || earlier.wantedNow
		w.isOwn = earlier.isOwn
	}
	m.wanted[item] = w
}

// get takes the next item, and fails if the queue should not have handed it
// out.
func (m *windowModel) get() error {
	expected := m.queue.Snapshot().Queued[0].Item
	item, _ := m.queue.Get()
	m.logf("get %s", item)

	w, isWanted := m.wanted[item]
	switch {
	case !isWanted:
		return fmt.Errorf("nobody has asked for %s", item)
	case m.processing[item]:
		return fmt.Errorf("%s is handed out twice", item)
	case time.Now().Before(w.earliest):
		return fmt.Errorf("%s comes %v early", item, time.Until(w.earliest))
	case item != expected:
		return fmt.Errorf("got %s, but the snapshot has expected %s", item, expected)
	}

	delete(m.wanted, item)
	m.processing[item] = true
	return nil
}

func (m *windowModel) done(item string) {
	m.logf("done %s", item)
	m.queue.Done(item)
	delete(m.processing, item)
	m.ended[item] = time.Now()
}

// check looks for items that are overdue.
func (m *windowModel) check() error {
	snapshot := m.queue.Snapshot()
	for item, w := range m.wanted {
		isDue := !m.processing[item] && !time.Now().Before(w.latest)
		isQueued := slices.ContainsFunc(snapshot.Queued, func(e workqueue.Entry[string]) bool {
			return e.Item == item
		})
		isLimited := slices.ContainsFunc(snapshot.Delayed, func(e workqueue.Entry[string]) bool {
			return e.Item == item && e.Limited
		})

		isExcused := isLimited && w.mayBeLimited()
		if isDue && !isQueued && !isExcused {
			return fmt.Errorf("%s is not queued, %v after its time", item, time.Since(w.latest))
		}
	}
	return checkStats(snapshot)
}

// step does one random operation, on nine items in three lanes.
func (m *windowModel) step(random *rand.Rand) error {
	item := fmt.Sprintf("%d/%d", random.IntN(3), random.IntN(3))
	class := workqueue.Class(random.IntN(3) - 1)
	delay := time.Duration(1+random.IntN(3000)) * time.Millisecond

	switch random.IntN(12) {
	case 0, 1:
		m.add(item, workqueue.AddOptions{Class: class})
	case 2:
		o := workqueue.AddOptions{Class: class}
		o.Batch = fmt.Sprint(random.IntN(2))
		m.add(item, o)
	case 3:
		m.add(item, workqueue.AddOptions{Class: class, After: delay})
	case 4:
		m.add(item, workqueue.AddOptions{RateLimited: true})
	case 5:
		m.add(item, workqueue.AddOptions{Class: workqueue.Routine, Spread: delay})
	case 6, 7, 8:
		if m.queue.Len() > 0 {
			return m.get()
		}
	case 9:
		for _, item := range slices.Sorted(maps.Keys(m.processing)) {
			m.done(item)

			// Some items wake themselves, so that the pace has loops to slow down.
			if _, isWanted := m.wanted[item]; !isWanted && random.IntN(2) == 0 {
				m.add(item, workqueue.AddOptions{Author: workqueue.SelfOnChild})
			}
		}
	case 10:
		m.logf("forget or remove %s", item)
		m.queue.Forget(item)
		if random.IntN(3) == 0 {
			m.queue.Remove(item)
			delete(m.wanted, item)
		}
	default:
		time.Sleep(delay / 5)
	}
	return nil
}

// finish processes the remaining items, and checks that the queue then forgets
// them all. It blocks in GetContext, so it depends on the queue's timer.
func (m *windowModel) finish() error {
	for item := range m.processing {
		m.done(item)
	}

	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for len(m.wanted) > 0 {
		item, err := m.queue.GetContext(ctx)
		if _, isWanted := m.wanted[item]; !isWanted {
			return fmt.Errorf("Get = %q, %w; want one of %v", item, err, slices.Collect(maps.Keys(m.wanted)))
		}
		delete(m.wanted, item)
		m.done(item)
	}

	for item := range m.ended {
		m.queue.Forget(item)
	}
	time.Sleep(time.Minute)
	if items, _ := m.queue.Remembered(); items > 0 || m.queue.Stats().Failing != 0 {
		return fmt.Errorf("%d items are left at rest: %+v", items, m.queue.Stats())
	}
	return nil
}

func TestQueue_losesNoItemWithAnyOptions(t *testing.T) {
	forSeeds(t, 300, func(random *rand.Rand) error {
		o := controllerOptions(namespaceOf)
		o.Backoff.Max = 2 * time.Second
		o.Pace.Burst = random.IntN(3)
		o.Debounce = time.Duration(random.IntN(2)) * 100 * time.Millisecond
		if random.IntN(2) == 0 {
			o.RetryLimit = rate.NewLimiter(1, 2)
		}

		m := &windowModel{
			options:    o,
			queue:      workqueue.New(o),
			wanted:     map[string]window{},
			processing: map[string]bool{},
			ended:      map[string]time.Time{},
		}
		defer m.queue.ShutDown()

		for range 300 {
			if err := cmp.Or(m.step(random), m.check()); err != nil {
				return fmt.Errorf("%w\n%+v\n%s", err, o, strings.Join(m.trace, "\n"))
			}
		}
		return m.finish()
	})
}

// load simulates workers, and adds up the time that each lane has used. Its
// items are named "lane/serial/duration".
type load struct {
	queue  *workqueue.Queue[string]
	serial int
	// running holds the time at which each current run will end.
	running map[string]time.Time
	used    map[string]time.Duration
}

func newLoad() *load {
	return &load{
		queue:   workqueue.New(controllerOptions(namespaceOf)),
		running: map[string]time.Time{},
		used:    map[string]time.Duration{},
	}
}

func (l *load) add(lane string, class workqueue.Class, takes time.Duration) string {
	l.serial++
	item := fmt.Sprintf("%s/%d/%v", lane, l.serial, takes)
	l.queue.AddWith(item, workqueue.AddOptions{Class: class})
	return item
}

// next gives an item to each free worker, waits for the first run to end, and
// returns its item.
func (l *load) next(workers int) string {
	for len(l.running) < workers && l.queue.Len() > 0 {
		item, _ := l.queue.Get()
		takes := duration(item[strings.LastIndex(item, "/")+1:])
		l.running[item] = time.Now().Add(takes)
		l.used[namespaceOf(item)] += takes
	}

	item := slices.MinFunc(slices.Sorted(maps.Keys(l.running)), func(a, b string) int {
		return l.running[a].Compare(l.running[b])
	})
	time.Sleep(time.Until(l.running[item]))
	delete(l.running, item)
	l.queue.Done(item)
	return item
}

// Each finished item is replaced by a new one, so the workers never catch up.
// With some seeds, every new item has a lane of its own.
func TestQueue_starvesNoItem(t *testing.T) {
	const (
		backlog = 20
		longest = 4 * time.Second

		// At worst an item is the last of the six in the slow lane. Its class
		// gets a quarter of the time, which up to backlog lanes share.
		limit = 4 * backlog * 6 * longest
	)
	forSeeds(t, 20, func(random *rand.Rand) error {
		l := newLoad()
		defer l.queue.ShutDown()
		workers := 1 + random.IntN(4)
		newLanes := random.IntN(2) == 0

		waiting := map[string]time.Time{}
		for range 3 {
			for _, class := range []workqueue.Class{workqueue.Routine, workqueue.Change} {
				waiting[l.add("slow", class, longest)] = time.Now()
			}
		}

		for start := time.Now(); time.Since(start) < 2*limit; {
			for len(waiting) < backlog {
				lane := fmt.Sprint(random.IntN(3))
				if newLanes {
					lane = fmt.Sprint("new", l.serial)
				}
				// One item in ten is Routine (-1), and the others are changes (0).
				class := workqueue.Class(-random.IntN(10) / 9)
				waiting[l.add(lane, class, longest/time.Duration(1+random.IntN(4)))] = time.Now()
			}

			delete(waiting, l.next(workers))
			for item, since := range waiting {
				if time.Since(since) > limit {
					return fmt.Errorf("%s has waited for %v", item, time.Since(since))
				}
			}
		}

		if _, lanes := l.queue.Remembered(); lanes > 10*backlog {
			return fmt.Errorf("the queue keeps %d lanes for %d items", lanes, backlog)
		}
		return nil
	})
}

// Routine work gets a quarter of the time, and three lanes of changes share the
// rest. So each lane gets a quarter, however long its runs take.
func TestQueue_sharesWorkerTime(t *testing.T) {
	forSeeds(t, 10, func(random *rand.Rand) error {
		l := newLoad()
		defer l.queue.ShutDown()
		workers := 1 + random.IntN(10)
		classes := map[string]workqueue.Class{
			"a": workqueue.Change,
			"b": workqueue.Change,
			"c": workqueue.Change,
			"r": workqueue.Routine,
		}
		typical := map[string]time.Duration{}
		add := func(lane string) {
			l.add(lane, classes[lane], typical[lane]/2+time.Duration(random.Int64N(int64(typical[lane]))))
		}

		// Each lane has more items than there are workers, so it is never empty.
		for _, lane := range slices.Sorted(maps.Keys(classes)) {
			typical[lane] = []time.Duration{
				500 * time.Millisecond, 3 * time.Second, 20 * time.Second,
			}[random.IntN(3)]
			for range 2 * workers {
				add(lane)
			}
		}

		total := 2 * time.Hour
		for start := time.Now(); time.Since(start) < total/time.Duration(workers); {
			add(namespaceOf(l.next(workers)))
		}

		for lane, used := range l.used {
			if share := float64(used) / float64(total); share < 0.22 || share > 0.28 {
				return fmt.Errorf("%d workers, runs of %v: lane %s has %.2f of the time; want a quarter",
					workers, typical, lane, share)
			}
		}
		return nil
	})
}

func TestQueue_runsAQuickLaneNextBesideManySlowOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoad()
		defer l.queue.ShutDown()
		for i := range 1000 {
			l.add(fmt.Sprint("slow", i%100), workqueue.Change, 10*time.Second)
		}

		// The queue cannot know that a lane is slow until it has had a run.
		for range 100 {
			l.next(1)
		}

		for range 5 {
			for range 130 {
				l.next(1)
			}
			if item, got := l.add("quick", workqueue.Change, time.Millisecond), l.next(1); got != item {
				t.Fatalf("%s ran before %s", got, item)
			}
		}
	})
}

func TestQueue_runsAChangeNextAfterASlowOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoad()
		defer l.queue.ShutDown()
		for range 10_000 {
			l.add("list", workqueue.Routine, 100*time.Millisecond)
		}

		for range 10 {
			for _, item := range []string{
				l.add("slow", workqueue.Change, 8*time.Second),
				l.add("quick", workqueue.Change, time.Millisecond),
			} {
				if got := l.next(1); namespaceOf(got) == "list" {
					t.Fatalf("%s ran before %s", got, item)
				}
			}

			// Routine work catches up with its share before the next round.
			for range 50 {
				l.next(1)
			}
		}
	})
}

func TestJitter_lengthensOnlyTheBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Jitter adds up to 10 %, but no more than a minute.
		for delay, most := range map[time.Duration]time.Duration{
			time.Second: 1100 * time.Millisecond,
			time.Hour:   61 * time.Minute,
		} {
			q := workqueue.New(workqueue.Options[int]{
				Jitter:  true,
				Backoff: workqueue.Backoff{Base: delay, Max: delay},
			})
			for item := range 1000 {
				q.AddAfter(item, delay)
				q.AddRateLimited(-1 - item)
			}

			var pauses []time.Duration
			for _, e := range q.Snapshot().Delayed {
				if e.Failures > 0 {
					pauses = append(pauses, time.Until(e.Due))
				} else if time.Until(e.Due) != delay {
					t.Fatalf("a delay of %v takes %v", delay, time.Until(e.Due))
				}
			}

			// The snapshot is sorted by due time. The pauses must span at least
			// half of the allowed range.
			first, last := pauses[0], pauses[len(pauses)-1]
			if first < delay || last > most || last-first < (most-delay)/2 {
				t.Errorf("a pause of %v takes %v to %v; want all of %v to %v",
					delay, first, last, delay, most)
			}
			q.ShutDown()
		}
	})
}

func TestSpread_givesEachItemItsOwnPhase(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(controllerOptions[int](nil))
		defer q.ShutDown()

		var rounds [2]map[int]time.Duration
		for i := range rounds {
			rounds[i] = map[int]time.Duration{}
			start := time.Now()
			for item := range 1000 {
				q.AddWith(item, workqueue.AddOptions{Spread: time.Minute})
			}

			perSecond := map[time.Duration]int{}
			for range 1000 {
				item, _ := q.Get()
				rounds[i][item] = time.Since(start)
				perSecond[time.Since(start)/time.Second]++
				q.Done(item)
			}

			// An even spread would be about 17 items a second.
			if busiest := slices.Max(slices.Collect(maps.Values(perSecond))); busiest > 60 ||
				time.Since(start) > time.Minute {
				t.Errorf("%d items in one second, and the last one after %v", busiest, time.Since(start))
			}
		}

		if !maps.Equal(rounds[0], rounds[1]) {
			t.Error("the phases have changed")
		}
	})
}

func TestDebounce_delaysAChangeTenTimesAtMost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := workqueue.New(workqueue.Options[string]{Debounce: time.Second})
		defer q.ShutDown()

		start := time.Now()
		for q.Len() == 0 && time.Since(start) < time.Minute {
			q.Add("a")
			time.Sleep(500 * time.Millisecond)
		}
		if took := time.Since(start); took != 10*time.Second {
			t.Errorf("the item was queued after %v; want 10 s", took)
		}
	})
}

func TestRetryLimit_followsAChangedLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limit := rate.NewLimiter(rate.Every(24*time.Hour), 1)
		q := workqueue.New(workqueue.Options[int]{RetryLimit: limit})
		defer q.ShutDown()
		for item := range 100 {
			q.AddRateLimited(item)
		}

		// Only the limiter's initial token is available in the first hour.
		time.Sleep(time.Hour)
		before := q.Len()

		limit.SetLimit(10)
		time.Sleep(5 * time.Second)
		if after := q.Len(); before != 1 || after < 40 || after > 52 {
			t.Errorf("%d retries in an hour, and %d after 5 s with 10 a second", before, after)
		}
	})
}

func TestNew_panicsForALimitThatAllowsNoRetry(t *testing.T) {
	defer func() {
		if text := fmt.Sprint(recover()); !strings.Contains(text, "burst") {
			t.Errorf("recovered %s", text)
		}
	}()
	workqueue.New(workqueue.Options[int]{RetryLimit: rate.NewLimiter(10, 0)})
}

func TestQueue_runsThePollOfANewItemDuringTheFirstList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newLoad()
		defer l.queue.ShutDown()
		for range 10_000 {
			l.add("a", workqueue.Routine, 100*time.Millisecond)
		}

		item := l.add("a", workqueue.Change, 100*time.Millisecond)
		for range 3 {
			// In the first round this merges with the queued change. In the others
			// it acts as a RequeueAfter of the previous run.
			l.queue.AddAfter(item, 30*time.Second)
			start := time.Now()
			for l.next(1) != item {
			}
			if waited := time.Since(start); waited > 34*time.Second {
				t.Fatalf("a poll after 30 s has run after %v", waited)
			}
		}
	})
}
