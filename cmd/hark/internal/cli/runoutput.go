package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/diff"
	"github.com/gocampus/hark/internal/redact"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// runOutput prints the results of runs, and passes on the programs' output: stdout
// to stdout, stderr to stderr.
type runOutput struct {
	plan *watchPlan
	// failed ends the command when standard output cannot be written.
	failed context.CancelCauseFunc
	loops  controller.LoopOptions
	left   atomic.Bool // a hand-over has left changes

	mu      sync.Mutex // guards the fields below
	said    map[string]bool
	printed map[string]bool // keys whose run has printed something
}

// clock is the time format of a line, as in "hark watch".
const clock = "15:04:05"

// label identifies a run in each line about it: the object, the type of its change
// and, from the second try on, the number of the try.
func (o *runOutput) label(key string, change watch.EventType, attempt int) string {
	label := text.Printable(key) + " " + string(change)
	if attempt > 1 {
		label += o.plan.session.say(text.RunTry, "attempt", strconv.Itoa(attempt))
	}
	return label
}

// Pass implements hook.Output. Each line gets the time and the label of its run.
func (o *runOutput) Pass(r *hook.Request, stderr bool, lines []byte) {
	prefix := "[" + time.Now().Format(clock) + "] "
	if r != nil {
		key := r.Key.String()
		prefix += o.label(key, r.Type, r.Attempt) + " "
		o.prints(key)
	}
	prefix += "| "
	if !stderr {
		if _, err := o.plan.session.out.Write(withPrefix(prefix, lines, isTerminal(o.plan.session.Out))); err != nil {
			o.failed(err)
		}
		return
	}
	block := withPrefix(prefix, lines, isTerminal(o.plan.session.Err))
	o.plan.mu.Lock()
	defer o.plan.mu.Unlock()
	_, _ = o.plan.session.Err.Write(block) // stderr may be closed
}

// prints notes that the run of a key prints something.
func (o *runOutput) prints(key string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.printed[key] = true
}

