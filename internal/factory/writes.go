package factory

import (
	"context"
	"math"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/watch"
)

// subscriber shows the writes of the process to the readers of an informer. It
// implements writes.Subscriber. For each write it takes the first of three ways
// that works:
//
//   - The response shows the new state. The store gets it at once.
//   - The watch is certain to bring it. Its readers wait for that, or for a
//     small list if the watch fails or a reader asks for it.
//   - Only the server knows it. Its readers wait for a small list (see
//     confirm.go), or until the watch shows it.
type subscriber struct{ *Shared }

// Resource implements writes.Subscriber.
func (s subscriber) Resource() string { return s.Source.Kind().GVR.Resource }

// Current implements writes.Subscriber.
func (s subscriber) Current(k watch.Key) *wire.Object {
	object, _ := s.Informer.Store().Get(k)
	return object
}

// Apply implements writes.Subscriber. before is the state that the store had
// before the request, or nil.
func (s subscriber) Apply(w *writes.Write, before *wire.Object) {
	if !s.covers(w.Key) {
		return
	}

	isHandled := false
	switch w.Effect {
	case writes.Removed:
		isHandled = s.applyRemoval(w)
	case writes.Stored:
		isHandled = s.applyObject(w, before)
	case writes.Scaled:
		// A Scale has neither the labels nor the fields of its object, so the object
		// is known to be selected only if no selector looks at them.
		isSelected := !s.Source.SelectsByContent()
		isHandled = s.awaitVersion(w, before, isSelected)
	case writes.DeletedItems:
		isHandled = s.awaitDeletions(w)
	}

	if !isHandled {
		s.awaitUnknown(w, before)
	}
}

// covers reports whether the informer can have an object of a key. A key
// without a name stands for its namespace.
func (s subscriber) covers(k watch.Key) bool {
	return s.Informer.CanAssume(k.Namespace) && s.selectionCovers(k)
}

// applyRemoval hides a removed object. It gives up if no version of the object
// is known, because the watch might then still bring earlier objects of the
// same name.
func (s subscriber) applyRemoval(w *writes.Write) (isHandled bool) {
	if w.Version == 0 || s.warnIfOverlayIsFull(w.Key.Namespace) {
		return false
	}
	s.Informer.AssumeRemoval(w.Key, w.UID, w.Version)
	return true
}

// applyObject handles a response that contains the written object. If the store
// cannot take the object as it is, readers wait for its version instead.
func (s subscriber) applyObject(w *writes.Write, before *wire.Object) (isHandled bool) {
	// In these two cases the response may show the state from before the write, so
	// neither its object nor its version can be trusted.
	if w.MayBeRemoved() || s.contradictsDeletion(w) {
		return false
	}

	// certain is false if only the server can evaluate the field selector. selected
	// is then true, in the sense of "perhaps".
	selected, certain := s.Source.SelectsResponse(w, w.Object)
	switch {
	case s.warnIfOverlayIsFull(w.Key.Namespace):
		return s.awaitVersion(w, before, certain && selected)
	case certain && !selected:
		s.Informer.AssumeAbsence(w.Key, w.Version)
	case !certain || !s.Source.CanStore(w, w.Object):
		return s.awaitVersion(w, before, certain)
	case s.id.options.DropManagedFields:
		stripped := w.Object.WithoutManagedFields()
		s.Informer.Assume(s.Source.ApplyView(stripped))
	default:
		s.Informer.Assume(s.Source.ApplyView(w.Object))
	}
	return true
}

// contradictsDeletion reports whether the store has a deleted object as living,
// at the version of the response or a later one. The server answers the loser of
// two concurrent deletions with the version from before both.
func (s subscriber) contradictsDeletion(w *writes.Write) bool {
	if !w.Deletes() || w.Version == 0 {
		return false
	}

	current := s.Current(w.Key)
	isLiving := current != nil && current.UID() == w.UID && !current.Deleting()
	return isLiving && current.Version().Number() >= w.Version
}

// warnIfOverlayIsFull logs if there is no room in the overlay, where the store
// keeps the results of writes until the watch delivers them.
func (s subscriber) warnIfOverlayIsFull(namespace string) (isFull bool) {
	if !s.Informer.OverlayIsFull(namespace) {
		return false
	}

	s.fullOverlayLog.Do(func() {
		s.factory.log.Warn(
			"too many writes are waiting for the watch, so reads wait for further ones",
			"watch", s.Source.Name(),
			"hint", "find out why the watch is late; this ends when it has caught up")
	})
	return true
}

// The times that a watch gets to deliver the result of a write, before a list
// asks for it.
const (
	// unlessFailing is for a result that the watch is certain to bring.
	unlessFailing = time.Duration(math.MaxInt64)

	// watchGrace is for one that may cause no event.
	watchGrace = 5 * time.Second

	// listAtOnce is for one that the watch cannot be expected to show.
	listAtOnce time.Duration = 0
)

