package controller

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// maxCauseBytes is a soft limit for the size of the old objects that the causes
// of all keys keep alive. (A telemetry.Cause says why a key was queued, and
// holds the object before and after the change.) While the limit is exceeded,
// new causes are noted without their objects.
const maxCauseBytes = 16 << 20

// observers connects the controller to the dashboard, metrics and traces. It
// calls their hooks, and keeps a note for each key with what they need beyond
// the state of the queue: why the key was queued, and its last error. Without
// an observer it keeps nothing.
//
// While it holds mu, it takes no other lock and calls no hook.
type observers struct {
	goroutines sync.WaitGroup

	mu         sync.Mutex
	hooks      []telemetry.Hooks           // only appended to
	launch     func(func(context.Context)) // starts a Hooks.Run; nil outside of Run
	notes      map[Key]*note
	causeBytes int // the sum of causeBytes(note.causes)
}

// note is what observers are told about a key besides its state.
type note struct {
	causes  []telemetry.Cause // of the next reconcile
	current *telemetry.Cause  // the newest cause of the running reconcile, or nil
	err     error             // of the last reconcile, from Secrets.Hide
}

// observation is the state that observers.started stores in a Reconcile for
// observers.ended.
type observation struct {
	hooks []telemetry.Hooks
	ctx   context.Context // the result of their Started
}

func (o *observers) init() { o.notes = map[Key]*note{} }

// Observe adds the hooks of an observer, before or during Run.
func (c *Controller) Observe(hooks telemetry.Hooks) {
	o := &c.observers
	o.mu.Lock()
	defer o.mu.Unlock()
	o.hooks = append(o.hooks, hooks)
	if hooks.Run != nil && o.launch != nil {
		o.launch(hooks.Run)
	}
}

// start runs the goroutines of present and later observers until ctx ends.
func (o *observers) start(ctx context.Context) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.launch = func(run func(context.Context)) { o.goroutines.Go(func() { run(ctx) }) }
	for _, hooks := range o.hooks {
		if hooks.Run != nil {
			o.launch(hooks.Run)
		}
	}
}

// wait waits for the goroutines of the observers. An observer that is added
// later gets none.
func (o *observers) wait() {
	o.mu.Lock()
	o.launch = nil
	o.mu.Unlock()
	o.goroutines.Wait()
}

func (o *observers) all() []telemetry.Hooks {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.hooks
}

// connected calls the observers' Connected hooks.
func (o *observers) connected(client *kube.Client) {
	for _, hooks := range o.all() {
		if hooks.Connected != nil {
			hooks.Connected(client)
		}
	}
}

// ReportChange calls the observers' Changed hooks if the cause is a change.
func (c *Controller) ReportChange(cause telemetry.Cause) {
	if !cause.IsChange() {
		return
	}
	for _, hooks := range c.observers.all() {
		if hooks.Changed != nil {
			hooks.Changed(cause)
		}
	}
}

// ReportFiltered calls the observers' Filtered hooks.
func (c *Controller) ReportFiltered(cause telemetry.Cause) {
	for _, hooks := range c.observers.all() {
		if hooks.Filtered != nil {
			hooks.Filtered(cause)
		}
	}
}

// ensureNote returns the note of a key, creating it if necessary. The caller
// holds mu.
func (o *observers) ensureNote(k Key) *note {
	n := o.notes[k]
	if n == nil {
		n = &note{}
		o.notes[k] = n
	}
	return n
}

// takeCauses removes the causes from a note and returns them. The caller holds mu.
func (o *observers) takeCauses(n *note) []telemetry.Cause {
	causes := n.causes
	n.causes = nil
	o.causeBytes -= causeBytes(causes)
	return causes
}

// addCauses appends causes to a note. The caller holds mu.
func (o *observers) addCauses(n *note, causes ...telemetry.Cause) {
	n.causes = AppendCauses(o.takeCauses(n), causes...)
	o.causeBytes += causeBytes(n.causes)
}

// noteCause adds a cause to the next reconcile of a key. It ignores the zero cause.
func (o *observers) noteCause(k Key, cause telemetry.Cause) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if isZero := cause.Reason == ""; isZero || len(o.hooks) == 0 {
		return
	}

	if o.causeBytes > maxCauseBytes {
		cause.Old = nil
		cause.New = nil
	}
	o.addCauses(o.ensureNote(k), cause)
}

// forget drops the note of a key.
func (o *observers) forget(k Key) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if n := o.notes[k]; n != nil {
		o.causeBytes -= causeBytes(n.causes)
		delete(o.notes, k)
	}
}

// forgetAll drops the notes of the keys for which matches returns true.
func (o *observers) forgetAll(matches func(Key) bool) {
	o.mu.Lock()
	keys := slices.Collect(maps.Keys(o.notes))
	o.mu.Unlock()

	// matches is called without the lock, because it is the caller's code.
	for _, k := range keys {
		if matches(k) {
			o.forget(k)
		}
	}
}

