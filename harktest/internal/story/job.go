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
// backoff limit, suspension and Indexed jobs. The pods succeed on their own
// after Options.Job; see completePod. The server sets the defaults of a job, so
// the pointers in its spec that have a default are never nil.

var jobKind = batchv1.SchemeGroupVersion.WithKind("Job")

// jobPods holds the pods of a job by their state.
type jobPods struct {
	active    []*corev1.Pod // neither ended nor being deleted, the oldest first
	succeeded []*corev1.Pod // including deleted ones
	failed    []*corev1.Pod // including deleted ones
}

// reconcileJob runs the pods of a job until enough have succeeded, or too many
// have failed.
func (s *Story) reconcileJob(ref Ref) time.Duration {
	job := getObject[batchv1.Job](s, ref)
	if job == nil || !needsJobController(job) {
		return 0
	}

	pods := s.trackJobPods(job)
	want := wantedActivePods(job, pods)
	surplus := pods.active[min(want, len(pods.active)):]
	for _, pod := range surplus {
		s.deletePod(pod)
	}
	s.createJobPods(job, pods, want-len(pods.active))

	update(s, ref, "status", func(latest *batchv1.Job) { setJobStatus(&latest.Status, job, pods) })
	return 0
}

// needsJobController reports whether a job is unfinished, not being deleted,
// and not managed by another controller.
func needsJobController(job *batchv1.Job) bool {
	isForeign := job.Spec.ManagedBy != nil && *job.Spec.ManagedBy != batchv1.JobControllerName
	if isForeign || job.DeletionTimestamp != nil {
		return false
	}
	return !hasJobCondition(&job.Status, batchv1.JobComplete) &&
		!hasJobCondition(&job.Status, batchv1.JobFailed)
}

// trackJobPods returns the pods of a job. It remembers those that ended, so
// that they still count after their deletion.
func (s *Story) trackJobPods(job *batchv1.Job) (pods jobPods) {
	if s.endedPods[job.UID] == nil {
		s.endedPods[job.UID] = map[types.UID]*corev1.Pod{}
	}
	for dependent := range s.dependents[job.UID] {
		switch pod := getObject[corev1.Pod](s, dependent); {
		case pod == nil || !metav1.IsControlledBy(pod, job):
			// The dependent is not one of the job's pods.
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

// createJobPods creates n pods, or none if n is negative. It stops once a write
// of this reconcile has failed. The pods of an Indexed job get the lowest free
// indexes.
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
// controller announces each outcome with an interim condition, which is set
// here together with the final one.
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
func hasJobCondition(status *batchv1.JobStatus, kind batchv1.JobConditionType) bool {
	return slices.ContainsFunc(status.Conditions, func(c batchv1.JobCondition) bool {
		return c.Type == kind && c.Status == corev1.ConditionTrue
	})
}

// setJobCondition sets a condition, unless it has that value already.
func setJobCondition(
	status *batchv1.JobStatus, kind batchv1.JobConditionType,
	value corev1.ConditionStatus, reason, message string,
) {
	condition := batchv1.JobCondition{
		Type:               kind,
		Status:             value,
		Reason:             reason,
		Message:            message,
		LastProbeTime:      now(),
		LastTransitionTime: now(),
	}

	hasType := func(c batchv1.JobCondition) bool { return c.Type == kind }
	switch i := slices.IndexFunc(status.Conditions, hasType); {
	case i < 0:
		status.Conditions = append(status.Conditions, condition)
	case status.Conditions[i].Status != value:
		status.Conditions[i] = condition
	}
}
