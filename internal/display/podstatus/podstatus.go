// Package podstatus returns the columns READY, STATUS and RESTARTS of "kubectl
// get pods".
package podstatus

import (
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
)

// Summary has the columns READY, STATUS and RESTARTS.
type Summary struct {
	// Ready is how many of Containers are ready. Sidecars count, other init
	// containers do not.
	Ready, Containers int
	Status            string
	Restarts          int
}

// Of summarizes a pod.
func Of(p *corev1.Pod) Summary {
	// The status starts as the phase. Each later step may override it with
	// something more specific.
	s := Summary{Containers: len(p.Spec.Containers), Status: string(p.Status.Phase)}
	if p.Status.Reason != "" {
		s.Status = p.Status.Reason
	}
	scheduled := findCondition(p, corev1.PodScheduled)
	if scheduled.Reason == corev1.PodReasonSchedulingGated {
		s.Status = scheduled.Reason
	}

	initialized := s.addInitContainers(p)
	if initialized || findCondition(p, corev1.PodInitialized).Status == corev1.ConditionTrue {
		s.addContainers(p)
	}

	// A pod that has finished keeps its status while it is deleted.
	if p.DeletionTimestamp != nil {
		switch {
		case p.Status.Reason == "NodeLost":
			s.Status = "Unknown"
		case p.Status.Phase != corev1.PodSucceeded && p.Status.Phase != corev1.PodFailed:
			s.Status = "Terminating"
		}
	}
	return s
}

// addInitContainers adds the init containers to the summary, up to the first one
// that the pod still waits for. It returns true if there is none. Once the pod
// is initialized, only the restarts of sidecars count.
func (s *Summary) addInitContainers(p *corev1.Pod) (initialized bool) {
	sidecars := map[string]bool{}
	for _, c := range p.Spec.InitContainers {
		if c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways {
			sidecars[c.Name] = true
			s.Containers++
		}
	}

	all, ofSidecars := 0, 0
	for i, c := range p.Status.InitContainerStatuses {
		all += int(c.RestartCount)
		if sidecars[c.Name] {
			ofSidecars += int(c.RestartCount)
		}

		// The pod moves on when an init container succeeds, or a sidecar starts.
		switch {
		case c.State.Terminated != nil && c.State.Terminated.ExitCode == 0:
			continue
		case sidecars[c.Name] && c.Started != nil && *c.Started:
			if c.Ready {
				s.Ready++
			}
			continue
		}

		// The pod is waiting for this container.
		s.Status = fmt.Sprintf("Init:%d/%d", i, len(p.Spec.InitContainers))
		if reason := Reason(c.State); reason != "" && reason != "PodInitializing" {
			s.Status = "Init:" + reason
		}
		s.Restarts = all
		if findCondition(p, corev1.PodInitialized).Status == corev1.ConditionTrue {
			s.Restarts = ofSidecars
		}
		return false
	}

	s.Restarts = ofSidecars
	return true
}

// addContainers adds the regular containers to the summary. It goes backwards,
// so that the first one with a reason for not running determines the status.
func (s *Summary) addContainers(p *corev1.Pod) {
	running := false
	for _, c := range slices.Backward(p.Status.ContainerStatuses) {
		s.Restarts += int(c.RestartCount)
		if reason := Reason(c.State); reason != "" {
			s.Status = reason
		} else if c.Ready && c.State.Running != nil {
			s.Ready++
			running = true
		}
	}

	// One completed container does not complete a pod in which another still runs.
	if s.Status == "Completed" && running {
		s.Status = "NotReady"
		if findCondition(p, corev1.PodReady).Status == corev1.ConditionTrue {
			s.Status = "Running"
		}
	}
}

// Reason says why a container does not run, such as CrashLoopBackOff, OOMKilled or
// ExitCode:1; "" when it runs or no reason is known.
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

// findCondition returns the condition of the type, or the zero one.
func findCondition(p *corev1.Pod, kind corev1.PodConditionType) corev1.PodCondition {
	for _, c := range p.Status.Conditions {
		if c.Type == kind {
			return c
		}
	}
	return corev1.PodCondition{}
}
