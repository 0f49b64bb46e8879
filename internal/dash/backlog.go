package dash

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
)

// This file judges whether a controller keeps up with its queue. A long queue
// alone does not tell, because it may be draining after a start. So the
// judgment rests on how long the oldest key has waited, on the periodic samples
// of the queue's depth (see sample.go), and on the runs (reconciles) in
// progress.

// Values of dashapi.Controller.State. The others are notStarted, waiting, and
// those in replicas.go for a process that is not the leader.
const (
	idle       = "idle"        // no key waits or runs, and runs are rare
	working    = "working"     // it is busy, but its queue reveals no waits
	keepingUp  = "keeping-up"  // no key has waited longer than usualWait
	backlog    = "backlog"     // keys wait longer, without a clear trend
	catchingUp = "catching-up" // the backlog shrinks
	behind     = "behind"      // the backlog grows
	allBusy    = "all-busy"    // all workers are busy, and none has finished lately
	allStuck   = "all-stuck"   // the reconciles of all workers seem to hang
	stopping   = "stopping"    // it has been asked to stop, and has not finished
	stopped    = "stopped"     // the controller has stopped
)

const (
	// usualWait is how long a key may wait in the queue of a controller that
	// still counts as keeping up.
	usualWait = 10 * time.Second
	// longWait is how long a key must have waited before its controller can count
	// as behind, and how long a reconcile must have run to count as slow. It is
	// also the time over which trendOf normally judges a backlog.
	longWait = 30 * time.Second
	// trendWindow is the longest time over which a backlog is judged.
	trendWindow = 5 * time.Minute
	// trendRuns is the number of reconciles that give a usable rate.
	trendRuns = 10
)

// trend says how a backlog develops.
type trend struct {
	// state is working, keepingUp, backlog, catchingUp or behind.
	state string
	// rates holds the rates that led to the state. It is set only for catchingUp
	// and behind.
	rates dashapi.Rates
	// left is the expected time until the queue is empty. It is set only for
	// catchingUp.
	left time.Duration
}

// trendOf judges the queue of a busy controller by the last half minute, or by
// a longer time if few reconciles have ended. A change in depth counts only if
// it is at least a tenth of the number of reconciles, because less may be
// chance.
//
// Suppose that the depth peaked at 500 keys 30 seconds ago, and that 200
// reconciles have ended since. With 400 keys left, the controller is catching
// up, and needs two more minutes. With 490 keys left, it is not.
//
// The controller is behind if the backlog has grown in the second half of the
// oldest key's wait. Some reconciles must have ended during that wait, or their
// rate is not known. A level backlog is neither catching up nor behind. It is
// usual in a rollout, where each write queues its key again.
func trendOf(samples []sample, c *dashapi.Controller, now time.Time) trend {
	// Another library's queue may not reveal how long its keys have waited.
	if c.LengthOnly {
		return trend{state: stateByLength(samples, c)}
	}

	waited := now.Sub(c.OldestQueued)
	if c.OldestQueued.IsZero() || waited <= usualWait {
		return trend{state: keepingUp}
	}

	peak, first, middle := referenceSamples(samples, c, now)
	ratesSince := func(s *sample) dashapi.Rates {
		return ratesBetween(s.counts, c.Counts, now.Sub(s.time))
	}
	exceedsChance := func(keys int, since *sample) bool {
		return keys > 0 && uint64(keys)*10 >= c.Counts.Runs-since.counts.Runs
	}

	if peak != nil {
		if shrunk := peak.depth - c.Keys.Queued; exceedsChance(shrunk, peak) {
			perKey := now.Sub(peak.time) / time.Duration(shrunk)
			left := perKey * time.Duration(c.Keys.Queued)
			return trend{state: catchingUp, rates: ratesSince(peak), left: left}
		}
	}

	isGrowing := middle != nil && exceedsChance(c.Keys.Queued-middle.depth, middle)
	if isGrowing && waited > longWait && c.Counts.Runs > first.counts.Runs {
		return trend{state: behind, rates: ratesSince(first)}
	}
	return trend{state: backlog}
}

// referenceSamples returns the samples with which trendOf compares the present.
// It looks back until the span covers longWait and trendRuns reconciles, but no
// further than trendWindow. Within that span:
//
//   - peak is the sample with the deepest queue.
//   - first is the earliest sample since the oldest key was queued.
//   - middle is the earliest sample in the second half of that key's wait.
//
// Each may be nil, but first is set whenever middle is.
func referenceSamples(
	samples []sample, c *dashapi.Controller, now time.Time,
) (peak, first, middle *sample) {
	waited := now.Sub(c.OldestQueued)
	for i := range slices.Backward(samples) {
		s := &samples[i]
		age := now.Sub(s.time)

		// A very recent sample is too close to the present to give a rate.
		if age < sampleInterval/2 || age > trendWindow {
			continue
		}
		if peak == nil || s.depth >= peak.depth {
			peak = s
		}
		if !s.time.Before(c.OldestQueued) {
			first = s
		}
		if age <= waited/2 {
			middle = s
		}

		// Let the span start at a sample that was taken shortly after a reconcile
		// ended. If it started shortly before, that reconcile would be counted
		// without the time that it took, and slow reconciles would seem too fast.
		followsRun := i > 0 && samples[i-1].counts.Runs < s.counts.Runs
		isLongEnough := age >= longWait && c.Counts.Runs-s.counts.Runs >= trendRuns
		if followsRun && isLongEnough {
			break
		}
	}
	return peak, first, middle
}

