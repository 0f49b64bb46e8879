package story

import (
	"cmp"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

func hasEnded(pod *corev1.Pod) bool {
	return pod.Status.Phase == corev1.PodSucceeded || pod.Status.Phase == corev1.PodFailed
}

// isActive reports whether a pod has not ended, and is not being deleted.
func isActive(pod *corev1.Pod) bool {
	return pod.DeletionTimestamp == nil && !hasEnded(pod)
}

func isReady(p *corev1.Pod) bool {
	return slices.ContainsFunc(p.Status.Conditions, func(c corev1.PodCondition) bool {
		return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
	})
}

// isHealthy reports whether a pod exists, is ready and is not being deleted.
func isHealthy(pod *corev1.Pod) bool {
	return pod != nil && isActive(pod) && isReady(pod)
}

// setRunningStatus sets the status of a running pod.
func setRunningStatus(p *corev1.Pod, ip, host string) {
	at := now()
	p.Status.Phase = corev1.PodRunning
	p.Status.StartTime = &at
	p.Status.PodIP = ip
	p.Status.PodIPs = []corev1.PodIP{{IP: ip}}
	p.Status.HostIP = host
	p.Status.HostIPs = []corev1.HostIP{{IP: host}}
	p.Status.ObservedGeneration = p.Generation

	for _, t := range []corev1.PodConditionType{
		corev1.PodReadyToStartContainers, corev1.PodInitialized,
		corev1.PodReady, corev1.ContainersReady, corev1.PodScheduled,
	} {
		hasType := func(c corev1.PodCondition) bool { return c.Type == t }
		if !slices.ContainsFunc(p.Status.Conditions, hasType) {
			p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{
				Type:               t,
				Status:             corev1.ConditionTrue,
				LastTransitionTime: at,
				ObservedGeneration: p.Generation,
			})
		}
	}

	p.Status.InitContainerStatuses = containerStatuses(p, p.Spec.InitContainers,
		corev1.ContainerState{
			Terminated: &corev1.ContainerStateTerminated{
				Reason:     "Completed",
				StartedAt:  at,
				FinishedAt: at,
			},
		})
	p.Status.ContainerStatuses = containerStatuses(p, p.Spec.Containers, corev1.ContainerState{
		Running: &corev1.ContainerStateRunning{StartedAt: at},
	})
}

func setSucceededStatus(p *corev1.Pod) {
	at := now()
	p.Status.Phase = corev1.PodSucceeded
	for i := range p.Status.Conditions {
		c := &p.Status.Conditions[i]
		if c.Type == corev1.PodReady || c.Type == corev1.ContainersReady {
			c.Status = corev1.ConditionFalse
			c.Reason = "PodCompleted"
			c.LastTransitionTime = at
		}
	}

	p.Status.ContainerStatuses = containerStatuses(p, p.Spec.Containers, corev1.ContainerState{
		Terminated: &corev1.ContainerStateTerminated{
			Reason:     "Completed",
			StartedAt:  *cmp.Or(p.Status.StartTime, &at),
			FinishedAt: at,
		},
	})
	for i := range p.Status.ContainerStatuses {
		p.Status.ContainerStatuses[i].Ready = false
	}
}

func containerStatuses(
	p *corev1.Pod, containers []corev1.Container, state corev1.ContainerState,
) []corev1.ContainerStatus {
	var list []corev1.ContainerStatus
	for _, c := range containers {
		list = append(list, corev1.ContainerStatus{
			Name:        c.Name,
			Image:       c.Image,
			ImageID:     "harktest://" + c.Image,
			ContainerID: fmt.Sprintf("harktest://%s/%s", p.UID, c.Name),
			Ready:       true,
			Started:     new(state.Running != nil),
			State:       state,
		})
	}
	return list
}
