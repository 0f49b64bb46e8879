package hark

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/finalizer"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/workqueue"
)

// Finalizer keeps a deleted object in Terminating until your Cleanup has
// succeeded, so that no deletion is missed, even while the controller is down.
// The zero value means no finalizer. See
// https://github.com/gocampus/hark/blob/main/docs/guide/finalizers.md.
//
// The controller adds the finalizer to an object before the first reconcile, so
// it needs the RBAC verb patch. Reconcile then gets only objects that are not
// being deleted, and never nil.
type Finalizer[T any] struct {
	// Name is the entry in metadata.finalizers, such as "example.com/dns". No
	// other controller may use it.
	Name string

	// Cleanup is called for an object that is being deleted, even if the object
	// no longer matches the selectors. The controller removes the finalizer when
	// Cleanup returns no error and no RequeueAfter. Cleanup is retried like
	// Reconcile, and must be idempotent, because it may be called again after a
	// success. It is required if Name is set.
	Cleanup Reconcile[T]

	// Needed reports whether an object gets the finalizer, for example because
	// it has your loadBalancerClass. Nil means that all do. The others are
	// reconciled without it, and get no Cleanup. An object that has the
	// finalizer keeps it, whatever Needed says later. Needed must depend on the
	// object alone, and must neither modify nor keep it.
	Needed func(object *T) bool

	// SelectedOnly makes the controller ignore all objects that do not match its
	// selectors. Set it only if no object ever stops matching, as for an agent
	// that selects the pods of its node; the agents of all nodes can then use
	// the same Name. Without it, a controller with selectors also watches the
	// metadata of all objects of the kind, so that it can clean up those that no
	// longer match.
	SelectedOnly bool

	// FormerNames are names that earlier versions of the program have used.
	// Objects with such a name get their Cleanup too. On objects that are not
	// being deleted, the controller replaces the name by Name.
	FormerNames []string
}

// check panics if the fields do not fit together.
func (f *Finalizer[T]) check() {
	if (f.Name == "") != (f.Cleanup == nil) {
		panic("hark: Finalizer.Name and Finalizer.Cleanup need each other")
	}

	hasOptions := f.Needed != nil || f.SelectedOnly || len(f.FormerNames) > 0
	if f.Name == "" && hasOptions {
		panic("hark: Options.Finalizer needs a Name")
	}
}

// addFinalizer creates the layer that calls Reconcile or Cleanup. The core must
// already exist.
func (c *Controller[T]) addFinalizer(o *Options[T]) {
	r := &c.runner
	f := o.Finalizer
	r.finalizerNames = append([]string{f.Name}, f.FormerNames...)
	if f.SelectedOnly {
		r.finalizerSelectors = o.LabelSelector + o.FieldSelector
	}

	options := finalizer.Options{
		Name:         f.Name,
		Former:       f.FormerNames,
		SelectedOnly: f.SelectedOnly,
		Reconcile:    c.callReconcile,
		Cleanup: func(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
			return c.call(ctx, f.Cleanup, call, call.Last)
		},
		Validate:        checkDecodable[T],
		OnLeftScope:     r.reportLeftFinalizers,
		OnLeftSelection: r.reportLeftSelection,
		OnLost:          r.reportLostCleanups,
	}

	if f.Needed != nil {
		options.Needed = func(raw *wire.Object) (isNeeded bool, err error) {
			err = borrow(r.cache.decodes, &r.cache.kinds[0].kind, raw, func(object *T) {
				isNeeded = f.Needed(object)
			})
			if err != nil {
				// Needed depends on the object alone, so a retry cannot help. A
				// change of the object wakes the key.
				return false, Permanent(fmt.Errorf("hark: Finalizer.Needed: %w", err))
			}
			return isNeeded, nil
		}
	}

	r.finalizer = finalizer.New(r.core, options)
}

// checkDecodable returns a permanent error if the object cannot be decoded. Such
// an object must not get the finalizer, because Cleanup could not be called for
// it.
func checkDecodable[T any](r *controller.Reconcile) error {
	if err := codec.Decode(r.Kind.GVK, r.Object, new(T)); err != nil {
		return Permanent(err)
	}
	return nil
}

