package runner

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

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/console"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/printer"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/display/diff"
	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// reporter prints the results of runs, and passes on the programs' output: stdout
// to stdout, stderr to stderr.
type reporter struct {
	env *cmdutil.Env

	// abort ends the command when standard output cannot be written.
	abort      context.CancelCauseFunc
	hasTimeout bool

	// leftChanges is set once changes were reported that have not been run.
	leftChanges atomic.Bool

	// whenErrors counts the errors of --when, including those that are not printed.
	whenErrors atomic.Int64

	mu       sync.Mutex // guards the fields below
	reported map[string]bool
	printed  map[string]bool // keys whose run has printed something
}

// label identifies a run in each line about it: the object, the type of its change
// and, from the second try on, the number of the try.
func (o *reporter) label(key string, change watch.EventType, attempt int) string {
	label := text.Printable(key) + " " + string(change)
	if attempt > 1 {
		label += o.env.Say(text.RunTry, "attempt", strconv.Itoa(attempt))
	}
	return label
}

// Pass implements hook.Output. Each line gets the time and the label of its run.
func (o *reporter) Pass(r *hook.Request, stderr bool, lines []byte) {
	prefix := "[" + time.Now().Format(cmdutil.ClockFormat) + "] "
	if r != nil {
		key := r.Key.String()
		prefix += o.label(key, r.Type, r.Attempt) + " "
		o.markPrinted(key)
	}
	prefix += "| "

	if !stderr {
		block := WithPrefix(prefix, lines, cmdutil.IsTerminal(o.env.Out))
		if _, err := o.env.Stdout.Write(block); err != nil {
			o.abort(err)
		}
		return
	}
	o.env.WriteStderr(WithPrefix(prefix, lines, cmdutil.IsTerminal(o.env.Err)))
}

// Warn implements hook.Output. It prints the hint about stdout only once.
func (o *reporter) Warn(warning hook.Warning) {
	switch warning {
	case hook.StrayAnswer:
		o.env.Warn(o.env.Say(text.StrayAnswer), text.TryOneAnswer)
	case hook.AnswerOnStdout:
		if o.recordProblem("answer on stdout") {
			o.env.Warn(o.env.Say(text.AnswerOnStdout), text.TryResultPath)
		}
	}
}

