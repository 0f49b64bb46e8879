package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/workqueue"
)

// FinalizerOptions configure the finalizer of a Controller: see hark.Finalizer.
// Package finalizer does the work. This file connects it to the Controller, and
// keeps two controllers of a process from using the same finalizer.
type FinalizerOptions struct {
	Name         string
	FormerNames  []string
	SelectedOnly bool
	Cleanup      Func
	Needed       Predicate // nil means that all objects get the finalizer

	// Validate is CheckDecodable for the controller's Go type.
	Validate func(*controller.Reconcile) error
}

// addFinalizer creates the layer that calls Reconcile or Cleanup. The core must
// already exist.
func (c *Controller) addFinalizer(o *ControllerOptions) {
	f := o.Finalizer
	c.finalizerNames = append([]string{f.Name}, f.FormerNames...)
	if f.SelectedOnly {
		c.finalizerSelectors = o.Primary.LabelSelector + o.Primary.FieldSelector
	}

	options := finalizer.Options{
		Name:         f.Name,
		Former:       f.FormerNames,
		SelectedOnly: f.SelectedOnly,
		Reconcile:    c.bind(o.Reconcile),
		Cleanup: func(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
			return f.Cleanup(ctx, c, r, r.Last)
		},
		Validate:        f.Validate,
		OnLeftScope:     c.reportLeftFinalizers,
		OnLeftSelection: c.reportLeftSelection,
		OnLost:          c.reportLostCleanups,
	}

	if f.Needed != nil {
		options.Needed = func(raw *wire.Object) (bool, error) {
			isNeeded, err := f.Needed(c.cache.decodes, &c.cache.primary().kind, raw)
			if err != nil {
				// Needed depends on the object alone, so a retry cannot help. A
				// change of the object wakes the key.
				return false, workqueue.Permanent(fmt.Errorf("hark: Finalizer.Needed: %w", err))
			}
			return isNeeded, nil
		}
	}

	c.finalizer = finalizer.New(c.core, options)
}

// reconcileWithFinalizer passes a reconcile to the finalizer. The key waits if
// the server cannot serve one of its requests.
func (c *Controller) reconcileWithFinalizer(
	ctx context.Context, call *controller.Reconcile,
) (workqueue.Result, error) {
	result, err := c.finalizer.Reconcile(ctx, call)

	// The finalizer sets Last when it calls Cleanup. An outage within Cleanup is
	// already marked as a wait by FuncOf. So if the error becomes a wait only
	// here, it is from the patch that follows a successful Cleanup.
	ranCleanupWithoutWait := call.Last != nil && !controller.IsWait(err)
	err = c.core.WaitIfOutage(ctx, call, err)
	if ranCleanupWithoutWait && controller.IsWait(err) {
		// The cleanup has succeeded and counts. Only the patch that removes the
		// finalizer is repeated.
		return workqueue.Result{}, nil
	}
	return result, err
}

// reportLeftSelection logs an object that keeps the finalizer although the
// controller no longer selects it.
func (c *Controller) reportLeftSelection(k controller.Key) {
	c.log().Warn("object has left the selectors with the finalizer: its deletion waits for a controller that selects it, "+
		"because Finalizer.SelectedOnly is set", "key", k.Key, "finalizer", c.finalizerNames[0])
}

// maxLoggedKeys bounds the keys in one line of the log.
const maxLoggedKeys = 10

// reportLeftFinalizers logs the objects that have left the scope with the
// finalizer, one line for each namespace. keys are sorted.
func (c *Controller) reportLeftFinalizers(keys []controller.Key) {
	for namespace, names := range controller.NamesByNamespace(keys) {
		c.log().Warn("namespace is no longer watched, and its objects keep the finalizer: their deletion waits until it is watched again",
			"namespace", namespace, "finalizer", c.finalizerNames[0], "count", len(names),
			"names", strings.Join(names[:min(len(names), maxLoggedKeys)], ", "))
	}
}

