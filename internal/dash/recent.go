package dash

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// This file contains two counters for the events of the last minute. recentSums
// adds up the load by namespace or by field manager, and recentCount counts the
// reconciles of one key. Neither stores single events. They divide the minute
// into periods, and drop the oldest period as a whole, so they cover slightly
// less than a minute.

const (
	// recentWindow is the longest time that the counters look back.
	recentWindow = time.Minute
	// keptNames bounds the memory of a period of recentSums. When a period has
	// twice this many names, it keeps those with the keptNames largest amounts.
	// Waiting for twice the number avoids a sort for each new name.
	keptNames = 100
)

// sums holds an amount for each name, such as seconds for each namespace.
type sums struct {
	byName map[string]float64
	others float64 // the total of the names that keepLargest has removed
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

// recentSums adds up amounts by name over the last 50 to 60 seconds. To bound
// its memory, it gives up the names of small amounts when there are many names,
// and adds those amounts to sums.others. The zero value is ready to use. It is
// safe for concurrent use.
type recentSums struct {
	mu      sync.Mutex
	periods []period // the oldest first
}

// period holds the amounts that were added within one sampleInterval from
// start. A period begins with its first amount, so idle times have no period.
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

// recentCount counts the events of the last 55 to 60 seconds. Unlike
// recentSums, it is small enough for each key to have one. The zero value is
// ready to use. It has no lock, and relies on that of the keyHistory that
// contains it.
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

// periodsUntil returns how many whole periods lie between c.newest and now, up
// to len(c.periods). It returns 0 if now is earlier, which happens because
// callers read the clock before they get the lock.
func (c *recentCount) periodsUntil(now time.Time) int {
	return int(min(max(now.Sub(c.newest), 0), recentWindow) / countPeriod)
}
