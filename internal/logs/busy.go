package logs

import (
	"log/slog"
	"slices"
	"strings"
	"time"
)

// Run is the work of a busy worker.
type Run struct {
	Key     string
	Started time.Time
	IsStuck bool
	Stack   string
}

// The limits of the line of AllBusy.
const (
	maxBusyKeys   = 10
	maxBusyStacks = 3
)

// AllBusy logs that no worker has finished for some time. runs must not be
// empty, and has the oldest first. The line is an error only if all runs are
// stuck, because the work may just be slow.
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

	log = log.With("workers", len(runs),
		"for", time.Since(runs[len(runs)-1].Started).Round(time.Second),
		"keys", strings.Join(keys, ", "), "stacks", strings.Join(stacks, "\n"))

	if allStuck {
		log.Error("all workers wait for a mutex, and none has finished; look for a deadlock in the stacks")
		return
	}
	log.Info("all workers are busy, and none has finished; if the work is not that slow, the stacks show where it hangs")
}

// StuckHint says what to do about a reconcile or other work that does not return.
const StuckHint = "restart the process to free the worker; the stack shows the lock or the call without a context that blocks it"
