package table

import (
	"fmt"
	"reflect"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// addOtherPrinters adds the printers for leases, networking, role bindings and
// storage classes.
func addOtherPrinters(add func(reflect.Type, printer)) {
	add(newPrinter(func(l *coordinationv1.Lease, m metav1.Object) []any {
		return []any{l.Name, deref(l.Spec.HolderIdentity, ""), age(m)}
	}, "Name", "Holder", "Age"))

	add(newPrinter(func(i *networkingv1.Ingress, m metav1.Object) []any {
		var hosts, addresses []string
		for _, rule := range i.Spec.Rules {
			if rule.Host != "" {
				hosts = append(hosts, rule.Host)
			}
		}
		for _, a := range i.Status.LoadBalancer.Ingress {
			addresses = append(addresses, a.IP+a.Hostname)
		}

		ports, shown := "80", "*"
		if len(i.Spec.TLS) > 0 {
			ports = "80, 443"
		}
		if len(hosts) > 0 {
			shown = strings.Join(hosts, ",")
		}
		return []any{
			i.Name,
			deref(i.Spec.IngressClassName, "<none>"),
			shown,
			strings.Join(addresses, ","),
			ports,
			age(m),
		}
	}, "Name", "Class", "Hosts", "Address", "Ports", "Age"))

	add(newPrinter(func(n *networkingv1.NetworkPolicy, m metav1.Object) []any {
		return []any{n.Name, metav1.FormatLabelSelector(&n.Spec.PodSelector), age(m)}
	}, "Name", "Pod-Selector", "Age"))

	add(newPrinter(func(b *rbacv1.RoleBinding, m metav1.Object) []any {
		return []any{b.Name, b.RoleRef.Kind + "/" + b.RoleRef.Name, age(m)}
	}, "Name", "Role", "Age"))

	add(newPrinter(func(b *rbacv1.ClusterRoleBinding, m metav1.Object) []any {
		return []any{b.Name, b.RoleRef.Kind + "/" + b.RoleRef.Name, age(m)}
	}, "Name", "Role", "Age"))

	add(newPrinter(func(s *storagev1.StorageClass, m metav1.Object) []any {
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
	}, "Name", "Provisioner", "ReclaimPolicy", "VolumeBindingMode", "AllowVolumeExpansion", "Age"))
}

// addPolicyPrinters adds the printers for disruption budgets, endpoint slices,
// roles and limit ranges.
func addPolicyPrinters(add func(reflect.Type, printer)) {
	add(newPrinter(func(b *policyv1.PodDisruptionBudget, m metav1.Object) []any {
		return []any{
			b.Name,
			orNotApplicable(b.Spec.MinAvailable),
			orNotApplicable(b.Spec.MaxUnavailable),
			int64(b.Status.DisruptionsAllowed),
			age(m),
		}
	}, "Name", "Min Available", "Max Unavailable", "#Allowed Disruptions", "Age"))

	add(newPrinter(endpointSliceCells, "Name", "AddressType", "Ports", "Endpoints", "Age"))

	add(newPrinter(func(r *rbacv1.Role, m metav1.Object) []any {
		return []any{r.Name, creationTime(m)}
	}, "Name", "@Created At"))
	add(newPrinter(func(r *rbacv1.ClusterRole, m metav1.Object) []any {
		return []any{r.Name, creationTime(m)}
	}, "Name", "@Created At"))
	add(newPrinter(func(l *corev1.LimitRange, m metav1.Object) []any {
		return []any{l.Name, creationTime(m)}
	}, "Name", "@Created At"))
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
