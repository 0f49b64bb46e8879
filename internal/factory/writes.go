package factory

import (
	"context"
	"net/http"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/watch"
)

// subscriber shows the writes of the process to the readers of an informer. It implements writes.Subscriber.
type subscriber struct{ *Informer }

// readThroughTimeout limits the request that follows a write whose response does not show the new state.
const readThroughTimeout = 10 * time.Second

// Resource implements writes.Subscriber.
func (s subscriber) Resource() string { return s.Source.Kind().GVR.Resource }

// Current implements writes.Subscriber.
func (s subscriber) Current(k watch.Key) *watch.Object {
	object, _ := s.Store().Get(k)
	return object
}

// Apply implements writes.Subscriber.
func (s subscriber) Apply(ctx context.Context, w *writes.Write, before *watch.Object) {
	if !s.covers(w.Key) || s.applyResponse(w, before) {
		return
	}
	var deleted []watch.Key
	for _, item := range w.Items {
		deleted = append(deleted, item.Key)
	}
	ctx, cancel := context.WithTimeout(ctx, readThroughTimeout)
	defer cancel()
	if err := s.Source.ReadThrough(ctx, s.Informer.Informer, w.Key, deleted...); err != nil {
		s.factory.log.Warn("cannot read the result of a write, listing again", "watch", s.Source.Name(), "key", w.Key, "reason", err)
		s.missedWrites.Add(1)
		chans.TrySignal(s.missedWrite)
	}
}

// covers reports whether the informer can have an object of a key. A key without a name stands for its namespace.
func (s subscriber) covers(k watch.Key) bool {
	if !s.Observes(k.Namespace) {
		return false
	}
	if k.Name != "" {
		return s.Source.Covers(k)
	}
	return k.Namespace == "" || s.Source.CoversNamespace(k.Namespace)
}

// applyResponse passes the response of a write to the store. It returns false if the response is not enough.
func (s subscriber) applyResponse(w *writes.Write, before *watch.Object) bool {
	switch w.Effect {
	case writes.Removed:
		if before == nil || before.UID() != w.UID { // the watch may still bring earlier objects of the name
			return false
		}
		s.ObserveRemoval(before)
		return true
	case writes.Stored:
		return s.applyObject(w)
	}
	return false
}

func (s subscriber) applyObject(w *writes.Write) bool {
	// Some servers answer the removal of the last finalizer with the state before it.
	mayBeRemoved := w.Object.Deleting() && w.IsNoOp && w.Method != http.MethodDelete
	if mayBeRemoved || !s.canStore(w) {
		return false
	}
	selected, certain := s.Source.Selects(w.Object)
	switch {
	case !certain:
		return false
	case !selected:
		s.ObserveAbsence(w.Key, w.Version)
	case s.id.options.DropManagedFields:
		s.Observe(s.Source.ApplyView((*watch.Object)((*wire.Object)(w.Object).WithoutManagedFields())))
	default:
		s.Observe(s.Source.ApplyView(w.Object))
	}
	return true
}

// canStore reports whether the object of a write has all that the informer's readers decode.
func (s subscriber) canStore(w *writes.Write) bool {
	kind := s.Source.Kind()
	options := s.id.options
	readsProtobuf := kind.Protobuf && !options.JSON && !options.AnyVersion
	if (*wire.Object)(w.Object).Encoding() == wire.Protobuf && !readsProtobuf {
		return false
	}
	if w.MetadataOnly && !options.MetadataOnly {
		return false
	}
	return w.Resource.Version == kind.GVR.Version
}

// HasMissedWrite reports whether the store may lack a write of this process. A new list ends that.
func (i *Informer) HasMissedWrite() bool { return i.missedWrites.Load() > 0 }

// listAfterMissedWrites lists again whenever the result of a write could not be read, until ctx ends.
func (i *Informer) listAfterMissedWrites(ctx context.Context) {
	for {
		select {
		case <-i.missedWrite:
		case <-ctx.Done():
			return
		}
		missed := i.missedWrites.Load()
		if missed == 0 {
			continue
		}
		if i.Refresh(ctx) != nil {
			return
		}
		i.missedWrites.Add(-missed)
	}
}