// withPrefix puts a prefix before each line. For a terminal it replaces control
// characters. Otherwise it passes on each byte unchanged.
func withPrefix(prefix string, lines []byte, onTerminal bool) []byte {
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

// outcomes are the results of a run.
var outcomes = map[workqueue.Outcome]text.Message{
	workqueue.Succeeded: text.RunDone, workqueue.Requeued: text.RunRequeued, workqueue.Retried: text.RunFailed,
	workqueue.Parked: text.RunParked, workqueue.Interrupted: text.RunBroken,
}

// run prints the result of a run. A successful run that has printed something gets
// no further line.
func (o *runOutput) run(r *controller.Reconcile) {
	key := r.Key.String()
	o.mu.Lock()
	printed := o.printed[key]
	delete(o.printed, key)
	o.mu.Unlock()
	outcome := outcomes[r.Outcome]
	switch {
	case printed && r.Err == nil:
		return
	case errors.Is(r.Err, replicas.ErrLeaseLost):
		outcome = text.RunSuspended
	case r.Outcome == workqueue.Retried && errors.Is(r.Err, hook.ErrAgain):
		outcome = text.RunAgain
	}
	line := o.plan.session.say(outcome, "run", o.label(key, engine.TypeOf(r), r.Tries), "took", rounded(r.Duration).String(),
		"pause", rounded(r.Next).String(), "reason", reason(r.Err))
	o.plan.line(text.Printable(oneLine(line)))
}

// rounded rounds a duration to two or three digits.
func rounded(d time.Duration) time.Duration {
	if d < time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(100 * time.Millisecond)
}

// reason returns why a run failed, without the last lines of its program, which were
// already printed.
func reason(err error) string {
	if exit, ok := errors.AsType[*hook.ExitError](err); ok {
		return (&hook.ExitError{Code: exit.Code, Err: exit.Err}).Error()
	}
	if err == nil {
		return ""
	}
	return err.Error()
}

// loop reports a hot loop, with the fields that keep changing.
func (o *runOutput) loop(r *hook.Request, l *observe.Loop) {
	say := o.plan.session.say
	block := []byte(say(text.HotLoop, "key", text.Printable(r.Key.String()), "runs", strconv.Itoa(o.loops.Runs),
		"window", o.loops.Window.String(), "pause", l.Delay.String()) + "\n")
	block = appendChanges(block, r)
	try := say(text.TryHotLoop)
	if !l.Certain {
		try = say(text.TryFieldManager)
	}
	o.plan.line(string(block) + "try: " + try)
}

// appendChanges appends a line for each changed field of a request.
func appendChanges(block []byte, r *hook.Request) []byte {
	for _, c := range r.Causes {
		if c.Diff != nil {
			for _, change := range masked(r, *c.Diff) {
				block = printer.AppendChange(block, change)
			}
		}
	}
	return block
}

// masked redacts the changed values of a Secret.
func masked(r *hook.Request, changes []diff.Change) []diff.Change {
	group, _, grouped := strings.Cut(r.Key.APIVersion, "/")
	if !grouped {
		group = ""
	}
	if !redact.Applies(group, r.Key.Kind) {
		return changes
	}
	changes = slices.Clone(changes)
	for i := range changes {
		c := &changes[i]
		if c.Op != diff.Added {
			c.Old = redact.Mask
		}
		if c.Op != diff.Removed {
			c.New = redact.MaskChanged
		}
	}
	return changes
}

// maxSaid limits the number of different complaints that are printed.
const maxSaid = 100

// first reports whether a complaint is new.
func (o *runOutput) first(complaint string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.said[complaint] || len(o.said) >= maxSaid {
		return false
	}
	if o.said == nil {
		o.said = map[string]bool{}
	}
	o.said[complaint] = true
	return true
}

// whenError prints an error of --when once.
func (o *runOutput) whenError(k controller.Key, err error) {
	if o.first("when: " + err.Error()) {
		line := o.plan.session.say(text.WhenFailed, "key", k.String(), "reason", err.Error())
		o.plan.line(text.Printable(oneLine(line)) + "\ntry: " + o.plan.session.say(text.TryWhen))
	}
}

// problem prints a failure of the controller outside of a run.
func (o *runOutput) problem(what string, err error) {
	say, line := o.plan.session.say, what+": "+err.Error()
	if unfinished, ok := errors.AsType[*controller.UnfinishedError](err); ok {
		o.left.Store(true)
		keys := fmt.Sprint(unfinished.Left[:min(len(unfinished.Left), maxListed)])
		line = say(text.ChangesLeft, "keys", keys[1:len(keys)-1], "number", strconv.Itoa(len(unfinished.Left)))
	} else if !o.first(line) {
		return
	} else if what == controller.LookupFailed {
		line = say(text.LookupFailed, "reason", err.Error())
	}
	o.plan.line(text.Printable(oneLine(line)))
}

// saveError prints an error of the state file once.
func (o *runOutput) saveError(err error) {
	if o.first("state: " + err.Error()) {
		o.plan.line(text.Printable(oneLine(o.plan.session.say(text.StateFailed, "reason", err.Error()))))
	}
}

// maxListed limits the number of keys that the summary lists for each result.
const maxListed = 20

// summary prints how many objects had which result.
func (o *runOutput) summary(s *controller.Summary, dry bool) {
	say := o.plan.session.say
	counts := []string{say(text.CountDone, "number", strconv.Itoa(s.Done))}
	for _, c := range [...]struct {
		said   text.Message
		number int
	}{
		{text.CountParked, len(s.ParkedKeys)}, {text.CountFailing, len(s.FailingKeys)},
		{text.CountBroken, s.Interrupted}, {text.CountNotRun, s.NotRun},
	} {
		if c.number > 0 {
			counts = append(counts, say(c.said, "number", strconv.Itoa(c.number)))
		}
	}
	line := say(text.RunSummary, "objects", strconv.Itoa(s.Done+s.Undone()), "counts", o.plan.session.lang.List(counts), "runs", strconv.Itoa(s.Runs))
	if dry {
		line = say(text.DrySummary, "objects", strconv.Itoa(s.Done))
	}
	o.plan.line(line + o.list(text.SummaryParked, s.ParkedKeys) + o.list(text.SummaryFailing, s.FailingKeys))
}

// list returns a line for each object, each after a line end.
func (o *runOutput) list(m text.Message, troubles []controller.Failure) string {
	var lines strings.Builder
	for i, t := range troubles {
		if i == maxListed {
			lines.WriteString("\n" + o.plan.session.say(text.SummaryMore, "number", strconv.Itoa(len(troubles)-maxListed)))
			break
		}
		line := o.plan.session.say(m, "key", t.Key.String(), "tries", strconv.Itoa(t.Tries), "reason", t.Error)
		lines.WriteString("\n  " + text.Printable(oneLine(line)))
	}
	return lines.String()
}

// dryRun is a program that only prints what would be run, and why.
type dryRun struct {
	command hook.Command
	output  *runOutput
}

func (d *dryRun) Run(_ context.Context, r *hook.Request) (hook.Result, error) {
	args, err := d.command.For(r.Key)
	if err != nil {
		return hook.Result{}, err
	}
	d.output.prints(r.Key.String())
	words := []string{shellWord(d.command.Path)}
	for _, arg := range args {
		words = append(words, shellWord(arg))
	}
	var causes []string
	for _, c := range r.Causes {
		causes = append(causes, string(c.Type)+" ("+c.Cause+")")
	}
	session := d.output.plan.session
	line := session.say(text.WouldRun, "key", r.Key.String(), "command", strings.Join(words, " "), "causes", session.lang.List(causes))
	block := []byte("[" + time.Now().Format(clock) + "] " + text.Printable(line) + "\n")
	if _, err := session.out.Write(appendChanges(block, r)); err != nil {
		d.output.failed(fmt.Errorf("standard output: %w", err))
	}
	return hook.Result{}, nil
}
