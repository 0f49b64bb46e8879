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

var jobKind = batchv1.SchemeGroupVersion.WithKind("Job")

// jobPods are the pods of a job by their state.
type jobPods struct {
	active, succeeded, failed []*corev1.Pod
}

// reconcileJob runs the pods of a job until enough have succeeded, or too many
// have failed.
func (s *Story) reconcileJob(it Ref) time.Duration {
	job := getObject[batchv1.Job](s, it)
	if job == nil || job.DeletionTimestamp != nil || !needsJobController(job) {
		return 0
	}

	pods := s.podsOfJob(job)
	want := wantedActivePods(job, pods)
	for _, pod := range pods.active[min(want, len(pods.active)):] {
		s.deletePod(pod)
	}
	s.createJobPods(job, pods, want-len(pods.active))

	update(s, it, "status", func(latest *batchv1.Job) { setJobStatus(&latest.Status, job, pods) })
	return 0
}

// needsJobController reports whether a job is unfinished, and not managed by
// another controller.
func needsJobController(job *batchv1.Job) bool {
	if job.Spec.ManagedBy != nil && *job.Spec.ManagedBy != batchv1.JobControllerName {
		return false
	}
	return !hasJobCondition(&job.Status, batchv1.JobComplete) &&
		!hasJobCondition(&job.Status, batchv1.JobFailed)
}

// podsOfJob returns the pods of a job. Those that have ended count even after
// their deletion.
func (s *Story) podsOfJob(job *batchv1.Job) (pods jobPods) {
	if s.ended[job.UID] == nil {
		s.ended[job.UID] = map[types.UID]*corev1.Pod{}
	}
	for dependent := range s.owned[job.UID] {
		switch pod := getObject[corev1.Pod](s, dependent); {
		case pod == nil || !metav1.IsControlledBy(pod, job):
		case hasEnded(pod):
			s.ended[job.UID][pod.UID] = pod
		case isActive(pod):
			pods.active = append(pods.active, pod)
		}
	}

	for _, pod := range s.ended[job.UID] {
		if pod.Status.Phase == corev1.PodSucceeded {
			pods.succeeded = append(pods.succeeded, pod)
		} else {
			pods.failed = append(pods.failed, pod)
		}
	}

	// The oldest pods come first, so reconcileJob deletes the newest if there are
	// too many.
	slices.SortFunc(pods.active, func(a, b *corev1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time),
			cmp.Compare(a.Name, b.Name))
	})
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

// createJobPods creates n pods. Those of an Indexed job get the lowest free indexes.
func (s *Story) createJobPods(job *batchv1.Job, pods jobPods, n int) {
	taken := completionIndexes(slices.Concat(pods.active, pods.succeeded))
	for index := 0; n > 0 && !s.failed; index++ {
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

func setCompletionIndex(pod *corev1.Pod, index string) {
	metav1.SetMetaDataAnnotation(&pod.ObjectMeta, batchv1.JobCompletionIndexAnnotation, index)
	metav1.SetMetaDataLabel(&pod.ObjectMeta, batchv1.JobCompletionIndexAnnotation, index)
	pod.Spec.Hostname = pod.GenerateName + index
	pod.GenerateName += index + "-"
}

// completionIndexes returns the sorted indexes of the pods that have one.
func completionIndexes(pods []*corev1.Pod) (indexes []int) {
	for _, pod := range pods {
		if index, err := strconv.Atoi(pod.Annotations[batchv1.JobCompletionIndexAnnotation]); err == nil {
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
		n := 1
		for n < len(indexes) && indexes[n] == indexes[0]+n {
			n++
		}

		if n < 3 {
			n = 1
			parts = append(parts, strconv.Itoa(indexes[0]))
		} else {
			parts = append(parts, fmt.Sprintf("%d-%d", indexes[0], indexes[n-1]))
		}
		indexes = indexes[n:]
	}
	return strings.Join(parts, ",")
}

func setJobStatus(status *batchv1.JobStatus, job *batchv1.Job, pods jobPods) {
	status.Active = int32(len(pods.active))
	status.Succeeded = int32(len(pods.succeeded))
	status.Failed = int32(len(pods.failed))
	status.CompletedIndexes = formatIndexes(completionIndexes(pods.succeeded))
	status.Ready = new(int32)
	for _, pod := range pods.active {
		if isReady(pod) {
			*status.Ready++
		}
	}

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
	switch needed := cmp.Or(job.Spec.Completions, new(int32(1))); {
	case status.Active > 0:
	case exceedsBackoffLimit(job, pods):
		for _, kind := range []batchv1.JobConditionType{
			batchv1.JobFailureTarget, batchv1.JobFailed,
		} {
			setJobCondition(status, kind, corev1.ConditionTrue,
				batchv1.JobReasonBackoffLimitExceeded, "Job has reached the specified backoff limit")
		}
	case status.Succeeded >= *needed:
		status.CompletionTime = new(now())
		for _, kind := range []batchv1.JobConditionType{
			batchv1.JobSuccessCriteriaMet, batchv1.JobComplete,
		} {
			setJobCondition(status, kind, corev1.ConditionTrue,
				batchv1.JobReasonCompletionsReached, "Reached expected number of succeeded pods")
		}
	}
}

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
