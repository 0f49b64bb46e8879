package manager

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/logs"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// This file sets up the logger of a controller, and words the log lines for
// what the core reports.

// loggers holds the logger of a controller. It is replaced, never modified.
type loggers struct {
	named *slog.Logger // with the name of the controller

	// isDefault is set if neither hark.ManagerOptions.Logger nor the context of Run
	// has a logger.
	isDefault bool
}

// setLogger makes the controller use a logger. nil means the default.
func (c *Controller) setLogger(logger *slog.Logger) {
	c.cache.loggers.Store(&loggers{
		named:     logs.Adapt(logger).With("controller", c.name),
		isDefault: logger == nil,
	})
}

func (c *Controller) log() *slog.Logger { return c.cache.Logger() }

// withKeyLogger returns the context of a reconcile, whose logger names the key.
// If the program has set no logger, that is klog's own, so that klog's flags
// still apply.
func (c *Controller) withKeyLogger(ctx context.Context, k watch.Key) context.Context {
	l := c.cache.loggers.Load()
	if l.isDefault {
		return klog.NewContext(ctx, klog.Background().WithValues("controller", c.name, "key", k))
	}
	return logs.NewContext(ctx, l.named.With("key", k))
}

// Logger returns the controller's logger, which in a reconcile also names the
// key. A Cache without a controller returns slog.Default().
func (c *Cache) Logger() *slog.Logger {
	if c.cacheState == nil || c.static != nil {
		return slog.Default()
	}

	named := c.loggers.Load().named
	if c.key == nil {
		return named
	}
	return named.With("key", *c.key)
}

// logReconcile logs a failed reconcile, with the stack of a panic.
func (c *Controller) logReconcile(ended *controller.Reconcile) {
	if ended.Err == nil || !ended.IsCounted() {
		return
	}
	logs.ReportFailure(c.cache.running, ended.Err)

	log := c.log().With("key", ended.Item)
	details := []any{"tries", ended.Tries, "outcome", ended.Outcome, "error", ended.Err}
	if ended.Outcome == workqueue.Parked {
		details = append(details, "hint", "it is retried when the object changes")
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
	log.Error("reconcile failed", details...)
}

// logBypass warns that a reconcile has written with a client whose writes the
// caches do not see.
func (c *Controller) logBypass(k controller.Key) {
	c.log().Warn("Reconcile writes with a client that is not made from kube.Client.Config, so its next reads may not show these writes; "+
		"make the client from that configuration", "key", k.Key)
}

// setLogHooks sets OnProblem, OnLoop, OnFight, OnStuck and OnAllBusy to
// functions that write one line each. They call log for each line, because Run
// replaces the logger.
func setLogHooks(o *controller.Options, log func() *slog.Logger) {
	o.OnProblem = func(what string, err error) {
		// All problems but the two below are failed mappings.
		hint := "fix the function of hark.Watches; if a change affects nothing, return no keys instead of an error"
		switch what {
		case controller.RequestsFail:
			hint = "check the API server; the request is retried"
		case controller.WriteMissed:
			hint = "check the load of the API server, and the permission to list"
		}
		log().Warn(what, "error", err, "hint", hint)
	}

	o.OnLoop = func(k controller.Key, loop workqueue.Loop, cause telemetry.Cause) {
		line := log().With("key", k.Key, "reconciles", loop.Runs, "rest", loop.Rest)
		line = withChange(line, cause)
		line.Warn("hot loop: each reconcile causes the next one, slowing the key down; write only what differs")
	}

	o.OnFight = func(k controller.Key, fight controller.Fight) {
		line := withChange(log().With("key", k.Key, "repeats", fight.Repeats), fight.Change)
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
func withChange(log *slog.Logger, cause telemetry.Cause) *slog.Logger {
	if cause.Kind != nil {
		log = log.With("object", cause.Kind.String()+"/"+cause.Key.String(), "event", cause.Type)
	}
	if fields := cause.ChangedFields(); len(fields) > 0 {
		log = log.With("fields", strings.Join(fields[:min(len(fields), maxLoggedFields)], ", "))
	}
	return log
}
