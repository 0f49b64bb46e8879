package story

import (
	"maps"
	"reflect"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/service"
	"github.com/gocampus/hark/internal/key"
)

// Ref names an object.
type Ref struct {
	Resource schema.GroupResource
	Key      key.Key
}

// Event is a change of an object. The object must not be changed.
type Event struct {
	Resource schema.GroupVersionResource
	Object   metav1.Object
	Deleted  bool
}

// The resources that the story knows.
var (
	podResource         = corev1.Resource("pods")
	nodeResource        = corev1.Resource("nodes")
	eventResource       = corev1.Resource("events")
	namespaceResource   = corev1.Resource("namespaces")
	deploymentResource  = appsv1.Resource("deployments")
	replicaSetResource  = appsv1.Resource("replicasets")
	statefulSetResource = appsv1.Resource("statefulsets")
	claimResource       = corev1.Resource("persistentvolumeclaims")
	jobResource         = batchv1.Resource("jobs")
	budgetResource      = policyv1.Resource("poddisruptionbudgets")
)

func refTo(resource schema.GroupResource, m metav1.Object) Ref {
	return Ref{resource, key.Key{Namespace: m.GetNamespace(), Name: m.GetName()}}
}

// cluster is the API server under a story, without HTTP. Every read sees all
// writes that have returned. Objects of built-in kinds have their Go types.
// Errors are those of the API.
type cluster struct {
	service *service.Service
	watches map[*kind.Kind]*service.Watch

	// stored has the kind as which the objects of each resource are stored.
	// readKinds and ResourceOf keep it up to date.
	stored map[schema.GroupResource]*kind.Kind
}

func newCluster(s *service.Service) *cluster {
	c := &cluster{
		service: s,
		watches: map[*kind.Kind]*service.Watch{},
		stored:  map[schema.GroupResource]*kind.Kind{},
	}
	c.readKinds()
	return c
}

var writeOptions = service.WriteOptions{Manager: "kube-controller-manager"}

// readKinds returns the kinds that objects are stored as, and remembers them.
func (c *cluster) readKinds() (kinds []*kind.Kind) {
	for _, k := range c.service.Kinds().All() {
		if k.Hub == nil && k.SupportsVerb("watch") {
			c.stored[k.Resource()] = k
			kinds = append(kinds, k)
		}
	}
	return kinds
}

func (c *cluster) target(ref Ref) service.Target {
	return service.Target{
		Kind:      c.stored[ref.Resource],
		Namespace: ref.Key.Namespace,
		Name:      ref.Key.Name,
		Author:    service.Cluster,
	}
}

// Poll calls handle with each change since the last call; the first call has all
// objects. The channel is closed at the next change.
func (c *cluster) Poll(handle func(Event)) <-chan struct{} {
	// The channel is taken first, so that a change during the poll is not missed.
	_, wake := c.service.Store().Changed()
	for _, k := range c.readKinds() {
		c.pollKind(k, handle)
	}

	// Forget the watches of kinds that were removed or replaced.
	maps.DeleteFunc(c.watches, func(k *kind.Kind, _ *service.Watch) bool {
		return c.service.Kinds().ByResource(k.GVR()) != k
	})
	return wake
}

// pollKind calls handle with the unread changes of a kind. If the kind has no
// watch yet, it opens one and begins with all existing objects.
func (c *cluster) pollKind(k *kind.Kind, handle func(Event)) {
	if c.watches[k] == nil {
		opened, err := c.service.Watch(service.Target{Kind: k}, service.ListOptions{}, 0)
		if err != nil {
			return // try again at the next change
		}
		c.watches[k] = opened
		initial, _, _ := opened.InitialObjects()
		for _, record := range initial {
			handle(Event{Resource: k.GVR(), Object: record.Value.Meta()})
		}
	}

	for {
		batch, err := c.watches[k].Poll()
		if err != nil {
			// The store was renumbered, or the watch was too slow. The next poll opens
			// a new one.
			delete(c.watches, k)
			return
		}

		for _, e := range batch.Events {
			handle(Event{
				Resource: k.GVR(),
				Object:   e.Version.Meta(),
				Deleted:  e.Type == watch.Deleted,
			})
		}
		if batch.Wake != nil {
			return
		}
	}
}