// stateByLength judges a queue that reveals only its length, and returns
// backlog or working. It never returns keepingUp, because even in a short queue
// one key may have waited for very long.
func stateByLength(samples []sample, c *dashapi.Controller) string {
	// The length includes a running key that has been added again. That one
	// waits for its own reconcile, and more workers would not help it.
	hasFreeWorker := c.Keys.Running < c.Workers
	if hasFreeWorker && c.Keys.Queued <= c.Keys.Running {
		return working
	}

	// A queue that is not empty now may be drained in a moment. Call it a backlog
	// only if it was not empty in the last two samples either.
	n := len(samples)
	hasLasted := n >= 2 && samples[n-1].depth > 0 && samples[n-2].depth > 0
	if hasLasted && c.Keys.Queued > 0 {
		return backlog
	}
	return working
}

// ratesBetween returns the growth per second between two sets of totals.
func ratesBetween(before, after dashapi.ControllerCounts, elapsed time.Duration) dashapi.Rates {
	return dashapi.Rates{
		Queued:   rate(after.Queued, before.Queued, elapsed),
		Runs:     rate(after.Runs, before.Runs, elapsed),
		Failures: rate(after.Failures, before.Failures, elapsed),
	}
}

// workState returns the state of a controller that has started and is allowed
// to work. The cases are in the order of their importance, and the trend of the
// queue applies if none of them does.
func workState(snap *controllerSnapshot, c *dashapi.Controller, t trend) string {
	isAllBusy := !c.AllBusySince.IsZero()
	switch {
	case snap.stuck > 0 && snap.stuck == c.Workers:
		return allStuck
	case isAllBusy && t.state != behind:
		return allBusy
	case c.Keys.Waiting > c.Keys.Running+c.Keys.Queued:
		// Waiting keys are not in the queue, so it would look idle or quick.
		return waiting
	case c.Keys.Running+c.Keys.Queued == 0 && c.PerSecond.Runs < 1:
		// Without the rate, quick reconciles would look idle at most moments.
		return idle
	}
	return t.state
}

// workFindings returns the problems and the notices about the workers and the
// queue of a controller. c.State must be set already.
func (r *recorder) workFindings(
	c *dashapi.Controller, now time.Time,
) (problems, notices []dashapi.Attention) {
	if a, found := r.workerFinding(c, now); found {
		// A backlog follows from stuck workers, so it is not reported too.
		if a.Code == allStuck {
			return []dashapi.Attention{a}, nil
		}
		notices = append(notices, a)
	}
	problems = r.stuckKeys()

	// c.State already says how the queue develops. The trend adds the figures.
	t := trendOf(r.samples.all(), c, now)
	a := dashapi.Attention{
		Code:        c.State,
		Controllers: []string{c.Name},
		Since:       c.OldestQueued,
		Keys:        c.Keys.Queued,
	}
	switch c.State {
	case behind:
		a.PerSecond = &t.rates
		problems = append(problems, a)
	case catchingUp:
		a.PerSecond = &t.rates
		a.Left = t.left.Seconds()
		notices = append(notices, a)
	case backlog:
		notices = append(notices, a)
	}
	return problems, notices
}

// workerFinding returns an entry if all workers are stuck or busy, or else if
// the oldest reconcile is slow. A reconcile that is stuck does not count as
// slow, because stuckKeys reports it. The result is false if there is nothing
// to report.
func (r *recorder) workerFinding(c *dashapi.Controller, now time.Time) (dashapi.Attention, bool) {
	keys := r.snapshot().runningKeys()
	if len(keys) == 0 {
		return dashapi.Attention{}, false
	}
	oldest := keys[0]
	newest := keys[len(keys)-1]

	switch {
	case c.State == allStuck || !c.AllBusySince.IsZero():
		// No worker has become free since the newest reconcile started.
		a := dashapi.Attention{
			Code:        allBusy,
			Controllers: []string{c.Name},
			Since:       newest.Since,
			Keys:        len(keys),
		}
		if c.State == allStuck {
			a.Code = allStuck
		}
		for _, k := range keys[:min(len(keys), maxNamed)] {
			a.Running = append(a.Running, r.keyID(k.name))
		}
		return a, true
	case !oldest.Stuck && now.Sub(oldest.Since) >= longWait:
		return dashapi.Attention{Code: "slow", Key: r.keyID(oldest.name), Since: oldest.Since}, true
	}
	return dashapi.Attention{}, false
}

// runningKeys returns the keys that are being reconciled, the oldest first.
func (s *controllerSnapshot) runningKeys() (keys []*keyEntry) {
	for _, k := range s.notable {
		if k.State == running {
			keys = append(keys, k)
		}
	}
	return keys
}
