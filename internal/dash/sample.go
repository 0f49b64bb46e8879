package dash

import (
	"context"
	"slices"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
)

// Controllers and informers report only totals. The dashboard samples them at a
// fixed interval, and derives its rates and charts from the differences.

const (
	sampleInterval = 10 * time.Second
	maxSamples     = 60 // ten minutes

	// A chart needs one extra sample as the baseline for the rate of its oldest interval.
	samplesForCharts = maxSamples + 1
	samplesForRates  = 2 // see rateBaseline
)

// sample holds the totals at one moment. A sample of an informerSet has only
// time and events.
type sample struct {
	time   time.Time
	depth  int // queued keys
	counts dashapi.ControllerCounts
	events map[telemetry.InformerKey]uint64 // the total of each informer
}

// samples holds the last samples, the oldest first. It is safe for concurrent
// use.
type samples struct {
	mu   sync.Mutex
	list []sample
}

// add appends a sample, and drops the oldest one if there are more than limit.
func (s *samples) add(next sample, limit int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, next)
	if len(s.list) > limit {
		s.list = s.list[1:]
	}
}

// all returns the samples without copying them. That is safe because add never
// overwrites an element.
func (s *samples) all() []sample {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.list[:len(s.list):len(s.list)]
}

// takeSamples takes a sample every sampleInterval until ctx ends, and then
// marks the controller as stopped. It also forgets deleted objects every
// sweepInterval, which saves that task a goroutine of its own.
func (r *recorder) takeSamples(ctx context.Context) {
	lastSweep := time.Now()
	wait.NonSlidingUntil(func() {
		r.samples.add(r.takeSample(), samplesForCharts)
		if time.Since(lastSweep) >= sweepInterval {
			lastSweep = time.Now()
			r.forgetDeleted(lastSweep)
			r.pruneSuccesses()
		}
	}, sampleInterval, ctx.Done())

	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
}

// takeSample returns the current totals of the controller and its informers.
func (r *recorder) takeSample() sample {
	status := r.controller.Status()
	s := sample{time: time.Now(), events: eventTotals(status)}

	// The queue may also hold keys that are not the controller's own objects, so
	// its length is not the depth that the page shows. The snapshot has that
	// depth. Taking one visits all keys, so skip it if the queue is empty.
	if status.Queue.Queued > 0 {
		s.depth = r.snapshot().status.Keys.Queued
	} else {
		// The last snapshot has the whole names and causes of the keys that were
		// queued then. It must not keep them in memory until the next backlog.
		r.dropOutdatedSnapshot()
	}

	s.counts = r.totals(s.depth)
	return s
}

// totals returns the counts since the start. depth is the number of queued keys.
func (r *recorder) totals(depth int) dashapi.ControllerCounts {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := r.counts

	// No hook reports that a key was queued. But a key that was queued has
	// normally either started to run or is still waiting, so add up those two.
	counts.Queued = r.started + uint64(depth)
	return counts
}

// rate returns the growth of a count per second. It assumes that at least half
// a sampleInterval has elapsed, so that a few events in a few milliseconds do
// not result in a high rate.
func rate(current, before uint64, elapsed time.Duration) float64 {
	if current < before {
		// The total of queued keys falls if a key leaves without a counted run.
		return 0
	}
	return round(float64(current-before) / max(elapsed, sampleInterval/2).Seconds())
}

// round rounds a non-negative number to two decimals.
func round(x float64) float64 { return float64(int64(x*100+0.5)) / 100 }

// rateBaseline returns the sample with which to compare the present to get a
// rate. That is the newest sample that is at least half a sampleInterval old,
// or else the oldest one. It returns false if there are no samples.
func rateBaseline(list []sample, now time.Time) (sample, bool) {
	for i, l := range slices.Backward(list) {
		if now.Sub(l.time) >= sampleInterval/2 || i == 0 {
			return l, true
		}
	}
	return sample{}, false
}

// chartOf returns the data of the page's charts: the depth of the queue and the
// reconciles per second, for each interval between two samples.
func chartOf(list []sample) dashapi.History {
	h := dashapi.History{Step: int(sampleInterval.Seconds()), Depth: []int{}, Runs: []float64{}}
	for i := 1; i < len(list); i++ {
		from, to := list[i-1], list[i]
		h.Depth = append(h.Depth, to.depth)
		h.Runs = append(h.Runs, rate(to.counts.Runs, from.counts.Runs, to.time.Sub(from.time)))
	}
	return h
}
