package harkdash

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

const (
	maxCauses   = 8   // of a key; further ones are merged into the last
	maxVersions = 256 // waiting causes with their objects; further ones show no changed fields
)

// tracker follows the keys of one controller. It implements observe.Controller.
type tracker struct {
	reconciler reconcile.Reconciler
	reader     client.Reader
	// These three are set before the controller starts its sources.
	queue  trackedQueue
	status observe.Status
	hooks  observe.Hooks

	example  atomic.Pointer[client.Object] // the form in which the cache has the controller's own kind
	synced   atomic.Bool                   // a worker has started
	versions atomic.Int32                  // see maxVersions

	handling sync.Mutex // held while a handler runs
	current  atomic.Pointer[event]

	mu      sync.Mutex
	keys    map[watch.Key]*keyState // without idle keys
	objects map[watch.Key]bool      // of the controller's own kind; true once it was queued
}

type event struct {
	observe.Cause
	primary  bool
	versions func() (before, after *watch.Object)
}

type keyState struct {
	causes         []observe.Cause // of the next reconcile
	queued, next   time.Time       // zero unless the key was added at once, or with a delay
	running, last  *observe.Reconcile
	expectsRequeue bool // the next delayed add is the worker's, and no new cause
}

// handle calls a handler. The keys that are added meanwhile get e as their cause.
func (t *tracker) handle(e *event, handler func()) {
	if e.primary {
		t.mu.Lock()
		switch e.Type {
		case watch.EventAdded:
			t.objects[e.Key] = t.keys[e.Key] != nil
		case watch.EventDeleted:
			delete(t.objects, e.Key)
			if k := t.keys[e.Key]; k != nil && k.status().State == observe.Parked {
				delete(t.keys, e.Key)
			}
		}
		t.mu.Unlock()
	}
	t.handling.Lock()
	defer t.handling.Unlock()
	t.current.Store(e)
	defer t.current.Store(nil)
	handler()
}

// stateOf returns the state of a key that has work. The caller holds mu.
func (t *tracker) stateOf(key watch.Key) *keyState {
	if _, exists := t.objects[key]; exists {
		t.objects[key] = true
	}
	if t.keys[key] == nil {
		t.keys[key] = &keyState{}
	}
	return t.keys[key]
}

func (t *tracker) add(r reconcile.Request, o priorityqueue.AddOpts) {
	cause := observe.Cause{Reason: observe.ReasonProgram}
	if e := t.current.Load(); e != nil {
		cause = e.Cause
		if cause.IsChange() && e.Type != watch.EventDeleted && t.versions.Load() < maxVersions {
			cause.Old, cause.New = e.versions()
		}
	}
	if cause.IsChange() {
		t.hooks.Changed(cause)
	}
	t.addCause(watch.Key(r.NamespacedName), cause, o)
}

func (t *tracker) addCause(key watch.Key, cause observe.Cause, o priorityqueue.AddOpts) {
	t.mu.Lock()
	defer t.mu.Unlock()
	k, delayed := t.stateOf(key), o.RateLimited || o.After > 0
	cause.Queued = time.Now()
	if o.After > 0 {
		k.schedule(o.After)
	} else if !delayed && k.queued.IsZero() {
		k.queued = cause.Queued
	}
	if delayed && k.expectsRequeue {
		k.expectsRequeue = false
		return
	}
	if len(k.causes) == maxCauses {
		t.releaseVersions(k.causes[maxCauses-1:])
		cause.Merged = k.causes[maxCauses-1].Merged + 1
		k.causes = k.causes[:maxCauses-1]
	}
	k.causes = append(k.causes, cause)
	if cause.New != nil {
		t.versions.Add(1)
	}
}

func (t *tracker) releaseVersions(causes []observe.Cause) {
	for _, cause := range causes {
		if cause.New != nil {
			t.versions.Add(-1)
		}
	}
}

func (t *tracker) setBackoff(r reconcile.Request, delay time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if k := t.keys[watch.Key(r.NamespacedName)]; k != nil {
		k.schedule(delay)
	}
}

// schedule keeps the earliest time, as the queues do.
func (k *keyState) schedule(delay time.Duration) {
	if next := time.Now().Add(delay); k.next.IsZero() || next.Before(k.next) {
		k.next = next
	}
}

// Reconcile records a call of the user's reconciler. A panic goes on to controller-runtime.
func (t *tracker) Reconcile(ctx context.Context, r reconcile.Request) (result reconcile.Result, err error) {
	if !t.synced.Load() {
		return t.reconciler.Reconcile(ctx, r) // the program calls a controller that has not started
	}
	run := t.start(watch.Key(r.NamespacedName))
	ctx = t.hooks.Started(ctx, &run)
	defer func() {
		value := recover()
		run.Err = err
		if value != nil {
			run.Err = &workqueue.PanicError{Value: value}
		}
		t.finish(&run, result)
		t.hooks.Ended(ctx, &run)
		if value != nil {
			panic(value)
		}
	}()
	return t.reconciler.Reconcile(ctx, r)
}

