package metrics

import (
	"sync"
	"time"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// controller produces the series of one controller. The hooks of the Collector
// update its histograms and failures. All other values are read from the
// controller's status when Prometheus scrapes.
type controller struct {
	name       string // the value of the label "controller"
	status     func() telemetry.Status
	reads      telemetry.ReadTracker // nil if it tracks none, or has stopped
	histograms histograms
	failures   failures

	mu   sync.Mutex
	adds uint64 // the highest result of updateAdds
}

// collect passes all series of the controller to out.
func (c *controller) collect(out sink, status *telemetry.Status) {
	c.collectReconciles(out, &status.Counts)
	c.collectWorkers(out, status)
	c.collectQueued(out, status)
	c.collectThroughput(out, status)
	c.collectHealth(out, status)

	// These are not measured if another library, such as controller-runtime, runs
	// the queue. They then have no series, because 0 would say that all is well.
	if !status.ForeignQueue {
		out(c.histograms.queueDuration)
		out.send(waitingKeys, float64(status.Queue.Waiting), c.name)
		out.send(loopingKeys, float64(status.Looping), c.name)
		out.send(fights, float64(len(status.Fights)), c.name)
	}
}

// collectReconciles reports the reconciles that have ended.
func (c *controller) collectReconciles(out sink, counts *workqueue.Counts) {
	// workqueue.ErrAgain corresponds to controller-runtime's result "requeue".
	// Counts has no field for it, so it is what remains of the total.
	again := counts.Runs - counts.Succeeded - counts.Requeued - counts.Failures
	out.send(reconciles, float64(counts.Succeeded), c.name, "success")
	out.send(reconciles, float64(counts.Requeued), c.name, "requeue_after")
	out.send(reconciles, float64(again), c.name, "requeue")
	out.send(reconciles, float64(counts.Failures), c.name, "error")

	out.send(errorCount, float64(counts.Failures), c.name)
	out.send(terminalErrors, float64(counts.Parked), c.name)
	out.send(panics, float64(counts.Panics), c.name)
	out.send(timeouts, float64(counts.Timeouts), c.name)
	out(c.histograms.reconcileTime)
}

// collectWorkers reports the reconciles in progress.
func (c *controller) collectWorkers(out sink, status *telemetry.Status) {
	out.send(workers, float64(status.Workers), c.name)
	out.send(activeWorkers, float64(len(status.Running)), c.name)
	out.send(stuck, float64(status.Stuck), c.name)
	out.send(allBusy, secondsSince(status.AllBusySince), c.name)

	now := time.Now()
	var sum, most float64
	for _, started := range status.Running {
		running := now.Sub(started).Seconds()
		sum += running
		most = max(most, running)
	}
	out.send(unfinishedWork, sum, c.name, c.name)
	out.send(longestRunning, most, c.name, c.name)
}

// collectThroughput reports the keys that have passed through the queue.
func (c *controller) collectThroughput(out sink, status *telemetry.Status) {
	out.send(adds, float64(c.updateAdds(&status.Queue)), c.name, c.name)

	// controller-runtime counts a RequeueAfter as a retry too.
	out.send(retries, float64(status.Queue.Retries+status.Counts.Requeued), c.name, c.name)
	out(c.histograms.workDuration)
}

// collectHealth reports whether the controller has synced, the keys that fail,
// and the keys whose reconcile has read an object that does not exist.
func (c *controller) collectHealth(out sink, status *telemetry.Status) {
	// A controller that waits for another library's election has not started, and
	// must not look like one whose first list hangs.
	out.send(synced, boolToFloat(status.Synced || status.AwaitsElection), c.name)
	out.send(failingKeys, float64(status.Queue.Failing), c.name)
	out.send(parkedKeys, float64(status.Queue.Parked), c.name)

	var lacking map[watch.Key]telemetry.Read
	if c.reads != nil {
		lacking = c.reads.MissingObjects()
	}

	// Forget the dropped keys first, because neither of the next two metrics may
	// take them for failing.
	c.failures.forgetDropped(&status.Queue)
	out.send(oldestFailing, c.failures.longest().Seconds(), c.name)
	out.send(missingObjectKeys, float64(c.failures.countNotFailing(lacking)), c.name)
}

// The priorities that controller-runtime gives to changes, and to the objects
// of a first list or a resync.
const (
	changePriority  = "0"
	routinePriority = "-100"
)

// collectQueued reports as much about the queued keys as the queue tells.
func (c *controller) collectQueued(out sink, status *telemetry.Status) {
	q := &status.Queue
	if status.LengthOnly {
		// The priorities are not known, so their label stays empty.
		out.send(depth, float64(q.Queued), c.name, c.name, "")
		return
	}

	changes := float64(q.Queued - q.QueuedRoutine)
	routine := float64(q.QueuedRoutine)
	out.send(depth, changes, c.name, c.name, changePriority)
	out.send(depth, routine, c.name, c.name, routinePriority)
	out.send(queuedKeys, changes, c.name, workqueue.Change.String())
	out.send(queuedKeys, routine, c.name, workqueue.Routine.String())
	out.send(oldestQueued, secondsSince(q.OldestQueued), c.name)
}

// updateAdds updates and returns the value of workqueue_adds_total. As in
// controller-runtime, a delayed key counts only once it is due, so the total is
// that of the keys that were handed to a worker or are queued now.
//
// That sum falls if a key leaves the queue without a reconcile. Prometheus
// would take a falling counter for a restart, so the highest value is kept.
func (c *controller) updateAdds(q *workqueue.Stats) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.adds = max(c.adds, q.Delivered+uint64(q.Queued))
	return c.adds
}

// secondsSince returns the seconds since t, or 0 if t is zero.
func secondsSince(t time.Time) float64 {
	if t.IsZero() {
		return 0
	}
	return time.Since(t).Seconds()
}
