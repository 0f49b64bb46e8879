package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"runtime/debug"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Source is an informer, and what its changes mean for the controller.
type Source struct {
	Informer  *informer.Informer
	Selection *listwatch.Source
	// Primary says that Reconcile gets the objects of this source. Primary
	// sources of one kind must not overlap.
	Primary bool
	// Map returns the keys that an event makes dirty. If it is nil, the events of
	// the source are ignored.
	Map MapFunc
	// Resync is passed on to informer.HandlerOptions.
	Resync time.Duration
	// IsDispensable lets the controller start while the source keeps failing,
	// unless another source needs its informer.
	IsDispensable bool
	// Form is equal for the sources of a kind that Reconcile reads as one cache:
	// see forms.go. It is nil for a source that Reconcile does not read.
	Form any
	// Expect is factory.Shared.ExpectEvent. A source with a Form needs it.
	Expect func(informer.PendingWrite)
	// Read is a note for observers: see telemetry.Cause.
	Read bool

	// resource is the Key.Resource of the source's objects.
	resource string
	// handler is nil without a Map, and until the sources have synced. It and
	// otherForms are set before any goroutine reads them.
	handler    *informer.Handler
	otherForms []*Source // set with handler
	// stopNotifying ends the additions to partTable.changes.
	stopNotifying func()
	references    references
	// reportsChanges is set by AddSource for the first source of an informer that
	// has a Map. So observers get each change once.
	reportsChanges bool
}

// MapFunc returns the keys for an event. After an error or a panic, all keys are
// queued. It must be safe for concurrent use. It also gets each existing object
// as an initial event when a term begins, and after RequeueAll.
type MapFunc func(*kube.Kind, informer.Event) ([]Key, error)

// AddSource adds a source whose informer the caller runs. A source with a Map
// must be added by the function connect of Run.
func (c *Controller) AddSource(s *Source) {
	s.resource = s.Selection.Kind().String()
	s.stopNotifying = s.Informer.NotifyParts(c.parts.changes)

	c.mu.Lock()
	s.reportsChanges = !slices.ContainsFunc(c.sources, func(other *Source) bool {
		return other.Informer == s.Informer && other.Map != nil
	})
	c.sources = append(c.sources, s)
	c.mu.Unlock()

	c.observers.connected(s.Selection.Client())
}

func (c *Controller) allSources() []*Source {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.sources
}

func (c *Controller) primarySources() []*Source {
	return slices.DeleteFunc(slices.Clone(c.allSources()), func(s *Source) bool {
		return !s.Primary
	})
}

// primarySourceOf returns the source that would have the object of a key, or nil.
func (c *Controller) primarySourceOf(k Key) *Source { return primaryAmong(c.allSources(), k) }

func primaryAmong(sources []*Source, k Key) *Source {
	for _, s := range sources {
		if s.Primary && s.selects(k) {
			return s
		}
	}
	return nil
}

// selects reports whether the source would have the object of a key, while its
// namespace is in the scope.
func (s *Source) selects(k Key) bool {
	return s.resource == k.Resource && s.Selection.Covers(k.Key)
}

// Covers reports whether a primary source would have the object of a key. Other
// keys must not be queued: their objects would seem to be absent.
func (c *Controller) Covers(k Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.coversLocked(k)
}

func (c *Controller) coversLocked(k Key) bool {
	s := primaryAmong(c.sources, k)
	return s != nil && s.Informer.InScope(k.Namespace)
}

// Object returns the newest object of a key, or nil.
func (c *Controller) Object(k Key) *wire.Object {
	s := c.primarySourceOf(k)
	if s == nil {
		return nil
	}
	object, _ := s.Informer.Store().Get(k.Key)
	return object
}

// ObjectKeys returns the keys of all objects of the primary sources, sorted.
func (c *Controller) ObjectKeys() []Key {
	var keys []Key
	for _, s := range c.primarySources() {
		for object := range s.Informer.Store().All() {
			keys = append(keys, Key{s.resource, object.Key()})
		}
	}
	slices.SortFunc(keys, resourcekey.Compare)
	return keys
}

