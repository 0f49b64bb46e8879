package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync/atomic"
	"time"

	"k8s.io/client-go/dynamic"

	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// Source is an informer and what its changes mean for the controller. Without Primary and Map the
// informer is only read. A Source for Deliver alone has neither Informer nor Selection.
type Source struct {
	Informer  *untyped.Informer
	Selection *kube.Source
	// Primary: the objects are reconciled. Primary sources of one kind must not overlap.
	Primary bool
	Map     MapFunc
	// Filter reports whether a change leads to reconciles; nil means that all do.
	Filter func(*kube.Kind, untyped.Event) bool

	handler  atomic.Pointer[untyped.Registration]
	writer   dynamic.Interface // for Options.Finalizer
	mayPatch atomic.Bool       // a patch of writer has succeeded
}

func (s *Source) selectsByContent() bool {
	return s != nil && s.Selection != nil && s.Selection.SelectsByContent()
}

// MapFunc returns the keys to reconcile for an object. It adds the Secrets that it reads to read.
type MapFunc func(object *watch.Object, read *Secrets) ([]Key, error)

// primaryResource is a kind whose objects are reconciled.
type primaryResource struct {
	name    string
	kind    *kube.Kind
	sources []*Source
	objects map[watch.Key]primaryObject // as of the last event; a store may be ahead
	peak    int                         // largest len(objects) since the map was made
}

// primaryObject is an object of a primary source.
type primaryObject struct {
	*watch.Object
	selected   bool // the filter has passed one of its changes
	reconciled bool // with success
	// reselected: it has entered the selection with the finalizer. A clean-up may have removed that since.
	reselected bool
}

// sourceOf returns the source that would have the object of a key, or nil.
func (r *primaryResource) sourceOf(k watch.Key) *Source {
	if r == nil {
		return nil
	}
	for _, s := range r.sources {
		if s.Selection == nil || s.Selection.Covers(k) {
			return s
		}
	}
	return nil
}

// AddSource adds a source whose informer the caller runs. It fails if that has stopped.
func (c *Controller) AddSource(s *Source) (err error) {
	if s.Primary && c.options.Finalizer != "" {
		client := s.Selection.Client()
		if s.writer, err = dynamic.NewForConfigAndClient(client.Config(), client.HTTP()); err != nil {
			return err
		}
	}
	c.mu.Lock()
	known := slices.ContainsFunc(c.sources, func(other *Source) bool { return other.Informer == s.Informer })
	c.sources = append(c.sources, s)
	if s.Primary {
		c.resourceOf(s, new(s.Selection.Kind()))
	}
	observers := c.observers
	c.mu.Unlock()
	for _, o := range observers {
		if o.Connected != nil && !known && o.includesResource(s.Selection.Kind().String()) {
			o.Connected(s.Selection.Client())
		}
	}
	if s.Primary {
		return c.registerHandler(s)
	}
	return nil
}

// resourceOf returns the resource of a primary source. The caller holds mu.
func (c *Controller) resourceOf(s *Source, kind *kube.Kind) *primaryResource {
	name := kind.String()
	r := c.resources[name]
	if r == nil {
		r = &primaryResource{name: name, objects: map[watch.Key]primaryObject{}}
		c.resources[name] = r
	}
	if r.kind = kind; !slices.Contains(r.sources, s) {
		r.sources = append(r.sources, s)
	}
	return r
}

func (c *Controller) allSources() []*Source {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sources
}

// registerHandler adds the event handler of a source.
func (c *Controller) registerHandler(s *Source) error {
	o := untyped.HandlerOptions{Name: c.options.Name, MaxPending: c.options.MaxPending}
	if !c.options.FromEvents {
		o.OnOverflow = c.enqueueAll
	} else if !s.Primary {
		o.OnOverflow = func() { c.enqueueSelected(c.objectKeys(), causeWithoutObject(observe.ReasonOverflow)) }
	}
	handle := c.enqueueMappedKeys
	if s.Primary {
		handle, o.Resync = c.Deliver, c.options.Resync
	}
	kind := new(s.Selection.Kind())
	handler, err := s.Informer.Handle(func(e untyped.Event) {
		if now := s.Selection.Kind(); now != *kind { // the server has removed the version
			kind = new(now)
		}
		handle(s, kind, e)
	}, o)
	s.handler.Store(handler)
	return err
}

