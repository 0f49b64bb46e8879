package controller

import (
	"log/slog"
	"strings"
	"time"

	"github.com/gocampus/hark/internal/logs"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// maxLoggedFields bounds the fields in the line for a hot loop or a fight.
const maxLoggedFields = 5

// LogTo sets OnProblem, OnLoop, OnFight, OnStuck and OnAllBusy to functions that write one line each.
func (o *Options) LogTo(log func() *slog.Logger) {
	o.OnProblem = func(what string, err error) { log().Warn(what, "error", err) }
	o.OnLoop = func(k Key, loop workqueue.Loop, cause observe.Cause) {
		line := withChange(log().With("key", k.Key, "reconciles", loop.Runs, "rest", loop.Rest), cause)
		line.Warn("hot loop: each reconcile causes the next one, slowing the key down; write only what differs")
	}
	o.OnFight = func(k Key, fight Fight) {
		line := withChange(log().With("key", k.Key, "repeats", fight.Repeats), fight.Change)
		if fight.Writer != "" {
			line = line.With("writer", fight.Writer)
		}
		line.Warn("fight: another writer keeps undoing this change; let only one of them manage these fields")
	}
	o.OnStuck = func(stuck workqueue.Running[Key]) {
		log().Error("reconcile is stuck", "key", stuck.Item.Key, "running", time.Since(stuck.Started).Round(time.Second), "stack", stuck.Stack)
	}
	o.OnAllBusy = func(runs []workqueue.Running[Key]) {
		busy := make([]logs.Run, len(runs))
		for i, run := range runs {
			busy[i] = logs.Run{Key: run.Item.Key.String(), Started: run.Started, IsStuck: run.Stuck, Stack: run.Stack}
		}
		logs.AllBusy(log(), busy)
	}
}

// withChange adds the object and the changed fields to a logger. It adds no values, so none of a Secret.
func withChange(log *slog.Logger, cause observe.Cause) *slog.Logger {
	if cause.Kind != nil {
		log = log.With("object", cause.Kind.String()+"/"+cause.Key.String(), "event", cause.Type)
	}
	if fields := cause.ChangedFields(); len(fields) > 0 {
		log = log.With("fields", strings.Join(fields[:min(len(fields), maxLoggedFields)], ", "))
	}
	return log
}
