package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// ValidateFinalizer returns an error unless name has the form example.com/cleanup.
func ValidateFinalizer(name string) error {
	if !strings.Contains(name, "/") || len(validation.IsQualifiedName(name)) > 0 {
		return fmt.Errorf("the finalizer must have a name such as example.com/cleanup, not %q", name)
	}
	return nil
}

func (c *Controller) hasFinalizer(o *watch.Object) bool {
	names, _ := finalizersOf(o) // setFinalizer reports the error
	return slices.Contains(names, c.options.Finalizer)
}

// filterPrimary reports whether an event of a primary source leads to a reconcile, or else only to
// adding the finalizer. No filter can drop an event that the finalizer needs.
func (c *Controller) filterPrimary(s *Source, kind *kube.Kind, e untyped.Event) (passes, patchOnly bool) {
	switch {
	case c.options.Finalizer == "":
	case e.New == nil: // a deleted object has no finalizer any more
		return s.selectsByContent(), false
	case beginsDeletion(&e):
		return true, false
	case c.hasFinalizer(e.New):
	case e.New.Deleting() || !c.options.FromEvents:
		return true, false
	default:
		patchOnly = true
	}
	passes = c.passesFilter(s, kind, e)
	return passes, patchOnly && !passes
}

func beginsDeletion(e *untyped.Event) bool {
	return e.New != nil && e.New.Deleting() && (e.Old == nil || !e.Old.Deleting())
}

// isFinalizerPatch reports whether an event is the write of addFinalizer, whose reconcile has this state
// already. The caller holds mu.
func (c *Controller) isFinalizerPatch(k Key, e *untyped.Event) bool {
	version, patched := c.patched[k]
	if !patched || e.New != nil && !c.hasFinalizer(e.New) {
		return false
	}
	delete(c.patched, k)
	return e.Type == watch.EventModified && e.Cause == watch.CauseWatch && e.Merged == 0 && e.Old.ResourceVersion() == version
}

// enqueuePatch queues a key only to add its finalizer. The caller holds mu.
func (c *Controller) enqueuePatch(k Key) {
	if t := c.shardOf(k).term; t != nil && t.phase == working && !c.pool.IsParked(k) && !(c.options.Once && c.inputEnded) {
		n := c.ensureEntry(k)
		n.needsPatch = true
		c.queue.Add(k)
		c.updateEntryState(k, n)
	}
}

// prepareFinalizer adds the finalizer to a living object, or makes the reconcile a clean-up, or drops it.
// After an error the key is retried, and no try is counted.
func (c *Controller) prepareFinalizer(ctx context.Context, r *Reconcile) error {
	switch {
	case r.removal != nil:
		return c.prepareCleanup(ctx, r, r.Last)
	case r.Object == nil, r.Object.Deleting() && !c.hasFinalizer(r.Object):
		r.dropped = true
		return nil
	case r.Object.Deleting():
		return c.prepareCleanup(ctx, r, r.Object)
	}
	err := c.addFinalizer(ctx, r)
	if r.patchOnly || errors.Is(err, errStale) {
		r.dropped = err == nil
		return err
	}
	r.finalizerErr = err
	return nil
}

