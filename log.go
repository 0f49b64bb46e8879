package hark

import (
	"context"
	"log/slog"
	"strings"
	"time"

	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/logs"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// loggers has the loggers of a controller. It is replaced, never modified.
type loggers struct {
	named *slog.Logger // with the name of the controller

	// isDefault is set if neither ManagerOptions.Logger nor the context of Run
	// has a logger.
	isDefault bool
}

// setLogger makes the controller use a logger. nil means the default.
func (r *untypedController) setLogger(logger *slog.Logger) {
	r.cache.loggers.Store(&loggers{
		named:     logs.Adapt(logger).With("controller", r.name),
		isDefault: logger == nil,
	})
}

func (r *untypedController) log() *slog.Logger { return r.cache.Logger() }

// withKeyLogger returns the context of a reconcile, whose logger names the key.
// If the program has set no logger, that is klog's own, so that klog's flags
// still apply.
func (r *untypedController) withKeyLogger(ctx context.Context, k Key) context.Context {
	l := r.cache.loggers.Load()
	if l.isDefault {
		return klog.NewContext(ctx, klog.Background().WithValues("controller", r.name, "key", k))
	}
	return logs.NewContext(ctx, l.named.With("key", k))
}

// Logger returns the controller's logger with the attribute "controller", and in
// Reconcile and Cleanup also with "key". klog.FromContext and logr.FromContext
// have the same attributes there.
func (c *Cache) Logger() *slog.Logger {
	if c.stores == nil || c.given != nil {
		return slog.Default()
	}

	named := c.loggers.Load().named
	if c.key == nil {
		return named
	}
	return named.With("key", *c.key)
}

// maxLoggedFields bounds the fields in the line for a hot loop or a fight.
const maxLoggedFields = 5

// logReports sets OnProblem, OnLoop, OnFight, OnStuck and OnAllBusy to functions
// that write one line each.
func logReports(o *controller.Options, log func() *slog.Logger) {
	o.OnProblem = func(what string, err error) {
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
