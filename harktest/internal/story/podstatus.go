package story

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// This file reads the status of pods for the simulated controllers, and sets it
// for the simulated kubelets.

// hasEnded reports whether a pod succeeded or failed.
func hasEnded(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// isActive reports whether a pod has not ended, and is not being deleted.
func isActive(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && !hasEnded(pod)
}

// isReady reports whether a pod's Ready condition is true, which it may still
// be while the pod is being deleted.
func isReady(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// isHealthy reports whether a pod exists, and is both active and ready.
func isHealthy(pod *corev1.Pod) bool {
	return pod != nil && isActive(pod) && isReady(pod)
}

func countReady(pods []*corev1.Pod) (ready int32) {
	for _, pod := range pods {
		if isReady(pod) {
			ready++
		}
	}
	return ready
}

// setRunningStatus sets the status of a pod whose init containers completed and
// whose other containers started just now. hostIP is the address of its node.
func setRunningStatus(pod *corev1.Pod, podIP, hostIP string) {
	at := now()
	pod.Status.Phase = corev1.PodRunning
	pod.Status.StartTime = &at
	pod.Status.PodIP = podIP
	pod.Status.PodIPs = []corev1.PodIP{{IP: podIP}}
	pod.Status.HostIP = hostIP
	pod.Status.HostIPs = []corev1.HostIP{{IP: hostIP}}
	pod.Status.ObservedGeneration = pod.Generation

	addRunningConditions(pod, at)

	completed := completedState(at, at)
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: at}}
	pod.Status.InitContainerStatuses = containerStatuses(pod, pod.Spec.InitContainers, completed)
	pod.Status.ContainerStatuses = containerStatuses(pod, pod.Spec.Containers, running)
}

// runningConditions lists the conditions that are true of a running pod.
var runningConditions = []corev1.PodConditionType{
	corev1.PodReadyToStartContainers,
	corev1.PodInitialized,
	corev1.PodReady,
	corev1.ContainersReady,
	corev1.PodScheduled,
}

// addRunningConditions adds each of the runningConditions that a pod lacks,
// with the status True. A condition that the pod already has is kept as it is,
// even if it is false.
func addRunningConditions(pod *corev1.Pod, at metav1.Time) {
	for _, conditionType := range runningConditions {
		hasType := func(c corev1.PodCondition) bool { return c.Type == conditionType }
		if !slices.ContainsFunc(pod.Status.Conditions, hasType) {
			pod.Status.Conditions = append(pod.Status.Conditions, corev1.PodCondition{
				Type:               conditionType,
				Status:             corev1.ConditionTrue,
				LastTransitionTime: at,
				ObservedGeneration: pod.Generation,
			})
		}
	}
}

// setSucceededStatus sets the status of a pod whose containers completed just
// now. Neither the pod nor its containers are ready any longer.
func setSucceededStatus(pod *corev1.Pod) {
	at := now()
	pod.Status.Phase = corev1.PodSucceeded
	for i := range pod.Status.Conditions {
		c := &pod.Status.Conditions[i]
		if c.Type == corev1.PodReady || c.Type == corev1.ContainersReady {
			c.Status = corev1.ConditionFalse
			c.Reason = "PodCompleted"
			c.LastTransitionTime = at
		}
	}

	// A pod has no start time if a test, and not setRunningStatus, made it
	// Running.
	startedAt := *cmp.Or(pod.Status.StartTime, &at)
	completed := completedState(startedAt, at)
	pod.Status.ContainerStatuses = containerStatuses(pod, pod.Spec.Containers, completed)
	for i := range pod.Status.ContainerStatuses {
		pod.Status.ContainerStatuses[i].Ready = false
	}
}

// completedState returns the state of a container that exited successfully.
func completedState(startedAt, finishedAt metav1.Time) corev1.ContainerState {
	return corev1.ContainerState{
		Terminated: &corev1.ContainerStateTerminated{
			Reason:     "Completed",
			StartedAt:  startedAt,
			FinishedAt: finishedAt,
		},
	}
}

// containerStatuses returns a status for each of the given containers of a pod.
// Each status has the given state, and says that the container is ready.
func containerStatuses(
	pod *corev1.Pod, containers []corev1.Container, state corev1.ContainerState,
) []corev1.ContainerStatus {
	var list []corev1.ContainerStatus
	for _, c := range containers {
		list = append(list, corev1.ContainerStatus{
			Name:        c.Name,
			Image:       c.Image,
			ImageID:     "harktest://" + c.Image,
			ContainerID: fmt.Sprintf("harktest://%s/%s", pod.UID, c.Name),
			Ready:       true,
			Started:     new(state.Running != nil),
			State:       state,
		})
	}
	return list
}
