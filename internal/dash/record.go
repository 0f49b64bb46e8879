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

// The limits of a recorder. At each, the oldest entry is forgotten.
const (
	maxLastRuns = 10   // entries of recorder.last
	maxFailed   = 8000 // keys whose last run failed
	maxOthers   = 2000 // other keys

	// The objects in the causes of runs may take versionBytesPerKey for each
	// remembered key, within these bounds, of which each controller gets an equal
	// share. Those in dropped changes may take half as much again.
	versionBytesPerKey = 8 << 10
	minVersionBytes    = 2 << 20
	maxVersionBytes    = 16 << 20
)

// recorder remembers the last runs (reconciles) of one controller, by key. The
// controller's workers and event handlers fill it through the hooks that
// Dashboard.Attach returns, and HTTP requests read it.
type recorder struct {
	// These do not change.
	board           *Dashboard
	name            string // unique within board
	controller      telemetry.Controller
	attached        time.Time
	hasForeignQueue bool // see telemetry.Status.ForeignQueue

	// These have their own locks.
	snapshots snapshotCache
	samples   samples

	// These serve the search for unwatched children: see children.go.
	client atomic.Pointer[kube.Client] // of the controller's first informer, or nil
	// subscribing calls subscribeToWrites before the first run.
	subscribing sync.Once
	// subscriptions holds a cancel function for each subscription to writes. It
	// is written only within subscribing.Do.
	subscriptions []func()
	// hasHadUnwatched is set with the first unwatched child. Until then no
	// event and no deletion has to look for one.
	hasHadUnwatched atomic.Bool

	// mu guards the fields below, and the histories and causes in them.
	mu   sync.Mutex
	keys map[watch.Key]*keyHistory
	// Each of the keys is in one of these lists, the least recently used first.
	// There are two, so that many successes do not displace a failure.
	failed, others list.List
	last           []*finishedRun // the last runs of all keys, the newest last
	started        uint64         // counts.Runs plus the runs in progress
	counts         dashapi.ControllerCounts
	lastHandled    time.Time // when a run last handled a change successfully
	stopped        bool
	// Dropped changes have their own limit, so that many of them do not
	// displace the cause of a failure.
	runVersions, droppedVersions keptVersions
}

// runStarted is the Started hook.
func (r *recorder) runStarted(ctx context.Context, _ *telemetry.Reconcile) context.Context {
	// By now the controller has its informers, and no reconcile has written yet.
	r.subscribing.Do(r.subscribeToWrites)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started++
	return ctx
}

// runEnded is the Ended hook. It counts a reconcile, and adds it to the history
// of its key and to the overview.
func (r *recorder) runEnded(_ context.Context, ended *telemetry.Reconcile) {
	run := newFinishedRun(ended)
	_, panicked := errors.AsType[*workqueue.PanicError](ended.Err)

	// ErrAgain only asks for another try, so the totals leave it out.
	isFailure := run.failed && !errors.Is(ended.Err, workqueue.ErrAgain)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.updateWaitingSince(run.key, ended.Outcome, run.Ended)
	if !ended.IsCounted() {
		// runStarted has counted it before the outcome was known.
		r.started--
		return
	}

	r.counts.Runs++
	r.board.workerTime.add(run.Ended, run.key.Namespace, min(ended.Duration, recentWindow).Seconds())
	if isFailure {
		r.counts.Failures++
	}
	if panicked {
		r.counts.Panics++
	}

	history := r.touchHistory(run.key, run)
	r.forgetReconciledChanges(history, ended)
	r.recordCauses(history, run, ended)
	r.rememberRun(history, run)
}

// recordCauses adds the causes of a reconcile to its run, which is not in the
// history yet. The caller holds mu.
func (r *recorder) recordCauses(history *keyHistory, run *finishedRun, ended *telemetry.Reconcile) {
	for i, cause := range ended.Causes {
		isHandledChange := cause.IsChange() && !run.failed
		if isHandledChange && !r.hasForeignQueue {
			r.lastHandled = run.Ended
		}

		// An earlier run already shows a cause that was tried. The last one is
		// kept as a retry if this run would have no cause otherwise.
		isOnlyCause := i == len(ended.Causes)-1 && len(run.causes) == 0
		if cause.Tried && !isOnlyCause {
			continue
		}
		shown := history.newRunCause(cause, ended.Started.Add(-ended.Waited))

		// To a watch, an object that leaves the selection looks deleted.
		leftSelection := ended.Absence == telemetry.Unselected && cause.Old == ended.Last
		if leftSelection && shown.Event == "deleted" {
			shown.Event = run.Absence
		}

		// With another library's queue, a change is only known to have preceded
		// the run. It need not have triggered it.
		shown.Preceded = r.hasForeignQueue && shown.Kind != "" && !shown.Read

		if shown.Type == "manual" {
			history.manual = false
		}
		r.runVersions.add(shown, r.versionsLimit())
		run.causes = append(run.causes, shown)
	}
}

// rememberRun adds a run to the history of its key and to r.last. The caller
// holds mu.
func (r *recorder) rememberRun(history *keyHistory, run *finishedRun) {
	// The overview lists more runs than a key keeps, and still needs their causes.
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
// marks it as the most recently used. The key's last run, which may be nil,
// decides which list it belongs to. If that list is then too long, its oldest
// history is forgotten. The caller holds mu.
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
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.keys[k].lastRun()

	// Clone the key, because its strings may keep a cached object in memory.
	change(r.touchHistory(k.Clone(), last))
}

// copyHistory returns a copy of the history of a key, which may be empty. It can
// be read without mu, except for the causes, which it shares with the original:
// read those through causeDocument.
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