// closeHandlers removes the event handlers, and waits for their last calls.
func (c *Controller) closeHandlers() {
	for _, s := range c.allSources() {
		if h := s.handler.Load(); h != nil {
			h.Close()
			<-h.Done()
		}
	}
}

// flushHandlers waits until the primary handlers, or all, have handled the changes that are in the stores.
func (c *Controller) flushHandlers(ctx context.Context, all bool) error {
	for _, s := range c.allSources() {
		if h := s.handler.Load(); h != nil && (all || s.Primary) {
			if err := h.Flush(ctx); err != nil {
				return err
			}
		}
	}
	return nil
}

// Deliver handles an event of a primary source. The events of one key must come in order.
func (c *Controller) Deliver(s *Source, kind *kube.Kind, e untyped.Event) {
	if !c.inPartition(e.Key) {
		return
	}
	passes, patchOnly := c.filterPrimary(s, kind, e)
	cause := causeOf(kind, &e)
	by := c.primaryChangeAuthor(&cause)
	if c.options.Finalizer != "" && beginsDeletion(&e) {
		by = foreign // it wakes a parked key
	}
	reselected := c.options.Finalizer != "" && e.Old == nil && e.Cause != watch.CauseInitial && s.selectsByContent() && c.hasFinalizer(e.New)

	c.mu.Lock()
	r := c.resourceOf(s, kind)
	k := Key{r.name, e.Key}
	passes = !c.isFinalizerPatch(k, &e) && passes
	if e.New != nil {
		known := r.objects[e.Key]
		r.objects[e.Key] = primaryObject{e.New, known.selected || passes, known.reconciled, known.reselected || reselected}
		r.peak = max(r.peak, len(r.objects))
	}
	leads := passes && !(c.options.Once && c.inputEnded)
	var err error
	if e.New == nil {
		err = c.handleObjectRemoval(r, k, cause, leads)
	} else if c.restoreFailure(k, &e, leads) {
		c.enqueue(k, cause, by)
	} else if patchOnly {
		c.enqueuePatch(k)
	}
	observers := c.observers
	c.mu.Unlock()

	if err != nil {
		c.options.OnProblem(LeftRemovals, err)
	}
	for _, o := range observers {
		if !passes && o.Filtered != nil && o.includesResource(k.Resource) {
			o.Filtered(e.Key)
		}
	}
}

func causeOf(kind *kube.Kind, e *untyped.Event) observe.Cause {
	return observe.Cause{
		Reason: observe.Reason(e.Cause.String()), Received: e.Received, Queued: time.Now(), Merged: e.Merged,
		Kind: kind, Key: e.Key, Type: e.Type, Old: e.Old, New: e.New,
	}
}

// causeWithoutObject returns a cause without an object.
func causeWithoutObject(reason observe.Reason) observe.Cause {
	now := time.Now()
	return observe.Cause{Reason: reason, Received: now, Queued: now}
}

// passesFilter asks the filter of a source. An event passes a filter that panics.
func (c *Controller) passesFilter(s *Source, kind *kube.Kind, e untyped.Event) bool {
	passes := true
	if s.Filter != nil {
		err := Protect(kind, e, func(*Secrets) error { passes = s.Filter(kind, e); return nil })
		if err != nil {
			c.options.OnProblem("filter failed", err)
		}
	}
	return passes
}

// Protect calls a function of the user for an event. It returns a panic as an error. The error names
// the object, and hides its values if it is a Secret.
func Protect(kind *kube.Kind, e untyped.Event, f func(read *Secrets) error) (err error) {
	var read Secrets
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v\n%s", value, debug.Stack())
		}
		if err != nil {
			read.Add(kind, e.Old, e.New)
			err = fmt.Errorf("%s %s: %w", kind.GVK.Kind, e.Key, read.Hide(err))
		}
	}()
	return f(&read)
}

// enqueueMappedKeys handles an event of a source with a mapping.
func (c *Controller) enqueueMappedKeys(s *Source, kind *kube.Kind, e untyped.Event) {
	if c.options.FromEvents && e.Cause == watch.CauseInitial || !c.passesFilter(s, kind, e) { // no work has begun
		return
	}
	keys, err := s.mapEventToKeys(kind, e)
	cause := causeOf(kind, &e)
	if c.options.FromEvents && err == nil {
		c.enqueueSelected(keys, cause)
		return
	}
	c.mu.Lock()
	for _, k := range keys {
		if c.inPrimaryScope(k) {
			c.enqueue(k, cause, foreign)
		}
	}
	c.mu.Unlock()
	if err != nil {
		if e.Cause != watch.CauseInitial { // at the start all keys are queued
			c.enqueueAll()
		}
		c.options.OnProblem("mapping failed, reconciling all keys", err)
	}
}

