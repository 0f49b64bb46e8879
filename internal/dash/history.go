package dash

import (
	"container/list"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/display/ansi"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/display/shorten"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

const (
	maxRuns  = 8    // the number of runs that a keyHistory keeps
	maxError = 2000 // the bytes of an error's text that are kept
	maxName  = 1024 // the bytes of a name, a namespace or a path that are kept
)

// keyHistory is what the dashboard remembers about one key: its last runs
// (reconciles), and what happened to its object in between. It belongs to a
// recorder, whose mutex guards it.
type keyHistory struct {
	// runs holds at most maxRuns runs, the oldest first. It is empty if the
	// history was created for something else, such as a dropped event. There may be
	// gaps between them: see add.
	runs []*finishedRun
	// recent counts the runs of the last minute, including forgotten ones.
	recent recentCount
	// requeued is when a user has requeued the key on the dashboard. It is zero again
	// when the resulting run has been recorded.
	requeued time.Time

	// list is recorder.failed or recorder.others, and element is the key's
	// place in it.
	list    *list.List
	element *list.Element
	// goneSince is when forgetDeleted first found the object gone, or zero. It is
	// reset by any update of the history, and by a sweep that finds the object
	// again.
	goneSince time.Time
	// waitingSince is when the key began to wait for a cache or the API server,
	// which is the end of the first of a series of reconciles with the outcome
	// Waiting. It is zero if the last reconcile had another outcome.
	waitingSince time.Time

	// dropped counts the events of the object that a filter dropped.
	dropped dashapi.Dropped
	// reconciledVersion is the resourceVersion of the object that the last run
	// saw. It is 0 if there was no run, or the run had no object.
	reconciledVersion uint64
	// unreconciled holds the last dropped changes that are newer than
	// reconciledVersion, the oldest first.
	unreconciled []objectChange

	// unwatched holds the object's children that the controller's watches miss,
	// the oldest first: see children.go.
	unwatched []unwatchedChild
}

// finishedRun is a run that has ended. The embedded Run lacks Key, Error,
// WaitUnknown and Causes, which recorder.runDocument adds on demand. The fields
// do not change once the run is in a history, so they can be read without a
// lock.
type finishedRun struct {
	dashapi.Run
	key    watch.Key
	failed bool           // the reconcile returned an error other than ErrAgain
	next   time.Duration  // the delay until the next run, if one was scheduled
	loop   workqueue.Loop // the series of runs that the key has triggered itself
	causes []*runCause

	// number counts the runs of the history from 0. If the run has failed, firstFailure
	// is the number of the first run in its series of failures. keyHistory.add sets both.
	number, firstFailure int

	// followsEdit is set if a cause is more than the update of a status, and
	// followsOwnEdit if such a cause concerns the key's own object.
	followsEdit, followsOwnEdit bool

	// rawError is the truncated text of the error. It may contain the values of
	// Secrets, so show errorText instead.
	rawError string
	// redactedError is the text without the values of Secrets. It is nil if the
	// text needs no search for them.
	redactedError fmt.Stringer
}

// newFinishedRun converts a reconcile, except for the list of its causes.
func newFinishedRun(ended *telemetry.Reconcile) *finishedRun {
	isNotReady := errors.Is(ended.Err, workqueue.ErrAgain)
	run := &finishedRun{
		key:      keptKey(ended.Item),
		failed:   ended.Err != nil && !isNotReady,
		next:     ended.Next,
		loop:     ended.Loop,
		Try:      ended.Tries,
		Started:  ended.Started,
		Ended:    ended.Started.Add(ended.Duration),
		Waited:   ended.Waited.Seconds(),
		Duration: ended.Duration.Seconds(),
		Outcome:  ended.Outcome.String(),
	}

	run.noteEdits(ended)

	// Asking a redact.Error for its text starts the search for Secrets, which
	// would delay the worker that calls this function. So keep its message, which
	// errorText searches on demand. The error itself may be of any size.
	// It is not unwrapped, because an error that wraps it has a text of its own.
	switch redacted, isRedacted := ended.Err.(*redact.Error); {
	case isNotReady:
		run.Outcome = notReady
	case isRedacted:
		run.redactedError = redacted.Message()
		run.rawError = shortenError(redacted.Cause.Error())
	case run.failed:
		run.rawError = shortenError(ended.Err.Error())
	}

	if ended.Absence != telemetry.Present {
		run.Absence = ended.Absence.String()
	}
	return run
}

// noteEdits sets followsEdit and followsOwnEdit. It skips the causes of an earlier
// try, because that run shows them.
func (r *finishedRun) noteEdits(ended *telemetry.Reconcile) {
	for _, cause := range ended.Causes {
		if cause.WasTried || cause.Kind == nil || !cause.IsEdit() {
			continue
		}

		r.followsEdit = true
		if cause.Key == ended.Item && ended.Kind != nil && cause.Kind.GVK == ended.Kind.GVK {
			r.followsOwnEdit = true
			return
		}
	}
}

// hasSucceeded reports whether the run has neither failed nor asked for a retry.
func (r *finishedRun) hasSucceeded() bool { return !r.failed && r.Outcome != notReady }

// errorText returns the error as it may be shown. It may have to search the
// text for Secrets, so workers must neither call it nor wait for it.
func (r *finishedRun) errorText() string {
	if r.redactedError != nil {
		return shortenError(r.redactedError.String())
	}
	return r.rawError
}

// shortenError returns what is kept of the text of an error. It leaves out the color
// codes that the output of a program may have put there.
func shortenError(text string) string { return shorten.Middle(ansi.Strip(text), maxError) }

// keptName returns the copy of a name or a path that the dashboard may keep. The
// original may point into an object, and would then keep all of it in memory. It
// may also be of any length: the API server does not validate the name of an
// owner, and a mapping function may return any key.
func keptName(name string) string { return strings.Clone(shorten.Middle(name, maxName)) }

// keptKey is keptName for a key. The history of a key that it shortens is found
// only under the short form.
func keptKey(k watch.Key) watch.Key {
	return watch.Key{Namespace: keptName(k.Namespace), Name: keptName(k.Name)}
}

// manual is the dashapi.Cause.Type of a requeue on the dashboard.
const manual = "manual"

// runCause is a reason for a run, such as the change of an object. The embedded
// Cause lacks By, Edit and Diff until recorder.causeDocument computes them from
// versions. Once a runCause is in a history, recorder.mu guards those three
// fields, versions and element.
type runCause struct {
	dashapi.Cause
	received time.Time // when the informer received the change

	// versions holds the changed object as it was before and after the change. It
	// is nil if the cause has no new object, as for a deletion or a retry. It
	// becomes nil when causeDocument has compared the two, or keptVersions has
	// released them.
	versions *telemetry.Cause
	bytes    int           // the size of those objects
	element  *list.Element // in keptVersions, or nil
}

// newRunCause converts a cause of the key's next run, which was queued at
// queuedAt. The history provides the previous run, from which the backoff of a
// retry and the delay of a RequeueAfter are derived. h may be nil.
func (h *keyHistory) newRunCause(cause telemetry.Cause, queuedAt time.Time) *runCause {
	c := &runCause{
		Type:     string(cause.Reason),
		Time:     cause.Queued,
		Merged:   cause.Merged,
		received: cause.Received,
	}

	last := h.lastRun()
	switch {
	case cause.WasTried:
		// A failed run had this cause too, and already shows its details.
		c.Cause = dashapi.Cause{Type: "retry"}
		if last != nil {
			c.Backoff = max(0, queuedAt.Sub(last.Ended).Seconds())
		}
	case cause.Reason == telemetry.ReasonRequeue:
		c.Cause = dashapi.Cause{Type: "after"}
		if last != nil {
			c.After = last.next.Seconds()
		}
	case cause.Reason == telemetry.ReasonProgram && h != nil && !h.requeued.IsZero():
		// The controller reports a requeue on the dashboard like one by the
		// program.
		c.Type = manual
	case cause.Kind != nil && (cause.IsChange() || cause.Type == watch.EventDeleted):
		// A deletion is described whatever its Reason. Other events name their
		// object only if they are changes, unlike those of a first list or a
		// resync.
		c.setChange(cause)
	}
	return c
}

// setChange describes the changed object of a cause, and keeps its versions.
func (c *runCause) setChange(cause telemetry.Cause) {
	k := keptKey(cause.Key)
	c.Event = strings.ToLower(string(cause.Type))
	c.Kind = cause.Kind.GVK.Kind
	c.Namespace = k.Namespace
	c.Name = k.Name
	c.Read = cause.IsViaRead
	c.Edit = cause.Type == watch.EventDeleted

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

// firstTry returns the first run in the present series of failures, or nil if the
// last run has not failed. h.runs must not be empty.
func (h *keyHistory) firstTry() *finishedRun {
	last := h.lastRun()
	if !last.failed {
		return nil
	}
	return h.newestRun(func(r *finishedRun) bool { return r.number == last.firstFailure })
}

// newestRun returns the newest run that matches, or nil.
func (h *keyHistory) newestRun(matches func(*finishedRun) bool) *finishedRun {
	for _, r := range slices.Backward(h.runs) {
		if matches(r) {
			return r
		}
	}
	return nil
}

// add remembers a run. If the history then has more than maxRuns, add removes
// one run and returns it. Otherwise it returns nil.
//
// It removes the oldest run, but spares those that explain the others. After ten
// failures in a row, for example, the history has try 1, a gap of two, and tries 4
// to 10. And the runs for the status of a rollout do not displace its cause.
func (h *keyHistory) add(r *finishedRun) (forgotten *finishedRun) {
	if last := h.lastRun(); last != nil {
		r.follow(last)
	}
	h.runs = append(h.runs, r)
	h.recent.add(r.Ended)
	if len(h.runs) <= maxRuns {
		return nil
	}

	// The edit of the key's own object is spared by itself, because the controller's
	// reaction to it is usually the edit of a child.
	spared := []*finishedRun{
		h.firstTry(),
		h.newestRun(func(r *finishedRun) bool { return r.followsEdit }),
		h.newestRun(func(r *finishedRun) bool { return r.followsOwnEdit }),
	}
	i := slices.IndexFunc(h.runs, func(r *finishedRun) bool { return !slices.Contains(spared, r) })
	forgotten = h.runs[i]
	h.runs = slices.Delete(h.runs, i, i+1)
	return forgotten
}

// follow numbers a run as the one after last.
func (r *finishedRun) follow(last *finishedRun) {
	r.number = last.number + 1
	r.firstFailure = r.number
	if !last.failed || !r.failed {
		return
	}
	r.firstFailure = last.firstFailure

	// A key often fails with the same error again and again. To save memory, such
	// runs share one copy of the text, and of the Secrets to hide in it.
	if last.rawError == r.rawError {
		r.rawError = last.rawError
		if last.redactedError != nil {
			r.redactedError = last.redactedError
		}
	}
}

// gapBefore returns the number of forgotten runs between runs[i] and the one before
// it, or 0 for the oldest.
func (h *keyHistory) gapBefore(i int) int {
	if i == 0 {
		return 0
	}
	return h.runs[i].number - h.runs[i-1].number - 1
}

// consecutiveRuns returns the remembered runs after the last gap, or all of them if
// there is no gap.
func (h *keyHistory) consecutiveRuns() []*finishedRun {
	for i := range slices.Backward(h.runs) {
		if h.gapBefore(i) > 0 {
			return h.runs[i:]
		}
	}
	return h.runs
}

// runsPerMinute returns the number of runs that have ended in the last minute.
// If the remembered runs cover less than a minute, it extrapolates from their
// rate, so that a loop that has just begun is not understated.
func (h *keyHistory) runsPerMinute(now time.Time) int {
	runs := h.consecutiveRuns()
	first := slices.IndexFunc(runs, func(r *finishedRun) bool {
		return now.Sub(r.Ended) < time.Minute
	})
	switch {
	case first < 0:
		return 0
	case first > 0 || len(runs) == 1:
		// If first > 0, a run from before the last minute is remembered. Then so
		// are all later runs, and they can simply be counted. A single run is
		// counted too, because it gives no rate.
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
