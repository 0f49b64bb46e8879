package story

import (
	"maps"
	"reflect"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	apiwatch "k8s.io/apimachinery/pkg/watch"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/service"
	"github.com/gocampus/hark/watch"
)

// cluster is the client of the simulated controllers. It calls the server's
// service directly, without HTTP or a cache, so every read sees all completed
// writes. Objects of built-in kinds have their Go types, and errors are those
// of the API. It is not safe for concurrent use.
type cluster struct {
	service *service.Service

	// watches holds the open watches from which Poll reads.
	watches map[*kind.Kind]*service.Watch
	// kinds maps each resource to the kind (API version) in which the server
	// stores its objects, because the service needs that kind for a write. CRDs
	// add kinds at any time, so refreshKinds and RegisterKind update the map.
	kinds map[schema.GroupResource]*kind.Kind
	// reported holds the objects that exist according to the changes that Poll
	// has reported so far. When a watch has failed, comparing them with the
	// objects that really exist reveals the deletions that the watch missed.
	reported map[Ref]metav1.Object
}

// Ref names an object.
type Ref struct {
	Resource schema.GroupResource
	Key      watch.Key
}

func refTo(resource schema.GroupResource, m metav1.Object) Ref {
	return Ref{Resource: resource, Key: watch.Key{Namespace: m.GetNamespace(), Name: m.GetName()}}
}

// Change is the creation, update or deletion of an object. Object is shared,
// and must not be modified.
type Change struct {
	Resource schema.GroupVersionResource
	Object   metav1.Object
	Deleted  bool
}

// The resources that the simulated controllers work on.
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

func newCluster(s *service.Service) *cluster {
	c := &cluster{
		service:  s,
		watches:  map[*kind.Kind]*service.Watch{},
		kinds:    map[schema.GroupResource]*kind.Kind{},
		reported: map[Ref]metav1.Object{},
	}
	c.refreshKinds()
	return c
}

// writeOptions names the field manager of the simulated controllers.
var writeOptions = service.WriteOptions{Manager: "kube-controller-manager"}

