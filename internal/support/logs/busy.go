package logs

import (
	"log/slog"
	"slices"
	"strings"
	"time"
)

// This file holds the log messages about workers that make no progress, so that
// all packages that detect them use the same words.

// Run describes the call that a busy worker is in, such as a reconcile.
type Run struct {
	Key     string // the item of the workqueue
	Started time.Time
	IsStuck bool   // the call seems to hang, rather than just being slow
	Stack   string // of the worker's goroutine
}

// These limits keep the message of AllBusy short if there are many workers.
const (
	maxBusyKeys   = 10
	maxBusyStacks = 3
)

// AllBusy logs that no worker has finished for some time. runs must not be
// empty, and must be ordered from oldest to newest. The message is an error
// only if all runs are stuck, because otherwise the work may just be slow.
func AllBusy(log *slog.Logger, runs []Run) {
	var keys, stacks []string
	allStuck := true
	for _, run := range runs {
		if len(keys) < maxBusyKeys {
			keys = append(keys, run.Key)
		}
		if len(stacks) < maxBusyStacks && !slices.Contains(stacks, run.Stack) {
			stacks = append(stacks, run.Stack)
		}
		allStuck = allStuck && run.IsStuck
	}

	// All workers have been busy since the newest run started.
	newest := runs[len(runs)-1]
	log = log.With(
		"workers", len(runs),
		"for", time.Since(newest.Started).Round(time.Second),
		"keys", strings.Join(keys, ", "),
		"stacks", strings.Join(stacks, "\n"))

	// Package stuck does not make this report if each run was already stuck for
	// another reason. So if all are stuck, it has just found that they all wait
	// for a mutex.
	if allStuck {
		log.Error("all workers wait for a mutex, and none has finished; " +
			"look for a deadlock in the stacks")
		return
	}
	log.Info("all workers are busy, and none has finished; " +
		"if the work is not that slow, the stacks show where it hangs")
}

// StuckHint says what to do about a reconcile or other work that does not return.
const StuckHint = "restart the process to free the worker; " +
	"the stack shows the lock or the call without a context that blocks it"