// addFinalizer makes sure that the server's object has the finalizer.
func (c *Controller) addFinalizer(ctx context.Context, r *Reconcile) error {
	has := c.hasFinalizer(r.Object)
	if !has && c.options.Validate != nil {
		if err := c.options.Validate(r); err != nil {
			return err
		}
	}
	c.mu.Lock()
	of := c.resources[r.Key.Resource]
	reselected := of.objects[r.Item].reselected
	if !has {
		c.patched[r.Key] = r.Object.ResourceVersion()
	}
	c.mu.Unlock()
	if has && !reselected {
		return nil
	}
	patched, err := r.source.setFinalizer(ctx, r.Object, c.options.Finalizer, true)
	if err == nil {
		r.Object = patched
		r.source.Informer.Observe(patched)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if o, exists := of.objects[r.Item]; exists && err == nil {
		o.reselected = false
		of.objects[r.Item] = o
	} else {
		delete(c.patched, r.Key)
	}
	return err
}

// prepareCleanup asks the server whether an object needs its clean-up. A cache may be older than the
// last clean-up, or than the object's return into the selection.
func (c *Controller) prepareCleanup(ctx context.Context, r *Reconcile, known *watch.Object) error {
	if r.source.deniesPatch(ctx, known.Key()) {
		r.finalizerErr = fmt.Errorf("finalizer %s needs the right to patch %s", c.options.Finalizer, r.Key.Resource)
	}
	current, err := r.source.fetchAgain(ctx, known, false)
	if err != nil {
		return err
	}
	if r.dropped = current == nil || !c.hasFinalizer(current); r.dropped {
		return nil
	}
	if r.Object, r.Last, r.Absence = nil, current, observe.Deleted; current.Deleting() {
		return nil
	}
	r.Absence = observe.Unselected
	if selected, err := r.source.fetchAgain(ctx, known, true); selected == nil {
		return err
	}
	return errStale
}

// maxConflicts limits the patches after one clean-up. Then the reconcile fails.
const maxConflicts = 10

// removeFinalizer ends a clean-up. The clean-up or other writers may have changed the object.
func (c *Controller) removeFinalizer(ctx context.Context, r *Reconcile) error {
	for object, tries := r.Last, 1; ; tries++ {
		_, err := r.source.setFinalizer(ctx, object, c.options.Finalizer, false)
		if !errors.Is(err, errStale) || tries == maxConflicts {
			return err
		}
		if object, err = r.source.fetchAgain(ctx, object, false); err != nil {
			return fmt.Errorf("remove finalizer %s: %w", c.options.Finalizer, err)
		} else if object == nil {
			return nil
		}
	}
}

// The pauses between two calls of enqueueUnselected: while it finds objects or fails, and otherwise.
const (
	shortSearchPause = time.Minute
	longSearchPause  = 10 * time.Minute
)

// searchUnselected calls enqueueUnselected at the start of each term and after pauses, until ctx ends.
func (c *Controller) searchUnselected(ctx context.Context) {
	for pause := longSearchPause; ; {
		select {
		case <-c.searches:
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		found, err := c.enqueueUnselected(ctx)
		if pause = longSearchPause; found || err != nil {
			pause = shortSearchPause
		}
		if err != nil && !isClosed(c.stopped) {
			c.options.OnProblem(FinalizerFailed, err)
		}
	}
}

// enqueueUnselected looks for objects that have the finalizer outside of the selectors, where no watch sees
// them. It queues only the terminating ones: a mistyped selector must not clean up living objects.
func (c *Controller) enqueueUnselected(ctx context.Context) (found bool, err error) {
	c.mu.Lock()
	works := isClosed(c.synced) && slices.ContainsFunc(c.shards, func(s shard) bool { return s.term != nil })
	c.mu.Unlock()
	for _, s := range c.allSources() {
		if !works || !s.Primary || !s.selectsByContent() {
			continue
		}
		kind := s.Selection.Kind()
		all := kube.SourceOptions{Namespace: s.Selection.Options().Namespace, MetadataOnly: true, DropManagedFields: true}
		if selector, err := fields.ParseSelector(s.Selection.Options().FieldSelector); err == nil {
			if name, named := selector.RequiresExactMatch("metadata.name"); named { // a Role may allow only this name
				all.FieldSelector = fields.OneTermEqualSelector("metadata.name", name).String()
			}
		}
		err = errors.Join(err, listEach(ctx, s.Selection.Client().Source(kind, all), func(o *watch.Object) {
			if c.hasFinalizer(o) && c.enqueueIfUnselected(&kind, o.Clone()) {
				found = true
			}
		}))
	}
	return found, err
}

// enqueueIfUnselected reports whether this process works on an object that its cache lacks.
func (c *Controller) enqueueIfUnselected(kind *kube.Kind, o *watch.Object) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	k := Key{kind.String(), o.Key()}
	if t := c.shardOf(k).term; t == nil || t.phase != working || !c.inPrimaryScope(k) || c.objectOf(k) != nil {
		return false
	}
	n := c.entries[k]
	queued := n != nil && slices.ContainsFunc(n.removals, func(gone *removal) bool { return gone.last.UID() == o.UID() && gone.last.Deleting() })
	if o.Deleting() && !queued {
		e := untyped.Event{Type: watch.EventDeleted, Key: k.Key, Old: o, Cause: watch.CauseRelist, Received: time.Now()}
		_ = c.handleObjectRemoval(c.resources[k.Resource], k, causeOf(kind, &e), true) // the next search finds it again
	}
	return true
}