// awaitVersion makes readers wait until the watch has reached the version of a
// write. isSelected says that the object is in the selection, so that an event
// is certain to come. It returns false if the response has no version.
func (s subscriber) awaitVersion(
	w *writes.Write, before *wire.Object, isSelected bool,
) (isHandled bool) {
	pending := informer.PendingWrite{Key: w.Key, Version: w.Version}
	wasSelected := before != nil && before.UID() == w.UID
	switch {
	case w.Version == 0:
		return false
	case isSelected:
		s.addPending(w, pending, unlessFailing)
	case wasSelected:
		// The object may have left the selection meanwhile, so an event is likely
		// but not certain.
		s.addPending(w, pending, watchGrace)
	default:
		// The object may be outside of the selection before and after the write, and
		// the watch then has no event for it.
		s.addPending(w, pending, listAtOnce)
	}
	return true
}

// awaitDeletions lets the readers of each item of a collection wait until the
// watch shows it as gone or terminating.
func (s subscriber) awaitDeletions(w *writes.Write) (isHandled bool) {
	for _, item := range w.Items {
		version := item.Version().Number()
		selected, certain := s.Source.SelectsResponse(w, item)

		// An item that was terminating already looks deleted before this write has
		// arrived, although the write may have shortened its grace period.
		changesGracePeriod := item.Deleting() && w.SetsGracePeriod

		// If the namespace is not listed yet, the absence of the item proves
		// nothing.
		isListed := s.Informer.Check(informer.Read{Key: item.Key(), AsIs: true}) == nil
		mayEnterLater := !isListed && s.covers(item.Key())

		switch {
		case version == 0, !certain, changesGracePeriod, mayEnterLater:
			// No state in the store would prove that this deletion has arrived.
			return false
		case selected:
			s.addPending(w, informer.PendingWrite{
				Key:       item.Key(),
				Version:   version,
				IsShownBy: showsDeletion(w, item),
			}, unlessFailing)
		case s.covers(item.Key()):
			// The item had left the selection before its deletion, but a late store may
			// still have it.
			s.Informer.AssumeAbsence(item.Key(), version)
		}
	}
	return true
}

// showsDeletion returns a function that reports whether a state of a key
// follows the deletion of an object. The state is nil if the key has no object.
func showsDeletion(w *writes.Write, deleted *wire.Object) func(*wire.Object) bool {
	return func(o *wire.Object) bool {
		if o == nil || o.UID() != deleted.UID() {
			return true
		}

		// Readers should not see a terminating state that the same request goes on
		// to remove.
		removalFollows := !w.IsOfNamespaces() && writes.IsBeingRemoved(o)
		return o.Deleting() && !removalFollows
	}
}

// awaitUnknown lets readers wait for a write whose response has neither a state
// nor a version.
func (s subscriber) awaitUnknown(w *writes.Write, before *wire.Object) {
	pending := informer.PendingWrite{Key: w.Key}
	switch {
	case w.Key.Name == "":
		// Without a name, there is no object to look at.
	case w.Sent != nil && w.Subresource == "":
		// A creation shows as an object with the labels that were sent. But a late
		// cache may still hold an earlier object of the same name.
		pending.IsAmbiguous = true
		pending.IsShownBy = func(o *wire.Object) bool {
			return o != nil && hasLabels(o, w.Sent.Labels)
		}
	case !w.Deletes(), before == nil:
		// No state in the store would prove that this write has arrived.
	case before.Deleting():
		// The object was terminating already, and the write may have shortened its
		// grace period. Only its removal is proof.
		pending.IsShownBy = func(o *wire.Object) bool { return o == nil || o.UID() != before.UID() }
	default:
		pending.IsShownBy = showsDeletion(w, before)
	}
	s.addPending(w, pending, listAtOnce)
}

func hasLabels(o *wire.Object, wanted map[string]string) bool {
	for name, want := range wanted {
		if value, ok := o.Label(name); !ok || value != want {
			return false
		}
	}
	return true
}

// addPending makes the readers of a write wait. If the watch has not delivered
// the result within forWatch, a list asks the server for it.
func (s subscriber) addPending(
	w *writes.Write, pending informer.PendingWrite, forWatch time.Duration,
) {
	pending.Writer = w.Writer
	p := s.Informer.AddPendingWrite(pending)

	// There is nothing to wait for if the watch was quicker than the response.
	if p == nil {
		return
	}

	k := w.Key
	switch {
	case k.Name != "":
		s.confirmations.start(p, listID{key: k}, forWatch, func(ctx context.Context) error {
			return s.Source.ReadThrough(ctx, s.Informer, k)
		})
	case w.Sent != nil && len(w.Sent.Labels) > 0:
		// The name of the new object is unknown, but its labels narrow the list.
		id := listID{key: k, labels: labels.Set(w.Sent.Labels).String()}
		s.confirmations.start(p, id, forWatch, func(ctx context.Context) error {
			return s.Source.ReadCreated(ctx, s.Informer, k.Namespace, w.Sent.Labels)
		})
	case w.Effect == writes.Lost:
		// Only a list of the whole namespace could tell, and that is too much load
		// for a server that is already failing.
		s.confirmations.leaveToWatch(p, watchGrace)
	default:
		// List the whole namespace, as after the deletion of a collection.
		id := listID{key: k, collection: w}
		s.confirmations.start(p, id, forWatch, func(ctx context.Context) error {
			var deleted []watch.Key
			for _, item := range w.Items {
				deleted = append(deleted, item.Key())
			}
			return s.Source.ReadThrough(ctx, s.Informer, k, deleted...)
		})
	}
}
