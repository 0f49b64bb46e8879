package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/report"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/chans"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// observedEngine shows the engine to an observer, such as the dashboard. It
// implements telemetry.Controller. An engine may run the program for several
// kinds, while observers expect a controller to have one kind, so an
// observedEngine can be limited to one.
type observedEngine struct {
	engine   *Engine
	resource string // the kind to show, such as "pods"; "" means all
}

func (v observedEngine) includes(resource string) bool {
	return v.resource == "" || v.resource == resource
}

// Attach adds an observer, before or during Run. If resource is not "", the
// observer sees only that kind, as a controller of that name. Otherwise it sees
// the runs of all kinds, but cannot list keys or objects, because a watch.Key
// does not name its kind. The counts in the status are always those of all
// kinds.
func (e *Engine) Attach(observer telemetry.Observer, resource string) {
	v := observedEngine{engine: e, resource: resource}
	e.core.Observe(v.filterHooks(observer.Attach(v)))
}

// filterHooks wraps an observer's hooks, so that they skip the other kinds for
// which the program runs. The changes of kinds that are only related input
// still pass.
func (v observedEngine) filterHooks(unfiltered telemetry.Hooks) telemetry.Hooks {
	hooks := unfiltered

	if unfiltered.Started != nil {
		hooks.Started = func(ctx context.Context, r *telemetry.Reconcile) context.Context {
			if v.includes(r.Kind.String()) {
				return unfiltered.Started(ctx, r)
			}
			return ctx
		}
	}

	if unfiltered.Ended != nil {
		hooks.Ended = func(ctx context.Context, r *telemetry.Reconcile) {
			if v.includes(r.Kind.String()) {
				unfiltered.Ended(ctx, r)
			}
		}
	}

	if unfiltered.Changed != nil {
		hooks.Changed = func(cause telemetry.Cause) {
			if v.showsChangesOf(cause.Kind) {
				unfiltered.Changed(cause)
			}
		}
	}

	if unfiltered.Filtered != nil {
		hooks.Filtered = func(cause telemetry.Cause) {
			if v.includes(cause.Kind.String()) {
				unfiltered.Filtered(cause)
			}
		}
	}

	return hooks
}

// showsChangesOf reports whether a kind is shown itself, or is only related input.
func (v observedEngine) showsChangesOf(kind *kube.Kind) bool {
	return v.includes(kind.String()) || !v.engine.isPrimaryKind(kind)
}

func (e *Engine) isPrimaryKind(kind *kube.Kind) bool {
	return slices.ContainsFunc(e.primarySources(), func(p *source) bool {
		return p.selection.Kind().GVK == kind.GVK
	})
}

// Status returns the state of all kinds together.
func (e *Engine) Status() telemetry.Status { return observedEngine{engine: e}.Status() }

// Status implements telemetry.Controller.
func (v observedEngine) Status() telemetry.Status {
	s := v.engine.core.Status()
	s.Synced = v.engine.Synced()
	s.RunsProgram = true
	s.DryRun = v.engine.options.DryRun

	if v.resource != "" {
		v.narrowStatus(&s)
	}

	if !s.Synced {
		s.Waiting = telemetry.WaitingFor(s.Informers)
	}
	return s
}

// narrowStatus limits the status of the engine to v.resource.
func (v observedEngine) narrowStatus(s *telemetry.Status) {
	s.Name = v.resource
	for _, p := range v.engine.primarySources() {
		kind := p.selection.Kind()
		if v.includes(kind.String()) {
			s.Kind = kind
			continue
		}
		s.Informers = slices.DeleteFunc(s.Informers, func(i telemetry.Informer) bool {
			return i.Name == p.selection.Name()
		})
	}

	// One kind is synced as soon as its own informers are, whatever the
	// other kinds do.
	isListing := slices.ContainsFunc(s.Informers, func(i telemetry.Informer) bool {
		return !i.Reflector.Synced
	})
	hasListed := len(s.Informers) > 0 && !isListing
	if hasListed && chans.IsClosed(v.engine.core.Synced()) {
		s.Synced = true
	}
}

// abandonedShownFor is how long observers see work that the engine has given
// up: see tally.abandon.
const abandonedShownFor = time.Hour

// Keys implements telemetry.Controller. To the keys that the controller knows,
// it adds those with abandoned work, and those that the filters have skipped.
func (v observedEngine) Keys() []telemetry.KeyStatus {
	e := v.engine
	keys := e.core.Keys(v.resource)

	e.mu.Lock()
	defer e.mu.Unlock()

	listed := map[watch.Key]bool{}
	for i := range keys {
		s := &keys[i]
		listed[s.Key] = true
		s.Stack = "" // it would only show that the worker waits for the program
		box := e.mailboxes.At(controller.Key{Resource: v.resource, Key: s.Key})

		// No change can wake a parked key whose object is gone, and its work has left
		// the mailbox.
		isGone := box == nil || (box.present == nil && len(box.removed) == 0)
		if isGone && s.State == telemetry.Parked {
			s.State = telemetry.Abandoned
		}
		if isGone {
			continue
		}

		// The controller may not know a failure that comes from Options.State.
		hasFailed := box.present != nil && box.present.hasFailed()
		if hasFailed && s.Error == "" {
			s.Error = box.present.failure.Error
		}
	}

	keys = v.appendAbandoned(keys, listed)
	keys = v.appendUnjudgedRemovals(keys, listed)
	return v.appendFiltered(keys, listed)
}

