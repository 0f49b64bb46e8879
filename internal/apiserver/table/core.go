package table

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/display/podstatus"
)

// This file defines what kubectl get shows for most kinds of the core group.
// Each printer (see table.go) lists the columns of a kind, and the function
// below it returns the cells of an object in the same order. Its parameter m is
// the metadata of the object.

func podPrinter() printer {
	return newPrinter(podCells,
		text("Name"),
		text("Ready"),
		text("Status"),
		text("Restarts"),
		text("Age"),
		wide("IP"),
		wide("Node"),
		wide("Nominated Node"),
		wide("Readiness Gates"),
	)
}

func podCells(pod *corev1.Pod, m metav1.Object) []any {
	summary := podstatus.Of(pod)

	// Readiness gates are not evaluated, so none is shown as passed.
	gates := "<none>"
	if n := len(pod.Spec.ReadinessGates); n > 0 {
		gates = fmt.Sprintf("0/%d", n)
	}

	return []any{
		pod.Name,
		fmt.Sprintf("%d/%d", summary.Ready, summary.Containers),
		summary.Status,
		strconv.Itoa(summary.Restarts),
		age(m),
		orNone(pod.Status.PodIP),
		orNone(pod.Spec.NodeName),
		orNone(pod.Status.NominatedNodeName),
		gates,
	}
}

func servicePrinter() printer {
	return newPrinter(serviceCells,
		text("Name"),
		text("Type"),
		text("Cluster-IP"),
		text("External-IP"),
		text("Port(s)"),
		text("Age"),
		wide("Selector"),
	)
}

func serviceCells(s *corev1.Service, m metav1.Object) []any {
	return []any{
		s.Name,
		string(s.Spec.Type),
		orNone(s.Spec.ClusterIP),
		serviceExternalIP(s),
		servicePorts(s),
		age(m),
		formatLabels(s.Spec.Selector),
	}
}

// serviceExternalIP returns the external name or addresses in a service's spec.
// It does not read the status, so a load balancer without such addresses is
// always shown as pending.
func serviceExternalIP(s *corev1.Service) string {
	switch {
	case s.Spec.Type == corev1.ServiceTypeExternalName:
		return s.Spec.ExternalName
	case len(s.Spec.ExternalIPs) > 0:
		return strings.Join(s.Spec.ExternalIPs, ",")
	case s.Spec.Type == corev1.ServiceTypeLoadBalancer:
		return "<pending>"
	}
	return "<none>"
}

// servicePorts formats the ports and node ports, as in "53/UDP,80:30080/TCP".
func servicePorts(s *corev1.Service) string {
	var ports []string
	for _, port := range s.Spec.Ports {
		if port.NodePort > 0 {
			ports = append(ports, fmt.Sprintf("%d:%d/%s", port.Port, port.NodePort, port.Protocol))
		} else {
			ports = append(ports, fmt.Sprintf("%d/%s", port.Port, port.Protocol))
		}
	}
	return orNone(strings.Join(ports, ","))
}

func nodePrinter() printer {
	return newPrinter(nodeCells,
		text("Name"),
		text("Status"),
		text("Roles"),
		text("Age"),
		text("Version"),
		wide("Internal-IP"),
		wide("External-IP"),
		wide("OS-Image"),
		wide("Kernel-Version"),
		wide("Container-Runtime"),
	)
}

func nodeCells(n *corev1.Node, m metav1.Object) []any {
	info := n.Status.NodeInfo
	return []any{
		n.Name,
		nodeStatus(n),
		nodeRoles(n),
		age(m),
		info.KubeletVersion,
		nodeAddress(n, corev1.NodeInternalIP),
		nodeAddress(n, corev1.NodeExternalIP),
		orUnknown(info.OSImage),
		orUnknown(info.KernelVersion),
		orUnknown(info.ContainerRuntimeVersion),
	}
}

// nodeStatus says whether a node is ready, and whether it is cordoned.
func nodeStatus(n *corev1.Node) string {
	status := "Unknown"
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			status = "NotReady"
			if c.Status == corev1.ConditionTrue {
				status = "Ready"
			}
		}
	}

	if n.Spec.Unschedulable {
		status += ",SchedulingDisabled"
	}
	return status
}

// nodeRoles lists the roles that the labels of a node name.
func nodeRoles(n *corev1.Node) string {
	var roles []string
	for name := range n.Labels {
		if role, ok := strings.CutPrefix(name, "node-role.kubernetes.io/"); ok && role != "" {
			roles = append(roles, role)
		}
	}
	slices.Sort(roles)
	return orNone(strings.Join(roles, ","))
}

// nodeAddress returns the first address of a type, or "<none>".
func nodeAddress(n *corev1.Node, addressType corev1.NodeAddressType) string {
	for _, a := range n.Status.Addresses {
		if a.Type == addressType {
			return a.Address
		}
	}
	return "<none>"
}

func eventPrinter() printer {
	return newPrinter(eventCells,
		text("Last Seen"),
		text("Type"),
		text("Reason"),
		text("Object"),
		wide("Subobject"),
		wide("Source"),
		text("Message"),
		wide("First Seen"),
		wide("Count"),
		wide("Name"),
	)
}

