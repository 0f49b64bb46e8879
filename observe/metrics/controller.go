package metrics

import (
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

type controller struct {
	name       string
	status     func() telemetry.Status
	reads      telemetry.ReadTracker // nil if it tracks none, or has stopped
	histograms histograms
	failures   failures

	mu   sync.Mutex
	adds uint64 // the highest result of countAdds
}

func (c *controller) collect(out func(prometheus.Metric), status *telemetry.Status) {
	name := c.name
	w, q := &status.Counts, &status.Queue
	send := func(m metric, value float64, labels ...string) { sendMetric(out, m, value, labels...) }

	send(reconciles, float64(w.Succeeded), name, "success")
	send(reconciles, float64(w.Requeued), name, "requeue_after")
	// The remaining runs are those that have returned workqueue.ErrAgain.
	send(reconciles, float64(w.Runs-w.Succeeded-w.Requeued-w.Failures), name, "requeue")
	send(reconciles, float64(w.Failures), name, "error")
	send(errorCount, float64(w.Failures), name)
	send(terminal, float64(w.Parked), name)
	send(panics, float64(w.Panics), name)
	send(timeouts, float64(w.Timeouts), name)
	send(workers, float64(status.Workers), name)
	send(active, float64(len(status.Running)), name)
	out(c.histograms.durations)

	c.collectQueued(out, status)
	send(adds, float64(c.countAdds(q)), name, name)
	send(retries, float64(q.Retries+w.Requeued), name, name)
	out(c.histograms.works)

	now, sum, most := time.Now(), 0.0, 0.0
	for _, started := range status.Running {
		running := now.Sub(started).Seconds()
		sum += running
		most = max(most, running)
	}
	send(unfinished, sum, name, name)
	send(longest, most, name, name)

	send(synced, boolToFloat(status.Synced || status.AwaitsElection), name)
	send(failing, float64(q.Failing), name)
	send(parked, float64(q.Parked), name)
	send(stuck, float64(status.Stuck), name)

	busy := 0.0
	if !status.AllBusySince.IsZero() {
		busy = now.Sub(status.AllBusySince).Seconds()
	}
	send(allBusy, busy, name)

	var lacking map[watch.Key]telemetry.Read
	if c.reads != nil {
		lacking = c.reads.MissingObjects()
	}
	send(failingFor, c.failures.longest(q).Seconds(), name)
	send(missing, float64(c.failures.countOthers(lacking)), name)

	// What is not measured has no series, because 0 would say that all is well.
	if !status.ForeignQueue {
		out(c.histograms.waits)
		send(waiting, float64(q.Waiting), name)
		send(looping, float64(status.Looping), name)
		send(fights, float64(len(status.Fights)), name)
	}
}

// The priorities that controller-runtime gives to changes, and to the objects
// of a first list or a resync.
const (
	changePriority  = "0"
	routinePriority = "-100"
)

// collectQueued reports as much about the queued keys as the queue tells.
func (c *controller) collectQueued(out func(prometheus.Metric), status *telemetry.Status) {
	q := &status.Queue
	if status.LengthOnly {
		sendMetric(out, depth, float64(q.Queued), c.name, c.name, "")
		return
	}

	changes, routine := float64(q.Queued-q.QueuedRoutine), float64(q.QueuedRoutine)
	sendMetric(out, depth, changes, c.name, c.name, changePriority)
	sendMetric(out, depth, routine, c.name, c.name, routinePriority)
	sendMetric(out, queued, changes, c.name, workqueue.Change.String())
	sendMetric(out, queued, routine, c.name, workqueue.Routine.String())

	waited := 0.0
	if !q.OldestQueued.IsZero() {
		waited = time.Since(q.OldestQueued).Seconds()
	}
	sendMetric(out, oldest, waited, c.name)
}

// countAdds counts a key when it is due, as controller-runtime does. The result
// never falls, although a key can leave the queue without a reconcile, because
// Prometheus would take that for a restart.
func (c *controller) countAdds(q *workqueue.Stats) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adds = max(c.adds, q.Delivered+uint64(q.Queued))
	return c.adds
}
