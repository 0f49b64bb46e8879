package runner

import (
	"strconv"
	"strings"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// This file contains the reporter's warnings, which the engine and package hook
// trigger through callbacks. A warning says what happened, and what to try.
// Those that go through recordProblem are printed only once.

// maxProblems limits the number of different problems that are printed.
const maxProblems = 100

// recordProblem records a problem, and returns true if it should be printed:
// it is new, and fewer than maxProblems came before it.
func (o *reporter) recordProblem(problem string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()

	if o.reported[problem] || len(o.reported) >= maxProblems {
		return false
	}
	o.reported[problem] = true
	return true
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

// printHotLoop reports a hot loop, and the fields that keep changing. It prints
// no values, so it cannot reveal a Secret.
func (o *reporter) printHotLoop(k controller.Key, loop workqueue.Loop, cause telemetry.Cause) {
	say := o.env.Say

	// loop.Runs includes the run that is about to start.
	line := text.Printable(say(text.HotLoop,
		"key", k.String(), "runs", strconv.Itoa(loop.Runs-1), "pause", loop.Rest.String()))
	if cause.IsChange() {
		line += "\n    " + text.Printable(say(text.HotLoopCause, "change", o.describeChange(cause)))
	}
	o.env.Log(line + "\ntry: " + say(text.TryCompareFirst))
}

// printFight reports a change of the program that another writer keeps undoing.
func (o *reporter) printFight(k controller.Key, fight controller.Fight) {
	say := o.env.Say
	line := text.Printable(say(text.Fight, "key", k.String(),
		"repeats", strconv.Itoa(fight.Repeats), "change", o.describeChange(fight.Change)))
	if fight.Writer != "" {
		line += "\n    " + text.Printable(say(text.FightWriter, "writer", fight.Writer))
	}
	o.env.Log(line + "\ntry: " + say(text.TrySingleWriter))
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

	// The runs are sorted with the oldest first, so all workers have been busy
	// since the last one began.
	took := time.Since(runs[len(runs)-1].Started).Round(time.Second)
	o.env.Warn(o.env.Say(text.AllWorkersBusy, "took", took.String(), "keys", o.env.Lang.List(keys)),
		text.TryMoreWorkers)
}

// printWhenError prints an error of --when once.
func (o *reporter) printWhenError(k controller.Key, err error) {
	o.whenErrors.Add(1)
	if o.recordProblem("when: " + err.Error()) {
		line := o.env.Say(text.WhenFailed, "key", k.String(), "reason", err.Error())
		o.env.Warn(line, text.TryNullChecks)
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
		warning := o.env.Say(text.FinalizerFailed, "reason", err.Error())
		o.env.Warn(warning, text.TryFinalizerPermissions)
	case controller.RequestsFail:
		o.env.Warn(o.env.Say(text.RequestsKeepFailing, "reason", err.Error()), text.TryServerHealth)
	case engine.LookupFailed:
		o.env.Warn(o.env.Say(text.DeletionUnknown, "reason", err.Error()), text.TryGetObject)
	default:
		o.env.Log(text.Printable(cmdutil.OneLine(line)))
	}
}

// printLeft names keys whose changes were not run, and which the next process
// may not see.
func (o *reporter) printLeft(left []controller.Key) {
	o.leftChanges.Store(true)

	var keys []string
	for _, k := range left[:min(len(left), maxListed)] {
		keys = append(keys, k.String())
	}
	line := o.env.Say(text.ChangesLeft,
		"keys", strings.Join(keys, " "), "number", strconv.Itoa(len(left)))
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
		o.env.Warn(o.env.Say(text.StateNotSaved, "reason", err.Error()), text.TryStateDir)
	}
}