// appendAbandoned appends the keys whose work was recently given up, each with
// its newest failure. It skips the keys in listed, and adds the others to it.
// The caller holds Engine.mu.
func (v observedEngine) appendAbandoned(
	keys []telemetry.KeyStatus, listed map[watch.Key]bool,
) []telemetry.KeyStatus {
	for _, f := range slices.Backward(v.engine.tally.abandoned) {
		needsEntry := f.Key.Resource == v.resource && !listed[f.Key.Key]
		if needsEntry && time.Since(f.Parked) < abandonedShownFor {
			listed[f.Key.Key] = true
			keys = append(keys, telemetry.KeyStatus{
				Key:   f.Key.Key,
				State: telemetry.Abandoned,
				Since: f.Parked,
				Tries: f.Tries,
				Error: f.Error,
			})
		}
	}
	return keys
}

// appendUnjudgedRemovals is like appendAbandoned, for the deletions for which --when has failed.
func (v observedEngine) appendUnjudgedRemovals(
	keys []telemetry.KeyStatus, listed map[watch.Key]bool,
) []telemetry.KeyStatus {
	for _, r := range slices.Backward(v.engine.unjudgedRemovals) {
		box := v.engine.mailboxes.At(r.key)
		existsAgain := box != nil && box.present != nil
		needsEntry := r.key.Resource == v.resource && !listed[r.key.Key] && !existsAgain
		if needsEntry && time.Since(r.failure.time) < abandonedShownFor {
			listed[r.key.Key] = true
			keys = append(keys, r.failure.status(r.key.Key))
		}
	}
	return keys
}

// appendFiltered appends the objects of which no change passed --on and --when, and
// those for which --when has failed. It skips the keys in listed. The caller holds
// Engine.mu.
func (v observedEngine) appendFiltered(
	keys []telemetry.KeyStatus, listed map[watch.Key]bool,
) []telemetry.KeyStatus {
	for k, box := range v.engine.mailboxes.All() {
		needsEntry := k.Resource == v.resource && !listed[k.Key]
		if !needsEntry || box.present == nil {
			continue
		}

		switch failure := box.present.whenFailure; {
		case failure != nil:
			keys = append(keys, failure.status(k.Key))
		case !box.present.selected:
			keys = append(keys, telemetry.KeyStatus{Key: k.Key, State: telemetry.Skipped})
		}
	}
	return keys
}

// Objects implements telemetry.Controller.
func (v observedEngine) Objects(yield func(watch.Key) bool) {
	for _, k := range v.engine.core.ObjectKeys() {
		if k.Resource == v.resource && !yield(k.Key) {
			return
		}
	}
}

// Object implements telemetry.Controller.
func (v observedEngine) Object(k watch.Key) (*wire.Object, bool) {
	object := v.engine.core.Object(controller.Key{Resource: v.resource, Key: k})
	return object, object != nil
}

// Requeue implements telemetry.Controller.
func (v observedEngine) Requeue(k watch.Key) error {
	return v.engine.Requeue(controller.Key{Resource: v.resource, Key: k})
}

// Requeue queues a key ahead of all ordinary work, as when a person asks for a
// run on the dashboard. It returns an error if this process does not work on
// the key, or if there is no such object. It also refuses an object of which
// --on and --when have selected no change, unless that object has a failure.
func (e *Engine) Requeue(k controller.Key) error {
	e.mu.Lock()
	defer e.mu.Unlock()

	box := e.mailboxes.At(k)
	cause := report.CauseWithoutObject(telemetry.ReasonProgram)
	switch {
	case !e.worksOn(k), !e.core.AcceptsWork(k):
		// The controller is the first to know that the Lease is lost.
		return fmt.Errorf("%s: %w", k, controller.ErrNotWorking)
	case box == nil:
		return fmt.Errorf("%s: there is no such object", k)
	case len(box.removed) > 0:
		// The run for a removed object comes first, and its work is already in the
		// mailbox. It only has to be brought forward.
		return e.core.Enqueue(k, cause, workqueue.AddOptions{Class: workqueue.Urgent})
	case box.present == nil, !box.present.selected && !box.present.hasFailed():
		return fmt.Errorf("%s: the filter has selected none of its changes", k)
	}
	e.post(k, box, cause, Foreign, "")
	return nil
}