// ErrNotWorking is returned by Enqueue for a key whose shard this process does
// not lead, or is about to give up.
var ErrNotWorking = errors.New("this process does not work on the key")

// Enqueue makes a key dirty, now or after a delay. The cause is a note for
// observers. Enqueue returns ErrNotWorking if the key has no term.
func (c *Controller) Enqueue(k Key, cause telemetry.Cause, o workqueue.AddOptions) error {
	// Options.Lane must be called without the lock.
	if o.Lane == "" && c.options.Lane != nil {
		o.Lane = c.options.Lane(k)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.enqueueLocked(k, cause, o)
}

// enqueueLocked is Enqueue for a caller that holds mu and has chosen the lane.
func (c *Controller) enqueueLocked(k Key, cause telemetry.Cause, o workqueue.AddOptions) error {
	t := c.termOf(k)
	if t == nil {
		return ErrNotWorking
	}

	c.observers.noteCause(k, cause)
	if o.Author != workqueue.Other {
		c.loops.noteCause(k, cause)
		if cause.Kind != nil && k != (Key{cause.Kind.String(), cause.Key}) {
			o.Author = workqueue.SelfOnChild
		}
	}

	// While the term is not open, it alone keeps the keys that are due. If the
	// queue had them too, they might run twice when the term opens.
	waits := t.state == catchingUp || t.state == suspended
	if waits && isDueNow(o) {
		t.deferKey(k, o) // in the queue too, it might run twice when the term opens
		return nil
	}

	c.queue.AddWith(k, o)
	if t.state == closing {
		return ErrNotWorking // only Term.Finish could run the key
	}
	return nil
}

// isDueNow reports whether o sets nothing but a class, a lane and a batch, none
// of which can delay a key.
func isDueNow(o workqueue.AddOptions) bool {
	return o == workqueue.AddOptions{Class: o.Class, Lane: o.Lane, Batch: o.Batch}
}

// enqueue is like Enqueue. A key without a term is left to the next term.
func (c *Controller) enqueue(k Key, cause telemetry.Cause, o workqueue.AddOptions) {
	_ = c.Enqueue(k, cause, o)
}

// EnqueueChange makes a key dirty for a change of an object. batch is that of
// workqueue.AddOptions.
func (c *Controller) EnqueueChange(
	k Key, cause telemetry.Cause, author workqueue.Author, batch string,
) {
	c.enqueue(k, cause, workqueue.AddOptions{Author: author, Batch: batch})
	c.DetectFight(k, cause, author)
}

// maxDirectKeys is how many keys an event may have before they form a batch.
const maxDirectKeys = 8

// BatchOf returns the workqueue.AddOptions.Batch for an event with the given
// number of keys. If there are many, they share one lane, so that a change of a
// single object does not wait behind them. Each namespace has its own batches.
func BatchOf(cause telemetry.Cause, keys int) string {
	if keys <= maxDirectKeys || cause.Kind == nil {
		return ""
	}
	return cause.Kind.String() + "/" + cause.Key.Namespace
}

// routine has the options for work that no change has caused.
var routine = workqueue.AddOptions{Class: workqueue.Routine}

// maxResyncSpread limits the time for which the queue has all keys after a resync.
const maxResyncSpread = 10 * time.Minute

// ResyncOptions returns the options for the keys of a resync. The keys are
// spread out in time, but each one is still reconciled once per interval.
func ResyncOptions(interval time.Duration) workqueue.AddOptions {
	return workqueue.AddOptions{Class: workqueue.Routine, Spread: min(interval/2, maxResyncSpread)}
}

// ListedOptions returns the options for an object that was found by a list. That
// is routine work, unless the object is terminating, because then somebody is
// waiting for it.
func ListedOptions(object *wire.Object) workqueue.AddOptions {
	if object.Deleting() {
		return workqueue.AddOptions{}
	}
	return routine
}

// CompareNewestFirst orders listed objects by their last change. So an object
// that has changed while no process worked comes early. Objects that are being
// deleted come first. Objects with equal versions, or versions that are no
// numbers, are ordered by key.
func CompareNewestFirst(a, b *wire.Object) int {
	if a.Deleting() != b.Deleting() {
		return cmp.Compare(ListedOptions(b).Class, ListedOptions(a).Class)
	}

	x := a.Version().Number()
	y := b.Version().Number()
	if x != y {
		return cmp.Compare(y, x)
	}
	return a.Key().Compare(b.Key())
}

// addHandler passes the events of a source to its Map.
func (c *Controller) addHandler(s *Source) error {
	if s.Map == nil {
		return nil
	}

	kind := new(s.Selection.Kind())
	handle := func(e informer.Event) {
		// The kind changes if the server stops serving its version. Earlier causes
		// still point to the old value, so it is not overwritten.
		if current := s.Selection.Kind(); current != *kind {
			kind = new(current)
		}
		c.handleEvent(s, kind, e)
		if e.New == nil {
			s.references.set(e.Key, nil)
		}
	}

	var err error
	s.handler, err = s.Informer.Handle(handle, informer.HandlerOptions{
		Name:            c.options.Name,
		MaxPending:      c.options.MaxPending,
		Resync:          s.Resync,
		OnMissedChanges: c.missedChangesHandler(s.Informer),
	})
	return err
}

// handleEvent makes the keys of an event dirty.
func (c *Controller) handleEvent(s *Source, kind *kube.Kind, e informer.Event) {
	// Each term begins by queueing all objects, so initial events add nothing.
	if e.Cause == watch.CauseInitial {
		return // each term begins with all objects
	}
	if e.Cause == watch.CauseScope {
		c.handleScopeEvent(s, telemetry.CauseOf(kind, e), e)
		return
	}

	keys, err := c.mapEvent(s, kind, e)
	cause := telemetry.CauseOf(kind, e)
	if s.Primary && len(keys) == 0 {
		c.ReportFiltered(cause)

		// The object's part may be about to leave the scope. A deleted object gets
		// no event then, so its key must be forgotten here.
		if e.New == nil {
			c.ForgetIfOutside(Key{s.resource, e.Key})
		}
	}
	if s.reportsChanges {
		c.ReportChange(cause)
	}

	cause.Read = s.Read
	batch := BatchOf(cause, len(keys))
	for _, k := range keys {
		switch {
		case e.Cause != watch.CauseResync:
			if author, isDecided := c.authorOf(k, cause); isDecided {
				c.EnqueueChange(k, cause, author, batch)
			}
		case !c.mayBeFailing(k):
			// A resync must neither end a backoff nor wake a parked key.
			c.enqueue(k, cause, ResyncOptions(s.Resync))
		}
	}

	c.handleMappingError(s, e, err)
}

func (c *Controller) authorOf(
	k Key, cause telemetry.Cause,
) (author workqueue.Author, isDecided bool) {
	if c.options.AuthorOf == nil {
		return workqueue.Other, true
	}
	return c.options.AuthorOf(k, cause)
}

// mayBeFailing reports whether the last reconcile of a key has failed, or the
// running one still may.
func (c *Controller) mayBeFailing(k Key) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, failed := c.pool.Failure(k)
	return failed || c.running[k] != nil
}

