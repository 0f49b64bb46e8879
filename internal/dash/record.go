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
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// The limits of a recorder. At each, the oldest entry is forgotten.
const (
	maxRuns   = 8    // of a key
	maxLast   = 10   // runs of all keys
	maxFailed = 8000 // keys whose last run has failed
	maxOthers = 2000 // other keys
	maxError  = 2000 // bytes of an error

	// The objects in the causes of runs may take versionsPerKey bytes for each
	// remembered key, within these bounds for all controllers together. Those
	// in dropped changes may take half as much again.
	versionsPerKey = 8 << 10
	minVersions    = 2 << 20
	maxVersions    = 16 << 20
)

// recorder remembers the last runs of a controller's keys.
type recorder struct {
	board      *Dashboard
	name       string
	controller telemetry.Controller
	attached   time.Time
	views      snapshotCache
	samples    samples

	hasForeignQueue bool

	client atomic.Pointer[kube.Client] // of the controller's first informer, or nil
	// subscribing calls subscribeToWrites before the first run.
	subscribing sync.Once
	// subscriptions holds the functions that cancel them. It is written only
	// within subscribing.Do.
	subscriptions []func()
	// hasHadUnwatched is set with the first unwatched child. Until then no
	// event and no deletion has to look for one.
	hasHadUnwatched atomic.Bool

	mu             sync.Mutex // guards the fields below, and all changes
	keys           map[watch.Key]*keyHistory
	failed, others list.List      // of keys, the least recently used first
	last           []*finishedRun // of all keys, the newest last
	started        uint64         // runs
	counts         dashapi.ControllerCounts
	handled        time.Time
	stopped        bool
	// Dropped changes have their own limit, so that many of them do not
	// displace the cause of a failure.
	runVersions, droppedVersions keptVersions
}

func (r *recorder) runStarted(ctx context.Context, _ *telemetry.Reconcile) context.Context {
	r.subscribing.Do(r.subscribeToWrites)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.started++
	return ctx
}

// runEnded is the Ended hook. It counts a reconcile, and adds it to the history
// of its key and to the overview.
func (r *recorder) runEnded(_ context.Context, ended *telemetry.Reconcile) {
	this := &finishedRun{
		key:    ended.Item.Clone(),
		failed: ended.Err != nil,
		next:   ended.Next,
		loop:   ended.Loop,
		Run: dashapi.Run{
			Try:      ended.Tries,
			Started:  ended.Started,
			Ended:    ended.Started.Add(ended.Duration),
			Waited:   ended.Waited.Seconds(),
			Duration: ended.Duration.Seconds(),
			Outcome:  ended.Outcome.String(),
		},
	}

	if redacted, ok := ended.Err.(*redact.Error); ok { //nolint:errorlint // an error around it has another text
		this.redacted = redacted
		this.rawError = truncate(redacted.Cause.Error())
	} else if this.failed {
		this.rawError = truncate(ended.Err.Error())
	}
	if ended.Absence != telemetry.Present {
		this.Absence = ended.Absence.String()
	}
	_, panicked := errors.AsType[*workqueue.PanicError](ended.Err)
	failure := this.failed && !errors.Is(ended.Err, workqueue.ErrAgain)

	r.mu.Lock()
	defer r.mu.Unlock()

	r.noteWait(this.key, ended.Outcome == workqueue.Waiting, this.Ended)
	if !ended.IsCounted() {
		// runStarted has counted it before the outcome was known.
		r.started--
		return
	}

	r.counts.Runs++
	r.board.workerTime.add(this.Ended,
		this.key.Namespace, min(ended.Duration, recentWindow).Seconds())
	if failure {
		r.counts.Failures++
	}
	if panicked {
		r.counts.Panics++
	}

	m := r.touchHistory(this.key, this.failed)
	r.forgetReconciledChanges(m, ended)
	for i, cause := range ended.Causes {
		isHandledChange := cause.IsChange() && !this.failed
		if isHandledChange && !r.hasForeignQueue {
			r.handled = this.Ended
		}

		// An earlier run already shows a cause that was tried. The last one is
		// kept as a retry if this run would have no cause otherwise.
		if cause.Tried && (i < len(ended.Causes)-1 || len(this.changes) > 0) {
			continue
		}

		c := m.newRunCause(cause, ended.Started.Add(-ended.Waited))
		if ended.Absence == telemetry.Unselected && cause.Old == ended.Last && c.Event == "deleted" {
			c.Event = this.Absence
		}
		c.Preceded = r.hasForeignQueue && c.Kind != "" && !c.Read
		m.manual = m.manual && c.Type != "manual"
		r.runVersions.add(c, r.versionsLimit())
		this.changes = append(this.changes, c)
	}

	// The overview lists more runs than a key keeps, and still needs their changes.
	if forgotten := m.add(this); forgotten != nil && !slices.Contains(r.last, forgotten) {
		r.runVersions.release(forgotten.changes...)
	}
	r.last = append(r.last, this)
	if len(r.last) > maxLast {
		r.last = slices.Delete(r.last, 0, 1)
	}
}

// noteWait updates keyHistory.waitingSince after a reconcile. The caller holds mu.
func (r *recorder) noteWait(k watch.Key, waits bool, ended time.Time) {
	m := r.keys[k]
	if m == nil && waits {
		const failed = false
		m = r.touchHistory(k, failed)
	}
	switch {
	case m == nil:
	case !waits:
		m.waitingSince = time.Time{}
	case m.waitingSince.IsZero():
		m.waitingSince = ended
	}
}

// touchHistory returns the history of a key, creating it if necessary, and
// marks it as the most recently used of its list. If the list is then too long,
// its oldest history is forgotten. The caller holds mu.
func (r *recorder) touchHistory(k watch.Key, failed bool) *keyHistory {
	m := r.keys[k]
	if m == nil {
		m = &keyHistory{}
		r.keys[k] = m
	} else {
		m.list.Remove(m.element)
		m.goneSince = time.Time{}
	}

	limit := maxOthers
	m.list = &r.others
	if failed {
		m.list = &r.failed
		limit = maxFailed
	}

	m.element = m.list.PushBack(k)
	if m.list.Len() > limit {
		r.forgetHistory(m.list.Front().Value.(watch.Key))
	}
	return m
}

// updateHistory changes the history of a key between its runs.
func (r *recorder) updateHistory(k watch.Key, change func(*keyHistory)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.keys[k].lastRun()
	change(r.touchHistory(k.Clone(), last != nil && last.failed))
}

// copyHistory returns a copy of the history of a key, which may be empty.
func (r *recorder) copyHistory(k watch.Key) *keyHistory {
	r.mu.Lock()
	defer r.mu.Unlock()

	var m keyHistory
	if known := r.keys[k]; known != nil {
		m = *known
		m.runs = slices.Clone(m.runs)
		m.unreconciled = slices.Clone(m.unreconciled)
		m.unwatched = slices.Clone(m.unwatched)
	}
	return &m
}