// enqueueSelected queues those keys whose objects exist, and would pass their filter at a start.
func (c *Controller) enqueueSelected(keys []Key, cause observe.Cause) {
	by := foreign
	if len(keys) > 0 && cause.New != nil {
		by = c.authorOf(&cause)
	}
	for _, k := range keys {
		c.mu.Lock()
		r := c.resources[k.Resource]
		object, source, kind := c.objectOf(k), r.sourceOf(k.Key), r.kind
		c.mu.Unlock()
		if object == nil || !c.passesFilter(source, kind, initialEvent(object)) {
			continue
		}
		c.mu.Lock()
		if now := c.objectOf(k); now != nil && now.UID() == object.UID() && !(c.options.Once && c.inputEnded) {
			c.enqueue(k, cause, by)
		}
		c.mu.Unlock()
	}
}

// objectKeys returns the keys of all primary objects.
func (c *Controller) objectKeys() (keys []Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, r := range c.resources {
		for k := range r.objects {
			keys = append(keys, Key{r.name, k})
		}
	}
	return keys
}

// mapEventToKeys maps both states of an event. After an error the keys are incomplete.
func (s *Source) mapEventToKeys(kind *kube.Kind, e untyped.Event) (keys []Key, err error) {
	for _, state := range [...]*watch.Object{e.Old, e.New} {
		if state == nil {
			continue
		}
		failure := Protect(kind, e, func(read *Secrets) error {
			some, err := s.Map(state, read)
			keys = append(keys, some...)
			return err
		})
		if failure != nil {
			err = failure
		}
	}
	slices.SortFunc(keys, func(a, b Key) int { return cmp.Or(a.Compare(b.Key), cmp.Compare(a.Resource, b.Resource)) })
	return slices.Compact(keys), err
}

// inPrimaryScope reports whether a primary source would have the object of a key. Other keys must not be
// reconciled: their objects would seem to be absent. The caller holds mu.
func (c *Controller) inPrimaryScope(k Key) bool {
	return c.inPartition(k.Key) && c.resources[k.Resource].sourceOf(k.Key) != nil
}

func (c *Controller) inPartition(k watch.Key) bool {
	return c.options.InPartition == nil || c.options.InPartition(k)
}

// enqueueAll queues every key that may have read a state which no mapping has seen. Keys without an
// object are among the entries: see sweepEntries.
func (c *Controller) enqueueAll() {
	cause := causeWithoutObject(observe.ReasonOverflow)
	c.mu.Lock()
	defer c.mu.Unlock()
	for k := range c.entries {
		if c.objectOf(k) == nil {
			c.enqueue(k, cause, foreign)
		}
	}
	for _, r := range c.resources {
		for k, o := range r.objects {
			if o.selected {
				c.enqueue(Key{r.name, k}, cause, foreign)
			}
		}
	}
}

// objectOf returns the object of a key as of the last event, or nil. The caller holds mu.
func (c *Controller) objectOf(k Key) *watch.Object {
	return c.resources[k.Resource].objects[k.Key].Object
}

// ErrNotWorking is an error of Enqueue.
var ErrNotWorking = errors.New("this process does not work on the key")

// Enqueue reconciles a key, after a delay if that is positive.
func (c *Controller) Enqueue(k Key, after time.Duration) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.inPrimaryScope(k) {
		return fmt.Errorf("%s: %w", k, factory.ErrOutsideSelection)
	}
	if t := c.shardOf(k).term; t == nil || t.phase > working {
		return fmt.Errorf("%s: %w", k, ErrNotWorking)
	}
	n := c.ensureEntry(k)
	defer c.updateEntryState(k, n)
	if o, exists := c.resources[k.Resource].objects[k.Key]; !exists || o.selected {
		c.addCause(n, causeWithoutObject(observe.ReasonProgram))
	} else if _, failed := c.pool.Failure(k); !failed { // a clean-up must not run for a living object
		return fmt.Errorf("%s: the filter has selected none of its changes", k)
	} else {
		n.requeue = len(n.removals) == 0
	}
	n.woken = true
	c.queue.AddAfter(k, after)
	return nil
}
