// Package finalizer wraps the Reconcile of a controller, so that each reconciled
// object gets a clean-up.
//
// What the wrapper does follows from the state of the object. It is living
// until it has a deletionTimestamp, and selected if it matches the controller's
// label and field selectors.
//
//	living, selected, no finalizer   add it; the event of that queues the key
//	living, selected, finalizer      Reconcile
//	living, not selected             nothing, in case the selector is mistyped
//	terminating, finalizer           Cleanup, then remove it, selected or not
//
// An object for which Options.Needed returns false is reconciled without the
// finalizer.
//
// An object can also vanish despite its finalizer: a deletion may overlook a
// finalizer that has just been added
// (https://github.com/kubernetes/kubernetes/issues/77988), and anybody may
// remove one. So the wrapper remembers the object of each key, and cleans it up
// even if it has gone.
package finalizer

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Options configure a Finalizer. Name, Reconcile, Cleanup, OnLost and
// OnLeftScope are required.
type Options struct {
	// Name is added to objects. Former names are replaced by it, and count like
	// it until then.
	Name   string
	Former []string
	// Needed reports whether a living object should get the finalizer. Nil means
	// that all should. A result of false never removes the finalizer.
	Needed func(*wire.Object) (bool, error)

	// SelectedOnly says that objects outside of the selectors belong to other
	// controllers. They are neither watched nor cleaned up.
	SelectedOnly bool
	// OnLeftSelection is called for an object that has left the selectors with
	// the finalizer. SelectedOnly requires it.
	OnLeftSelection func(controller.Key)

	// Reconcile gets living objects that have the finalizer, or need none.
	Reconcile controller.Func
	// Cleanup gets the object in Reconcile.Last. A success without RequeueAfter
	// completes the clean-up.
	Cleanup controller.Func
	// Validate is called before the finalizer is added. An error prevents that,
	// for an object that Cleanup could not handle.
	Validate func(*controller.Reconcile) error

	// OnLost is called with the keys of objects that are gone, and whose
	// clean-ups are given up. The reason may be nil.
	OnLost func(keys []controller.Key, reason error)
	// OnLeftScope is called with the sorted keys of objects that keep the
	// finalizer, although their namespace is no longer watched.
	OnLeftScope func([]controller.Key)
	// OnPatch is called before each patch. The function that it returns is called
	// after the patch. OnPatch may be nil.
	OnPatch func() (done func())
	// OnReleased is called for an unselected object whose finalizer somebody has
	// removed. It gets no clean-up.
	OnReleased func(controller.Key)
}

// Finalizer adds and removes the finalizer, and decides whether a key needs
// Options.Reconcile or Options.Cleanup. It is safe for concurrent use.
type Finalizer struct {
	options Options
	core    *controller.Controller

	mu      sync.Mutex
	sources []*source // only appended to
	// records holds the newest object with the finalizer for each key of the
	// current terms. A record stays until its object is gone and has had its
	// clean-up.
	records resourcekey.Map[record]
}

// New returns the wrapper for a controller that has not run yet. The
// controller's function must call Reconcile.
func New(core *controller.Controller, o Options) *Finalizer {
	f := &Finalizer{options: o, core: core}
	core.Listen(f)
	core.ListenToScope(f)
	core.ListenToRequeueAll(f.enqueueUnprotected)
	return f
}

// skip returns the result of a reconcile that had no work for the user's code.
func skip() (workqueue.Result, error) { return workqueue.Result{}, workqueue.ErrSkipped }

// requestErrorf describes a failed request. Its type lets the controller tell an
// outage of the server from a failure of the user's code.
func requestErrorf(format string, args ...any) error {
	return &controller.RequestError{Err: fmt.Errorf(format, args...)}
}

// Reconcile is the controller.Func that the controller must call. It follows the
// table in the package comment.
func (f *Finalizer) Reconcile(
	ctx context.Context, r *controller.Reconcile,
) (workqueue.Result, error) {
	s := f.sourceOf(r.Key)
	current := r.Object
	if current == nil {
		current = s.unselectedObject(r.Item)
	}

	// If the remembered object has gone, its clean-up comes before any work on a
	// new object of the same name.
	if rec, exists := f.recordOf(r.Key); exists && !isSameObject(rec.object, current) {
		if rec.cleanup != done {
			return f.cleanUpVanished(ctx, r, rec, current)
		}
		f.dropRecord(r.Key)
	}

	switch {
	case current == nil:
		return skip()
	case current.Deleting():
		return f.finalize(ctx, r, current)
	case r.Object == nil:
		// The object is living, but not selected.
		return skip()
	default:
		return f.reconcileLiving(ctx, r)
	}
}

// reconcileLiving handles a living, selected object. It adds the finalizer if
// that is needed, and otherwise calls Options.Reconcile.
func (f *Finalizer) reconcileLiving(
	ctx context.Context, r *controller.Reconcile,
) (workqueue.Result, error) {
	if f.IsCurrent(r.Object) {
		f.setRecord(r.Key, record{object: r.Object})
		return f.options.Reconcile(ctx, r)
	}

	// The object lacks the finalizer, or has it under a former name.
	switch isNeeded, err := f.isNeeded(r.Object); {
	case err != nil:
		return workqueue.Result{}, err
	case isNeeded:
		return f.add(ctx, r)
	}

	// If there is a record, somebody has removed the finalizer from an object
	// that no longer needs it.
	f.dropRecord(r.Key)
	return f.options.Reconcile(ctx, r)
}

// isSameObject reports whether a and b have the same UID. b may be nil.
func isSameObject(a, b *wire.Object) bool { return b != nil && a.UID() == b.UID() }

// add adds the finalizer, and skips the reconcile. The key is queued again by
// the event of the patch, or by that of the change with which the patch
// conflicts.
func (f *Finalizer) add(ctx context.Context, r *controller.Reconcile) (workqueue.Result, error) {
	if f.options.Validate != nil {
		if err := f.options.Validate(r); err != nil {
			return workqueue.Result{}, err
		}
	}

	s := f.sourceOf(r.Key)
	err := f.patch(ctx, s, r.Object, f.withName)

	// A conflict is no failure if the object has really changed, because the event
	// of that change leads to another try.
	if errors.Is(err, errChanged) && s.hasChanged(ctx, r.Object) {
		return skip()
	}
	if err != nil {
		return workqueue.Result{}, requestErrorf("add finalizer %s: %w", f.options.Name, err)
	}
	return skip()
}

// patch changes the finalizers of an object, and tells Options.OnPatch.
func (f *Finalizer) patch(
	ctx context.Context, s *source, o *wire.Object, change func([]string) []string,
) error {
	if f.options.OnPatch != nil {
		patchEnded := f.options.OnPatch()
		defer patchEnded()
	}
	return s.patch(ctx, o, change)
}

// enqueue queues a key at once.
func (f *Finalizer) enqueue(k controller.Key) { f.enqueueAfter(k, 0) }

// enqueueAfter queues a key after a delay.
func (f *Finalizer) enqueueAfter(k controller.Key, delay time.Duration) {
	// A key without a term is not lost, because the next term queues every key.
	_ = f.core.Enqueue(k, telemetry.Cause{}, workqueue.AddOptions{After: delay})
}
