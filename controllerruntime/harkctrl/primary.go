package harkctrl

import (
	"context"
	"slices"

	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/watch"
)

// The primary informers of a Wrapper hold the objects that its controller
// reconciles: those of WrapOptions.For. There is one for each namespace that
// the cache is configured for. The Wrapper watches them in order to report
// changes to the observers, and to free what it remembers about deleted
// objects.

// watchPrimary finds the primary informers and adds a handler to each, unless
// that is done already. The handler forgets a key when its object is deleted. A
// reconcile cannot be relied on for that, because a predicate may hide the
// deletion from the controller.
func (w *Wrapper) watchPrimary(ctx context.Context) error {
	if w.primary.Load() != nil {
		return nil
	}

	all, err := w.manager.GetCache().GetInformer(ctx, w.options.For, cache.BlockUntilSynced(false))
	if err != nil {
		return err
	}
	informers := informersBehind(all)
	if len(informers) == 0 {
		return errForeignCache
	}

	// Several workers may get here at once, and only one must add the handlers.
	isFirst := w.primary.CompareAndSwap(nil, &informers)
	if !isFirst {
		return nil
	}

	// Nothing needs to be done about missed changes, and the handlers need not be
	// removed before the controller stops.
	for _, i := range informers {
		w.addHandler(i, nil, func(e informer.Event) {
			w.observed.Load().reportChange(i, e)
			if e.Type == watch.EventDeleted {
				w.forgetIfGone(e.Key)
			}
		})
	}

	// This waits for the informers to sync, which the caller must not. It ends
	// when they have synced or the controller stops.
	if observed := w.observed.Load(); observed != nil {
		go observed.rememberFirstList()
	}
	return nil
}

// primaryInformers returns the informers of For, or nil if they are not known yet.
func (w *Wrapper) primaryInformers() []*dropin.SharedIndexInformer {
	return ptr.Deref(w.primary.Load(), nil)
}

// forgetIfGone drops the recorded reads of a key, unless its object exists or
// an informer of For has not synced yet. It also lets the observers forget the
// key: see observedController.forgetIfGone.
func (w *Wrapper) forgetIfGone(name watch.Key) {
	mayHave := func(i *dropin.SharedIndexInformer) bool {
		// Ask HasSynced first. In the other order, the first list could arrive in
		// between, and an existing object would seem to be gone.
		isSynced := i.HasSynced()
		_, exists := i.Core().Store().Get(name)
		return exists || !isSynced
	}

	// The tracker makes the check under its own lock. Otherwise the object could
	// be created again in between, and the reads of its first reconcile would be
	// lost.
	w.tracker.ForgetIf(resourcekey.Key{Key: name}, func() bool {
		return !slices.ContainsFunc(w.primaryInformers(), mayHave)
	})
	w.observed.Load().forgetIfGone(name)
}