func eventCells(event *corev1.Event, _ metav1.Object) []any {
	first, last := eventTimes(event)
	object := strings.ToLower(event.InvolvedObject.Kind) + "/" + event.InvolvedObject.Name
	source := cmp.Or(event.Source.Component, event.ReportingController)
	if event.Source.Host != "" {
		source += ", " + event.Source.Host
	}

	return []any{
		formatTimeSince(last),
		event.Type,
		event.Reason,
		object,
		event.InvolvedObject.FieldPath,
		source,
		strings.TrimSpace(event.Message),
		formatTimeSince(first),
		int64(max(event.Count, 1)), // newer clients leave the count at 0
		event.Name,
	}
}

// eventTimes returns when an Event was first and last seen. Newer clients set
// eventTime and series in place of the two timestamps.
func eventTimes(e *corev1.Event) (first, last metav1.Time) {
	first = e.FirstTimestamp
	if first.IsZero() {
		first = metav1.NewTime(e.EventTime.Time)
	}

	switch {
	case e.Series != nil:
		return first, metav1.NewTime(e.Series.LastObservedTime.Time)
	case e.LastTimestamp.IsZero():
		return first, first
	}
	return first, e.LastTimestamp
}

func claimPrinter() printer {
	return newPrinter(claimCells,
		text("Name"),
		text("Status"),
		text("Volume"),
		text("Capacity"),
		text("Access Modes"),
		text("StorageClass"),
		text("VolumeAttributesClass"),
		text("Age"),
		wide("VolumeMode"),
	)
}

func claimCells(claim *corev1.PersistentVolumeClaim, m metav1.Object) []any {
	// Only a claim that is bound to a volume shows a capacity and access modes.
	var capacity string
	var modes []string
	if claim.Spec.VolumeName != "" {
		storage := claim.Status.Capacity[corev1.ResourceStorage]
		capacity = storage.String()
		for _, mode := range claim.Status.AccessModes {
			modes = append(modes, shortAccessModes[mode])
		}
	}

	status := string(claim.Status.Phase)
	if claim.DeletionTimestamp != nil {
		status = "Terminating"
	}

	return []any{
		claim.Name,
		status,
		claim.Spec.VolumeName,
		capacity,
		strings.Join(modes, ","),
		deref(claim.Spec.StorageClassName, ""),
		deref(claim.Spec.VolumeAttributesClassName, "<unset>"),
		age(m),
		string(deref(claim.Spec.VolumeMode, "<unset>")),
	}
}

var shortAccessModes = map[corev1.PersistentVolumeAccessMode]string{
	corev1.ReadWriteOnce:    "RWO",
	corev1.ReadOnlyMany:     "ROX",
	corev1.ReadWriteMany:    "RWX",
	corev1.ReadWriteOncePod: "RWOP",
}

func namespacePrinter() printer {
	return newPrinter(namespaceCells, text("Name"), text("Status"), text("Age"))
}

func namespaceCells(n *corev1.Namespace, m metav1.Object) []any {
	return []any{n.Name, string(n.Status.Phase), age(m)}
}

func configMapPrinter() printer {
	return newPrinter(configMapCells, text("Name"), text("Data"), text("Age"))
}

func configMapCells(c *corev1.ConfigMap, m metav1.Object) []any {
	return []any{c.Name, int64(len(c.Data) + len(c.BinaryData)), age(m)}
}

func secretPrinter() printer {
	return newPrinter(secretCells, text("Name"), text("Type"), text("Data"), text("Age"))
}

func secretCells(s *corev1.Secret, m metav1.Object) []any {
	return []any{s.Name, string(s.Type), int64(len(s.Data)), age(m)}
}

func serviceAccountPrinter() printer {
	return newPrinter(serviceAccountCells, text("Name"), text("Age"))
}

func serviceAccountCells(s *corev1.ServiceAccount, m metav1.Object) []any {
	return []any{s.Name, age(m)}
}

func endpointsPrinter() printer {
	return newPrinter(endpointsCells, text("Name"), text("Endpoints"), text("Age"))
}

func endpointsCells(e *corev1.Endpoints, m metav1.Object) []any {
	return []any{e.Name, formatEndpoints(e), age(m)}
}

// formatEndpoints lists the first three combinations of a ready address and a
// port, and counts the rest.
func formatEndpoints(e *corev1.Endpoints) string {
	var list []string
	for _, subset := range e.Subsets {
		for _, a := range subset.Addresses {
			for _, p := range subset.Ports {
				list = append(list, fmt.Sprintf("%s:%d", a.IP, p.Port))
			}
		}
	}
	return joinFirstThree(list, "<none>")
}

func limitRangePrinter() printer {
	return newPrinter(limitRangeCells, text("Name"), date("Created At"))
}

func limitRangeCells(l *corev1.LimitRange, m metav1.Object) []any {
	return []any{l.Name, creationTime(m)}
}
