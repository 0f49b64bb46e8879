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

// reporter writes the output of "hark run": the result of each run, the
// warnings in warnings.go, and the final summary. It also passes on the
// programs' output, stdout to stdout and stderr to stderr. The workers of the
// engine call it concurrently.
type reporter struct {
	env *cmdutil.Env

	// abort ends the command when standard output cannot be written.
	abort context.CancelCauseFunc

	// hasTimeout says that runs have a time limit.
	hasTimeout bool

	// hasLeftChanges is set once printLeft has warned of changes for which the
	// program was not run, and which the next process may not see.
	hasLeftChanges atomic.Bool

	// whenErrors counts the errors of --when, including those that are not printed.
	whenErrors atomic.Int64

	mu       sync.Mutex      // guards the fields below
	reported map[string]bool // the problems that recordIfNew has accepted
	printed  map[string]bool // the keys with output since their last result
}

// label identifies a run in each line about it: the object, the type of its
// change and, from the second try on, the number of the try.
func (r *reporter) label(key string, change watch.EventType, attempt int) string {
	label := text.Printable(key) + " " + string(change)
	if attempt > 1 {
		label += r.env.Say(text.RunAttempt, "attempt", strconv.Itoa(attempt))
	}
	return label
}

// timePrefix returns the current time as the beginning of a line.
func timePrefix() string { return "[" + time.Now().Format(cmdutil.ClockFormat) + "] " }

// Pass implements hook.Output. Each line gets the time and the label of its
// run. request is nil for what a program prints before its first request.
func (r *reporter) Pass(request *hook.Request, from hook.Channel, lines []byte) {
	prefix := timePrefix()
	if request != nil {
		key := request.Key.String()
		prefix += r.label(key, request.Type, request.Attempt) + " "
		r.markPrinted(key)
	}
	prefix += "| "

	if from == hook.Stdout {
		block := WithPrefix(prefix, lines, cmdutil.IsTerminal(r.env.Out))
		if _, err := r.env.Stdout.Write(block); err != nil {
			r.abort(err)
		}
		return
	}
	r.env.WriteStderr(WithPrefix(prefix, lines, cmdutil.IsTerminal(r.env.Err)))
}

// markPrinted notes that the run of a key prints something, so that printResult
// leaves out the line about its success.
func (r *reporter) markPrinted(key string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.printed[key] = true
}

// takePrinted clears the mark of markPrinted, and returns whether it was set.
func (r *reporter) takePrinted(key string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()

	printed := r.printed[key]
	delete(r.printed, key)
	return printed
}

// WithPrefix puts a prefix before each line. If onTerminal is set, it also
// replaces tabs and other control characters, so that the lines cannot send
// escape sequences to the terminal. Otherwise it passes on each byte unchanged.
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

// outcomes holds the message for each result of a run. The outcomes Skipped and
// Waiting need none, because the engine does not report them.
var outcomes = map[workqueue.Outcome]text.Message{
	workqueue.Succeeded:   text.RunDone,
	workqueue.Requeued:    text.RunRequeued,
	workqueue.Retried:     text.RunFailed,
	workqueue.Parked:      text.RunParked,
	workqueue.Interrupted: text.RunInterrupted,
}

// printResult prints the result of a run. A successful run that has printed
// something gets no further line.
func (r *reporter) printResult(run *controller.Reconcile) {
	key := run.Key.String()
	printed := r.takePrinted(key)

	outcome := outcomes[run.Outcome]
	switch {
	case printed && run.Err == nil:
		return
	case run.MayRunElsewhere():
		// The run was interrupted because another replica may take over its key.
		outcome = text.RunMayMove
	case run.Outcome == workqueue.Retried && errors.Is(run.Err, hook.ErrAgain):
		outcome = text.RunAskedForRetry
	}

	line := r.env.Say(outcome, "run", r.label(key, engine.TypeOf(run), run.Tries),
		"took", roundDuration(run.Duration).String(),
		"pause", roundDuration(run.Next).String(), "reason", failureReason(run.Err))

	// Many objects may have the same outcome, so each hint is printed only once.
	switch {
	case outcome == text.RunParked && r.recordIfNew("parked"):
		r.env.Warn(line, text.TryUnpark)
	case outcome == text.RunMayMove && r.recordIfNew("may move"):
		r.env.Warn(line, text.TryIdempotent)
	default:
		r.env.Log(text.Printable(cmdutil.OneLine(line)))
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

// failureReason returns why a run failed, or "" if err is nil. It leaves out
// the last lines of the program's output, which have already been printed.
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

// printSummary prints how many objects had which result. Below that, it lists
// those that are parked (no longer retried), are failing, or still wait for the
// cleanup of --finalizer. For a dry run, the headline only says how many
// objects the program would have run for.
func (r *reporter) printSummary(s *engine.Summary, isDryRun bool) {
	say := r.env.Say

	// The objects that are done are always counted, and the other results only if
	// they occurred.
	counts := []string{say(text.CountDone, "number", strconv.Itoa(s.Done))}
	for _, result := range [...]struct {
		message text.Message
		number  int
	}{
		{text.CountParked, s.Parked()},
		{text.CountFailing, len(s.FailingKeys)},
		{text.CountInterrupted, s.Interrupted},
		{text.CountNotRun, s.NotRun},
	} {
		if result.number > 0 {
			counts = append(counts, say(result.message, "number", strconv.Itoa(result.number)))
		}
	}

	headline := say(text.RunSummary,
		"objects", strconv.Itoa(s.Done+s.Undone()),
		"counts", r.env.Lang.List(counts),
		"runs", strconv.Itoa(s.Runs))
	if isDryRun {
		headline = say(text.DryRunSummary, "objects", strconv.Itoa(s.Done))
	}

	var cleanups []string
	for _, k := range s.WaitingCleanups {
		cleanups = append(cleanups, say(text.SummaryCleanup, "key", k.String()))
	}

	r.env.Log(headline +
		r.listFailures(text.SummaryParked, s.ParkedKeys, s.Parked()) +
		r.listFailures(text.SummaryFailing, s.FailingKeys, len(s.FailingKeys)) +
		r.list(cleanups, len(cleanups)))
}

// listFailures is like list, with a line for each failure.
func (r *reporter) listFailures(m text.Message, failures []engine.Failure, total int) string {
	var lines []string
	for _, f := range failures {
		lines = append(lines,
			r.env.Say(m, "key", f.Key.String(), "tries", strconv.Itoa(f.Tries), "reason", f.Error))
	}
	return r.list(lines, total)
}

// list formats the first maxListed lines for appending to a headline: each is
// indented, and begins with a newline. total is the number of items, including
// any that lines lacks. If not all items are shown, a last line says how many
// more there are.
func (r *reporter) list(lines []string, total int) string {
	lines = lines[:min(len(lines), maxListed)]

	var list strings.Builder
	for _, line := range lines {
		list.WriteString("\n  " + text.Printable(cmdutil.OneLine(line)))
	}
	if more := total - len(lines); more > 0 {
		list.WriteString("\n" + r.env.Say(text.SummaryMore, "number", strconv.Itoa(more)))
	}
	return list.String()
}