func (t *tracker) start(key watch.Key) observe.Reconcile {
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.stateOf(key)
	run := observe.Reconcile{Kind: &t.status.Kind, Causes: k.causes}
	run.Item = key
	run.Started = time.Now()
	run.Tries = 1
	if !k.queued.IsZero() {
		run.Waited = run.Started.Sub(k.queued)
	}
	retry := k.last != nil && k.last.Outcome == workqueue.Retried
	if retry {
		run.Tries += k.last.Tries
	}
	if len(run.Causes) == 0 && k.last != nil {
		run.Causes = []observe.Cause{{Reason: observe.ReasonRequeue, Tried: retry}}
	}
	if _, exists := t.objects[key]; !exists && t.example.Load() != nil {
		run.Absence = observe.NotFound
	}
	t.releaseVersions(k.causes)
	*k = keyState{running: new(run), last: k.last}
	return run
}

func (t *tracker) finish(run *observe.Reconcile, result reconcile.Result) {
	run.Duration = time.Since(run.Started)
	switch {
	case errors.Is(run.Err, reconcile.TerminalError(nil)):
		run.Outcome = workqueue.Parked
	case run.Err != nil:
		run.Outcome = workqueue.Retried
	case result.RequeueAfter > 0 || result.Requeue: //nolint:staticcheck // reconcilers still set it
		run.Outcome = workqueue.Requeued
		run.Next = result.RequeueAfter
	default:
		run.Outcome = workqueue.Succeeded
	}
	last := &observe.Reconcile{Attempt: run.Attempt}
	if run.Err != nil {
		last.Err = errors.New(run.Err.Error()) // the user's error must not run under mu
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	k := t.stateOf(run.Item)
	k.running = nil
	k.last = last
	k.expectsRequeue = run.Outcome == workqueue.Retried || run.Outcome == workqueue.Requeued
	if len(k.causes) == 0 && !k.expectsRequeue && (run.Err == nil || !t.objects[run.Item]) {
		delete(t.keys, run.Item)
	}
}

func (k *keyState) status() observe.KeyStatus {
	s, causes := observe.KeyStatus{State: observe.Scheduled, Next: k.next}, k.causes
	if last := k.last; last != nil && last.Err != nil {
		s.State = observe.Retrying
		s.Since = last.Started.Add(last.Duration)
		s.Tries = last.Tries
		s.Error = last.Err.Error()
		s.Failing = true
		if last.Outcome == workqueue.Parked && len(causes) == 0 {
			s.State = observe.Parked
		}
	}
	switch {
	case k.running != nil:
		s.State = observe.Running
		s.Since = k.running.Started
		s.Next = time.Time{}
		causes = k.running.Causes
	case !k.queued.IsZero():
		s.State = observe.Queued
		s.Since = k.queued
		s.Next = time.Time{}
	case !k.next.IsZero() && k.next.Before(time.Now()):
		s.State = observe.Queued
		s.Since = k.next
		s.Next = time.Time{}
	}
	if !slices.ContainsFunc(causes, isChangeOrRequest) {
		s.Class = workqueue.Routine
	}
	if len(causes) > 0 {
		s.Cause = new(causes[len(causes)-1])
	}
	return s
}

// isChangeOrRequest reports whether a cause is a change, or a request of the program.
func isChangeOrRequest(c observe.Cause) bool {
	return c.IsChange() || c.Reason == observe.ReasonProgram
}

func (t *tracker) Status() observe.Status {
	s := t.status
	s.Synced = t.synced.Load()
	s.Queue.Queued = t.queue.Len()
	return s
}

func (t *tracker) Keys() (keys []observe.KeyStatus) {
	t.mu.Lock()
	for key, k := range t.keys {
		s := k.status()
		s.Key = key
		keys = append(keys, s)
	}
	for key, wasQueued := range t.objects {
		if !wasQueued {
			keys = append(keys, observe.KeyStatus{Key: key, State: observe.Skipped})
		}
	}
	t.mu.Unlock()
	slices.SortFunc(keys, func(a, b observe.KeyStatus) int { return a.Since.Compare(b.Since) })
	return keys
}

func (t *tracker) Objects(yield func(watch.Key) bool) {
	t.mu.Lock()
	objects := maps.Clone(t.objects)
	t.mu.Unlock()
	maps.Keys(objects)(yield)
}

func (t *tracker) Object(key watch.Key) (*watch.Object, bool) {
	example := t.example.Load()
	if example == nil {
		return nil, false
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Second) // Get waits for an informer that is not synced
	defer cancel()
	obj := (*example).DeepCopyObject().(client.Object)
	if t.reader.Get(ctx, client.ObjectKey(key), obj) != nil {
		return nil, false
	}
	encoded, err := kube.Encode(obj)
	return encoded, err == nil
}

func (t *tracker) Requeue(key watch.Key) error {
	if !t.synced.Load() || t.queue.ShuttingDown() {
		return errors.New("the controller is not running")
	}
	t.addCause(key, observe.Cause{Reason: observe.ReasonProgram}, priorityqueue.AddOpts{})
	t.queue.queue.Add(reconcile.Request{NamespacedName: client.ObjectKey(key)})
	return nil
}
