package story

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// This file simulates the job controller, with parallelism, completions, the
// backoff limit, suspension and Indexed jobs. The simulated kubelet lets the
// pods of a job succeed after Options.JobDuration; see completePod. The server
// sets the defaults of a job, so Parallelism, BackoffLimit, CompletionMode and
// Suspend in its spec are never nil. Completions may be.

var jobKind = batchv1.SchemeGroupVersion.WithKind("Job")

// jobPods holds the pods of a job by their state.
type jobPods struct {
	// active holds the pods that have not ended and are not being deleted, the
	// oldest first.
	active []*corev1.Pod
	// succeeded holds the pods that reached the phase Succeeded, even if they
	// were deleted afterwards.
	succeeded []*corev1.Pod
	// failed holds the pods that reached the phase Failed, even if they were
	// deleted afterwards. A pod that is deleted before it ends does not count as
	// failed, and is simply replaced.
	failed []*corev1.Pod
}

// reconcileJob runs the pods of a job until enough have succeeded, or too many
// have failed. It returns 0, because it waits for changes of the pods and not
// for a time.
func (s *Story) reconcileJob(ref Ref) time.Duration {
	job := s.getObject[batchv1.Job](ref)
	if job == nil || !needsJobController(job) {
		return 0
	}

	// Delete the newest pods if too many are active, or create the missing ones.
	pods := s.trackJobPods(job)
	want := wantedActivePods(job, pods)
	surplus := pods.active[min(want, len(pods.active)):]
	for _, pod := range surplus {
		s.deletePod(pod)
	}
	s.createJobPods(job, pods, want-len(pods.active))

	// The status describes the pods as they were before this step. The creation
	// or deletion of a pod queues its owner (see handleChange), so the next
	// reconcile of the job corrects the counts.
	s.update(ref, "status", func(latest *batchv1.Job) { setJobStatus(&latest.Status, job, pods) })
	return 0
}

// needsJobController reports whether a job is unfinished, not being deleted,
// and not managed by another controller.
func needsJobController(job *batchv1.Job) bool {
	managedBy := job.Spec.ManagedBy
	hasOtherController := managedBy != nil && *managedBy != batchv1.JobControllerName
	if hasOtherController || job.DeletionTimestamp != nil {
		return false
	}
	return !hasJobCondition(&job.Status, batchv1.JobComplete) &&
		!hasJobCondition(&job.Status, batchv1.JobFailed)
}

// trackJobPods returns the pods of a job. It also records those that have ended
// in s.endedPods, so that they still count after their deletion.
func (s *Story) trackJobPods(job *batchv1.Job) (pods jobPods) {
	if s.endedPods[job.UID] == nil {
		s.endedPods[job.UID] = map[types.UID]*corev1.Pod{}
	}
	for _, pod := range s.controlledBy[*corev1.Pod](job) {
		switch {
		case hasEnded(pod):
			s.endedPods[job.UID][pod.UID] = pod
		case isActive(pod):
			pods.active = append(pods.active, pod)
		}
	}

	for _, pod := range s.endedPods[job.UID] {
		if pod.Status.Phase == corev1.PodSucceeded {
			pods.succeeded = append(pods.succeeded, pod)
		} else {
			pods.failed = append(pods.failed, pod)
		}
	}

	// The oldest pods come first, so reconcileJob deletes the newest if there are
	// too many.
	slices.SortFunc(pods.active, compareByCreation)
	return pods
}

// wantedActivePods returns how many pods of a job should be running now.
func wantedActivePods(job *batchv1.Job, pods jobPods) int {
	parallelism := max(0, int(*job.Spec.Parallelism))
	switch {
	case *job.Spec.Suspend || exceedsBackoffLimit(job, pods):
		return 0
	case job.Spec.Completions != nil:
		return min(parallelism, max(0, int(*job.Spec.Completions)-len(pods.succeeded)))
	case len(pods.succeeded) > 0:
		// Without completions, the first success means that no work is left. The
		// other pods may finish, but no new ones start.
		return len(pods.active)
	}
	return parallelism
}

func exceedsBackoffLimit(job *batchv1.Job, pods jobPods) bool {
	return len(pods.failed) > int(*job.Spec.BackoffLimit)
}

// createJobPods creates n pods, or none if n is not positive. It stops once a
// write of this reconcile has failed. The pods of an Indexed job get the lowest
// completion indexes that no active or succeeded pod has.
func (s *Story) createJobPods(job *batchv1.Job, pods jobPods, n int) {
	// The index of a failed pod is free again, so that its work is retried.
	taken := completionIndexes(slices.Concat(pods.active, pods.succeeded))
	for index := 0; n > 0 && !s.needsRetry; index++ {
		if slices.Contains(taken, index) {
			continue
		}

		pod := podFromTemplate(&job.Spec.Template, job, jobKind)
		if *job.Spec.CompletionMode == batchv1.IndexedCompletion {
			setCompletionIndex(pod, strconv.Itoa(index))
		}
		s.recordWrite(s.cluster.Create(refTo(podResource, pod), pod))
		n--
	}
}

