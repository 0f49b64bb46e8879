package runner

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// reporter prints the result of each run and the final summary. It also passes
// on the programs' output: stdout to stdout, and stderr to stderr. The workers
// of the engine call it concurrently.
type reporter struct {
	env *cmdutil.Env

	// abort ends the command when standard output cannot be written.
	abort context.CancelCauseFunc

	// hasTimeout says that runs have a time limit.
	hasTimeout bool

	// leftChanges is set once changes were reported that have not been run.
	leftChanges atomic.Bool

	// whenErrors counts the errors of --when, including those that are not printed.
	whenErrors atomic.Int64

	mu       sync.Mutex      // guards the fields below
	reported map[string]bool // the problems that recordProblem has seen
	printed  map[string]bool // keys whose run has printed something
}

// label identifies a run in each line about it: the object, the type of its
// change and, from the second try on, the number of the try.
func (o *reporter) label(key string, change watch.EventType, attempt int) string {
	label := text.Printable(key) + " " + string(change)
	if attempt > 1 {
		label += o.env.Say(text.RunAttempt, "attempt", strconv.Itoa(attempt))
	}
	return label
}

// timePrefix returns the current time as the beginning of a line.
func timePrefix() string { return "[" + time.Now().Format(cmdutil.ClockFormat) + "] " }

// Pass implements hook.Output. Each line gets the time and the label of its run.
func (o *reporter) Pass(r *hook.Request, from hook.Channel, lines []byte) {
	prefix := timePrefix()
	if r != nil {
		key := r.Key.String()
		prefix += o.label(key, r.Type, r.Attempt) + " "
		o.markPrinted(key)
	}
	prefix += "| "

	if from == hook.Stdout {
		block := WithPrefix(prefix, lines, cmdutil.IsTerminal(o.env.Out))
		if _, err := o.env.Stdout.Write(block); err != nil {
			o.abort(err)
		}
		return
	}
	o.env.WriteStderr(WithPrefix(prefix, lines, cmdutil.IsTerminal(o.env.Err)))
}

// markPrinted notes that the run of a key prints something, so that printResult
// leaves out the line about its success.
func (o *reporter) markPrinted(key string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.printed[key] = true
}

// takePrinted clears the mark of markPrinted, and returns whether it was set.
func (o *reporter) takePrinted(key string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	printed := o.printed[key]
	delete(o.printed, key)
	return printed
}

// WithPrefix puts a prefix before each line. For a terminal it replaces control
// characters. Otherwise it passes on each byte unchanged.
func WithPrefix(prefix string, lines []byte, onTerminal bool) []byte {
	out := make([]byte, 0, len(lines)+(bytes.Count(lines, []byte("\n"))+1)*len(prefix))
	for line := range bytes.Lines(lines) {
		out = append(out, prefix...)
		if onTerminal {
			shown := strings.ReplaceAll(strings.TrimSuffix(string(line), "\n"), "\t", "    ")
			line = append([]byte(text.Printable(shown)), '\n')
		}
		out = append(out, line...)
	}
	return out
}

// outcomes holds the message for each result of a run.
var outcomes = map[workqueue.Outcome]text.Message{
	workqueue.Succeeded:   text.RunDone,
	workqueue.Requeued:    text.RunRequeued,
	workqueue.Retried:     text.RunFailed,
	workqueue.Parked:      text.RunParked,
	workqueue.Interrupted: text.RunInterrupted,
}

// printResult prints the result of a run. A successful run that has printed
// something gets no further line.
func (o *reporter) printResult(r *controller.Reconcile) {
	key := r.Key.String()
	printed := o.takePrinted(key)

	outcome := outcomes[r.Outcome]
	switch {
	case printed && r.Err == nil:
		return
	case r.MayRunElsewhere():
		outcome = text.RunSuspended
	case r.Outcome == workqueue.Retried && errors.Is(r.Err, hook.ErrAgain):
		outcome = text.RunAskedForRetry
	}

	line := o.env.Say(outcome, "run", o.label(key, engine.TypeOf(r), r.Tries),
		"took", roundDuration(r.Duration).String(),
		"pause", roundDuration(r.Next).String(), "reason", failureReason(r.Err))

	// Many objects may have the same outcome, so each hint is printed only once.
	switch {
	case outcome == text.RunParked && o.recordProblem("parked"):
		o.env.Warn(line, text.TryUnpark)
	case outcome == text.RunSuspended && o.recordProblem("suspended"):
		o.env.Warn(line, text.TryIdempotent)
	default:
		o.env.Log(text.Printable(cmdutil.OneLine(line)))
	}
}

// roundDuration rounds to milliseconds, or from one second on to tenths of a
// second.
func roundDuration(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(100 * time.Millisecond)
}

// failureReason returns why a run failed, without the last lines of its
// program, which were already printed.
func failureReason(err error) string {
	if exit, ok := errors.AsType[*hook.ExitError](err); ok {
		return (&hook.ExitError{Code: exit.Code, Err: exit.Err}).Error()
	}
	if err == nil {
		return ""
	}
	return err.Error()
}

// maxListed limits the number of items in a list within a message.
const maxListed = 20

// printSummary prints how many objects had which result.
func (o *reporter) printSummary(s *engine.Summary, dry bool) {
	say := o.env.Say
	counts := []string{say(text.CountDone, "number", strconv.Itoa(s.Done))}
	for _, c := range [...]struct {
		message text.Message
		number  int
	}{
		{text.CountParked, len(s.ParkedKeys)},
		{text.CountFailing, len(s.FailingKeys)},
		{text.CountInterrupted, s.Interrupted},
		{text.CountNotRun, s.NotRun},
	} {
		if c.number > 0 {
			counts = append(counts, say(c.message, "number", strconv.Itoa(c.number)))
		}
	}

	line := say(text.RunSummary, "objects", strconv.Itoa(s.Done+s.Undone()),
		"counts", o.env.Lang.List(counts), "runs", strconv.Itoa(s.Runs))
	if dry {
		line = say(text.DryRunSummary, "objects", strconv.Itoa(s.Done))
	}

	var cleanups []string
	for _, k := range s.WaitingCleanups {
		cleanups = append(cleanups, say(text.SummaryCleanup, "key", k.String()))
	}
	o.env.Log(line + o.listFailures(text.SummaryParked, s.ParkedKeys) +
		o.listFailures(text.SummaryFailing, s.FailingKeys) + o.list(cleanups))
}

// listFailures returns a list with a line for each object.
func (o *reporter) listFailures(m text.Message, failures []engine.Failure) string {
	var lines []string
	for _, f := range failures {
		lines = append(lines,
			o.env.Say(m, "key", f.Key.String(), "tries", strconv.Itoa(f.Tries), "reason", f.Error))
	}
	return o.list(lines)
}

// list returns the first maxListed lines, each indented and after a line end.
func (o *reporter) list(lines []string) string {
	var list strings.Builder
	for i, line := range lines {
		if i == maxListed {
			list.WriteString("\n" +
				o.env.Say(text.SummaryMore, "number", strconv.Itoa(len(lines)-maxListed)))
			break
		}
		list.WriteString("\n  " + text.Printable(cmdutil.OneLine(line)))
	}
	return list.String()
}