// mapEvent returns the keys of an event that the controller covers. After an
// error they are incomplete.
func (c *Controller) mapEvent(s *Source, kind *kube.Kind, e informer.Event) ([]Key, error) {
	var keys []Key
	err := Protect(kind, e.Key, func() error {
		var err error
		keys, err = s.Map(kind, e)
		return err
	})

	// Note the references before the keys outside the scope are removed, because
	// they are needed when the parts of those keys open.
	c.noteReferences(s, e, keys)
	keys = slices.DeleteFunc(keys, func(k Key) bool { return !c.Covers(k) })
	c.expectInOtherForms(s, e, keys...)
	return keys, err
}

// Protect calls a function of the user for an object. It returns a panic as an
// error. The error names the object.
func Protect(kind *kube.Kind, k watch.Key, f func() error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v\n%s", value, debug.Stack())
		}
		if err != nil {
			err = fmt.Errorf("%s %s: %w", kind.GVK.Kind, k, err)
		}
	}()
	return f()
}

// InitialEvent returns the event that a new handler gets for an object.
func InitialEvent(o *wire.Object) informer.Event {
	return informer.Event{
		Type:     watch.EventAdded,
		Key:      o.Key(),
		New:      o,
		Cause:    watch.CauseInitial,
		Received: time.Now(),
	}
}

