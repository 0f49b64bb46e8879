package table

import (
	"cmp"
	"fmt"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file defines what kubectl get shows for the kinds of networking, RBAC,
// coordination, storage and policy. Each printer (see table.go) lists the
// columns of a kind, and the function below it returns the cells of an object
// in the same order. Its parameter m is the metadata of the object.

func endpointSlicePrinter() printer {
	return newPrinter(endpointSliceCells,
		text("Name"),
		text("AddressType"),
		text("Ports"),
		text("Endpoints"),
		text("Age"),
	)
}

func endpointSliceCells(s *discoveryv1.EndpointSlice, m metav1.Object) []any {
	var ports, addresses []string
	for _, p := range s.Ports {
		if p.Port != nil {
			ports = append(ports, fmt.Sprint(*p.Port))
		}
	}
	for _, e := range s.Endpoints {
		addresses = append(addresses, e.Addresses...)
	}

	return []any{
		s.Name,
		string(s.AddressType),
		joinFirstThree(ports, "<unset>"),
		joinFirstThree(addresses, "<unset>"),
		age(m),
	}
}

func ingressPrinter() printer {
	return newPrinter(ingressCells,
		text("Name"),
		text("Class"),
		text("Hosts"),
		text("Address"),
		text("Ports"),
		text("Age"),
	)
}

func ingressCells(ingress *networkingv1.Ingress, m metav1.Object) []any {
	var addresses []string
	for _, address := range ingress.Status.LoadBalancer.Ingress {
		// A load balancer usually has either an IP address or a host name, so
		// joining the two yields the one that is set.
		addresses = append(addresses, address.IP+address.Hostname)
	}

	// An ingress has no ports of its own. It serves HTTP, and with TLS also HTTPS.
	ports := "80"
	if len(ingress.Spec.TLS) > 0 {
		ports = "80, 443"
	}

	return []any{
		ingress.Name,
		deref(ingress.Spec.IngressClassName, "<none>"),
		ingressHosts(ingress),
		strings.Join(addresses, ","),
		ports,
		age(m),
	}
}

// ingressHosts lists the hosts in an ingress's rules, or "*" if they name none.
func ingressHosts(ingress *networkingv1.Ingress) string {
	var hosts []string
	for _, rule := range ingress.Spec.Rules {
		if rule.Host != "" {
			hosts = append(hosts, rule.Host)
		}
	}
	return cmp.Or(strings.Join(hosts, ","), "*")
}

func networkPolicyPrinter() printer {
	return newPrinter(networkPolicyCells,
		text("Name"),
		text("Pod-Selector"),
		text("Age"),
	)
}

func networkPolicyCells(n *networkingv1.NetworkPolicy, m metav1.Object) []any {
	return []any{n.Name, metav1.FormatLabelSelector(&n.Spec.PodSelector), age(m)}
}

func rolePrinter() printer {
	return newPrinter(roleCells, text("Name"), date("Created At"))
}

func roleCells(r *rbacv1.Role, m metav1.Object) []any {
	return []any{r.Name, creationTime(m)}
}

func clusterRolePrinter() printer {
	return newPrinter(clusterRoleCells, text("Name"), date("Created At"))
}

func clusterRoleCells(r *rbacv1.ClusterRole, m metav1.Object) []any {
	return []any{r.Name, creationTime(m)}
}

func roleBindingPrinter() printer {
	return newPrinter(roleBindingCells, text("Name"), text("Role"), text("Age"))
}

func roleBindingCells(b *rbacv1.RoleBinding, m metav1.Object) []any {
	return []any{b.Name, b.RoleRef.Kind + "/" + b.RoleRef.Name, age(m)}
}

func clusterRoleBindingPrinter() printer {
	return newPrinter(clusterRoleBindingCells,
		text("Name"),
		text("Role"),
		text("Age"),
	)
}

func clusterRoleBindingCells(b *rbacv1.ClusterRoleBinding, m metav1.Object) []any {
	return []any{b.Name, b.RoleRef.Kind + "/" + b.RoleRef.Name, age(m)}
}

func leasePrinter() printer {
	return newPrinter(leaseCells, text("Name"), text("Holder"), text("Age"))
}

func leaseCells(l *coordinationv1.Lease, m metav1.Object) []any {
	return []any{l.Name, deref(l.Spec.HolderIdentity, ""), age(m)}
}

func storageClassPrinter() printer {
	return newPrinter(storageClassCells,
		text("Name"),
		text("Provisioner"),
		text("ReclaimPolicy"),
		text("VolumeBindingMode"),
		text("AllowVolumeExpansion"),
		text("Age"),
	)
}

func storageClassCells(s *storagev1.StorageClass, m metav1.Object) []any {
	name := s.Name
	if s.Annotations["storageclass.kubernetes.io/is-default-class"] == "true" {
		name += " (default)"
	}
	return []any{
		name,
		s.Provisioner,
		string(deref(s.ReclaimPolicy, "Delete")),
		string(deref(s.VolumeBindingMode, "<unset>")),
		deref(s.AllowVolumeExpansion, false),
		age(m),
	}
}

func podDisruptionBudgetPrinter() printer {
	return newPrinter(podDisruptionBudgetCells,
		text("Name"),
		text("Min Available"),
		text("Max Unavailable"),
		integer("Allowed Disruptions"),
		text("Age"),
	)
}

func podDisruptionBudgetCells(b *policyv1.PodDisruptionBudget, m metav1.Object) []any {
	return []any{
		b.Name,
		orNotApplicable(b.Spec.MinAvailable),
		orNotApplicable(b.Spec.MaxUnavailable),
		int64(b.Status.DisruptionsAllowed),
		age(m),
	}
}
