package service

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// validateStatus checks a new status of the kinds whose controllers tests often
// play.
func validateStatus(next, old runtime.Object) field.ErrorList {
	switch o := next.(type) {
	case *appsv1.Deployment:
		s := &o.Status
		return validateReplicaCounts(s.Replicas, s.ReadyReplicas, "readyReplicas",
			podCount{"updatedReplicas", s.UpdatedReplicas}, podCount{"readyReplicas", s.ReadyReplicas}, podCount{"availableReplicas", s.AvailableReplicas})
	case *appsv1.ReplicaSet:
		s := &o.Status
		return validateReplicaCounts(s.Replicas, s.ReadyReplicas, "readyReplicas",
			podCount{"fullyLabeledReplicas", s.FullyLabeledReplicas}, podCount{"readyReplicas", s.ReadyReplicas}, podCount{"availableReplicas", s.AvailableReplicas})
	case *appsv1.StatefulSet:
		s := &o.Status
		return validateReplicaCounts(s.Replicas, s.ReadyReplicas, "status.readyReplicas",
			podCount{"readyReplicas", s.ReadyReplicas}, podCount{"currentReplicas", s.CurrentReplicas}, podCount{"updatedReplicas", s.UpdatedReplicas}, podCount{"availableReplicas", s.AvailableReplicas})
	case *corev1.Service:
		if o.Spec.Type != corev1.ServiceTypeLoadBalancer && len(o.Status.LoadBalancer.Ingress) > 0 {
			return field.ErrorList{field.Forbidden(field.NewPath("status", "loadBalancer", "ingress"), "may only be used when `spec.type` is 'LoadBalancer'")}
		}
	case *batchv1.Job:
		return validateJobStatus(&o.Status, &old.(*batchv1.Job).Status)
	}
	return nil
}

// podCount is a number of pods in a status.
type podCount struct {
	name  string
	value int32
}

// validateReplicaCounts checks the numbers of pods in a status. The last one is that of
// the available pods. readyName is the name of the ready ones in the API's error.
func validateReplicaCounts(replicas, ready int32, readyName string, counts ...podCount) field.ErrorList {
	path := field.NewPath("status")
	var errs field.ErrorList
	for _, c := range append([]podCount{{"replicas", replicas}}, counts...) {
		errs = append(errs, validateNonNegative(path.Child(c.name), &c.value)...)
	}
	for _, c := range counts {
		if c.value > replicas {
			errs = append(errs, field.Invalid(path.Child(c.name), c.value, "cannot be greater than status.replicas"))
		}
	}
	if available := counts[len(counts)-1]; available.value > ready {
		errs = append(errs, field.Invalid(path.Child(available.name), available.value, "cannot be greater than "+readyName))
	}
	return errs
}

// validateJobStatus checks what the API demands of a finished job.
func validateJobStatus(next, old *batchv1.JobStatus) field.ErrorList {
	path := field.NewPath("status")
	var errs field.ErrorList
	wrong := func(name string, value any, why string) {
		errs = append(errs, field.Invalid(path.Child(name), value, why))
	}
	is, was := jobConditionChecker(next), jobConditionChecker(old)
	complete, failed := is(batchv1.JobComplete), is(batchv1.JobFailed)
	if complete && failed {
		wrong("conditions", field.OmitValueType{}, "cannot set Complete=True and Failed=true conditions")
	}
	switch {
	case next.CompletionTime != nil && !complete:
		wrong("completionTime", next.CompletionTime, "cannot set completionTime when there is no Complete=True condition")
	case next.CompletionTime == nil && complete:
		errs = append(errs, field.Required(path.Child("completionTime"), "completionTime is required for Complete jobs"))
	case next.CompletionTime != nil && next.StartTime != nil && next.CompletionTime.Before(next.StartTime):
		wrong("completionTime", next.CompletionTime, "must be equal to or after `startTime`")
	}
	if failed && !is(batchv1.JobFailureTarget) {
		wrong("conditions", field.OmitValueType{}, "cannot set Failed=True condition without the FailureTarget=true condition")
	}
	if complete && !is(batchv1.JobSuccessCriteriaMet) {
		wrong("conditions", field.OmitValueType{}, "cannot set Complete=True condition without the SuccessCriteriaMet=true condition")
	}
	if complete || failed {
		if next.Active > 0 {
			wrong("active", next.Active, "active>0 is invalid for finished job")
		}
		if next.StartTime == nil {
			errs = append(errs, field.Required(path.Child("startTime"), "startTime is required for finished job"))
		}
	}
	if next.Ready != nil && *next.Ready > next.Active {
		wrong("ready", *next.Ready, "cannot set more ready pods than active")
	}
	if next.Failed < old.Failed {
		wrong("failed", next.Failed, "cannot decrease the failed counter")
	}
	for _, condition := range []batchv1.JobConditionType{batchv1.JobFailed, batchv1.JobComplete, batchv1.JobFailureTarget} {
		if was(condition) && !is(condition) {
			wrong("conditions", field.OmitValueType{}, "cannot disable the terminal "+string(condition)+"=True condition")
		}
	}
	return errs
}

// jobConditionChecker returns a function that reports whether a condition of a job is true.
func jobConditionChecker(s *batchv1.JobStatus) func(batchv1.JobConditionType) bool {
	return func(name batchv1.JobConditionType) bool {
		return slices.ContainsFunc(s.Conditions, func(c batchv1.JobCondition) bool { return c.Type == name && c.Status == corev1.ConditionTrue })
	}
}