func (r *untypedController) reportLeftSelection(k controller.Key) {
	r.log().Warn("object has left the selectors with the finalizer: its deletion waits for a controller that selects it, "+
		"because Finalizer.SelectedOnly is set", "key", k.Key, "finalizer", r.finalizerNames[0])
}

// finalizerUsers has the running controllers with a finalizer, of all calls of
// Run. Two controllers with one finalizer on one object would each remove it
// before the cleanup of the other.
var finalizerUsers struct {
	mu      sync.Mutex
	running []*untypedController // each from claimFinalizer until releaseFinalizer
}

// reconcileWithFinalizer passes a reconcile to the finalizer. The key waits if
// the server cannot serve one of its requests.
func (r *untypedController) reconcileWithFinalizer(
	ctx context.Context, call *controller.Reconcile,
) (workqueue.Result, error) {
	result, err := r.finalizer.Reconcile(ctx, call)
	hasCleanedUp := call.Last != nil && !controller.IsWait(err)
	err = r.core.WaitIfOutage(ctx, call, err)
	if hasCleanedUp && controller.IsWait(err) {
		// The cleanup has succeeded and counts. Only the patch that removes the
		// finalizer is repeated.
		return workqueue.Result{}, nil
	}
	return result, err
}

// claimFinalizer returns an error if another controller uses the finalizer on
// the same objects. If that one is stopping, claimFinalizer waits for its end.
// The kinds of the controller must be known.
func (r *untypedController) claimFinalizer(ctx context.Context) error {
	for r.finalizer != nil {
		other := r.tryClaimFinalizer()
		if other == nil {
			return nil
		}

		if other.cache.running.Err() == nil {
			return fmt.Errorf("the running controller %s uses one of the finalizers %q: give each its own, or other namespaces",
				other.name, r.finalizerNames)
		}
		select {
		case <-other.cache.stopped:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// tryClaimFinalizer adds r to finalizerUsers and returns nil, or else returns
// the controller that conflicts with r.
func (r *untypedController) tryClaimFinalizer() *untypedController {
	finalizerUsers.mu.Lock()
	defer finalizerUsers.mu.Unlock()

	for _, other := range finalizerUsers.running {
		if r.sharesFinalizer(other) && r.sharesObjects(other) {
			return other
		}
	}

	finalizerUsers.running = append(finalizerUsers.running, r)
	return nil
}

func (r *untypedController) releaseFinalizer() {
	finalizerUsers.mu.Lock()
	defer finalizerUsers.mu.Unlock()
	isThis := func(other *untypedController) bool { return other == r }
	finalizerUsers.running = slices.DeleteFunc(finalizerUsers.running, isThis)
}

// sharesFinalizer reports whether two controllers would remove each other's
// finalizer from an object that both watch.
func (r *untypedController) sharesFinalizer(other *untypedController) bool {
	bothKeepToSelectors := r.finalizerSelectors != "" && other.finalizerSelectors != ""
	areSeparate := bothKeepToSelectors && r.finalizerSelectors != other.finalizerSelectors
	if r.client != other.client || areSeparate {
		return false
	}

	sameKind := r.cache.kinds[0].gvk.GroupKind() == other.cache.kinds[0].gvk.GroupKind()
	return sameKind && overlap(r.finalizerNames, other.finalizerNames)
}

// sharesObjects reports whether two controllers of one kind may work on the same
// object. Selectors do not separate them, because a cleanup also runs for an
// object that has left its selectors.
func (r *untypedController) sharesObjects(other *untypedController) bool {
	bothElect := r.elector != nil && other.elector != nil
	if bothElect && r.elector != other.elector {
		// Controllers with separate electors are replicas of each other.
		return false
	}
	return !r.cache.kinds[0].kind.Namespaced || r.cache.rule.MayOverlap(other.cache.rule)
}

// overlap reports whether a and b have an element in common.
func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}
