package factory

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/writes"
	"github.com/gocampus/hark/watch"
)

// subscriber shows the writes of the process to the readers of an informer. It implements writes.Subscriber. For each
// write it takes the first of three ways that works:
//
//   - The response shows the new state. The store gets it at once.
//   - The watch is certain to bring it. Its readers wait for that.
//   - Only the server knows it. Its readers wait for a small list: see confirm.go.
type subscriber struct{ *Shared }

// Resource implements writes.Subscriber.
func (s subscriber) Resource() string { return s.Source.Kind().GVR.Resource }

// Current implements writes.Subscriber.
func (s subscriber) Current(k watch.Key) *watch.Object {
	object, _ := s.Store().Get(k)
	return object
}

// Apply implements writes.Subscriber.
func (s subscriber) Apply(w *writes.Write, before *watch.Object) {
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
		isHandled = s.awaitVersion(w, before, !s.Source.SelectsByContent())
	case writes.DeletedItems:
		isHandled = s.awaitDeletions(w)
	}
	if !isHandled {
		s.askServer(w, describe(w, before), 0)
	}
}

// covers reports whether the informer can have an object of a key. A key without a name stands for its namespace.
func (s subscriber) covers(k watch.Key) bool {
	return s.CanAssume(k.Namespace) && s.selectionCovers(k)
}

// describe says which readers a write concerns.
func describe(w *writes.Write, before *watch.Object) informer.Write {
	described := informer.Write{Key: w.Key}
	if w.Key.Name == "" && w.Sent != nil {
		described.NamePrefix = w.Sent.GenerateName[:min(len(w.Sent.GenerateName), maxGeneratedPrefix)]
	}
	if w.Deletes() || w.Subresource == "scale" {
		described.Metadata = before
	}
	return described
}

// maxGeneratedPrefix is the length to which the server cuts metadata.generateName.
const maxGeneratedPrefix = 58

// applyRemoval hides a removed object. Without any of its versions, the watch may still bring earlier objects of the name.
func (s subscriber) applyRemoval(w *writes.Write) (isHandled bool) {
	if w.Version == 0 {
		return false
	}
	s.AssumeRemoval(w.Key, w.UID, w.Version)
	return true
}

func (s subscriber) applyObject(w *writes.Write, before *watch.Object) (isHandled bool) {
	if w.MayBeRemoved() {
		return false
	}
	selected, certain := s.Source.SelectsResponse(w, w.Object)
	switch {
	case certain && !selected:
		s.AssumeAbsence(w.Key, w.Version)
	case !certain || !s.Source.CanStore(w, w.Object):
		return s.awaitVersion(w, before, certain)
	case s.id.options.DropManagedFields:
		s.Assume(s.Source.ApplyView((*watch.Object)((*wire.Object)(w.Object).WithoutManagedFields())))
	default:
		s.Assume(s.Source.ApplyView(w.Object))
	}
	return true
}

// selectionTimeout is how long the watch has for the new state of an object that was selected before the write. If
// the object has left the selection meanwhile, no event may ever come.
const selectionTimeout = 5 * time.Second

// awaitVersion lets readers wait until the watch has the version of a write. isSelected says that it will get it.
func (s subscriber) awaitVersion(w *writes.Write, before *watch.Object, isSelected bool) (isHandled bool) {
	described := describe(w, before)
	described.Version = w.Version
	wasSelected := before != nil && before.UID() == w.UID
	switch {
	case w.Version == 0:
		return false
	case isSelected:
		s.AddDoubt(described)
	case wasSelected:
		s.askServer(w, described, selectionTimeout)
	default:
		s.askServer(w, described, 0)
	}
	return true
}

// awaitDeletions lets the readers of each item of a collection wait until the watch shows it as gone or terminating.
func (s subscriber) awaitDeletions(w *writes.Write) (isHandled bool) {
	removesAtOnce := !w.IsOfNamespaces()
	for _, item := range w.Items {
		version := (*wire.Object)(item).Version().Number()
		selected, certain := s.Source.SelectsResponse(w, item)
		changesGracePeriod := item.Deleting() && w.SetsGracePeriod
		_, unreadable := s.Informer.Get(item.Key())
		mayEnterLater := unreadable != nil && s.covers(item.Key()) // the lack of the item would prove nothing
		switch {
		case version == 0, !certain, changesGracePeriod, mayEnterLater:
			return false
		case !selected:
			if s.covers(item.Key()) {
				s.AssumeAbsence(item.Key(), version)
			}
		default:
			uid := item.UID()
			isOutdated := func(o *watch.Object) bool {
				if o.UID() != uid {
					return false
				}
				return !o.Deleting() || removesAtOnce && writes.IsBeingRemoved(o)
			}
			s.AddDoubt(informer.Write{Key: item.Key(), Metadata: item, Version: version, IsOutdated: isOutdated})
		}
	}
	return true
}

// askServer lets the readers of a write wait for a list of its objects, which is sent after a delay.
func (s subscriber) askServer(w *writes.Write, described informer.Write, delay time.Duration) {
	doubt := s.AddDoubt(described)
	if doubt == nil {
		return
	}
	k := w.Key
	created := w.Sent
	var deleted []watch.Key
	for _, item := range w.Items {
		deleted = append(deleted, item.Key().Clone())
	}
	id := listID{key: k}
	switch {
	case k.Name != "":
	case created != nil:
		id.labels = labels.Set(created.Labels).String()
	default:
		id.collection = w
	}
	s.confirmations.start(doubt, id, delay, func(ctx context.Context) error {
		if k.Name == "" && created != nil {
			return s.Source.ReadCreated(ctx, s.Informer, k.Namespace, created.Labels)
		}
		return s.Source.ReadThrough(ctx, s.Informer, k, deleted...)
	})
}