// markPrinted notes that the run of a key prints something.
func (o *reporter) markPrinted(key string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.printed[key] = true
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

// outcomes has the message for each result of a run.
var outcomes = map[workqueue.Outcome]text.Message{
	workqueue.Succeeded:   text.RunDone,
	workqueue.Requeued:    text.RunRequeued,
	workqueue.Retried:     text.RunFailed,
	workqueue.Parked:      text.RunParked,
	workqueue.Interrupted: text.RunBroken,
}

// printResult prints the result of a run. A successful run that has printed
// something gets no further line.
func (o *reporter) printResult(r *controller.Reconcile) {
	key := r.Key.String()
	o.mu.Lock()
	printed := o.printed[key]
	delete(o.printed, key)
	o.mu.Unlock()

	outcome := outcomes[r.Outcome]
	switch {
	case printed && r.Err == nil:
		return
	case r.MayRunElsewhere():
		outcome = text.RunSuspended
	case r.Outcome == workqueue.Retried && errors.Is(r.Err, hook.ErrAgain):
		outcome = text.RunAgain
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

// roundDuration rounds a duration to two or three digits.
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

// printHotLoop reports a hot loop, and the fields that keep changing. It prints
// no values, so it cannot reveal a Secret.
func (o *reporter) printHotLoop(k controller.Key, loop workqueue.Loop, cause telemetry.Cause) {
	say := o.env.Say
	line := text.Printable(say(text.HotLoop,
		"key", k.String(), "runs", strconv.Itoa(loop.Runs-1), "pause", loop.Rest.String()))
	if cause.IsChange() {
		line += "\n    " + text.Printable(say(text.LoopByChange, "change", o.describeChange(cause)))
	}
	o.env.Log(line + "\ntry: " + say(text.TryHotLoop))
}

// printFight reports a change of the program that another writer keeps undoing.
func (o *reporter) printFight(k controller.Key, fight controller.Fight) {
	say := o.env.Say
	line := text.Printable(say(text.Fight, "key", k.String(),
		"repeats", strconv.Itoa(fight.Repeats), "change", o.describeChange(fight.Change)))
	if fight.Writer != "" {
		line += "\n    " + text.Printable(say(text.FightWriter, "writer", fight.Writer))
	}
	o.env.Log(line + "\ntry: " + say(text.TryFight))
}

// describeChange names the object and the changed fields of a change.
func (o *reporter) describeChange(cause telemetry.Cause) string {
	key := controller.Key{Resource: cause.Kind.String(), Key: cause.Key}
	changed := key.String() + " " + string(cause.Type)
	if fields := cause.ChangedFields(); len(fields) > 0 {
		changed += ": " + o.env.Lang.List(fields[:min(len(fields), maxListed)])
	}
	return changed
}

// printStuck reports a run that does not end. It leaves out the stack, which is
// hark's and says nothing about the program.
func (o *reporter) printStuck(r workqueue.Running[controller.Key]) {
	hint := text.TryRunTimeout
	if o.hasTimeout {
		hint = text.TryFindHang
	}
	took := time.Since(r.Started).Round(time.Second)
	o.env.Warn(o.env.Say(text.RunStuck, "key", r.Item.String(), "took", took.String()), hint)
}

// printAllBusy names the runs that keep all workers busy.
func (o *reporter) printAllBusy(runs []workqueue.Running[controller.Key]) {
	var keys []string
	for _, r := range runs[:min(len(runs), maxListed)] {
		keys = append(keys, r.Item.String())
	}

	took := time.Since(runs[len(runs)-1].Started).Round(time.Second)
	o.env.Warn(o.env.Say(text.AllBusy, "took", took.String(), "keys", o.env.Lang.List(keys)),
		text.TryMoreWorkers)
}

// appendChanges appends a line for each changed field and each changed related
// object of a request.
func appendChanges(block []byte, r *hook.Request) []byte {
	for _, c := range r.Causes {
		if c.Key != nil {
			block = fmt.Appendf(block, "    %s %s\n", text.Printable(c.Key.String()), c.Type)
		}
		if c.Diff != nil {
			for _, change := range maskSecrets(r, *c.Diff) {
				block = printer.AppendChange(block, change)
			}
		}
	}
	return block
}

// maskSecrets redacts the changed values of a Secret.
func maskSecrets(r *hook.Request, changes []diff.Change) []diff.Change {
	if r.Key.APIVersion != "v1" || r.Key.Kind != "Secret" {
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

// maxProblems limits the number of different complaints that are printed.
const maxProblems = 100

// recordProblem records a complaint, and returns true if it should be printed:
// it is new, and fewer than maxProblems came before it.
func (o *reporter) recordProblem(complaint string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.reported[complaint] || len(o.reported) >= maxProblems {
		return false
	}
	o.reported[complaint] = true
	return true
}

// printWhenError prints an error of --when once.
func (o *reporter) printWhenError(k controller.Key, err error) {
	o.whenErrors.Add(1)
	if o.recordProblem("when: " + err.Error()) {
		line := o.env.Say(text.WhenFailed, "key", k.String(), "reason", err.Error())
		o.env.Warn(line, text.TryWhen)
	}
}

// printProblem prints a failure of the controller outside of a run, once.
func (o *reporter) printProblem(what string, err error) {
	line := what + ": " + err.Error()
	if !o.recordProblem(line) {
		return
	}

	switch what {
	case engine.FinalizerFailed:
		o.env.Warn(o.env.Say(text.FinalizerFailed, "reason", err.Error()), text.TryFinalizerRights)
	case controller.RequestsFail:
		o.env.Warn(o.env.Say(text.CheckFailed, "reason", err.Error()), text.TryServerHealth)
	case engine.LookupFailed:
		o.env.Warn(o.env.Say(text.LookupFailed, "reason", err.Error()), text.TryGetObject)
	default:
		o.env.Log(text.Printable(cmdutil.OneLine(line)))
	}
}

// printLeft names keys whose changes were not run, and which the next process
// may not see.
func (o *reporter) printLeft(left []controller.Key) {
	o.leftChanges.Store(true)
	keys := fmt.Sprint(left[:min(len(left), maxListed)])
	line := o.env.Say(text.ChangesLeft,
		"keys", keys[1:len(keys)-1], "number", strconv.Itoa(len(left)))
	o.env.Warn(line, text.TryCleanUpByHand)
}

// printLeftFinalizers names the objects that keep the finalizer, one line for
// each namespace.
func (o *reporter) printLeftFinalizers(keys []controller.Key) {
	for namespace, names := range controller.NamesByNamespace(keys) {
		listed := o.env.Lang.List(names[:min(len(names), maxListed)])
		line := o.env.Say(text.FinalizersLeft,
			"namespace", namespace, "names", listed, "number", strconv.Itoa(len(names)))
		o.env.Warn(line, text.TryRestoreLabel)
	}
}

// printSaveError prints an error of the state file once.
func (o *reporter) printSaveError(err error) {
	if o.recordProblem("state: " + err.Error()) {
		o.env.Warn(o.env.Say(text.StateFailed, "reason", err.Error()), text.TryStateDir)
	}
}

// maxListed limits the number of keys that the summary lists for each result.
const maxListed = 20

// printSummary prints how many objects had which result.
func (o *reporter) printSummary(s *engine.Summary, dry bool) {
	say := o.env.Say
	counts := []string{say(text.CountDone, "number", strconv.Itoa(s.Done))}
	for _, c := range [...]struct {
		message text.Message
		number  int
	}{
		{text.CountParked, len(s.ParkedKeys)}, {text.CountFailing, len(s.FailingKeys)},
		{text.CountBroken, s.Interrupted}, {text.CountNotRun, s.NotRun},
	} {
		if c.number > 0 {
			counts = append(counts, say(c.message, "number", strconv.Itoa(c.number)))
		}
	}

	line := say(text.RunSummary, "objects", strconv.Itoa(s.Done+s.Undone()),
		"counts", o.env.Lang.List(counts), "runs", strconv.Itoa(s.Runs))
	if dry {
		line = say(text.DrySummary, "objects", strconv.Itoa(s.Done))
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

// dryRun is a program that only prints what would be run, and why.
type dryRun struct {
	command hook.Command
	output  *reporter
}

// Run implements engine.Program.
func (d *dryRun) Run(_ context.Context, r *hook.Request) (hook.Result, error) {
	args, err := d.command.ArgsFor(r.Key)
	if err != nil {
		return hook.Result{}, err
	}
	d.output.markPrinted(r.Key.String())

	words := []string{console.Quote(d.command.Path)}
	for _, arg := range args {
		words = append(words, console.Quote(arg))
	}
	var causes []string
	for _, c := range r.Causes {
		causes = append(causes, string(c.Type)+" ("+c.Cause+")")
	}

	env := d.output.env
	line := env.Say(text.WouldRun,
		"key", r.Key.String(), "command", strings.Join(words, " "), "causes", env.Lang.List(causes))
	block := []byte("[" + time.Now().Format(cmdutil.ClockFormat) + "] " + text.Printable(line) + "\n")
	if _, err := env.Stdout.Write(appendChanges(block, r)); err != nil {
		d.output.abort(fmt.Errorf("standard output: %w", err))
	}
	return hook.Result{}, nil
}
