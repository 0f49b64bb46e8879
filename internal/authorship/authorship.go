// Package authorship knows which events a key's own reconciles have caused. It is a layer above the controller.
//
// The context of a reconcile carries a writes.Recorder. So each response tells the key, the object and the version
// of a write, and the event with that version is the key's own. The work queue lets such a change end no backoff and
// wake no parked key: see workqueue.AddOptions.Own. All other events count as those of other writers.
package authorship

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/listwatch"
	"github.com/gocampus/hark/internal/outcome"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

const (
	// maxLag is how long the writes of a failed reconcile wait for their events. A later event wakes the key once.
	maxLag = time.Minute
	// maxUndecided bounds the events of a key that wait for a response. Further ones count as those of others.
	maxUndecided = 1024
)

// Tracker has the writes of the reconciles that are running or have failed. After a success it does not matter who
// has written, because every change runs the key again. A Tracker is safe for concurrent use.
type Tracker struct {
	wake func(controller.Key)

	mu sync.Mutex
	// reconciles has those that have sent a write, from then until their success, or until maxLag after their
	// failure. It has no empty slices.
	reconciles map[controller.Key][]*reconcile
}

// reconcile has the writes of one reconcile. It implements writes.Recorder. Tracker.mu guards it.
type reconcile struct {
	tracker *Tracker
	key     controller.Key
	// ended is set when Reconcile has returned. Later writes with its context are not its own.
	ended bool
	// written has the successful writes, by their objects. It is nil until the reconcile is in Tracker.reconciles.
	written map[watch.Key][]write
	// sending has the requests without a response.
	sending []*writes.Request
	// undecided has the events that one of these requests may have caused. An event can overtake the response.
	undecided []event
	// doubts has the events of a running reconcile that only the server can decide. They matter only after a failure.
	doubts []doubt
}

// event is an event with its kind and its source.
type event struct {
	kind   *kube.Kind
	source *listwatch.Source
	untyped.Event
}

// New returns a tracker. It calls wake, without a lock, if IsOwn has wrongly reported true for an event of a key.
func New(wake func(controller.Key)) *Tracker {
	return &Tracker{wake: wake, reconciles: map[controller.Key][]*reconcile{}}
}

// Wrap returns a function that calls next, and records the writes that are made with its context.
func (t *Tracker) Wrap(next controller.Func) controller.Func {
	return func(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
		r := &reconcile{tracker: t, key: call.Key}
		succeeded := false
		defer func() { r.end(succeeded) }() // also after a panic
		result, err := next(writes.WithRecorder(ctx, r), call)
		succeeded = err == nil || errors.Is(err, outcome.ErrSkipped)
		return result, err
	}
}

func (r *reconcile) end(succeeded bool) {
	t := r.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	r.ended = true
	switch {
	case r.written == nil:
	case succeeded:
		t.forget(r)
	default:
		t.startVerify(r)
		time.AfterFunc(maxLag, func() {
			t.mu.Lock()
			defer t.mu.Unlock()
			t.forget(r)
		})
	}
}

// startVerify passes the doubts of a failed reconcile to verify. The caller holds mu.
func (t *Tracker) startVerify(r *reconcile) {
	if len(r.doubts) > 0 {
		go t.verify(r, r.doubts)
		r.doubts = nil
	}
}

// forget drops the writes of a reconcile. The caller holds mu.
func (t *Tracker) forget(r *reconcile) {
	others := slices.DeleteFunc(t.reconciles[r.key], func(other *reconcile) bool { return other == r })
	t.reconciles[r.key] = others
	if len(others) == 0 {
		delete(t.reconciles, r.key)
	}
}

// Begin implements writes.Recorder.
func (r *reconcile) Begin(request *writes.Request) (end func(*writes.Write)) {
	t := r.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	if r.ended {
		return func(*writes.Write) {}
	}
	if r.written == nil {
		r.written = map[watch.Key][]write{}
		t.reconciles[r.key] = append(t.reconciles[r.key], r)
	}
	r.sending = append(r.sending, request)
	return func(w *writes.Write) { r.handleResponse(request, w) }
}

// handleResponse records a write, which is nil if it has failed. Then it decides the events that have waited for it.
func (r *reconcile) handleResponse(request *writes.Request, w *writes.Write) {
	t := r.tracker
	t.mu.Lock()
	r.sending = slices.DeleteFunc(r.sending, func(other *writes.Request) bool { return other == request })
	for k, own := range writesOf(w) {
		r.written[k] = append(r.written[k], own)
	}
	undecided := r.undecided
	r.undecided = nil
	t.mu.Unlock()

	for _, e := range undecided {
		if !t.isOwn(r.key, e) {
			t.wake(r.key)
		}
	}
}

// IsOwn reports whether a reconcile of a key has caused an event. If that depends on a response that has not come
// yet, or on a request, IsOwn reports true. If the answer then shows otherwise, the tracker calls wake.
func (t *Tracker) IsOwn(k controller.Key, from *controller.Source, kind *kube.Kind, e untyped.Event) bool {
	return t.isOwn(k, event{kind, from.Selection, e})
}

func (t *Tracker) isOwn(k controller.Key, e event) bool {
	if e.Cause != watch.CauseWatch || e.Merged > 0 { // such an event may also stand for changes of others
		return false
	}
	candidates, isUndecided := t.findWrites(k, e)
	return isUndecided || slices.ContainsFunc(candidates, func(w write) bool {
		return w.isProved() || e.Type != watch.EventModified || w.changedItsFields(e.kind, e.Old, e.New)
	})
}

// findWrites returns the writes that match an event. It keeps the event if there is none but one may still come, or if
// only the server can decide.
func (t *Tracker) findWrites(k controller.Key, e event) (candidates []write, isUndecided bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.reconciles[k] {
		for i, w := range r.written[e.Key] {
			if !w.matches(e) {
				continue
			}
			if w.needsStates() && e.hidesStates() {
				r.doubts = append(r.doubts, doubt{w, e})
				if r.ended {
					t.startVerify(r)
				}
				return nil, true
			}
			candidates = append(candidates, w)
			if w.deletes && e.announcesRemoval() {
				r.written[e.Key][i].removes = true
			}
		}
	}
	if len(candidates) > 0 {
		return candidates, false
	}
	for _, r := range t.reconciles[k] {
		if len(r.undecided) < maxUndecided && slices.ContainsFunc(r.sending, e.mayComeFrom) {
			r.undecided = append(r.undecided, e)
			return nil, true
		}
	}
	return nil, false
}

// mayComeFrom reports whether a request may write the object of the event.
func (e event) mayComeFrom(r *writes.Request) bool {
	if r.Resource.GroupResource() != e.kind.GVR.GroupResource() || r.Key.Namespace != e.Key.Namespace {
		return false
	}
	return r.Key.Name == "" || r.Key.Name == e.Key.Name
}
