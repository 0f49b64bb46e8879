package dash

import (
	"container/list"
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// The limits of a recorder. When one is exceeded, the entry that was updated
// least recently is forgotten.
const (
	maxLastRuns = 10   // entries of recorder.last
	maxFailed   = 8000 // histories of keys whose last run failed
	maxOthers   = 2000 // histories of all other keys
)

// recorder remembers the last runs (reconciles) of one controller, so that the
// dashboard can show why each key ran and with which result. The controller
// itself knows only the present state of its keys.
//
// The controller's workers and event handlers fill the recorder through the
// hooks that Dashboard.Attach returns, and HTTP requests read it. Both need mu,
// so slow work, such as decoding objects, is left to the requests and is done
// without the lock.
type recorder struct {
	// These do not change.
	board           *Dashboard
	name            string // unique within board
	controller      telemetry.Controller
	attached        time.Time
	hasForeignQueue bool // another library runs the queue and the workers
	isDryRun        bool // a run that succeeds has done no work

	// These have their own locks.
	snapshots snapshotCache
	samples   samples

	// The following fields are used to find unwatched children, which are objects
	// that the controller writes but its watches miss: see children.go.

	// client is the client of the first informer that has connected, or nil.
	client atomic.Pointer[kube.Client]
	// subscribing calls subscribeToWrites before the first run.
	subscribing sync.Once
	// subscriptions holds a cancel function for each subscription to writes. It
	// is written only within subscribing.Do.
	subscriptions []func()
	// hasHadUnwatched is set when the first unwatched child is found, and is
	// never cleared. Until then, events and deletions skip the search for a child
	// to forget.
	hasHadUnwatched atomic.Bool

	// mu guards the fields below, and the histories and causes in them.
	mu sync.Mutex
	// keys holds the history of each remembered key, under its keptKey.
	keys map[watch.Key]*keyHistory
	// Each key in keys is in exactly one of these lists: in failed if its last run
	// failed, and otherwise in others. The least recently updated key comes first.
	// There are two lists so that many successes do not displace a failure.
	failed, others list.List
	// last holds the last runs of all keys together, the newest last.
	last []*finishedRun
	// successes outlasts the histories.
	successes successes

	// counts holds the totals of the runs that have ended. Its field Queued stays
	// 0, because totals computes it on demand.
	counts dashapi.ControllerCounts
	// started is counts.Runs plus the number of runs in progress.
	started uint64
	// lastHandled is the end of the last successful run that a change has caused.
	// It stays zero in a dry run, and with a foreign queue, whose causes are not certain.
	lastHandled time.Time
	// stopped is set once the controller has stopped. Some of its runs may go on.
	stopped bool

	// runVersions limits the memory of the objects in the causes of runs.
	runVersions keptVersions
	// droppedVersions does the same for the changes that a filter has dropped. It
	// is separate so that many dropped changes do not displace the cause of a
	// failure.
	droppedVersions keptVersions
}

// runStarted is the Started hook. It counts a reconcile as started. The first
// call also starts the search for unwatched children.
func (r *recorder) runStarted(ctx context.Context, _ *telemetry.Reconcile) context.Context {
	// This is the right moment to subscribe, because the controller has its
	// informers by now, and no reconcile has written anything yet.
	r.subscribing.Do(r.subscribeToWrites)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started++
	return ctx
}

// runEnded is the Ended hook. It counts a reconcile, and adds it to the history
// of its key and to the overview. A reconcile that was skipped, or that has to
// wait for a cache, does not count as a run and is not remembered.
func (r *recorder) runEnded(_ context.Context, ended *telemetry.Reconcile) {
	run := newFinishedRun(ended)
	if r.isDryRun && run.hasSucceeded() {
		run.Outcome = dryRun
	}
	_, panicked := errors.AsType[*workqueue.PanicError](ended.Err)

	defer r.removeIfFinished()
	r.mu.Lock()
	defer r.mu.Unlock()

	r.updateWaitingSince(run.key, ended.Outcome, run.Ended)
	if !ended.IsCounted() {
		// Undo the count of runStarted, which could not know the outcome.
		r.started--
		return
	}

	// The load covers only recentWindow, so a longer run counts with that part.
	r.board.workerTime.add(run.Ended, run.key.Namespace, min(ended.Duration, recentWindow).Seconds())

	r.counts.Runs++
	if run.failed {
		r.counts.Failures++
	}
	if panicked {
		r.counts.Panics++
	}

	// A success without an object says nothing about the next object of that name.
	hadObject := ended.Object != nil || ended.Last != nil
	r.successes.record(ended.Item, run.hasSucceeded() && hadObject)

	history := r.touchHistory(run.key, run)
	r.forgetReconciledChanges(history, ended)
	r.recordCauses(history, run, ended)
	r.rememberRun(history, run)
}

// isStopping reports whether the controller is stopping, or has stopped. The caller
// must not hold mu.
func (r *recorder) isStopping() bool {
	r.mu.Lock()
	hasStopped := r.stopped
	r.mu.Unlock()
	return hasStopped || r.controller.Status().Stopping
}

// hasFinished reports whether the controller has stopped, and its last run has ended.
// The caller must not hold mu.
func (r *recorder) hasFinished() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stopped && r.started == r.counts.Runs
}

