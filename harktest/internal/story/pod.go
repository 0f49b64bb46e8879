package story

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
)

// This file simulates the scheduler and the kubelets. No container runs.
// Instead, a pod passes through stages (see podStage), and waits in each for
// the time that Options sets. Then a write moves the pod on, and the resulting
// change queues it for the next stage.
//
// reconcilePod and the functions for the stages return how long the pod must
// still wait, so that it is reconciled again after that time. They return 0 if
// there is nothing to wait for but the next change of the pod.

var podKind = corev1.SchemeGroupVersion.WithKind("Pod")

// podState is the stage of a pod and the time when the stage began.
type podState struct {
	stage podStage
	since time.Time
}

// podStage says what a pod is waiting for.
type podStage uint8

const (
	stageNew       podStage = iota // to be bound to a node
	stageScheduled                 // to start
	stageRunning                   // to succeed; only for the pods of jobs
	stageStopping                  // to be removed, after its deletion
)

// enterStage moves a pod into a stage that lasts for duration, unless the pod
// is in that stage already. It returns the time that the pod must still spend
// there, which is 0 or negative once the stage is over.
func (s *Story) enterStage(uid types.UID, stage podStage, duration time.Duration) time.Duration {
	if !s.isInStage(uid, stage) {
		s.podStates[uid] = &podState{stage: stage, since: time.Now()}
	}
	return duration - time.Since(s.podStates[uid].since)
}

func (s *Story) isInStage(uid types.UID, stage podStage) bool {
	state := s.podStates[uid]
	return state != nil && state.stage == stage
}

// reconcilePod does the work of a scheduler and a kubelet for a pod.
func (s *Story) reconcilePod(ref Ref) time.Duration {
	pod := s.getObject[corev1.Pod](ref)
	switch {
	case pod == nil:
		return 0
	case pod.Spec.NodeName == "":
		// A pod that names another scheduler is left to that one. A pod with
		// scheduling gates is queued again by the update that removes them.
		isSchedulable := pod.DeletionTimestamp == nil &&
			pod.Spec.SchedulerName == corev1.DefaultSchedulerName &&
			len(pod.Spec.SchedulingGates) == 0
		if !isSchedulable {
			return 0
		}
		return s.schedulePod(ref, pod)
	case !slices.Contains(s.nodes, pod.Spec.NodeName):
		// Only the simulated nodes have a kubelet.
		return 0
	case pod.DeletionTimestamp != nil:
		return s.stopPod(ref, pod)
	case pod.Status.Phase == corev1.PodPending || pod.Status.Phase == "":
		return s.startPod(ref, pod)
	case pod.Status.Phase == corev1.PodRunning && belongsToJob(pod):
		return s.completePod(ref, pod)
	}
	return 0
}

// schedulePod binds a pod to a node once its delay has passed. The nodes take
// turns, regardless of the pod's requests and constraints.
func (s *Story) schedulePod(ref Ref, pod *corev1.Pod) time.Duration {
	left := s.enterStage(pod.UID, stageNew, s.options.ScheduleDelay)
	if left > 0 {
		return left
	}

	node := s.nodes[s.nextNode%len(s.nodes)]
	s.nextNode++
	binding := &corev1.Binding{
		Name: pod.Name, UID: pod.UID,
		Target: corev1.ObjectReference{Kind: "Node", Name: node},
	}
	bound := s.recordWrite(s.cluster.Bind(ref, binding))
	if bound {
		message := fmt.Sprintf("Successfully assigned %s to %s", ref.Key, node)
		s.recordPodEvent(pod, "Scheduled", "default-scheduler", message)
	}
	return 0
}

// startPod makes a scheduled pod Running once its delay has passed.
func (s *Story) startPod(ref Ref, pod *corev1.Pod) time.Duration {
	left := s.enterStage(pod.UID, stageScheduled, s.options.StartDelay)
	if left > 0 {
		return left
	}

	ip := s.allocatePodIP()
	host := s.hostIP(slices.Index(s.nodes, pod.Spec.NodeName))
	started := s.update(ref, "status", func(latest *corev1.Pod) {
		setRunningStatus(latest, ip, host)
	})
	if !started {
		return 0
	}

	for _, c := range pod.Spec.Containers {
		pulled := fmt.Sprintf("Container image %q already present on machine", c.Image)
		s.recordPodEvent(pod, "Pulled", "kubelet", pulled)
		s.recordPodEvent(pod, "Created", "kubelet", "Container created")
		s.recordPodEvent(pod, "Started", "kubelet", "Container started")
	}
	return 0
}