// refreshKinds records the server's current kinds in c.kinds, and returns them.
// It skips the kinds that cannot be watched. Of a CRD with several versions, it
// takes only the storage version (the one without a Hub), so that each object
// is seen once.
func (c *cluster) refreshKinds() (kinds []*kind.Kind) {
	for _, k := range c.service.Kinds().All() {
		if k.Hub == nil && k.SupportsVerb("watch") {
			c.kinds[k.Resource()] = k
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// target returns the address by which the service knows an object. It names the
// simulated cluster as the author, so that harktest can tell these writes from
// those of a test or of the controller under test.
func (c *cluster) target(ref Ref) service.Target {
	return service.Target{
		Kind:      c.kinds[ref.Resource],
		Namespace: ref.Key.Namespace,
		Name:      ref.Key.Name,
		Author:    service.Cluster,
	}
}

// Poll calls handle with each change since the last call. The first call
// reports all existing objects. If a kind's watch has failed, Poll reports the
// deletions that it missed, and then all objects of the kind again. The returned
// channel is closed at the next change.
func (c *cluster) Poll(handle func(Change)) <-chan struct{} {
	// The channel is taken first, so that a change during the poll is not missed.
	_, wake := c.service.Store().Changed()
	for _, k := range c.refreshKinds() {
		c.pollKind(k, handle)
	}

	// Forget the watches of kinds that were removed or replaced.
	maps.DeleteFunc(c.watches, func(k *kind.Kind, _ *service.Watch) bool {
		return c.service.Kinds().ByResource(k.GVR()) != k
	})
	return wake
}

// pollKind calls handle with the unread changes of a kind.
func (c *cluster) pollKind(k *kind.Kind, handle func(Change)) {
	if c.watches[k] == nil {
		if err := c.openWatch(k, handle); err != nil {
			return // try again at the next change
		}
	}

	for {
		batch, err := c.watches[k].Poll()
		if err != nil {
			// The watch fell too far behind, or the store's resourceVersions
			// were renumbered. Replace it now, because there may be no further
			// change to cause another poll.
			delete(c.watches, k)
			_ = c.openWatch(k, handle) // after an error, the next poll tries again
			return
		}

		for _, e := range batch.Events {
			c.report(handle, Change{
				Resource: k.GVR(),
				Object:   e.Version.Meta(),
				Deleted:  e.Type == apiwatch.Deleted,
			})
		}
		if batch.Wake != nil {
			return // the watch has caught up
		}
	}
}

// openWatch starts to watch a kind, and calls handle with the deletions that an
// earlier watch missed, and then with the existing objects.
func (c *cluster) openWatch(k *kind.Kind, handle func(Change)) error {
	const lag = 0 // the watch may fall behind by as many changes as the store keeps
	opened, err := c.service.Watch(service.Target{Kind: k}, service.ListOptions{}, lag)
	if err != nil {
		return err
	}
	c.watches[k] = opened

	initial, _, _ := opened.InitialObjects()
	for _, obj := range c.missedDeletions(k.Resource(), initial) {
		c.report(handle, Change{Resource: k.GVR(), Object: obj, Deleted: true})
	}
	for _, record := range initial {
		c.report(handle, Change{Resource: k.GVR(), Object: record.Value.Meta()})
	}
	return nil
}

// missedDeletions returns the reported objects of a resource that are not among
// the existing ones, in the order of their keys.
func (c *cluster) missedDeletions(
	resource schema.GroupResource, existing []*service.Record,
) (deleted []metav1.Object) {
	exists := map[types.UID]bool{}
	for _, record := range existing {
		exists[record.Value.Meta().GetUID()] = true
	}

	for ref, obj := range c.reported {
		if ref.Resource == resource && !exists[obj.GetUID()] {
			deleted = append(deleted, obj)
		}
	}
	slices.SortFunc(deleted, func(a, b metav1.Object) int {
		return refTo(resource, a).Key.Compare(refTo(resource, b).Key)
	})
	return deleted
}

// report records a change in c.reported, and passes it to handle.
func (c *cluster) report(handle func(Change), change Change) {
	ref := refTo(change.Resource.GroupResource(), change.Object)
	if change.Deleted {
		delete(c.reported, ref)
	} else {
		c.reported[ref] = change.Object
	}
	handle(change)
}

// Resources refreshes the known kinds, and returns their resources.
func (c *cluster) Resources() (resources []schema.GroupResource) {
	for _, k := range c.refreshKinds() {
		resources = append(resources, k.Resource())
	}
	return resources
}

// RegisterKind records the storage version of a kind in c.kinds, so that its
// objects can be written. It returns the resource of the kind, and whether that
// is namespaced. ok is false if the server does not know the kind.
func (c *cluster) RegisterKind(
	gvk schema.GroupVersionKind,
) (resource schema.GroupResource, namespaced, ok bool) {
	k := c.service.Kinds().ByKind(gvk)
	if k == nil {
		return resource, false, false
	}

	k = k.StorageKind()
	c.kinds[k.Resource()] = k
	return k.Resource(), k.Namespaced, true
}

// List returns references to the objects of a resource in a namespace.
func (c *cluster) List(resource schema.GroupResource, namespace string) (refs []Ref) {
	snapshot := c.service.Store().LatestSnapshot(resource.String())
	for record := range snapshot.All(namespace, watch.Key{}) {
		refs = append(refs, Ref{Resource: resource, Key: record.Key})
	}
	return refs
}

// Get returns an object, or nil if it does not exist. The object is shared with
// the store, so the caller must not modify it.
func (c *cluster) Get(ref Ref) metav1.Object {
	if record := c.service.Store().Get(ref.Resource.String(), ref.Key); record != nil {
		return record.Value.Object().(metav1.Object)
	}
	return nil
}

// Load stores a new object with its status, which Create would discard, and
// almost without validation.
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

// Update calls change with a copy of an object, and writes the result to the
// given subresource, or to the object itself if subresource is "". It writes
// nothing if the copy stays the same. change may be called several times, each
// time with a fresh copy.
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
	_, _, err := c.service.Delete(c.target(ref), o, nil /* beforeRemoval */)
	return err
}

// getObject is like cluster.Get, but returns the object as a *T. It returns nil
// if the object does not exist or has another type.
func (s *Story) getObject[T any](ref Ref) *T {
	obj, _ := any(s.cluster.Get(ref)).(*T)
	return obj
}

// controlledBy returns the objects of the Go type T whose controller is owner,
// in no particular order.
func (s *Story) controlledBy[T metav1.Object](owner metav1.Object) (objects []T) {
	for dependent := range s.dependents[owner.GetUID()] {
		if obj, ok := s.cluster.Get(dependent).(T); ok && metav1.IsControlledBy(obj, owner) {
			objects = append(objects, obj)
		}
	}
	return objects
}

// update is like cluster.Update, for an object of the Go type T. If the write
// fails, it marks the object that is being reconciled for a retry, and returns
// false.
func (s *Story) update[T metav1.Object](ref Ref, subresource string, change func(T)) bool {
	err := s.cluster.Update(ref, subresource, func(obj metav1.Object) { change(obj.(T)) })
	return s.recordWrite(err)
}

// now returns the current time as the API stores it: in UTC and whole seconds.
func now() metav1.Time { return metav1.Time{Time: time.Now().UTC().Truncate(time.Second)} }
