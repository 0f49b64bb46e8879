package dash

import (
	"context"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"

	"github.com/gocampus/hark/internal/display/dashapi"
)

// Controllers and informers report only totals. The dashboard samples them at a
// fixed interval, and derives its rates and charts from the differences.

const (
	sampleInterval = 10 * time.Second
	maxSamples     = 60 // ten minutes
)

// sample holds the counts at one moment.
type sample struct {
	time   time.Time
	depth  int // queued keys
	counts dashapi.ControllerCounts
	events map[string]uint64 // by informerID
}

// samples holds the last samples, the oldest first. It is safe for concurrent
// use.
type samples struct {
	mu   sync.Mutex
	list []sample
}

func (s *samples) add(next sample) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.list = append(s.list, next)
	// One extra sample is the baseline for the rate of the oldest interval.
	if len(s.list) > maxSamples+1 {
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

// takeSamples takes samples until ctx ends, and sweeps the histories of deleted
// objects along the way. Then it marks the controller as stopped.
func (r *recorder) takeSamples(ctx context.Context) {
	lastSweep := time.Now()
	wait.NonSlidingUntil(func() {
		r.samples.add(r.takeSample())
		if time.Since(lastSweep) >= sweepInterval {
			lastSweep = time.Now()
			r.forgetDeleted(lastSweep)
		}
	}, sampleInterval, ctx.Done())

	r.mu.Lock()
	defer r.mu.Unlock()
	r.stopped = true
}

func (r *recorder) takeSample() sample {
	s := sample{time: time.Now(), events: map[string]uint64{}}
	// The queue may hold keys of other kinds too, so the depth comes from the
	// snapshot. That visits all keys, so skip it if the queue is empty.
	if r.controller.Status().Queue.Queued > 0 {
		s.depth = r.snapshot().status.Keys.Queued
	}

	s.counts = r.totals(s.depth)
	for _, i := range r.informers() {
		s.events[informerID(&i)] = i.Counts.Events
	}
	return s
}

// totals returns the counts since the start. depth is the number of queued keys.
func (r *recorder) totals(depth int) dashapi.ControllerCounts {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := r.counts

	// No hook reports that a key is queued. So count those that have started and
	// those that still wait.
	counts.Queued = r.started + uint64(depth)
	return counts
}

// rate returns the growth of a count per second. It assumes that at least half
// a sampleInterval has elapsed, so that a few events in a few milliseconds do
// not result in a high rate.
func rate(now, before uint64, elapsed time.Duration) float64 {
	if now < before {
		// The total of queued keys falls if a key leaves without a counted run.
		return 0
	}
	return round(float64(now-before) / max(elapsed, sampleInterval/2).Seconds())
}

// round keeps two decimals.
func round(x float64) float64 { return float64(int64(x*100+0.5)) / 100 }

// rateBaseline returns the newest sample that is old enough to compute a rate,
// or else the oldest one. It returns false if there are no samples.
func rateBaseline(list []sample, now time.Time) (sample, bool) {
	for i := len(list) - 1; i >= 0; i-- {
		if now.Sub(list[i].time) >= sampleInterval/2 || i == 0 {
			return list[i], true
		}
	}
	return sample{}, false
}

// chartOf returns the samples as the page draws them.
func chartOf(list []sample) dashapi.History {
	h := dashapi.History{Step: int(sampleInterval.Seconds()), Depth: []int{}, Runs: []float64{}}
	for i := 1; i < len(list); i++ {
		from, to := list[i-1], list[i]
		h.Depth = append(h.Depth, to.depth)
		h.Runs = append(h.Runs, rate(to.counts.Runs, from.counts.Runs, to.time.Sub(from.time)))
	}
	return h
}
