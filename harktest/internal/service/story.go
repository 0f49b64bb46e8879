package service

import (
	"maps"
	"reflect"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/internal/key"
	"github.com/gocampus/hark/internal/testserver/story"
)

// storyCluster implements story.Cluster without HTTP.
type storyCluster struct {
	service *Service
	watches map[*kind.Kind]*Watch
	stored  map[schema.GroupResource]*kind.Kind // the kinds that objects are stored as, at the last Poll
}

// NewStoryCluster returns a service as a story uses it.
func NewStoryCluster(s *Service) story.Cluster {
	c := &storyCluster{service: s, watches: map[*kind.Kind]*Watch{}, stored: map[schema.GroupResource]*kind.Kind{}}
	c.readKinds()
	return c
}

var storyOptions = WriteOptions{Manager: story.Manager}

// readKinds returns the kinds that objects are stored as, and remembers them.
func (c *storyCluster) readKinds() (kinds []*kind.Kind) {
	for _, k := range c.service.kinds.All() {
		if k.Hub == nil && k.SupportsVerb("watch") {
			c.stored[k.Resource()] = k
			kinds = append(kinds, k)
		}
	}
	return kinds
}

func (c *storyCluster) target(ref story.Ref) Target {
	return Target{Kind: c.stored[ref.Resource], Namespace: ref.Key.Namespace, Name: ref.Key.Name, Author: Cluster}
}

func (c *storyCluster) Poll(handle func(story.Event)) <-chan struct{} {
	_, wake := c.service.store.Changed()
	for _, k := range c.readKinds() {
		c.pollKind(k, handle)
	}
	maps.DeleteFunc(c.watches, func(k *kind.Kind, _ *Watch) bool { return c.service.kinds.ByResource(k.GVR()) != k })
	return wake
}

func (c *storyCluster) pollKind(k *kind.Kind, handle func(story.Event)) {
	if c.watches[k] == nil {
		opened, err := c.service.Watch(Target{Kind: k}, ListOptions{}, 0)
		if err != nil {
			return // try again at the next change
		}
		c.watches[k] = opened
		for _, record := range opened.initial {
			handle(story.Event{Resource: k.GVR(), Object: record.Value.Meta()})
		}
	}
	for {
		batch, err := c.watches[k].Poll()
		if err != nil { // the store was renumbered or the watch was too slow: start again
			delete(c.watches, k)
			return
		}
		for _, e := range batch.Events {
			handle(story.Event{Resource: k.GVR(), Object: e.Version.Meta(), Deleted: e.Type == watch.Deleted})
		}
		if batch.Wake != nil {
			return
		}
	}
}

func (c *storyCluster) Resources() (resources []schema.GroupResource) {
	for _, k := range c.readKinds() {
		resources = append(resources, k.Resource())
	}
	return resources
}

func (c *storyCluster) ResourceOf(gvk schema.GroupVersionKind) (resource schema.GroupResource, namespaced, ok bool) {
	k := c.service.kinds.ByKind(gvk)
	if k == nil {
		return resource, false, false
	}
	k = k.StorageKind()
	c.stored[k.Resource()] = k
	return k.Resource(), k.Namespaced, true
}

func (c *storyCluster) List(resource schema.GroupResource, namespace string) (refs []story.Ref) {
	for record := range c.service.store.LatestSnapshot(resource.String()).All(namespace, key.Key{}) {
		refs = append(refs, story.Ref{Resource: resource, Key: record.Key})
	}
	return refs
}

func (c *storyCluster) Get(ref story.Ref) metav1.Object {
	if record := c.service.store.Get(ref.Resource.String(), ref.Key); record != nil {
		return record.Value.Object().(metav1.Object)
	}
	return nil
}

func (c *storyCluster) Load(ref story.Ref, obj metav1.Object) error {
	return c.service.Load(c.target(ref), obj.(runtime.Object))
}

func (c *storyCluster) Create(ref story.Ref, obj metav1.Object) error {
	_, err := c.service.Create(c.target(ref), obj.(runtime.Object), storyOptions)
	return err
}

func (c *storyCluster) Bind(ref story.Ref, b *corev1.Binding) error {
	_, err := c.service.Bind(c.target(ref), b, storyOptions)
	return err
}

func (c *storyCluster) Update(ref story.Ref, subresource string, change func(metav1.Object)) error {
	t := c.target(ref)
	t.Subresource = subresource
	if stored, err := c.service.Get(t); err == nil {
		wanted := stored.Copy()
		change(wanted.(metav1.Object))
		if reflect.DeepEqual(wanted, stored.Object()) {
			return nil // as most are; the tracking of fields would cost far more
		}
	}
	_, err := c.service.Update(t, func(current runtime.Object) (runtime.Object, error) {
		change(current.(metav1.Object))
		return current, nil
	}, storyOptions)
	return err
}

func (c *storyCluster) Delete(ref story.Ref, o metav1.DeleteOptions) error {
	_, _, err := c.service.Delete(c.target(ref), o, nil)
	return err
}
