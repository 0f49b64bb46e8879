package dash

import (
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/writes"
	"github.com/gocampus/hark/watch"
)

// This file detects a mistake that is otherwise silent. Suppose that a
// controller watches only the Pods with app=web, and creates a Pod without that
// label. The Pod never enters the cache, so its changes never requeue its
// owner. The dashboard notices this in the response to the write, and lists the
// Pod on the owner's page.

// maxUnwatched limits keyHistory.unwatched. When the list is full, the oldest
// child is forgotten.
const maxUnwatched = 8

// unwatchedChild is an object that is owned by one of the controller's objects,
// and that this process has written with labels that no watch of the controller
// selects. It is kept in the history of its owner.
type unwatchedChild struct {
	kind     *selectedKind
	key      watch.Key
	ownerUID string // tells the owner from a later object of the same name
	// written and version are the time and the resourceVersion of the write.
	written time.Time
	version uint64
}

// selectedKind is a kind that a controller watches, with the label selectors of
// those watches. It implements writes.Subscriber, through which the client's
// HTTP transport reports the response to each write of this process. So finding
// unwatched children costs no extra request. The fields do not change once the
// selectedKind has subscribed.
type selectedKind struct {
	recorder  *recorder
	resource  schema.GroupResource
	name      string            // such as "Pod"
	selectors []labels.Selector // one for each informer of the kind
}

// subscribeToWrites begins to look for unwatched children. The controller must
// have its informers.
func (r *recorder) subscribeToWrites() {
	client := r.client.Load()
	if client == nil {
		// No informer has connected, so there are no writes to follow.
		return
	}

	// A single watch without a selector matches all labels, so such a kind
	// needs no subscription.
	for _, kind := range r.watchedKinds() {
		if !slices.ContainsFunc(kind.selectors, labels.Selector.Empty) {
			cancel := opaque.Unwrap(client).Writes.Subscribe(kind.resource.Group, kind)
			r.subscriptions = append(r.subscriptions, cancel)
		}
	}
}

// watchedKinds groups the label selectors of the controller's informers by kind.
func (r *recorder) watchedKinds() map[schema.GroupResource]*selectedKind {
	kinds := map[schema.GroupResource]*selectedKind{}
	for _, i := range r.controller.Status().Informers {
		resource := i.Kind.GVR.GroupResource()
		if kinds[resource] == nil {
			kinds[resource] = &selectedKind{recorder: r, resource: resource, name: i.Kind.GVK.Kind}
		}
		selector, err := labels.Parse(i.Options.LabelSelector)
		if err != nil {
			// Without a usable selector, assume that every child is watched.
			selector = labels.Everything()
		}
		kinds[resource].selectors = append(kinds[resource].selectors, selector)
	}
	return kinds
}

// unsubscribeFromWrites cancels the subscriptions of subscribeToWrites, and
// prevents new ones.
func (r *recorder) unsubscribeFromWrites() {
	// If a worker is in subscribeToWrites, Do waits for it, so that subscriptions
	// is complete and safe to read. If no worker has got there yet, the empty
	// function ensures that none will.
	r.subscribing.Do(func() {})
	for _, cancel := range r.subscriptions {
		cancel()
	}
}

// Resource implements writes.Subscriber.
func (s *selectedKind) Resource() string { return s.resource.Resource }

// Current implements writes.Subscriber. It returns nil because a selectedKind
// keeps no objects.
func (s *selectedKind) Current(watch.Key) *wire.Object { return nil }

// Apply implements writes.Subscriber. It updates the unwatched children after
// this process has written or deleted an object of the kind.
func (s *selectedKind) Apply(w *writes.Write, _ *wire.Object) {
	switch {
	case w.Effect == writes.Stored:
		s.recordWrittenChild(w)
	case w.Effect == writes.Removed && s.recorder.hasHadUnwatched.Load():
		s.forgetDeletedChild(w.Key)
	}
}

