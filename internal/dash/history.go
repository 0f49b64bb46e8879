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

func truncate(text string) string {
	if len(text) > maxError {
		text = strings.ToValidUTF8(text[:maxError], "") + "…"
	}
	return text
}

// runCause is a cause of a run. causeDocument completes its document.
type runCause struct {
	dashapi.Cause
	received time.Time
	versions *telemetry.Cause // nil once they are compared or forgotten
	bytes    int
	element  *list.Element // in keptVersions, or nil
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
