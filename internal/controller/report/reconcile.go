package report

import (
	"context"
	"slices"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// An Ending describes a reconcile that has ended.
type Ending struct {
	*telemetry.Reconcile
	Key Key
	// Secrets holds the Secrets that the reconcile has read.
	Secrets *telemetry.Secrets
	// WasDeferred says that the key was put off until this process may reconcile it.
	WasDeferred bool
	// DeletionsAreCertain says that the key's watch has no selector. With one, it
	// also reports an object that stops matching as deleted.
	DeletionsAreCertain bool
}

// Started is called before each reconcile. It sets its causes, and calls the
// Started hooks. It returns the context for the reconcile, to which the hooks may
// have added something, such as a span. The caller must call end after the reconcile.
func (r *Reporter) Started(
	ctx context.Context, k Key, reconcile *telemetry.Reconcile,
) (_ context.Context, end func(Ending)) {
	r.followLoop(k, reconcile.Loop)

	hooks := r.allHooks()
	if len(hooks) == 0 {
		return ctx, func(Ending) {}
	}

	reconcile.Causes = r.notes.start(k)
	for _, h := range hooks {
		if h.Started != nil {
			ctx = h.Started(ctx, reconcile)
		}
	}

	// Remember the hooks, so that an observer that is added meanwhile gets no
	// Ended without a Started.
	started := ctx
	return started, func(e Ending) { r.ended(started, hooks, e) }
}

// ended updates the note of a key after a reconcile, and calls the Ended hooks.
func (r *Reporter) ended(ctx context.Context, hooks []telemetry.Hooks, e Ending) {
	// Observers get a copy, whose error does not reveal the values of Secrets. A
	// skipped reconcile has not run the user's code, so its error has none.
	redacted := *e.Reconcile
	var failure error
	if e.Err != nil && e.Outcome != workqueue.Skipped {
		e.collectSecrets()
		failure = e.Secrets.Hide(e.Err)
		redacted.Err = failure
	}
	if e.Absence == telemetry.NotFound && e.followsDeletion() {
		redacted.Absence = telemetry.Deleted
	}

	r.notes.end(e.Key, failure, e.unhandledCauses())
	for _, h := range hooks {
		if h.Ended != nil {
			h.Ended(ctx, &redacted)
		}
	}
}

// unhandledCauses returns the causes that an ended reconcile did not deal with.
func (e *Ending) unhandledCauses() []telemetry.Cause {
	switch e.Outcome {
	case workqueue.Retried, workqueue.Interrupted:
		return MarkTried(e.Causes)
	case workqueue.Waiting:
		// A wait does not count as a try, so the causes stay unmarked.
		return e.Causes
	case workqueue.Skipped:
		// Keep the causes for the reconcile that does the work, such as the one
		// after the finalizer was added, if there will be one. A key without an
		// object may never run again, and its note would then stay for ever. But a
		// deferred key is still due.
		if e.Object != nil || e.WasDeferred {
			return e.Causes
		}
	}
	return nil
}

// followsDeletion reports whether the causes prove that the object was deleted.
func (e *Ending) followsDeletion() bool {
	if !e.DeletionsAreCertain {
		return false
	}
	return slices.ContainsFunc(e.Causes, func(c telemetry.Cause) bool {
		return c.Type == watch.EventDeleted && e.Key == ChangedKey(c)
	})
}

// collectSecrets adds the Secrets among the objects and causes of a reconcile to
// e.Secrets, which already contains those that it read.
func (e *Ending) collectSecrets() {
	e.Secrets.Add(e.Kind, e.Object, e.Last)
	for _, cause := range e.Causes {
		e.Secrets.Add(cause.Kind, cause.Old, cause.New)
	}
}