// maxLost bounds the keys that the error of Run counts.
const maxLost = 1000

// reportLostCleanups logs objects that are gone without their clean-up, and
// keeps them for the error of Run.
func (c *Controller) reportLostCleanups(keys []controller.Key, reason error) {
	if reason == nil {
		reason = errors.New("this process has stopped working on the key")
	}
	for _, k := range keys {
		c.log().Error("object is gone, and its clean-up is given up", "key", k.Key, "reason", reason,
			"hint", "delete what the controller has created for it by hand")
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.lost = append(c.lost, keys...)
	c.lost = c.lost[:min(len(c.lost), maxLost)]
}

// finalizerUsers holds the running controllers with a finalizer, of all calls of
// Run. Two controllers with one finalizer on one object would each remove it
// before the cleanup of the other.
var finalizerUsers struct {
	mu      sync.Mutex
	running []*Controller // each from claimFinalizer until releaseFinalizer
}

// claimFinalizer returns an error if another controller uses the finalizer on
// the same objects. If that one is stopping, claimFinalizer waits for its end.
// The kinds of the controller must be known.
func (c *Controller) claimFinalizer(ctx context.Context) error {
	if c.finalizer == nil {
		return nil
	}

	for {
		other := c.tryClaimFinalizer()
		if other == nil {
			return nil
		}

		if other.cache.running.Err() == nil {
			return fmt.Errorf("the running controller %s uses one of the finalizers %q: give each its own, or other namespaces",
				other.name, c.finalizerNames)
		}
		select {
		case <-other.cache.stopped:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// tryClaimFinalizer adds c to finalizerUsers and returns nil, or else returns
// the controller that conflicts with c.
func (c *Controller) tryClaimFinalizer() *Controller {
	finalizerUsers.mu.Lock()
	defer finalizerUsers.mu.Unlock()

	for _, other := range finalizerUsers.running {
		if c.sharesFinalizer(other) && c.sharesObjects(other) {
			return other
		}
	}

	finalizerUsers.running = append(finalizerUsers.running, c)
	return nil
}

// releaseFinalizer ends the controller's claim, if it has one.
func (c *Controller) releaseFinalizer() {
	finalizerUsers.mu.Lock()
	defer finalizerUsers.mu.Unlock()
	isThis := func(other *Controller) bool { return other == c }
	finalizerUsers.running = slices.DeleteFunc(finalizerUsers.running, isThis)
}

// sharesFinalizer reports whether two controllers would remove each other's
// finalizer from an object that both watch.
func (c *Controller) sharesFinalizer(other *Controller) bool {
	// With SelectedOnly, a controller leaves unselected objects alone, so agents
	// that each select their own objects may use one name. Different selectors are
	// trusted not to overlap. Different clients may be for different clusters.
	bothKeepToSelectors := c.finalizerSelectors != "" && other.finalizerSelectors != ""
	areSeparate := bothKeepToSelectors && c.finalizerSelectors != other.finalizerSelectors
	if c.manager.client != other.manager.client || areSeparate {
		return false
	}

	sameKind := c.cache.primary().gvk.GroupKind() == other.cache.primary().gvk.GroupKind()
	return sameKind && overlap(c.finalizerNames, other.finalizerNames)
}

// sharesObjects reports whether two controllers of one kind may work on the same
// object. It ignores selectors, because a cleanup also runs for an object that
// has left them. sharesFinalizer handles the exception, SelectedOnly.
func (c *Controller) sharesObjects(other *Controller) bool {
	bothElect := c.elector != nil && other.elector != nil
	if bothElect && c.elector != other.elector {
		// Controllers with separate electors are replicas of each other.
		return false
	}
	return !c.cache.primary().kind.Namespaced || c.cache.rule.MayOverlap(other.cache.rule)
}

// overlap reports whether a and b have an element in common.
func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}
