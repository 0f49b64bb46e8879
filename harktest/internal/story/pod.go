package story

import (
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// podState is the stage of a pod and the time when the stage began.
type podState struct {
	stage podStage
	since time.Time
}

type podStage uint8

const (
	stageNew podStage = iota
	stageScheduled
	stageRunning
	stageStopping
)

// enterStage moves a pod into a stage, unless it is there already, and returns
// how much of the stage's whole duration is left.
func (s *Story) enterStage(uid types.UID, stage podStage, whole time.Duration) time.Duration {
	state := s.pods[uid]
	if state == nil || state.stage != stage {
		state = &podState{stage, time.Now()}
		s.pods[uid] = state
	}
	return whole - time.Since(state.since)
}

// reconcilePod does the work of a scheduler and a kubelet for a pod.
func (s *Story) reconcilePod(it Ref) time.Duration {
	pod := getObject[corev1.Pod](s, it)
	switch {
	case pod == nil:
		return 0
	case pod.Spec.NodeName == "":
		isSchedulable := pod.DeletionTimestamp == nil &&
			pod.Spec.SchedulerName == corev1.DefaultSchedulerName &&
			len(pod.Spec.SchedulingGates) == 0
		if !isSchedulable {
			return 0
		}
		return s.schedulePod(it, pod)
	case !slices.Contains(s.nodes, pod.Spec.NodeName):
		// Only the story's own nodes have a kubelet.
		return 0
	case pod.DeletionTimestamp != nil:
		return s.stopPod(it, pod)
	case pod.Status.Phase == corev1.PodPending || pod.Status.Phase == "":
		return s.startPod(it, pod)
	case pod.Status.Phase == corev1.PodRunning && belongsToJob(pod):
		return s.completePod(it, pod)
	}
	return 0
}

// schedulePod binds a pod to a node once its delay has passed. The nodes take turns.
func (s *Story) schedulePod(it Ref, pod *corev1.Pod) time.Duration {
	if left := s.enterStage(pod.UID, stageNew, s.options.Schedule); left > 0 {
		return left
	}

	node := s.nodes[s.nextNode%len(s.nodes)]
	s.nextNode++
	binding := &corev1.Binding{
		ObjectMeta: metav1.ObjectMeta{Name: pod.Name, UID: pod.UID},
		Target:     corev1.ObjectReference{Kind: "Node", Name: node},
	}
	if !s.recordWrite(s.cluster.Bind(it, binding)) {
		return 0
	}

	s.recordPodEvent(pod, "Scheduled", "default-scheduler",
		fmt.Sprintf("Successfully assigned %s to %s", it.Key, node))
	return 0
}

// startPod makes a scheduled pod Running once its delay has passed.
func (s *Story) startPod(it Ref, pod *corev1.Pod) time.Duration {
	if left := s.enterStage(pod.UID, stageScheduled, s.options.Start); left > 0 {
		return left
	}

	ip := s.nextIP()
	host := s.hostIP(slices.Index(s.nodes, pod.Spec.NodeName))
	if !update(s, it, "status", func(started *corev1.Pod) { setRunningStatus(started, ip, host) }) {
		return 0
	}

	for _, c := range pod.Spec.Containers {
		s.recordPodEvent(pod, "Pulled", "kubelet",
			fmt.Sprintf("Container image %q already present on machine", c.Image))
		s.recordPodEvent(pod, "Created", "kubelet", "Container created")
		s.recordPodEvent(pod, "Started", "kubelet", "Container started")
	}
	return 0
}

// nextIP allocates a pod address from 10.244.0.0/16, or with IsUnroutable from
// 192.0.2.0/24.
func (s *Story) nextIP() string {
	// The counter skips 0 when it wraps around.
	s.address = max(s.address+1, 1)
	if s.options.IsUnroutable {
		return fmt.Sprintf("192.0.2.%d", (s.address-1)%254+1)
	}
	return fmt.Sprintf("10.244.%d.%d", s.address>>8, s.address&0xff)
}

func belongsToJob(pod *corev1.Pod) bool {
	owner := metav1.GetControllerOf(pod)
	return owner != nil && schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind) == jobKind
}

// completePod lets the pod of a job succeed when it has run for long enough.
func (s *Story) completePod(it Ref, pod *corev1.Pod) time.Duration {
	if left := s.enterStage(pod.UID, stageRunning, s.options.Job); left > 0 {
		return left
	}
	update(s, it, "status", setSucceededStatus)
	return 0
}

// stopPod ends a pod that is being deleted, within its grace period.
func (s *Story) stopPod(it Ref, pod *corev1.Pod) time.Duration {
	grace := s.options.Stop
	if pod.DeletionGracePeriodSeconds != nil {
		grace = min(grace, time.Duration(*pod.DeletionGracePeriodSeconds)*time.Second)
	}

	// The Events are recorded only when the pod enters the stage, which must be
	// checked before the next call moves it there.
	first := s.pods[pod.UID] == nil || s.pods[pod.UID].stage != stageStopping
	left := s.enterStage(pod.UID, stageStopping, grace)
	if first {
		for _, c := range pod.Spec.Containers {
			s.recordPodEvent(pod, "Killing", "kubelet", "Stopping container "+c.Name)
		}
	}
	if left > 0 {
		return left
	}

	s.recordWrite(s.cluster.Delete(it, metav1.DeleteOptions{
		GracePeriodSeconds: new(int64),
		Preconditions:      metav1.NewUIDPreconditions(string(pod.UID)),
	}))
	return 0
}

// podFromTemplate returns a new pod of an owner, with generateName and without a
// name.
func podFromTemplate(
	template *corev1.PodTemplateSpec, owner metav1.Object, kind schema.GroupVersionKind,
) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: *template.ObjectMeta.DeepCopy(), Spec: *template.Spec.DeepCopy()}
	pod.GenerateName = owner.GetName() + "-"
	pod.Name = ""
	pod.Namespace = owner.GetNamespace()
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, kind)}
	return pod
}

// deletePod deletes a pod, unless it is being deleted already.
func (s *Story) deletePod(pod *corev1.Pod) {
	if pod.DeletionTimestamp == nil {
		s.recordWrite(s.cluster.Delete(refTo(podResource, pod), metav1.DeleteOptions{}))
	}
}

// recordPodEvent records an Event about a pod. kubectl describe shows it.
func (s *Story) recordPodEvent(pod *corev1.Pod, reason, source, message string) {
	about := involvedObject{corev1.SchemeGroupVersion.WithKind("Pod"), pod, pod.Spec.NodeName}
	s.recordEvent(about, corev1.EventTypeNormal, reason, source, message)
}
