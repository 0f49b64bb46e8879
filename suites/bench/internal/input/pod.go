package input

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/support/podgen"
)

// A pod is generated in the stages that it passes in a cluster. Its controller
// creates it from a template, admission adds the token of its service account,
// the scheduler picks a node, and the kubelet reports its status.

// samplePod supplies the parts that admission and the kubelet add to every pod.
// It is created on demand, so that it does not count towards the heap of a
// process that is being measured.
var samplePod = sync.OnceValue(func() *corev1.Pod { return podgen.Pod(0, podgen.Options{}) })

// pods returns a running pod for each replica of a workload, which is one
// application in one namespace.
func (w workload) pods() (pods []client.Object) {
	ownerKind := w.random.pick(
		"ReplicaSet", "ReplicaSet", "ReplicaSet", "ReplicaSet", "Job", "StatefulSet")
	prototype := w.podPrototype(ownerKind)

	for i := range w.replicas {
		p := prototype.DeepCopy()
		p.Name = fmt.Sprint(p.GenerateName, w.hex(4), i)
		p.UID = w.uid()
		p.CreationTimestamp = w.time()
		p.ManagedFields[0].Time = &p.CreationTimestamp // the controller's entry
		if ownerKind == "StatefulSet" {
			p.Labels[appsv1.StatefulSetPodNameLabel] = p.Name
			p.Labels[appsv1.PodIndexLabel] = fmt.Sprint(i)
		}

		w.startPod(p)
		pods = append(pods, p)
	}
	return pods
}

// podPrototype returns what the pods of the workload have in common when their
// controller creates them.
func (w workload) podPrototype(ownerKind string) *corev1.Pod {
	ownerName := w.name + "-" + w.template.Labels["pod-template-hash"]
	p := &corev1.Pod{ObjectMeta: w.metadata(ownerName, ownerKind), Spec: w.template.Spec}
	p.GenerateName = ownerName + "-"
	p.Annotations = w.template.Annotations
	if ownerKind == "Job" {
		p.Labels = labels.Merge(p.Labels, labels.Set{
			"batch.kubernetes.io/controller-uid": string(p.OwnerReferences[0].UID),
			"batch.kubernetes.io/job-name":       ownerName,
		})
	}

	entry := managedFields("kube-controller-manager", "v1", toMap(p), w.time())
	p.ManagedFields = append(p.ManagedFields, entry)
	return p
}

// startPod adds what admission, the scheduler and the kubelet write.
func (r random) startPod(p *corev1.Pod) {
	const nodes, nodesPerSubnet = 500, 250
	node := r.IntN(nodes)

	r.admit(p)
	p.Spec.NodeName = fmt.Sprint("node-", node)
	r.setStatus(p, fmt.Sprintf("10.0.%d.%d", node/nodesPerSubnet, node%nodesPerSubnet))
}

// admit adds the default tolerations, and mounts the service account's token.
func (r random) admit(p *corev1.Pod) {
	sample := &samplePod().Spec
	p.Spec.Tolerations = sample.Tolerations

	token := sample.Volumes[len(sample.Volumes)-1] // podgen puts the token last
	token.Name = "kube-api-access-" + r.hex(5)
	p.Spec.Volumes = append(p.Spec.Volumes, token)
	for i := range p.Spec.Containers {
		c := &p.Spec.Containers[i]
		c.VolumeMounts = append(c.VolumeMounts, corev1.VolumeMount{
			Name:      token.Name,
			ReadOnly:  true,
			MountPath: "/var/run/secrets/kubernetes.io/serviceaccount",
		})
	}
}

// setStatus makes a pod running, and adds the kubelet's managedFields.
func (r random) setStatus(p *corev1.Pod, hostIP string) {
	created := p.CreationTimestamp
	podIP := fmt.Sprintf("10.%d.%d.%d", 32+r.IntN(96), r.IntN(256), 1+r.IntN(254))
	p.Status = corev1.PodStatus{
		Phase:      corev1.PodRunning,
		StartTime:  new(r.soonAfter(created)),
		Conditions: slices.Clone(samplePod().Status.Conditions),
		HostIP:     hostIP,
		HostIPs:    []corev1.HostIP{{IP: hostIP}},
		PodIP:      podIP,
		PodIPs:     []corev1.PodIP{{IP: podIP}},
	}
	for i := range p.Status.Conditions {
		p.Status.Conditions[i].LastTransitionTime = r.soonAfter(created)
	}
	for i := range p.Spec.Containers {
		status := r.containerStatus(&p.Spec.Containers[i], created)
		p.Status.ContainerStatuses = append(p.Status.ContainerStatuses, status)
	}

	// All pods reuse the kubelet's entry for samplePod. That entry contains the
	// sample's IP address, as the key of an item in the list podIPs, so the
	// address is replaced by that of this pod.
	entry := kubeletFields()
	entry.Subresource = "status"
	entry.Time = new(r.soonAfter(created))
	fields := strings.ReplaceAll(entry.FieldsV1.GetRawString(), samplePod().Status.PodIP, podIP)
	entry.FieldsV1 = metav1.NewFieldsV1(fields)
	p.ManagedFields = append(p.ManagedFields, entry)
}

// containerStatus returns the status of a container that is ready.
func (r random) containerStatus(c *corev1.Container, created metav1.Time) corev1.ContainerStatus {
	// The digest is seeded by the image, so that all pods that run the same
	// image report the same digest.
	repository, _, _ := strings.Cut(c.Image, ":")
	digest := newRandom(c.Image, 0).hex(64)

	status := corev1.ContainerStatus{
		Name:        c.Name,
		Image:       c.Image,
		ImageID:     repository + "@sha256:" + digest,
		Resources:   &c.Resources,
		ContainerID: "containerd://" + r.hex(64),
		Ready:       true,
		Started:     new(true),
	}
	status.State.Running = &corev1.ContainerStateRunning{StartedAt: r.soonAfter(created)}
	for _, m := range c.VolumeMounts {
		status.VolumeMounts = append(status.VolumeMounts, corev1.VolumeMountStatus{
			Name: m.Name, MountPath: m.MountPath, ReadOnly: m.ReadOnly,
		})
	}
	return status
}

// kubeletFields returns the entry of managedFields for the status of samplePod.
var kubeletFields = sync.OnceValue(func() metav1.ManagedFieldsEntry {
	fields := map[string]any{"status": toMap(&samplePod().Status)}
	return managedFields("kubelet", "v1", fields, metav1.Time{})
})
