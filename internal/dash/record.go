package dash

import (
	"cmp"
	"container/list"
	"context"
	"errors"
	"math"
	"slices"
	"strings"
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

// keyHistory has the runs of a key.
type keyHistory struct {
	runs    []*finishedRun // the oldest first; the first of a series of failures is kept
	gap     int            // runs that were forgotten behind the first one
	recent  recentCount    // of runs
	dropped dashapi.Dropped
	manual  bool // the dashboard has requeued the key
	// list is recorder.failed or recorder.others, and element is the key's
	// place in it.
	list    *list.List
	element *list.Element
	// goneSince is when forgetDeleted first missed the object, or zero.
	goneSince time.Time
	// waitingSince is the end of the first of the last reconciles that all had
	// the outcome Waiting, or zero.
	waitingSince time.Time
	// reconciledVersion is the resourceVersion of the object in the last run,
	// or 0. unreconciled has the last dropped changes of the object that are
	// newer, the oldest first.
	reconciledVersion uint64
	unreconciled      []objectChange
	unwatched         []unwatchedChild // the oldest first
}

// finishedRun is a run that has ended. Its document has no Key, no Error and no
// Causes.
type finishedRun struct {
	dashapi.Run
	key     watch.Key
	failed  bool
	next    time.Duration
	loop    workqueue.Loop
	changes []*runCause
	// rawError may have values of Secrets if redacted is not nil. Only
	// errorText may be shown.
	rawError string
	redacted *redact.Error
}

// errorText returns the error as it may be shown. It may have to search the
// text for Secrets, so workers must neither call it nor wait for it.
func (r *finishedRun) errorText() string {
	if r.redacted != nil {
		return truncate(r.redacted.Error())
	}
	return r.rawError
}

// runCause is a cause of a run. causeDocument completes its document.
type runCause struct {
	dashapi.Cause
	received time.Time
	versions *telemetry.Cause // nil once they are compared or forgotten
	bytes    int
	element  *list.Element // in keptVersions, or nil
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

func truncate(text string) string {
	if len(text) > maxError {
		text = strings.ToValidUTF8(text[:maxError], "") + "…"
	}
	return text
}

// newRunCause converts a cause of the key's next run, which was queued at the
// given time.
func (m *keyHistory) newRunCause(cause telemetry.Cause, at time.Time) *runCause {
	c := &runCause{
		Cause:    dashapi.Cause{Type: string(cause.Reason), Time: cause.Queued, Merged: cause.Merged},
		received: cause.Received,
	}

	last := m.lastRun()
	switch {
	case cause.Tried:
		c.Cause = (dashapi.Cause{Type: "retry"})
		if last != nil {
			c.Backoff = max(0, at.Sub(last.Ended).Seconds())
		}
	case cause.Reason == telemetry.ReasonRequeue:
		c.Cause = (dashapi.Cause{Type: "after"})
		if last != nil {
			c.After = last.next.Seconds()
		}
	case cause.Reason == telemetry.ReasonProgram && m != nil && m.manual:
		c.Type = "manual"
	case cause.Kind != nil && (cause.IsChange() || cause.Type == watch.EventDeleted):
		k := cause.Key.Clone()
		c.Event = strings.ToLower(string(cause.Type))
		c.Kind = cause.Kind.GVK.Kind
		c.Namespace = k.Namespace
		c.Name = k.Name
		c.Read = cause.Read
		if cause.New != nil {
			c.versions = new(cause)
			c.bytes = cause.New.Size()
			if cause.Old != nil {
				c.bytes += cause.Old.Size()
			}
		}
	}
	return c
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

// lastRun returns nil if m is nil or has no runs.
func (m *keyHistory) lastRun() *finishedRun {
	if m == nil || len(m.runs) == 0 {
		return nil
	}
	return m.runs[len(m.runs)-1]
}

// firstTry returns the index of the first try of the last run.
func (m *keyHistory) firstTry() int {
	i := len(m.runs) - 1
	for i > 0 && m.runs[i-1].failed {
		i--
	}
	return i
}

// add remembers a run. If there are too many, it forgets and returns the oldest
// one. It keeps the first failure since the last success, because that run
// shows what has changed. After ten failures in a row, for example, it has try
// 1, a gap of two, and tries 4 to 10.
func (m *keyHistory) add(r *finishedRun) (forgotten *finishedRun) {
	// Runs with the same error share its text and its Secrets.
	if last := m.lastRun(); last != nil && r.failed && last.rawError == r.rawError {
		r.rawError = last.rawError
		r.redacted = cmp.Or(last.redacted, r.redacted)
	}

	m.runs = append(m.runs, r)
	m.recent.add(r.Ended)
	switch {
	case len(m.runs) <= maxRuns:
	case r.failed && m.firstTry() == 0:
		forgotten = m.runs[1]
		m.runs = slices.Delete(m.runs, 1, 2)
		m.gap++
	default:
		forgotten = m.runs[0]
		m.runs = slices.Delete(m.runs, 0, 1)
		m.gap = 0
	}
	return forgotten
}

// consecutiveRuns returns the last runs, up to a gap.
func (m *keyHistory) consecutiveRuns() []*finishedRun {
	if m.gap > 0 {
		return m.runs[1:]
	}
	return m.runs
}

// runsPerMinute returns the number of runs that have ended in the last minute.
// If the remembered runs cover less than that, it returns their rate.
func (m *keyHistory) runsPerMinute(now time.Time) int {
	runs := m.consecutiveRuns()
	first := slices.IndexFunc(runs, func(r *finishedRun) bool {
		return now.Sub(r.Ended) < time.Minute
	})
	switch {
	case first < 0:
		return 0
	case first > 0 || len(runs) == 1:
		return len(runs) - first
	}

	// A key that has stopped running gets a lower rate each second. A usual
	// pause does not lower it.
	covered := max(runs[len(runs)-1].Ended.Sub(runs[0].Ended), now.Sub(runs[1].Ended))
	if covered < time.Second { // too short for a rate
		return m.recent.total(now)
	}
	return int(math.Round(float64(len(runs)-1) / covered.Minutes()))
}