// listedObject is an object of a primary source.
type listedObject struct {
	source *Source
	object *wire.Object
}

// enqueueObjects queues the keys of all objects that wanted selects.
func (c *Controller) enqueueObjects(wanted func(Key) bool, reason telemetry.Reason) {
	var all []listedObject
	for _, s := range c.primarySources() {
		for object := range s.Informer.Store().All() {
			if wanted(Key{s.resource, object.Key()}) {
				all = append(all, listedObject{s, object})
			}
		}
	}
	c.enqueueListed(all, reason)
}

// enqueueListed queues the keys of some objects, the newest first.
func (c *Controller) enqueueListed(all []listedObject, reason telemetry.Reason) {
	slices.SortFunc(all, func(a, b listedObject) int {
		return CompareNewestFirst(a.object, b.object)
	})

	kinds := map[*Source]*kube.Kind{}
	for _, l := range all {
		if kinds[l.source] == nil {
			kinds[l.source] = new(l.source.Selection.Kind())
		}
		cause := telemetry.CauseOf(kinds[l.source], InitialEvent(l.object))
		cause.Reason = reason
		k := Key{l.source.resource, l.object.Key()}
		c.expectInOtherForms(l.source, InitialEvent(l.object), k)
		c.enqueue(k, cause, ListedOptions(l.object))
	}
}

// enqueueMappedKeys maps all objects of the other sources, and queues the keys
// without an object that wanted selects. Such a key may name an object that
// Reconcile is to create.
func (c *Controller) enqueueMappedKeys(
	ctx context.Context, wanted func(Key) bool, reason telemetry.Reason,
) {
	for _, s := range c.allSources() {
		if s.Primary || s.Map == nil {
			continue
		}
		for object := range s.Informer.Store().All() {
			if ctx.Err() != nil || chans.IsClosed(c.stopping) {
				return
			}
			c.enqueueKeysOf(s, object, reason, func(k Key) bool {
				return wanted(k) && c.Object(k) == nil
			})
		}
	}
}

// enqueueKeysOf maps an existing object, and queues the keys that wanted selects
// as routine work.
func (c *Controller) enqueueKeysOf(
	s *Source, object *wire.Object, reason telemetry.Reason, wanted func(Key) bool,
) {
	kind := new(s.Selection.Kind())
	e := InitialEvent(object)
	keys, err := c.mapEvent(s, kind, e)
	switch {
	case err == nil, reason == telemetry.ReasonRequeueAll:
		// In a round of RequeueAll, handleEvent has already reported the error.
	case !isIncompleteNamespace(e.Key.Namespace, err):
		c.options.OnProblem("mapping failed", err)
	case reason == telemetry.ReasonScope:
		c.handleMappingError(s, e, err)
	}

	cause := telemetry.CauseOf(kind, e)
	cause.Reason = reason
	for _, k := range keys {
		if wanted(k) {
			c.enqueue(k, cause, routine)
		}
	}
}

// flushHandlers waits until the handlers of some sources have handled the
// changes that are in the stores.
func flushHandlers(ctx context.Context, sources []*Source) error {
	for _, s := range sources {
		if s.handler == nil {
			continue
		}
		if err := s.handler.Flush(ctx); err != nil {
			return err
		}
	}
	return nil
}

// closeHandlers removes the handlers, and waits for their last calls.
func (c *Controller) closeHandlers() {
	for _, s := range c.allSources() {
		s.stopNotifying()
		if s.handler != nil {
			s.handler.Close()
			<-s.handler.Done()
		}
	}
}

// NamesByNamespace iterates over the namespaces of sorted keys, each with the
// names of its keys.
func NamesByNamespace(keys []Key) iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		var names []string
		for at, k := range keys {
			names = append(names, k.Name)
			if at+1 < len(keys) && keys[at+1].Namespace == k.Namespace {
				continue
			}
			if !yield(k.Namespace, names) {
				return
			}
			names = nil
		}
	}
}
