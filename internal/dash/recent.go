package dash

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// This file contains two counters for the events of the last minute: recentSums
// for the load by namespace or writer, and recentCount for the runs of one key.
// Both divide the minute into periods, and drop a period as a whole.

const (
	recentWindow = time.Minute
	// keptNames bounds the names in a period. When there are twice as many,
	// only the keptNames largest amounts stay.
	keptNames = 100
)

// sums are amounts by name.
type sums struct {
	byName map[string]float64
	others float64 // of names that were dropped
}

// largestFirst returns the names in descending order of their amounts.
func (s *sums) largestFirst() []string {
	return slices.SortedFunc(maps.Keys(s.byName), func(a, b string) int {
		return cmp.Or(cmp.Compare(s.byName[b], s.byName[a]), cmp.Compare(a, b))
	})
}

// keepLargest moves all but the n largest amounts to others.
func (s *sums) keepLargest(n int) {
	names := s.largestFirst()
	for _, name := range names[min(n, len(names)):] {
		s.others += s.byName[name]
		delete(s.byName, name)
	}
}

// recentSums holds the sums of the last 50 to 60 seconds. Its memory is bounded:
// among many names, the small amounts count as others. The zero value is ready
// to use. It is safe for concurrent use.
type recentSums struct {
	mu      sync.Mutex
	periods []period // the oldest first
}

// period holds the sums of one sampleInterval.
type period struct {
	start time.Time
	sums
}

// add adds an amount to the sum of a name.
func (r *recentSums) add(now time.Time, name string, amount float64) {
	r.mu.Lock()
	defer r.mu.Unlock()

	if len(r.periods) == 0 || now.Sub(r.periods[len(r.periods)-1].start) >= sampleInterval {
		r.dropOldPeriods(now)
		empty := sums{byName: map[string]float64{}}
		r.periods = append(r.periods, period{start: now, sums: empty})
	}

	p := &r.periods[len(r.periods)-1]
	p.byName[name] += amount
	if len(p.byName) >= 2*keptNames {
		p.keepLargest(keptNames)
	}
}

// dropOldPeriods drops the periods that began at least recentWindow ago. The
// caller holds mu.
func (r *recentSums) dropOldPeriods(now time.Time) {
	r.periods = slices.DeleteFunc(r.periods, func(p period) bool {
		return now.Sub(p.start) >= recentWindow
	})
}

// total returns the sums over all recent periods. The caller may modify them.
func (r *recentSums) total(now time.Time) sums {
	r.mu.Lock()
	defer r.mu.Unlock()

	r.dropOldPeriods(now)
	total := sums{byName: map[string]float64{}}
	for _, p := range r.periods {
		total.others += p.others
		for name, amount := range p.byName {
			total.byName[name] += amount
		}
	}
	return total
}

// recentCount counts the events of the last 55 to 60 seconds. Unlike recentSums,
// it is small enough for each key to have one.
type recentCount struct {
	newest  time.Time                         // the start of periods[0]
	periods [recentWindow / countPeriod]int32 // the newest first
}

// countPeriod is the length of a period of a recentCount.
const countPeriod = 5 * time.Second

// add counts one event, after shifting out the periods that have expired.
func (c *recentCount) add(now time.Time) {
	if passed := c.periodsUntil(now); passed > 0 {
		copy(c.periods[passed:], c.periods[:])
		clear(c.periods[:passed])
		c.newest = now.Truncate(countPeriod)
	}
	c.periods[0]++
}

// total returns the number of events in the periods that have not expired.
func (c *recentCount) total(now time.Time) (sum int) {
	for _, n := range c.periods[:len(c.periods)-c.periodsUntil(now)] {
		sum += int(n)
	}
	return sum
}

// periodsUntil returns how many periods have passed since c.newest, up to
// len(c.periods).
func (c *recentCount) periodsUntil(now time.Time) int {
	return int(min(max(now.Sub(c.newest), 0), recentWindow) / countPeriod)
}
