package server

import (
	"net"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/kubernetes/cmd/kube-apiserver/app/options"
	"k8s.io/kubernetes/pkg/api/legacyscheme"
	schedulingv1 "k8s.io/kubernetes/pkg/apis/scheduling/v1"
	"k8s.io/kubernetes/plugin/pkg/auth/authorizer/rbac/bootstrappolicy"
)

// putSystemObjects stores the default roles, their bindings, the priority classes, the namespaces
// and the range of cluster IPs. kube-apiserver's own hooks would sleep for a second, and then send
// 300 requests.
func (s *storage) putSystemObjects(o options.CompletedOptions) error {
	addresses := &networkingv1.ServiceCIDR{ObjectMeta: metav1.ObjectMeta{Name: "kubernetes"}}
	meta.SetStatusCondition(&addresses.Status.Conditions, metav1.Condition{
		Type: networkingv1.ServiceCIDRConditionReady, Status: metav1.ConditionTrue, Message: "Kubernetes default Service CIDR is ready",
	})
	for _, cidr := range []net.IPNet{o.PrimaryServiceClusterIPRange, o.SecondaryServiceClusterIPRange} {
		if cidr.IP != nil {
			addresses.Spec.CIDRs = append(addresses.Spec.CIDRs, cidr.String())
		}
	}
	objects := appendPointers([]runtime.Object{addresses}, bootstrappolicy.ClusterRoles(), bootstrappolicy.ControllerRoles())
	objects = appendPointers(objects, bootstrappolicy.ClusterRoleBindings(), bootstrappolicy.ControllerRoleBindings())
	for _, roles := range bootstrappolicy.NamespaceRoles() {
		objects = appendPointers(objects, roles)
	}
	for _, bindings := range bootstrappolicy.NamespaceRoleBindings() {
		objects = appendPointers(objects, bindings)
	}
	for _, class := range schedulingv1.SystemPriorityClasses() {
		class.Generation = 1
		objects = append(objects, class)
	}
	for _, name := range []string{metav1.NamespaceDefault, metav1.NamespaceSystem, metav1.NamespacePublic, corev1.NamespaceNodeLease} {
		objects = append(objects, newNamespace(name))
	}
	for _, obj := range objects {
		kinds, _, err := legacyscheme.Scheme.ObjectKinds(obj)
		if err != nil {
			return err
		}
		obj.GetObjectKind().SetGroupVersionKind(kinds[0])
		resource, _ := meta.UnsafeGuessKindToResource(kinds[0])
		if err := s.put(resource.GroupResource(), obj.(metav1.Object), false); err != nil {
			return err
		}
	}
	return nil
}

func appendPointers[T any](objects []runtime.Object, lists ...[]T) []runtime.Object {
	for _, list := range lists {
		for i := range list {
			objects = append(objects, any(&list[i]).(runtime.Object))
		}
	}
	return objects
}
