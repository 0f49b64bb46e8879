package story

import (
	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/key"
)

// Manager is the field manager of the story's writes.
const Manager = "kube-controller-manager"

// Cluster is the API server under a story. Every read sees all writes that have returned.
// Objects of built-in kinds have their Go types. Errors are those of the API.
type Cluster interface {
	// Poll calls handle with each change since the last call; the first call has all objects.
	// The channel is closed at the next change.
	Poll(handle func(Event)) <-chan struct{}
	// Resources returns the resources that can have objects in a namespace.
	Resources() []schema.GroupResource
	// ResourceOf returns the resource of a kind. ok is false if the kind is not served.
	ResourceOf(kind schema.GroupVersionKind) (resource schema.GroupResource, namespaced, ok bool)
	// List returns the objects of a resource in a namespace.
	List(resource schema.GroupResource, namespace string) []Ref
	// Get returns an object, or nil. It must not be changed.
	Get(Ref) metav1.Object
	// Load stores a new object without validation and admission.
	Load(Ref, metav1.Object) error
	// Create creates an object. The name may be empty, for generateName.
	Create(Ref, metav1.Object) error
	// Bind assigns a pod to a node.
	Bind(Ref, *corev1.Binding) error
	// Update changes a copy of an object, and writes it to a subresource or, for "", to the object.
	// It may call change several times.
	Update(ref Ref, subresource string, change func(metav1.Object)) error
	// Delete deletes an object.
	Delete(Ref, metav1.DeleteOptions) error
}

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

// getObject returns the newest object, or nil. It must not be changed.
func getObject[T any](s *Story, ref Ref) *T {
	obj, _ := any(s.cluster.Get(ref)).(*T)
	return obj
}

// update is Cluster.Update for an object of a Go type, with the result of checkWrite.
func update[T metav1.Object](s *Story, ref Ref, subresource string, change func(T)) bool {
	return s.checkWrite(s.cluster.Update(ref, subresource, func(obj metav1.Object) { change(obj.(T)) }))
}
