package controller

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/outcome"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/workqueue"
)

// A cache may be unable to answer a read for a while: see informer.UnknownError. A reconcile that fails for that
// reason has the outcome Waiting, which is no failure. Its key is queued when the wait ends. So is the key of a
// reconcile that has gone on without the answer.

// Refusals has the errors of the reads of one reconcile whose answers were not known. It is safe for concurrent use.
type Refusals struct {
	mu  sync.Mutex
	all []*informer.UnknownError // no two are equal
}

// Add keeps the error of a read if that says what to wait for. The receiver and the error may be nil.
func (r *Refusals) Add(err error) {
	unknown, ok := errors.AsType[*informer.UnknownError](err)
	if r == nil || !ok {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !slices.ContainsFunc(r.all, func(other *informer.UnknownError) bool { return *other == *unknown }) {
		r.all = append(r.all, unknown)
	}
}

func (r *Refusals) list() []*informer.UnknownError {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.all
}

// waits has the keys to queue when a wait ends. Controller.mu guards it.
type waits struct {
	// ctx is that of Run's background. It is nil before and after Run.
	ctx context.Context
	// groups has each wait with at least one key. ofKey has the same pairs by their keys.
	groups map[informer.Wait]*waitGroup
	ofKey  map[Key][]informer.Wait
}

// waitGroup has the keys of one wait, with the options for queueing them. It has a goroutine until cancel is called.
type waitGroup struct {
	keys   map[Key]workqueue.AddOptions
	cancel context.CancelFunc
}

func (w *waits) init(ctx context.Context) {
	*w = waits{ctx: ctx, groups: map[informer.Wait]*waitGroup{}, ofKey: map[Key][]informer.Wait{}}
}

// waitingError marks the error of a reconcile as one that is no failure.
type waitingError struct{ error }

func (e waitingError) Unwrap() []error { return []error{e.error, outcome.ErrWaiting} }

// IsWait reports whether the error of a reconcile will lead to the outcome Waiting. A layer must not give up work for it.
func IsWait(err error) bool {
	_, isUnknown := errors.AsType[*informer.UnknownError](err)
	return isUnknown || errors.Is(err, outcome.ErrWaiting)
}

// awaitRefusedReads lets the key of a reconcile wait for the reads that were refused. It returns the error for the pool.
func (c *Controller) awaitRefusedReads(r *Reconcile, err error) error {
	r.Refusals.Add(err)
	refusals := r.Refusals.list()
	if len(refusals) == 0 {
		return err
	}
	o := workqueue.AddOptions{Lane: r.Lane}
	o.Author = workqueue.PerhapsSelf // a reconcile that ignores a refusal must not escape its backoff
	switch {
	case err != nil && isOnlyDueTo(err, refusals):
		o = workqueue.AddOptions{Class: r.Class, Lane: r.Lane}
		err = waitingError{err}
		c.waited.Set(r.Key, struct{}{})
	case r.Object == nil && r.Last == nil: // nothing would ever remove the key from a wait that does not end
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, unknown := range refusals {
		c.addWait(r.Key, unknown.Wait, o)
	}
	return err
}

var joinType = reflect.TypeOf(errors.Join(errors.ErrUnsupported))

// isOnlyDueTo reports whether an error comes from refused reads alone. A real failure beside them must keep its backoff.
func isOnlyDueTo(err error, refusals []*informer.UnknownError) bool {
	for cause := err; cause != nil; cause = errors.Unwrap(cause) {
		var parts []error
		switch several := cause.(type) { //nolint:errorlint // the loop unwraps
		case utilerrors.Aggregate:
			parts = several.Errors()
		case interface{ Unwrap() []error }:
			if reflect.TypeOf(cause) == joinType { // several %w describe one failure
				parts = several.Unwrap()
			}
		}
		if slices.ContainsFunc(parts, func(part error) bool { return !isOnlyDueTo(part, refusals) }) {
			return false
		}
	}
	return slices.ContainsFunc(refusals, func(unknown *informer.UnknownError) bool {
		return errors.Is(err, unknown) || strings.Contains(err.Error(), unknown.Message) // it may be formatted with %v
	})
}

// addWait queues a key when a wait ends. The caller holds mu.
func (c *Controller) addWait(k Key, wait informer.Wait, o workqueue.AddOptions) {
	w := &c.waits
	if w.ctx == nil {
		return
	}
	group := w.groups[wait]
	if group == nil {
		ctx, cancel := context.WithCancel(w.ctx)
		group = &waitGroup{keys: map[Key]workqueue.AddOptions{}, cancel: cancel}
		w.groups[wait] = group
		c.background.Go(func() {
			wait.Await(ctx)
			if ctx.Err() == nil {
				c.endWait(group)
			}
		})
	}
	if _, isWaiting := group.keys[k]; !isWaiting {
		w.ofKey[k] = append(w.ofKey[k], wait)
	}
	group.keys[k] = o
}

// endWait queues the keys of a wait.
func (c *Controller) endWait(group *waitGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, k := range slices.SortedFunc(maps.Keys(group.keys), CompareKeys) {
		_ = c.enqueueLocked(k, observe.Cause{}, group.keys[k]) // the next term queues every key
		c.waits.forget(k)
	}
}

// forget removes a key from its waits.
func (w *waits) forget(k Key) {
	for _, wait := range w.ofKey[k] {
		group := w.groups[wait]
		delete(group.keys, k)
		if len(group.keys) == 0 {
			group.cancel()
			delete(w.groups, wait)
		}
	}
	delete(w.ofKey, k)
}

// stopWaits keeps a reconcile that outlives Run from starting a goroutine.
func (c *Controller) stopWaits() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waits.ctx = nil
}