// allocatePodIP returns the next address of 10.244.0.0/16. With
// Options.IsUnroutable it uses 192.0.2.1 to 192.0.2.254 instead, which are
// reserved for documentation (RFC 5737). After the last address it starts over,
// even if the first ones are still in use.
func (s *Story) allocatePodIP() string {
	// The counter skips 0 when it wraps around.
	s.lastPodIP = max(s.lastPodIP+1, 1)
	if s.options.IsUnroutable {
		return fmt.Sprintf("192.0.2.%d", (s.lastPodIP-1)%254+1)
	}
	return fmt.Sprintf("10.244.%d.%d", s.lastPodIP>>8, s.lastPodIP&0xff)
}

// belongsToJob reports whether a job has created a pod. The label shows that even
// for an orphan, but the pods of a job with a manual selector lack it.
func belongsToJob(pod *corev1.Pod) bool {
	if metav1.HasLabel(pod.ObjectMeta, batchv1.JobNameLabel) {
		return true
	}

	owner := metav1.GetControllerOf(pod)
	return owner != nil && schema.FromAPIVersionAndKind(owner.APIVersion, owner.Kind) == jobKind
}

// completePod lets the pod of a job succeed when it has run for long enough.
func (s *Story) completePod(ref Ref, pod *corev1.Pod) time.Duration {
	left := s.enterStage(pod.UID, stageRunning, s.options.JobDuration)
	if left > 0 {
		return left
	}
	s.update(ref, "status", setSucceededStatus)
	return 0
}

// stopPod removes a pod that is being deleted, after Options.StopDelay or after
// its grace period, whichever is shorter.
func (s *Story) stopPod(ref Ref, pod *corev1.Pod) time.Duration {
	grace := s.options.StopDelay
	if pod.DeletionGracePeriodSeconds != nil {
		grace = min(grace, time.Duration(*pod.DeletionGracePeriodSeconds)*time.Second)
	}

	// A pod is reconciled several times while it stops, but the Events are to be
	// recorded once. So check the stage before enterStage changes it.
	isEntering := !s.isInStage(pod.UID, stageStopping)
	left := s.enterStage(pod.UID, stageStopping, grace)
	if isEntering {
		for _, c := range pod.Spec.Containers {
			s.recordPodEvent(pod, "Killing", "kubelet", "Stopping container "+c.Name)
		}
	}
	if left > 0 {
		return left
	}

	// Like a kubelet, remove the pod with a grace period of 0. The precondition
	// protects a new pod of the same name.
	s.recordWrite(s.cluster.Delete(ref, metav1.DeleteOptions{
		GracePeriodSeconds: new(int64(0)),
		Preconditions:      metav1.NewUIDPreconditions(string(pod.UID)),
	}))
	return 0
}

// podFromTemplate returns a new pod that owner controls. The pod has no name,
// but a generateName that is derived from the name of the owner.
func podFromTemplate(
	template *corev1.PodTemplateSpec, owner metav1.Object, ownerKind schema.GroupVersionKind,
) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: *template.ObjectMeta.DeepCopy(), Spec: *template.Spec.DeepCopy()}
	pod.GenerateName = owner.GetName() + "-"
	pod.Name = ""
	pod.Namespace = owner.GetNamespace()
	pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(owner, ownerKind)}
	return pod
}

// deletePod deletes a pod, unless it is being deleted already. If that fails,
// the object that is being reconciled is retried.
func (s *Story) deletePod(pod *corev1.Pod) {
	if pod.DeletionTimestamp == nil {
		s.recordWrite(s.cluster.Delete(refTo(podResource, pod), metav1.DeleteOptions{}))
	}
}

// compareByCreation orders pods from the oldest to the newest. Creation times
// count whole seconds, so the name breaks ties.
func compareByCreation(a, b *corev1.Pod) int {
	byTime := a.CreationTimestamp.Compare(b.CreationTimestamp.Time)
	return cmp.Or(byTime, cmp.Compare(a.Name, b.Name))
}

// recordPodEvent records an Event about a pod. kubectl describe shows it.
func (s *Story) recordPodEvent(pod *corev1.Pod, reason, component, message string) {
	source := corev1.EventSource{Component: component, Host: pod.Spec.NodeName}
	s.recordEvent(podKind, pod, source, corev1.EventTypeNormal, reason, message)
}
