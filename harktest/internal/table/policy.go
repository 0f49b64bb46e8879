package table

import (
	"fmt"
	"reflect"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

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

// creationTime returns the creation time. The API shows it for kinds without
// columns of their own.
func creationTime(m metav1.Object) string {
	return m.GetCreationTimestamp().UTC().Format(time.RFC3339)
}

func orNotApplicable(value *intstr.IntOrString) string {
	if value == nil {
		return "N/A"
	}
	return value.String()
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

// joinFirstThree joins the first three texts, and adds the number of further
// ones. It returns none for an empty list.
func joinFirstThree(list []string, none string) string {
	const shown = 3
	if len(list) == 0 {
		return none
	}
	if len(list) > shown {
		return fmt.Sprintf("%s + %d more...", strings.Join(list[:shown], ","), len(list)-shown)
	}
	return strings.Join(list, ",")
}
