package status

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/display/podstatus"
)

// podStatus is OfPod for decoded JSON.
func podStatus(o map[string]any) string {
	var pod corev1.Pod
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o, &pod); err != nil {
		// A field has the wrong type, but the phase may still be readable.
		return textAt(o, "status", "phase")
	}
	return OfPod(&pod)
}

// OfPod is like Of for a pod in its Go type. It returns the columns READY and
// STATUS of "kubectl get pods". If containers have restarted, it adds how often,
// and why the last one ended:
//
//	0/1 CrashLoopBackOff restarts=5 (OOMKilled)
func OfPod(pod *corev1.Pod) string {
	summary := podstatus.Of(pod)
	line := fmt.Sprintf("%d/%d %s", summary.Ready, summary.Containers, summary.Status)
	line = strings.TrimSpace(line) // the status may be empty
	if summary.Restarts == 0 {
		return line
	}

	line += fmt.Sprintf(" restarts=%d", summary.Restarts)
	if why := lastTerminationReason(pod); why != "" {
		line += " (" + why + ")"
	}
	return line
}

// lastTerminationReason returns the reason for the most recent restart of any
// container of the pod, such as OOMKilled or ExitCode:1, or "" if none is
// recorded. It prefers the exit code to the reason Error, which says less.
func lastTerminationReason(pod *corev1.Pod) string {
	var last *corev1.ContainerStateTerminated
	all := [][]corev1.ContainerStatus{pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses}
	for _, containers := range all {
		for _, c := range containers {
			end := c.LastTerminationState.Terminated
			if end == nil {
				continue
			}
			if last == nil || last.FinishedAt.Before(&end.FinishedAt) {
				last = end
			}
		}
	}

	switch {
	case last == nil:
		return ""
	case last.Reason == "Error":
		return fmt.Sprintf("ExitCode:%d", last.ExitCode)
	}
	return podstatus.Reason(corev1.ContainerState{Terminated: last})
}