// recordWrittenChild lists a written object in the history of its owner if no
// selector matches it, and otherwise removes it from there.
func (s *selectedKind) recordWrittenChild(w *writes.Write) {
	owner, isOwned := s.recorder.ownerOf(w.Object)
	if !isOwned {
		return
	}

	written := w.Object.Labels()
	isSelected := slices.ContainsFunc(s.selectors, func(selector labels.Selector) bool {
		return selector.Matches(written)
	})
	s.recorder.updateHistory(owner, func(history *keyHistory) {
		history.unwatched = slices.DeleteFunc(history.unwatched, func(c unwatchedChild) bool {
			return c.kind == s && c.key == w.Key
		})
		if isSelected {
			return
		}

		if len(history.unwatched) == maxUnwatched {
			history.unwatched = slices.Delete(history.unwatched, 0, 1)
		}
		s.recorder.hasHadUnwatched.Store(true)
		history.unwatched = append(history.unwatched, unwatchedChild{
			kind:     s,
			key:      w.Key.Clone(),
			ownerUID: strings.Clone(w.Object.Owner().UID),
			written:  time.Now(),
			version:  w.Version,
		})
	})
}

// forgetDeletedChild forgets a child that this process has deleted. It has to
// search all histories, because the response to a deletion need not name the
// owner.
func (s *selectedKind) forgetDeletedChild(k watch.Key) {
	r := s.recorder
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, history := range r.keys {
		history.unwatched = slices.DeleteFunc(history.unwatched, func(c unwatchedChild) bool {
			return c.kind == s && c.key == k
		})
	}
}

// forgetSelectedChild is called for each change of a watched object. If the
// change adds an unwatched child to a cache, somebody has corrected its labels,
// and the child is forgotten. unwatchedChildren hides the child anyway while it
// is cached, but would list it again after its deletion.
func (r *recorder) forgetSelectedChild(cause telemetry.Cause) {
	if cause.Type != watch.EventAdded || cause.New == nil || !r.hasHadUnwatched.Load() {
		return
	}
	owner, isOwned := r.ownerOf(cause.New)
	if !isOwned {
		return
	}

	r.mu.Lock()
	defer r.mu.Unlock()
	history := r.keys[owner]
	if history == nil {
		return
	}
	history.unwatched = slices.DeleteFunc(history.unwatched, func(c unwatchedChild) bool {
		isChild := c.kind.resource == cause.Kind.GVR.GroupResource() && c.key == cause.Key

		// An event that is not newer than the write may just be late, and show the
		// labels from before it.
		return isChild && c.version < versionOf(cause.New)
	})
}

// ownerOf returns the key of a child's controlling owner, if that is one of the
// controller's objects.
func (r *recorder) ownerOf(child *wire.Object) (k watch.Key, isOwned bool) {
	reference := child.Owner()
	if reference.UID == "" {
		return k, false
	}

	// The owner is either in the child's namespace or cluster-scoped.
	for _, namespace := range []string{child.Key().Namespace, ""} {
		owner, exists := r.controller.Object(watch.Key{Namespace: namespace, Name: reference.Name})
		if exists && owner.UID() == reference.UID {
			return owner.Key(), true
		}
	}
	return k, false
}

// unwatchedChildren returns the documents of an object's unwatched children,
// the newest first. It leaves out those that a cache has by now, because
// somebody else has changed their labels.
func (r *recorder) unwatchedChildren(owner *wire.Object) (children []dashapi.UnwatchedChild) {
	for _, c := range slices.Backward(r.copyHistory(owner.Key()).unwatched) {
		// Histories are kept by name, so the child may belong to a deleted object
		// that had the same name as owner.
		if c.ownerUID != owner.UID() {
			continue
		}
		if slices.ContainsFunc(r.controller.Status().Informers, c.isCachedBy) {
			continue
		}

		child := dashapi.UnwatchedChild{
			Kind:      c.kind.name,
			Namespace: c.key.Namespace,
			Name:      c.key.Name,
			Written:   c.written,
		}
		for _, selector := range c.kind.selectors {
			if !slices.Contains(child.Selectors, selector.String()) {
				child.Selectors = append(child.Selectors, selector.String())
			}
		}
		children = append(children, child)
	}
	return children
}

// isCachedBy reports whether the child is in an informer's store. It scans the
// store, because telemetry.Informer offers no lookup by key.
func (c unwatchedChild) isCachedBy(i telemetry.Informer) bool {
	if i.All == nil || i.Kind.GVR.GroupResource() != c.kind.resource {
		return false
	}
	for object := range i.All {
		if object.Key() == c.key {
			return true
		}
	}
	return false
}
