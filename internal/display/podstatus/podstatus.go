// Package podstatus computes the columns READY, STATUS and RESTARTS of "kubectl
// get pods". The hark command prints them, and the test server harktest serves
// them in its tables.
//
// These columns are not fields of a pod. The API server derives them in
// printPod (k8s.io/kubernetes/pkg/printers/internalversion), whose rules this
// package follows. A sidecar is an init container with the restart policy
// Always, which keeps running beside the regular containers.
package podstatus

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Summary holds the columns of one pod.
type Summary struct {
	// Ready is how many of Containers are ready. Sidecars count, other init
	// containers do not.
	Ready, Containers int
	// Status is the phase of the pod or something more specific, such as
	// "Init:0/2" or "CrashLoopBackOff".
	Status string
	// Restarts is the sum over the init containers until the pod is
	// initialized, and then over the sidecars and regular containers.
	Restarts int
}

// Of summarizes a pod.
func Of(pod *corev1.Pod) Summary {
	// The status starts as the phase. Each later step may override it with
	// something more specific.
	s := Summary{Containers: len(pod.Spec.Containers), Status: string(pod.Status.Phase)}
	if pod.Status.Reason != "" {
		s.Status = pod.Status.Reason
	}
	scheduled := findCondition(pod, corev1.PodScheduled)
	if scheduled.Reason == corev1.PodReasonSchedulingGated {
		s.Status = scheduled.Reason
	}

	// A sidecar that restarts looks like an init container that the pod waits
	// for. The condition shows that the regular containers have started
	// nevertheless.
	initialized := s.addInitContainers(pod)
	if initialized || isConditionTrue(pod, corev1.PodInitialized) {
		s.addContainers(pod)
	}

	// A deletion overrides the status, unless the pod has finished. If the pod's
	// node is lost, nobody knows whether it is really terminating.
	if pod.DeletionTimestamp != nil {
		switch {
		case pod.Status.Reason == "NodeLost":
			s.Status = "Unknown"
		case pod.Status.Phase != corev1.PodSucceeded && pod.Status.Phase != corev1.PodFailed:
			s.Status = "Terminating"
		}
	}
	return s
}

// addInitContainers adds the init containers to the summary, up to the first
// one that the pod still waits for. That container then determines the status.
// It returns true if the pod waits for none.
//
// It also sets s.Restarts. Once the pod is initialized, only the restarts of
// sidecars count.
func (s *Summary) addInitContainers(pod *corev1.Pod) (initialized bool) {
	sidecars := sidecarNames(pod)
	s.Containers += len(sidecars)

	var allRestarts, sidecarRestarts int
	for i, c := range pod.Status.InitContainerStatuses {
		isSidecar := slices.Contains(sidecars, c.Name)
		allRestarts += int(c.RestartCount)
		if isSidecar {
			sidecarRestarts += int(c.RestartCount)
		}

		// The pod moves on when an init container succeeds, or a sidecar starts.
		hasStarted := c.Started != nil && *c.Started
		switch {
		case c.State.Terminated != nil && c.State.Terminated.ExitCode == 0:
			continue
		case isSidecar && hasStarted:
			if c.Ready {
				s.Ready++
			}
			continue
		}

		// The pod is waiting for this container.
		s.Status = fmt.Sprintf("Init:%d/%d", i, len(pod.Spec.InitContainers))
		if reason := Reason(c.State); reason != "" && reason != "PodInitializing" {
			s.Status = "Init:" + reason
		}
		s.Restarts = allRestarts
		if isConditionTrue(pod, corev1.PodInitialized) {
			s.Restarts = sidecarRestarts
		}
		return false
	}

	s.Restarts = sidecarRestarts
	return true
}

// sidecarNames returns the names of the pod's sidecars.
func sidecarNames(pod *corev1.Pod) (names []string) {
	for _, c := range pod.Spec.InitContainers {
		if c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways {
			names = append(names, c.Name)
		}
	}
	return names
}

// addContainers adds the regular containers to the summary. It goes backwards,
// so that the first one with a reason for not running determines the status.
func (s *Summary) addContainers(pod *corev1.Pod) {
	running := false
	failure := "" // the reason of the first container that has failed
	for _, c := range slices.Backward(pod.Status.ContainerStatuses) {
		s.Restarts += int(c.RestartCount)
		if c.State.Terminated != nil && c.State.Terminated.ExitCode != 0 {
			failure = Reason(c.State)
		}
		if reason := Reason(c.State); reason != "" {
			s.Status = reason
		} else if c.Ready && c.State.Running != nil {
			s.Ready++
			running = true
		}
	}

	// One completed container does not complete a pod in which another still runs
	// or has failed. Kubernetes 1.37 shows such a failure, whereas 1.34 does not.
	if s.Status == "Completed" {
		switch {
		case running && isConditionTrue(pod, corev1.PodReady):
			s.Status = "Running"
		case failure != "":
			s.Status = failure
		case running:
			s.Status = "NotReady"
		}
	}
}

// Reason returns why a container is not running, such as CrashLoopBackOff,
// OOMKilled or ExitCode:1. It returns "" if it is running or no reason is
// known.
func Reason(state corev1.ContainerState) string {
	switch {
	case state.Waiting != nil:
		return state.Waiting.Reason
	case state.Terminated == nil:
		return ""
	case state.Terminated.Reason != "":
		return state.Terminated.Reason
	case state.Terminated.Signal != 0:
		return fmt.Sprintf("Signal:%d", state.Terminated.Signal)
	}
	return fmt.Sprintf("ExitCode:%d", state.Terminated.ExitCode)
}

// isConditionTrue reports whether the pod has a condition with the status True.
func isConditionTrue(pod *corev1.Pod, conditionType corev1.PodConditionType) bool {
	return findCondition(pod, conditionType).Status == corev1.ConditionTrue
}

// findCondition returns the pod's condition of the given type, or a zero
// condition if it has none.
func findCondition(pod *corev1.Pod, conditionType corev1.PodConditionType) corev1.PodCondition {
	for _, c := range pod.Status.Conditions {
		if c.Type == conditionType {
			return c
		}
	}
	return corev1.PodCondition{}
}
