package table

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/display/podstatus"
)

// addCorePrinters adds the printers for the core group. See newPrinter for the
// prefixes of the column names.
func addCorePrinters(add func(reflect.Type, printer)) {
	add(newPrinter(podCells,
		"Name", "Ready", "Status", "Restarts", "Age", "+IP", "+Node", "+Nominated Node",
		"+Readiness Gates"))
	add(newPrinter(serviceCells,
		"Name", "Type", "Cluster-IP", "External-IP", "Port(s)", "Age", "+Selector"))
	add(newPrinter(nodeCells,
		"Name", "Status", "Roles", "Age", "Version", "+Internal-IP", "+External-IP",
		"+OS-Image", "+Kernel-Version", "+Container-Runtime"))
	add(newPrinter(eventCells,
		"Last Seen", "Type", "Reason", "Object", "+Subobject", "+Source", "Message",
		"+First Seen", "+Count", "+Name"))

	add(newPrinter(func(n *corev1.Namespace, m metav1.Object) []any {
		return []any{n.Name, string(n.Status.Phase), age(m)}
	}, "Name", "Status", "Age"))

	add(newPrinter(func(c *corev1.ConfigMap, m metav1.Object) []any {
		return []any{c.Name, int64(len(c.Data) + len(c.BinaryData)), age(m)}
	}, "Name", "Data", "Age"))

	add(newPrinter(func(s *corev1.Secret, m metav1.Object) []any {
		return []any{s.Name, string(s.Type), int64(len(s.Data)), age(m)}
	}, "Name", "Type", "Data", "Age"))

	add(newPrinter(func(s *corev1.ServiceAccount, m metav1.Object) []any {
		return []any{s.Name, age(m)}
	}, "Name", "Age"))

	add(newPrinter(func(e *corev1.Endpoints, m metav1.Object) []any {
		return []any{e.Name, formatEndpoints(e), age(m)}
	}, "Name", "Endpoints", "Age"))

	add(newPrinter(claimCells,
		"Name", "Status", "Volume", "Capacity", "Access Modes", "StorageClass",
		"VolumeAttributesClass", "Age", "+VolumeMode"))
}

func podCells(p *corev1.Pod, m metav1.Object) []any {
	s := podstatus.Of(p)
	nominated, gates := orNone(p.Status.NominatedNodeName), "<none>"
	if n := len(p.Spec.ReadinessGates); n > 0 {
		gates = fmt.Sprintf("0/%d", n)
	}

	return []any{
		p.Name,
		fmt.Sprintf("%d/%d", s.Ready, s.Containers),
		s.Status,
		strconv.Itoa(s.Restarts),
		age(m),
		orNone(p.Status.PodIP),
		orNone(p.Spec.NodeName),
		nominated,
		gates,
	}
}

func serviceCells(s *corev1.Service, m metav1.Object) []any {
	external := "<none>"
	switch {
	case s.Spec.Type == corev1.ServiceTypeExternalName:
		external = s.Spec.ExternalName
	case len(s.Spec.ExternalIPs) > 0:
		external = strings.Join(s.Spec.ExternalIPs, ",")
	case s.Spec.Type == corev1.ServiceTypeLoadBalancer:
		external = "<pending>"
	}

	var ports []string
	for _, port := range s.Spec.Ports {
		text := fmt.Sprintf("%d/%s", port.Port, port.Protocol)
		if port.NodePort > 0 {
			text = fmt.Sprintf("%d:%d/%s", port.Port, port.NodePort, port.Protocol)
		}
		ports = append(ports, text)
	}

	return []any{
		s.Name,
		string(s.Spec.Type),
		orNone(s.Spec.ClusterIP),
		external,
		orNone(strings.Join(ports, ",")),
		age(m),
		formatLabels(s.Spec.Selector),
	}
}

func nodeCells(n *corev1.Node, m metav1.Object) []any {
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

	var roles []string
	for name := range n.Labels {
		if role, ok := strings.CutPrefix(name, "node-role.kubernetes.io/"); ok && role != "" {
			roles = append(roles, role)
		}
	}
	slices.Sort(roles)

	info := n.Status.NodeInfo
	return []any{
		n.Name,
		status,
		orNone(strings.Join(roles, ",")),
		age(m),
		info.KubeletVersion,
		nodeAddress(n, corev1.NodeInternalIP),
		nodeAddress(n, corev1.NodeExternalIP),
		orUnknown(info.OSImage),
		orUnknown(info.KernelVersion),
		orUnknown(info.ContainerRuntimeVersion),
	}
}

// nodeAddress returns the first address of a type, or "<none>".
func nodeAddress(n *corev1.Node, kind corev1.NodeAddressType) string {
	for _, a := range n.Status.Addresses {
		if a.Type == kind {
			return a.Address
		}
	}
	return "<none>"
}

func eventCells(e *corev1.Event, _ metav1.Object) []any {
	// Newer clients set eventTime and series in place of the two timestamps.
	first, last := e.FirstTimestamp, e.LastTimestamp
	if first.IsZero() {
		first = metav1.NewTime(e.EventTime.Time)
	}
	if last.IsZero() {
		last = first
	}
	if e.Series != nil {
		last = metav1.NewTime(e.Series.LastObservedTime.Time)
	}

	object := strings.ToLower(e.InvolvedObject.Kind) + "/" + e.InvolvedObject.Name
	source := cmp.Or(e.Source.Component, e.ReportingController)
	if e.Source.Host != "" {
		source += ", " + e.Source.Host
	}

	return []any{
		formatTimeSince(last),
		e.Type,
		e.Reason,
		object,
		e.InvolvedObject.FieldPath,
		source,
		strings.TrimSpace(e.Message),
		formatTimeSince(first),
		int64(max(e.Count, 1)),
		e.Name,
	}
}

// formatEndpoints lists the first few combinations of a ready address and a port.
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

func claimCells(c *corev1.PersistentVolumeClaim, m metav1.Object) []any {
	// Only a claim that is bound to a volume shows a capacity and access modes.
	capacity, modes := "", []string{}
	if c.Spec.VolumeName != "" {
		storage := c.Status.Capacity[corev1.ResourceStorage]
		capacity = storage.String()
		short := map[corev1.PersistentVolumeAccessMode]string{
			corev1.ReadWriteOnce:    "RWO",
			corev1.ReadOnlyMany:     "ROX",
			corev1.ReadWriteMany:    "RWX",
			corev1.ReadWriteOncePod: "RWOP",
		}
		for _, mode := range c.Status.AccessModes {
			modes = append(modes, short[mode])
		}
	}

	status := string(c.Status.Phase)
	if c.DeletionTimestamp != nil {
		status = "Terminating"
	}

	return []any{
		c.Name,
		status,
		c.Spec.VolumeName,
		capacity,
		strings.Join(modes, ","),
		deref(c.Spec.StorageClassName, ""),
		deref(c.Spec.VolumeAttributesClassName, "<unset>"),
		age(m),
		string(deref(c.Spec.VolumeMode, "<unset>")),
	}
}
