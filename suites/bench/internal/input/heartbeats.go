package input

import (
	"fmt"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// These kinds change all the time, and only in a timestamp or a counter.

func (w workload) lease() *coordinationv1.Lease {
	return &coordinationv1.Lease{
		ObjectMeta: w.metadata(w.name, "Deployment"),
		Spec: coordinationv1.LeaseSpec{
			HolderIdentity:       new(w.name + "_" + string(w.uid())),
			LeaseDurationSeconds: new(int32(15)),
			AcquireTime:          new(metav1.MicroTime(w.time())),
			RenewTime:            new(metav1.MicroTime(w.time())),
		},
	}
}

func (w workload) event() *corev1.Event {
	return &corev1.Event{
		Namespace: w.namespace, Name: w.name + "." + w.hex(16), UID: w.uid(), CreationTimestamp: w.time(),
		InvolvedObject: corev1.ObjectReference{
			APIVersion: "v1", Kind: "Pod", Namespace: w.namespace, Name: w.name + "-" + w.hex(5), UID: w.uid(),
		},
		Type:           corev1.EventTypeWarning,
		Reason:         "BackOff",
		Message:        "Back-off restarting failed container " + w.name,
		Source:         corev1.EventSource{Component: "kubelet", Host: fmt.Sprint("node-", w.IntN(500))},
		FirstTimestamp: w.time(),
		LastTimestamp:  w.time(),
		Count:          1,
	}
}

// node returns a Node with 50 images, which is as many as a kubelet reports.
func (w workload) node() *corev1.Node {
	name := w.namespace + "-" + w.name
	node := &corev1.Node{
		Name: name, UID: w.uid(), CreationTimestamp: w.time(),
		Labels: map[string]string{corev1.LabelHostname: name, corev1.LabelTopologyZone: w.random.pick("a", "b", "c")},
	}
	for _, condition := range []corev1.NodeConditionType{
		corev1.NodeMemoryPressure, corev1.NodeDiskPressure, corev1.NodePIDPressure, corev1.NodeReady,
	} {
		node.Status.Conditions = append(node.Status.Conditions, corev1.NodeCondition{
			Type: condition, Status: corev1.ConditionFalse, LastHeartbeatTime: w.time(), LastTransitionTime: w.time(),
		})
	}

	for _, app := range w.Perm(publicApps)[:50] {
		r := newRandom("image", app)
		image := "registry.example.com/" + r.words(2, "/")
		node.Status.Images = append(node.Status.Images, corev1.ContainerImage{
			Names:     []string{image + "@sha256:" + r.hex(64), image + ":" + r.hex(7)},
			SizeBytes: r.Int64N(1 << 30),
		})
	}
	return node
}