// setCompletionIndex puts the index of a new pod into its annotations, labels,
// host name and name. The label has the same key as the annotation.
func setCompletionIndex(pod *corev1.Pod, index string) {
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, batchv1.JobCompletionIndexAnnotation, index)
	metav1.SetMetaDataLabel(&pod.ObjectMeta, batchv1.JobCompletionIndexAnnotation, index)
	pod.Spec.Hostname = pod.GenerateName + index
	pod.GenerateName += index + "-"
}

// completionIndexes returns the sorted indexes of the pods that have one.
func completionIndexes(pods []*corev1.Pod) (indexes []int) {
	for _, pod := range pods {
		annotation := pod.Annotations[batchv1.JobCompletionIndexAnnotation]
		if index, err := strconv.Atoi(annotation); err == nil {
			indexes = append(indexes, index)
		}
	}
	slices.Sort(indexes)
	return slices.Compact(indexes)
}

// formatIndexes formats sorted indexes as in "0-2,5,6". Three or more
// consecutive ones become a range.
func formatIndexes(indexes []int) string {
	var parts []string
	for len(indexes) > 0 {
		run := 1
		for run < len(indexes) && indexes[run] == indexes[0]+run {
			run++
		}

		if run < 3 {
			run = 1
			parts = append(parts, strconv.Itoa(indexes[0]))
		} else {
			parts = append(parts, fmt.Sprintf("%d-%d", indexes[0], indexes[run-1]))
		}
		indexes = indexes[run:]
	}
	return strings.Join(parts, ",")
}

// setJobStatus sets the counts, times and conditions in the status of a job.
func setJobStatus(status *batchv1.JobStatus, job *batchv1.Job, pods jobPods) {
	status.Active = int32(len(pods.active))
	status.Succeeded = int32(len(pods.succeeded))
	status.Failed = int32(len(pods.failed))
	status.CompletedIndexes = formatIndexes(completionIndexes(pods.succeeded))
	status.Ready = new(countReady(pods.active))

	if *job.Spec.Suspend {
		status.StartTime = nil
		setJobCondition(status, batchv1.JobSuspended, corev1.ConditionTrue,
			"JobSuspended", "Job suspended")
		return
	}
	if hasJobCondition(status, batchv1.JobSuspended) {
		setJobCondition(status, batchv1.JobSuspended, corev1.ConditionFalse,
			"JobResumed", "Job resumed")
	}
	status.StartTime = cmp.Or(status.StartTime, new(now()))

	// A job neither fails nor completes while it has active pods.
	if status.Active == 0 {
		setJobOutcome(status, job, pods)
	}
}

// setJobOutcome marks a job as failed or complete, if it is. The real
// controller first announces the outcome with the condition FailureTarget or
// SuccessCriteriaMet, and adds Failed or Complete later. Here both conditions
// are set at once.
func setJobOutcome(status *batchv1.JobStatus, job *batchv1.Job, pods jobPods) {
	needed := int32(1) // without completions, one success is enough
	if job.Spec.Completions != nil {
		needed = *job.Spec.Completions
	}

	switch {
	case exceedsBackoffLimit(job, pods):
		const reason = batchv1.JobReasonBackoffLimitExceeded
		const message = "Job has reached the specified backoff limit"
		setJobCondition(status, batchv1.JobFailureTarget, corev1.ConditionTrue, reason, message)
		setJobCondition(status, batchv1.JobFailed, corev1.ConditionTrue, reason, message)

	case status.Succeeded >= needed:
		const reason = batchv1.JobReasonCompletionsReached
		const message = "Reached expected number of succeeded pods"
		status.CompletionTime = new(now())
		setJobCondition(status, batchv1.JobSuccessCriteriaMet, corev1.ConditionTrue, reason, message)
		setJobCondition(status, batchv1.JobComplete, corev1.ConditionTrue, reason, message)
	}
}

// hasJobCondition reports whether a condition is present and true.
func hasJobCondition(status *batchv1.JobStatus, conditionType batchv1.JobConditionType) bool {
	return slices.ContainsFunc(status.Conditions, func(c batchv1.JobCondition) bool {
		return c.Type == conditionType && c.Status == corev1.ConditionTrue
	})
}

// setJobCondition adds a condition, or replaces the one of the same type. If
// that already has the given value, it is left alone, so that it keeps its
// times.
func setJobCondition(
	status *batchv1.JobStatus, conditionType batchv1.JobConditionType,
	value corev1.ConditionStatus, reason, message string,
) {
	condition := batchv1.JobCondition{
		Type:               conditionType,
		Status:             value,
		Reason:             reason,
		Message:            message,
		LastProbeTime:      now(),
		LastTransitionTime: now(),
	}

	hasType := func(c batchv1.JobCondition) bool { return c.Type == conditionType }
	switch i := slices.IndexFunc(status.Conditions, hasType); {
	case i < 0:
		status.Conditions = append(status.Conditions, condition)
	case status.Conditions[i].Status != value:
		status.Conditions[i] = condition
	}
}