// Resources returns the resources that can have objects in a namespace.
func (c *cluster) Resources() (resources []schema.GroupResource) {
	for _, k := range c.readKinds() {
		resources = append(resources, k.Resource())
	}
	return resources
}

// ResourceOf returns the resource of a kind. ok is false if the kind is not served.
func (c *cluster) ResourceOf(
	gvk schema.GroupVersionKind,
) (resource schema.GroupResource, namespaced, ok bool) {
	k := c.service.Kinds().ByKind(gvk)
	if k == nil {
		return resource, false, false
	}

	k = k.StorageKind()
	c.stored[k.Resource()] = k
	return k.Resource(), k.Namespaced, true
}

// List returns the objects of a resource in a namespace.
func (c *cluster) List(resource schema.GroupResource, namespace string) (refs []Ref) {
	snapshot := c.service.Store().LatestSnapshot(resource.String())
	for record := range snapshot.All(namespace, key.Key{}) {
		refs = append(refs, Ref{Resource: resource, Key: record.Key})
	}
	return refs
}

// Get returns an object, or nil. It must not be changed.
func (c *cluster) Get(ref Ref) metav1.Object {
	if record := c.service.Store().Get(ref.Resource.String(), ref.Key); record != nil {
		return record.Value.Object().(metav1.Object)
	}
	return nil
}

// Load stores a new object without validation.
func (c *cluster) Load(ref Ref, obj metav1.Object) error {
	return c.service.Load(c.target(ref), obj.(runtime.Object))
}

// Create creates an object. The name may be empty, for generateName.
func (c *cluster) Create(ref Ref, obj metav1.Object) error {
	_, err := c.service.Create(c.target(ref), obj.(runtime.Object), writeOptions)
	return err
}

// Bind assigns a pod to a node.
func (c *cluster) Bind(ref Ref, b *corev1.Binding) error {
	_, err := c.service.Bind(c.target(ref), b, writeOptions)
	return err
}

// Update changes a copy of an object, and writes it to a subresource or, for "",
// to the object. It may call change several times.
func (c *cluster) Update(ref Ref, subresource string, change func(metav1.Object)) error {
	t := c.target(ref)
	t.Subresource = subresource

	// Most updates change nothing. Trying the change on a copy costs far less than
	// the tracking of managed fields in a real write.
	if stored, err := c.service.Get(t); err == nil {
		wanted := stored.Copy()
		change(wanted.(metav1.Object))
		if reflect.DeepEqual(wanted, stored.Object()) {
			return nil
		}
	}

	_, err := c.service.Update(t, func(current runtime.Object) (runtime.Object, error) {
		change(current.(metav1.Object))
		return current, nil
	}, writeOptions)
	return err
}

// Delete deletes an object.
func (c *cluster) Delete(ref Ref, o metav1.DeleteOptions) error {
	_, _, err := c.service.Delete(c.target(ref), o, nil)
	return err
}

// getObject returns the newest object, or nil. It must not be changed.
func getObject[T any](s *Story, ref Ref) *T {
	obj, _ := any(s.cluster.Get(ref)).(*T)
	return obj
}

// update is cluster.Update for an object of a Go type, with the result of
// recordWrite.
func update[T metav1.Object](s *Story, ref Ref, subresource string, change func(T)) bool {
	return s.recordWrite(s.cluster.Update(ref, subresource, func(obj metav1.Object) {
		change(obj.(T))
	}))
}

// now returns the current time as the API stores it: in UTC and whole seconds.
func now() metav1.Time { return metav1.Time{Time: time.Now().UTC().Truncate(time.Second)} }
