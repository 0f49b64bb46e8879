package service

import (
	corev1 "k8s.io/api/core/v1"
	schedulingv1 "k8s.io/api/scheduling/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// systemClasses are the priority classes that every API server has.
var systemClasses = []schedulingv1.PriorityClass{
	{
		ObjectMeta: metav1.ObjectMeta{Name: "system-node-critical"}, Value: 2_000_001_000,
		Description: "Used for system critical pods that must not be moved from their current node.",
	},
	{
		ObjectMeta: metav1.ObjectMeta{Name: "system-cluster-critical"}, Value: 2_000_000_000,
		Description: "Used for system critical pods that must run in the cluster, but can be moved to another node if necessary.",
	},
}

// CreateSystemObjects creates the priority classes and the service "kubernetes"
// that an API server creates for itself. The service has no endpoints, like that
// of a real server on a loopback address.
func (s *Service) CreateSystemObjects() error {
	for i := range systemClasses {
		if err := s.createWithoutManagedFields(systemClasses[i].DeepCopy()); err != nil {
			return err
		}
	}
	return s.createWithoutManagedFields(&corev1.Service{
		ObjectMeta: metav1.ObjectMeta{
			Namespace: metav1.NamespaceDefault, Name: "kubernetes", Labels: map[string]string{"component": "apiserver", "provider": "kubernetes"},
		},
		Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Name: "https", Port: 443, TargetPort: intstr.FromInt32(6443)}}},
	})
}

// CreateNamespaces creates namespaces with these names.
func (s *Service) CreateNamespaces(names ...string) error {
	for _, name := range names {
		if err := s.createWithoutManagedFields(&corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}); err != nil {
			return err
		}
	}
	return nil
}

// createWithoutManagedFields creates an object without managedFields. Creating the first
// field manager of a process would take longer than the rest of the start.
func (s *Service) createWithoutManagedFields(obj runtime.Object) error {
	t := Target{Kind: s.kinds.ByObject(obj), Namespace: obj.(metav1.Object).GetNamespace()}
	_, err := s.Create(t, obj, WriteOptions{applied: true})
	return err
}