// started sets the causes of a reconcile, and calls the Started hooks. It
// returns the context for the reconcile, to which the hooks may have added
// something, such as a span.
func (o *observers) started(ctx context.Context, r *Reconcile) context.Context {
	hooks := o.all()
	if len(hooks) == 0 {
		return ctx
	}

	r.Causes = o.noteStart(r.Key)
	for _, h := range hooks {
		if h.Started != nil {
			ctx = h.Started(ctx, &r.Reconcile)
		}
	}

	// Remember the hooks, so that an observer that is added meanwhile gets no
	// Ended without a Started.
	r.observation = observation{hooks: hooks, ctx: ctx}
	return ctx
}

// noteStart records that a reconcile of a key starts. It removes the causes from
// the key's note and returns them. There is always at least one.
func (o *observers) noteStart(k Key) []telemetry.Cause {
	o.mu.Lock()
	defer o.mu.Unlock()

	n := o.ensureNote(k)
	causes := o.takeCauses(n)
	if len(causes) == 0 {
		// Nothing has noted a cause, as when a RequeueAfter has passed.
		causes = append(causes, CauseWithoutObject(telemetry.ReasonRequeue))
	}
	n.current = new(causes[len(causes)-1])
	return causes
}

// ended updates the note of a key after a reconcile, and calls the Ended hooks.
func (o *observers) ended(r *Reconcile) {
	if len(r.observation.hooks) == 0 {
		return
	}

	// Observers get a copy, whose error does not reveal the values of Secrets. A
	// skipped reconcile has not run the user's code, so its error has none.
	redacted := r.Reconcile
	if r.Err != nil && r.Outcome != workqueue.Skipped {
		r.collectSecrets()
		redacted.Err = r.Secrets.Hide(r.Err)
	}
	if r.Absence == telemetry.NotFound && r.followsDeletion() {
		redacted.Absence = telemetry.Deleted
	}

	o.noteEnd(r, redacted.Err)
	for _, h := range r.observation.hooks {
		if h.Ended != nil {
			h.Ended(r.observation.ctx, &redacted)
		}
	}
}

// noteEnd records that a reconcile has ended with err, in which Secrets are
// hidden. It drops the key's note if nothing is left in it.
func (o *observers) noteEnd(r *Reconcile, err error) {
	o.mu.Lock()
	defer o.mu.Unlock()

	n := o.ensureNote(r.Key)
	n.current = nil
	n.err = nil
	if r.Outcome != workqueue.Skipped {
		n.err = err
	}

	// Unhandled causes carry over to the next reconcile, ahead of those that
	// arrived during this one.
	arrived := o.takeCauses(n)
	o.addCauses(n, slices.Concat(r.unhandledCauses(), arrived)...)

	if len(n.causes) == 0 && n.err == nil {
		delete(o.notes, r.Key)
	}
}

// unhandledCauses returns the causes that an ended reconcile did not deal with.
func (r *Reconcile) unhandledCauses() []telemetry.Cause {
	switch r.Outcome {
	case workqueue.Retried, workqueue.Interrupted:
		return MarkTried(r.Causes)
	case workqueue.Waiting:
		// A wait does not count as a try, so the causes stay unmarked.
		return r.Causes
	case workqueue.Skipped:
		// Keep the causes for the reconcile that does the work, such as the one
		// after the finalizer was added, if there will be one. A key without an
		// object may never run again, and its note would then stay for ever. But a
		// key that Term.enter has put off until this process may reconcile is still
		// due. r.term is nil in that case.
		wasDeferred := r.term == nil
		if r.Object != nil || wasDeferred {
			return r.Causes
		}
	}
	return nil
}

// followsDeletion reports whether the causes prove that the object was deleted.
// They cannot if the source has a selector, because a watch also reports an
// object that stops matching as deleted.
func (r *Reconcile) followsDeletion() bool {
	if r.source == nil || r.source.Selection.SelectsByContent() {
		return false
	}
	return slices.ContainsFunc(r.Causes, func(c telemetry.Cause) bool {
		return c.Type == watch.EventDeleted && r.Key == changedKey(c)
	})
}

// describe sets the cause and the error in the status of a key from its note,
// if it has one.
func (o *observers) describe(k Key, s *telemetry.KeyStatus) {
	var err error
	o.mu.Lock()
	if n := o.notes[k]; n != nil {
		err = n.err
		s.Cause = n.current
		if s.Cause == nil && len(n.causes) > 0 {
			s.Cause = new(n.causes[len(n.causes)-1])
		}
	}
	o.mu.Unlock()

	// Error may decode Secrets and search for their values, so it is called
	// without the lock.
	if err != nil {
		s.Error = err.Error()
	}
}

// collectSecrets adds the Secrets among the objects and causes of a reconcile to
// r.Secrets, which already contains those that it read.
func (r *Reconcile) collectSecrets() {
	r.Secrets.Add(r.Kind, r.Object, r.Last)
	for _, cause := range r.Causes {
		r.Secrets.Add(cause.Kind, cause.Old, cause.New)
	}
}