// removeIfFinished takes the controller off the dashboard once it has finished. The
// caller must not hold mu.
func (r *recorder) removeIfFinished() {
	if r.hasFinished() {
		r.board.removeController(r)
	}
}

// recordCauses adds the causes of a reconcile to its run, and updates
// r.lastHandled and history.requeued accordingly. The run must not be in the
// history yet, because a retry is described relative to the previous run. The
// caller holds mu.
func (r *recorder) recordCauses(history *keyHistory, run *finishedRun, ended *telemetry.Reconcile) {
	// Not every controller gives a cause for a requeue on the dashboard, so the first
	// run after it gets one here. It replaces those that name no change.
	isManual := !history.requeued.IsZero() && !ended.Started.Before(history.requeued)
	if isManual {
		run.causes = append(run.causes, &runCause{Type: manual, Time: history.requeued})
		history.requeued = time.Time{}
	}

	for i, cause := range ended.Causes {
		isHandledChange := cause.IsChange() && ended.Err == nil && !r.isDryRun
		if isHandledChange && !r.hasForeignQueue {
			r.lastHandled = run.Ended
		}

		// A cause is WasTried if an earlier, failed run had it too. That run already
		// shows it, so it is skipped here. But if all causes are WasTried, the last
		// one is kept, and is shown as "retry".
		isOnlyCause := i == len(ended.Causes)-1 && len(run.causes) == 0
		isRepeated := cause.WasTried && !isOnlyCause
		isManualRequeue := isManual && cause.Kind == nil
		if isRepeated || isManualRequeue {
			continue
		}
		shown := history.newRunCause(cause, ended.Started.Add(-ended.Waited))

		// A watch reports an object that no longer matches its selectors as
		// deleted. If the controller has found out that the object still exists,
		// show that instead.
		leftSelection := ended.Absence == telemetry.Unselected && cause.Old == ended.Last
		if leftSelection && shown.Event == "deleted" {
			shown.Event = run.Absence
		}

		// With another library's queue, a change is only known to have preceded
		// the run. It need not have triggered it.
		shown.Preceded = r.hasForeignQueue && shown.Kind != "" && !shown.Read

		r.runVersions.add(shown, r.versionsLimit())
		run.causes = append(run.causes, shown)
	}
}

// rememberRun adds a run to the history of its key and to r.last. The caller
// holds mu.
func (r *recorder) rememberRun(history *keyHistory, run *finishedRun) {
	// A key keeps maxRuns runs, which is fewer than the overview lists. So a run
	// that the key forgets may still be in r.last, and then still needs the
	// objects in its causes. runVersions releases those when it reaches its
	// limit.
	forgotten := history.add(run)
	if forgotten != nil && !slices.Contains(r.last, forgotten) {
		r.runVersions.release(forgotten.causes...)
	}

	r.last = append(r.last, run)
	if len(r.last) > maxLastRuns {
		r.last = slices.Delete(r.last, 0, 1)
	}
}

// updateWaitingSince updates keyHistory.waitingSince after a reconcile. The
// caller holds mu.
func (r *recorder) updateWaitingSince(k watch.Key, outcome workqueue.Outcome, ended time.Time) {
	history := r.keys[k]
	if outcome != workqueue.Waiting {
		if history != nil {
			history.waitingSince = time.Time{}
		}
		return
	}

	if history == nil {
		history = r.touchHistory(k, nil)
	}
	if history.waitingSince.IsZero() {
		history.waitingSince = ended
	}
}

// touchHistory returns the history of a key, creating it if necessary, and
// marks it as the most recently updated. last is the key's last run, or nil. It
// decides whether the key goes into r.failed or r.others. If that list is then
// too long, the history at its front is forgotten. The caller holds mu.
func (r *recorder) touchHistory(k watch.Key, last *finishedRun) *keyHistory {
	history := r.keys[k]
	if history == nil {
		history = &keyHistory{}
		r.keys[k] = history
	} else {
		history.list.Remove(history.element)
		history.goneSince = time.Time{}
	}

	limit := maxOthers
	history.list = &r.others
	if last != nil && last.failed {
		history.list = &r.failed
		limit = maxFailed
	}

	history.element = history.list.PushBack(k)
	if history.list.Len() > limit {
		r.forgetHistory(history.list.Front().Value.(watch.Key))
	}
	return history
}

// updateHistory changes the history of a key between its runs. It creates the
// history if necessary, and calls change with mu held.
func (r *recorder) updateHistory(k watch.Key, change func(*keyHistory)) {
	k = keptKey(k)

	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.keys[k].lastRun()
	change(r.touchHistory(k, last))
}

// copyHistory returns a copy of the history of a key, or an empty history if
// the key is not remembered. The copy can be read without mu. The exception is
// the causes of its runs and changes, which are shared with the original and
// must be read through causeDocument.
func (r *recorder) copyHistory(k watch.Key) *keyHistory {
	r.mu.Lock()
	defer r.mu.Unlock()

	var history keyHistory
	if known := r.keys[k]; known != nil {
		history = *known
		history.runs = slices.Clone(history.runs)
		history.unreconciled = slices.Clone(history.unreconciled)
		history.unwatched = slices.Clone(history.unwatched)
	}
	return &history
}
