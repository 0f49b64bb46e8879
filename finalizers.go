package hark

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/gocampus/hark/internal/controller"
)

// finalizerUsers has the running controllers with a finalizer, of all calls of Run. Two controllers with one
// finalizer on one object would each remove it before the clean-up of the other.
var finalizerUsers struct {
	mu      sync.Mutex
	running []*untypedController // each from claimFinalizer until releaseFinalizer
}

// reconcileWithFinalizer passes a reconcile to the finalizer. The key waits if the server cannot serve one of its requests.
func (r *untypedController) reconcileWithFinalizer(ctx context.Context, call *controller.Reconcile) (Result, error) {
	result, err := r.finalizer.Reconcile(ctx, call)
	hasCleanedUp := call.Last != nil && !controller.IsWait(err)
	err = r.waitForOutage(ctx, call, err)
	if hasCleanedUp && controller.IsWait(err) { // the clean-up counts, and only the patch is repeated
		return Result{}, nil
	}
	return result, err
}

// claimFinalizer returns an error if another controller uses the finalizer on the same objects. If that one is
// stopping, claimFinalizer waits for its end. The kinds of the controller must be known.
func (r *untypedController) claimFinalizer(ctx context.Context) error {
	for r.finalizer != nil {
		other := r.tryClaimFinalizer()
		if other == nil {
			return nil
		}
		if other.cache.running.Err() == nil {
			return fmt.Errorf("the running controller %s uses one of the finalizers %q: give each its own, or other namespaces", other.name, r.finalizerNames)
		}
		select {
		case <-other.cache.stopped:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// tryClaimFinalizer returns the controller that is in the way, or nil after a success.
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
	finalizerUsers.running = slices.DeleteFunc(finalizerUsers.running, func(other *untypedController) bool { return other == r })
}

func (r *untypedController) sharesFinalizer(other *untypedController) bool {
	if r.client != other.client {
		return false
	}
	sameKind := r.cache.kinds[0].gvk.GroupKind() == other.cache.kinds[0].gvk.GroupKind()
	return sameKind && overlap(r.finalizerNames, other.finalizerNames)
}

// sharesObjects reports whether two controllers of one kind may work on the same object. Selectors do not
// separate them, because a clean-up also runs for an object that has left its selectors.
func (r *untypedController) sharesObjects(other *untypedController) bool {
	bothElect := r.elector != nil && other.elector != nil
	if bothElect && r.elector != other.elector { // they are replicas of each other
		return false
	}
	return !r.cache.kinds[0].kind.Namespaced || r.cache.rule.MayOverlap(other.cache.rule)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(name string) bool { return slices.Contains(b, name) })
}
