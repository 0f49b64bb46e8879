package manager

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/support/logs"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// This file sets up the logger of a controller, and writes the log lines for
// what its core reports. The core is the controller.Controller that owns the
// queue and the workers.

// setLogger makes the controller use a logger. nil means the default.
func (c *Controller) setLogger(logger *slog.Logger) {
	c.cache.logger.Store(logs.Adapt(logger).With("controller", c.name))
	c.hasDefaultLogger = logger == nil
}

func (c *Controller) log() *slog.Logger { return c.cache.Logger() }

// withKeyLogger returns the context of a reconcile, whose logger names the key.
// If the program has set no logger, that is klog's own, so that klog's flags
// still apply.
func (c *Controller) withKeyLogger(ctx context.Context, key watch.Key) context.Context {
	if c.hasDefaultLogger {
		return klog.NewContext(ctx, klog.Background().WithValues("controller", c.name, "key", key))
	}
	return logs.NewContext(ctx, c.log().With("key", key))
}

// Logger returns the controller's logger, which in a reconcile also names the
// key. A Cache without a controller returns slog.Default().
func (c *Cache) Logger() *slog.Logger {
	if c.cacheState == nil || c.static != nil {
		return slog.Default()
	}

	named := c.logger.Load()
	if c.reconcile == nil {
		return named
	}
	return named.With("key", c.reconcile.Key.Key)
}

// logReconcile logs a reconcile that has failed, with the stack if it has
// panicked. It also passes the error to logs.ReportFailure, by which harktest
// learns of failures.
func (c *Controller) logReconcile(ended *controller.Reconcile) {
	if ended.Err == nil {
		return
	}
	if !ended.IsCounted() {
		return // the error only says that the key was skipped, or has to wait
	}
	logs.ReportFailure(c.cache.running, ended.Err)

	log := c.log().With("key", ended.Item)
	details := []any{"tries", ended.Tries, "outcome", ended.Outcome, "error", ended.Err}
	if hint := failureHint(ended); hint != "" {
		details = append(details, "hint", hint)
	}

	if p, ok := errors.AsType[*workqueue.PanicError](ended.Err); ok {
		log.Error("reconcile panicked", append(details, "stack", string(p.Stack))...)
		return
	}
	if errors.Is(ended.Err, election.ErrHandedOver) {
		log.Info("reconcile interrupted by a planned failover; the next leader repeats it",
			details...)
		return
	}

	// The garbage collector's deletion of a child can reach the cache before that of its
	// owner, so correct programs meet this whenever a user deletes an object.
	if ended.Object != nil && saysOnlyDeleted(ended.Err, ended.Object.UID()) {
		log.Info("reconcile overtaken by a deletion", details...)
		return
	}
	log.Error("reconcile failed", details...)
}

// saysOnlyDeleted reports whether each part of an error is due to the deletion of one object.
// errors.As would accept any one part.
func saysOnlyDeleted(err error, uid string) bool {
	switch err := err.(type) {
	case *apply.DeletedError:
		return err.UID == uid
	case interface{ Unwrap() error }:
		return saysOnlyDeleted(err.Unwrap(), uid)
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(err.Unwrap(), func(part error) bool { return !saysOnlyDeleted(part, uid) })
	}
	return false
}

// failureHint returns the hint for a reconcile that has failed, or "".
func failureHint(ended *controller.Reconcile) string {
	var hints []string
	if ended.Outcome == workqueue.Parked {
		hints = append(hints, "it is retried when the object changes")
	}

	// The error of an interrupted reconcile is not the program's choice.
	if ended.Result.RequeueAfter > 0 && ended.Outcome != workqueue.Interrupted {
		hints = append(hints, "RequeueAfter is ignored if there is an error; "+
			"to set the delay of a retry, return hark.RetryAfter(err, pause) instead")
	}
	return strings.Join(hints, "; ")
}

// logBypass warns that a reconcile has written with a client whose writes the
// caches do not see.
func (c *Controller) logBypass(key controller.Key) {
	c.log().Warn("Reconcile writes with a client that is not made from kube.Client.Config, so its next reads may not show these writes; "+
		"make the client from that configuration", "key", key.Key)
}

// setLogHooks makes the core's reports of trouble appear in the log. The hooks
// call log each time, because Run replaces the logger.
func setLogHooks(o *controller.Options, log func() *slog.Logger) {
	o.OnDrain = func(running []controller.Key, timeout time.Duration) {
		log().Info("shutting down; waiting for running reconciles",
			"count", len(running), "oldest", running[0].Key, "timeout", timeout)
	}

	o.OnProblem = func(what string, err error) {
		var hint string
		switch {
		case what == controller.RequestsFail:
			hint = "check the API server; the request is retried"
		case what == controller.WriteMissed:
			hint = "check the load of the API server, and the permission to list"

		// The core's other problems are all failures of a mapping function.
		case errors.Is(err, watch.ErrNotSynced):
			hint = "the function of hark.Watches has read a cache that is not ready; " +
				"check the API server, and the permissions for that kind"
		default:
			hint = "fix the function of hark.Watches; if a change affects nothing, return no keys instead of an error"
		}
		log().Warn(what, "error", err, "hint", hint)
	}

	// In a "hot loop", each reconcile of a key makes a write that triggers the
	// next one: see workqueue.Pace.
	o.OnLoop = func(key controller.Key, loop workqueue.Loop, cause telemetry.Cause) {
		line := log().With("key", key.Key, "reconciles", loop.Runs, "rest", loop.Rest)
		line = withChange(line, cause, cause.ChangedFields())
		line.Warn("hot loop: each reconcile causes the next one, slowing the key down; write only what differs")
	}

	// In a "fight", another writer keeps undoing what the reconciles of a key
	// write.
	o.OnFight = func(key controller.Key, fight controller.Fight) {
		line := log().With("key", key.Key, "repeats", fight.Repeats)
		line = withChange(line, fight.Change, fight.Fields)
		if fight.Writer != "" {
			line = line.With("writer", fight.Writer)
		}
		line.Warn("fight: another writer keeps undoing this change; let only one of them manage these fields")
	}

	o.OnStuck = func(stuck workqueue.Running[controller.Key]) {
		log().Error("reconcile is stuck", "key", stuck.Item.Key,
			"running", time.Since(stuck.Started).Round(time.Second),
			"hint", logs.StuckHint, "stack", stuck.Stack)
	}

	o.OnAllBusy = func(runs []workqueue.Running[controller.Key]) {
		busy := make([]logs.Run, len(runs))
		for i, run := range runs {
			busy[i] = logs.Run{
				Key:     run.Item.Key.String(),
				Started: run.Started,
				IsStuck: run.Stuck,
				Stack:   run.Stack,
			}
		}
		logs.AllBusy(log(), busy)
	}
}

// maxLoggedFields bounds the fields in the line for a hot loop or a fight.
const maxLoggedFields = 5

// withChange adds the object and the names of the changed fields to a logger. It
// leaves out their values, which may be those of a Secret.
func withChange(log *slog.Logger, cause telemetry.Cause, fields []string) *slog.Logger {
	if cause.Kind != nil {
		log = log.With("object", cause.Kind.String()+"/"+cause.Key.String(), "event", cause.Type)
	}
	if len(fields) > 0 {
		log = log.With("fields", strings.Join(fields[:min(len(fields), maxLoggedFields)], ", "))
	}
	return log
}
