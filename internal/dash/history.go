package dash

import (
	"cmp"
	"container/list"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

const (
	maxRuns  = 8    // runs in a history
	maxError = 2000 // bytes of an error's text
)

// keyHistory is what the dashboard remembers about one key: its last runs
// (reconciles), and what happened to its object in between. It belongs to a
// recorder, whose mutex guards it.
type keyHistory struct {
	runs   []*finishedRun // at most maxRuns, the oldest first: see add
	gap    int            // the number of forgotten runs between runs[0] and runs[1]
	recent recentCount    // the runs of the last minute
	// manual is set from a requeue on the dashboard until the run that it causes.
	manual bool

	// list is recorder.failed or recorder.others, and element is the key's
	// place in it.
	list    *list.List
	element *list.Element
	// goneSince is when forgetDeleted first missed the object, or zero.
	goneSince time.Time
	// waitingSince is when the current series of reconciles with the outcome
	// Waiting began. It is zero if the last one had another outcome.
	waitingSince time.Time

	// dropped counts the events of the object that a filter dropped.
	dropped dashapi.Dropped
	// reconciledVersion is the resourceVersion of the object in the last run,
	// or 0. unreconciled has the last dropped changes of the object that are
	// newer, the oldest first.
	reconciledVersion uint64
	unreconciled      []objectChange

	unwatched []unwatchedChild // the oldest first
}

// finishedRun is a run that has ended. The embedded Run lacks Key, Error and
// Causes, which recorder.runDocument adds on demand.
type finishedRun struct {
	dashapi.Run
	key    watch.Key
	failed bool
	next   time.Duration // the delay until the next run, if one was scheduled
	loop   workqueue.Loop
	causes []*runCause
	// rawError may have values of Secrets if redacted is not nil. Only
	// errorText may be shown.
	rawError string
	redacted *redact.Error
}

// newFinishedRun converts a reconcile, except for its causes.
func newFinishedRun(ended *telemetry.Reconcile) *finishedRun {
	run := &finishedRun{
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

	// This runs in a worker, so do not ask a redact.Error for its text, which
	// would search for the Secrets now. errorText does that on demand.
	//nolint:errorlint // an error around it has another text
	if redacted, ok := ended.Err.(*redact.Error); ok {
		run.redacted = redacted
		run.rawError = truncate(redacted.Cause.Error())
	} else if run.failed {
		run.rawError = truncate(ended.Err.Error())
	}
	if ended.Absence != telemetry.Present {
		run.Absence = ended.Absence.String()
	}
	return run
}

// errorText returns the error as it may be shown. It may have to search the
// text for Secrets, so workers must neither call it nor wait for it.
func (r *finishedRun) errorText() string {
	if r.redacted != nil {
		return truncate(r.redacted.Error())
	}
	return r.rawError
}

// truncate shortens the text of an error to about maxError bytes.
func truncate(text string) string {
	if len(text) > maxError {
		text = strings.ToValidUTF8(text[:maxError], "") + "…"
	}
	return text
}

// runCause is a cause of a run. causeDocument completes its document.
type runCause struct {
	dashapi.Cause
	received time.Time // when the informer received the change

	// versions holds the old and the new object. It is nil if there is no new
	// one, and once they have been compared or forgotten.
	versions *telemetry.Cause
	bytes    int           // the size of those objects
	element  *list.Element // in keptVersions, or nil
}

// newRunCause converts a cause of the key's next run, which was queued at the
// given time. h may be nil.
func (h *keyHistory) newRunCause(cause telemetry.Cause, queuedAt time.Time) *runCause {
	c := &runCause{
		Cause: dashapi.Cause{
			Type:   string(cause.Reason),
			Time:   cause.Queued,
			Merged: cause.Merged,
		},
		received: cause.Received,
	}

	last := h.lastRun()
	switch {
	case cause.Tried:
		c.Cause = dashapi.Cause{Type: "retry"}
		if last != nil {
			c.Backoff = max(0, queuedAt.Sub(last.Ended).Seconds())
		}
	case cause.Reason == telemetry.ReasonRequeue:
		c.Cause = dashapi.Cause{Type: "after"}
		if last != nil {
			c.After = last.next.Seconds()
		}
	case cause.Reason == telemetry.ReasonProgram && h != nil && h.manual:
		c.Type = "manual"
	case cause.Kind != nil && (cause.IsChange() || cause.Type == watch.EventDeleted):
		c.setChange(cause)
	}
	return c
}

// setChange describes the changed object of a cause, and keeps its versions.
func (c *runCause) setChange(cause telemetry.Cause) {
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

// lastRun returns the newest run, or nil if h is nil or has no runs.
func (h *keyHistory) lastRun() *finishedRun {
	if h == nil || len(h.runs) == 0 {
		return nil
	}
	return h.runs[len(h.runs)-1]
}

// firstTry returns the index at which the failures before the last run begin, or
// that of the last run if it follows no failure. h must have a run.
func (h *keyHistory) firstTry() int {
	i := len(h.runs) - 1
	for i > 0 && h.runs[i-1].failed {
		i--
	}
	return i
}

// add remembers a run. If there are too many, it forgets and returns the oldest
// one. It keeps the first failure since the last success, because that run
// shows what has changed. After ten failures in a row, for example, it has try
// 1, a gap of two, and tries 4 to 10.
func (h *keyHistory) add(r *finishedRun) (forgotten *finishedRun) {
	// Runs with the same error share its text and its Secrets.
	if last := h.lastRun(); last != nil && r.failed && last.rawError == r.rawError {
		r.rawError = last.rawError
		r.redacted = cmp.Or(last.redacted, r.redacted)
	}

	h.runs = append(h.runs, r)
	h.recent.add(r.Ended)
	switch {
	case len(h.runs) <= maxRuns:
	case r.failed && h.firstTry() == 0:
		// All remembered runs have failed, so keep the first.
		forgotten = h.runs[1]
		h.runs = slices.Delete(h.runs, 1, 2)
		h.gap++
	default:
		forgotten = h.runs[0]
		h.runs = slices.Delete(h.runs, 0, 1)
		h.gap = 0
	}
	return forgotten
}

// consecutiveRuns returns the last runs, up to a gap.
func (h *keyHistory) consecutiveRuns() []*finishedRun {
	if h.gap > 0 {
		return h.runs[1:]
	}
	return h.runs
}

// runsPerMinute returns the number of runs that have ended in the last minute.
// If the remembered runs cover less than that, it returns their rate.
func (h *keyHistory) runsPerMinute(now time.Time) int {
	runs := h.consecutiveRuns()
	first := slices.IndexFunc(runs, func(r *finishedRun) bool {
		return now.Sub(r.Ended) < time.Minute
	})
	switch {
	case first < 0:
		return 0
	case first > 0 || len(runs) == 1:
		// If an older run is remembered, so are all of the last minute, and they
		// can be counted. A single run gives no rate.
		return len(runs) - first
	}

	// n runs have n-1 intervals between them. Measure them from the first run to
	// the last or, if that is longer, from the second run until now. The latter
	// lowers the rate of a key that has stopped running, but only once its pause
	// is longer than the first interval.
	covered := max(runs[len(runs)-1].Ended.Sub(runs[0].Ended), now.Sub(runs[1].Ended))
	if covered < time.Second { // too short for a rate
		return h.recent.total(now)
	}
	return int(math.Round(float64(len(runs)-1) / covered.Minutes()))
}
