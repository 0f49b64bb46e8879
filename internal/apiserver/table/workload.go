package table

import (
	"fmt"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
)

// This file defines what kubectl get shows for the kinds that manage pods. Each
// printer (see table.go) lists the columns of a kind, and the function below it
// returns the cells of an object in the same order. Its parameter m is the
// metadata of the object.

func deploymentPrinter() printer {
	return newPrinter(deploymentCells,
		text("Name"),
		text("Ready"),
		text("Up-to-date"),
		text("Available"),
		text("Age"),
		wide("Containers"),
		wide("Images"),
		wide("Selector"),
	)
}

func deploymentCells(d *appsv1.Deployment, m metav1.Object) []any {
	names, images := containerNamesAndImages(&d.Spec.Template)
	return []any{
		d.Name,
		fmt.Sprintf("%d/%d", d.Status.ReadyReplicas, deref(d.Spec.Replicas, 0)),
		int64(d.Status.UpdatedReplicas),
		int64(d.Status.AvailableReplicas),
		age(m),
		names,
		images,
		metav1.FormatLabelSelector(d.Spec.Selector),
	}
}

func replicaSetPrinter() printer {
	return newPrinter(replicaSetCells,
		text("Name"),
		integer("Desired"),
		integer("Current"),
		integer("Ready"),
		text("Age"),
		wide("Containers"),
		wide("Images"),
		wide("Selector"),
	)
}

func replicaSetCells(r *appsv1.ReplicaSet, m metav1.Object) []any {
	names, images := containerNamesAndImages(&r.Spec.Template)
	return []any{
		r.Name,
		int64(deref(r.Spec.Replicas, 0)),
		int64(r.Status.Replicas),
		int64(r.Status.ReadyReplicas),
		age(m),
		names,
		images,
		metav1.FormatLabelSelector(r.Spec.Selector),
	}
}

func replicationControllerPrinter() printer {
	return newPrinter(replicationControllerCells,
		text("Name"),
		integer("Desired"),
		integer("Current"),
		integer("Ready"),
		text("Age"),
		wide("Containers"),
		wide("Images"),
		wide("Selector"),
	)
}

func replicationControllerCells(r *corev1.ReplicationController, m metav1.Object) []any {
	// Unlike in the other kinds, the template is optional here.
	names, images := "<none>", "<none>"
	if r.Spec.Template != nil {
		names, images = containerNamesAndImages(r.Spec.Template)
	}
	return []any{
		r.Name,
		int64(deref(r.Spec.Replicas, 0)),
		int64(r.Status.Replicas),
		int64(r.Status.ReadyReplicas),
		age(m),
		names,
		images,
		formatLabels(r.Spec.Selector),
	}
}

func statefulSetPrinter() printer {
	return newPrinter(statefulSetCells,
		text("Name"),
		text("Ready"),
		text("Age"),
		wide("Containers"),
		wide("Images"),
	)
}

func statefulSetCells(s *appsv1.StatefulSet, m metav1.Object) []any {
	names, images := containerNamesAndImages(&s.Spec.Template)
	return []any{
		s.Name,
		fmt.Sprintf("%d/%d", s.Status.ReadyReplicas, deref(s.Spec.Replicas, 0)),
		age(m),
		names,
		images,
	}
}

func daemonSetPrinter() printer {
	return newPrinter(daemonSetCells,
		text("Name"),
		integer("Desired"),
		integer("Current"),
		integer("Ready"),
		integer("Up-to-date"),
		integer("Available"),
		text("Node Selector"),
		text("Age"),
		wide("Containers"),
		wide("Images"),
		wide("Selector"),
	)
}

func daemonSetCells(d *appsv1.DaemonSet, m metav1.Object) []any {
	names, images := containerNamesAndImages(&d.Spec.Template)
	return []any{
		d.Name,
		int64(d.Status.DesiredNumberScheduled),
		int64(d.Status.CurrentNumberScheduled),
		int64(d.Status.NumberReady),
		int64(d.Status.UpdatedNumberScheduled),
		int64(d.Status.NumberAvailable),
		formatLabels(d.Spec.Template.Spec.NodeSelector),
		age(m),
		names,
		images,
		metav1.FormatLabelSelector(d.Spec.Selector),
	}
}

func jobPrinter() printer {
	return newPrinter(jobCells,
		text("Name"),
		text("Status"),
		text("Completions"),
		text("Duration"),
		text("Age"),
		wide("Containers"),
		wide("Images"),
		wide("Selector"),
	)
}

func jobCells(job *batchv1.Job, m metav1.Object) []any {
	names, images := containerNamesAndImages(&job.Spec.Template)
	return []any{
		job.Name,
		jobStatus(job),
		jobCompletions(job),
		jobDuration(job),
		age(m),
		names,
		images,
		metav1.FormatLabelSelector(job.Spec.Selector),
	}
}

// jobStatus sums up a job in one word.
func jobStatus(job *batchv1.Job) string {
	isTrue := map[batchv1.JobConditionType]bool{}
	for _, c := range job.Status.Conditions {
		isTrue[c.Type] = c.Status == corev1.ConditionTrue
	}

	// Several conditions may be true at once. The final ones take precedence.
	switch {
	case isTrue[batchv1.JobComplete]:
		return "Complete"
	case isTrue[batchv1.JobFailed]:
		return "Failed"
	case job.DeletionTimestamp != nil:
		return "Terminating"
	case isTrue[batchv1.JobSuspended]:
		return "Suspended"
	case isTrue[batchv1.JobFailureTarget]:
		return "FailureTarget"
	case isTrue[batchv1.JobSuccessCriteriaMet]:
		return "SuccessCriteriaMet"
	}
	return "Running"
}

// jobCompletions returns the succeeded and the needed pods, as in "2/5". A job
// without completions needs one success, and shows "0/1 of 3" if it runs three
// pods in parallel.
func jobCompletions(job *batchv1.Job) string {
	if job.Spec.Completions != nil {
		return fmt.Sprintf("%d/%d", job.Status.Succeeded, *job.Spec.Completions)
	}
	if parallelism := deref(job.Spec.Parallelism, 0); parallelism > 1 {
		return fmt.Sprintf("%d/1 of %d", job.Status.Succeeded, parallelism)
	}
	return fmt.Sprintf("%d/1", job.Status.Succeeded)
}

// jobDuration returns the time from a job's start to its completion, or until
// now. It returns "" if the job has not started.
func jobDuration(job *batchv1.Job) string {
	if job.Status.StartTime == nil {
		return ""
	}

	end := time.Now()
	if job.Status.CompletionTime != nil {
		end = job.Status.CompletionTime.Time
	}
	return duration.HumanDuration(end.Sub(job.Status.StartTime.Time))
}

func cronJobPrinter() printer {
	return newPrinter(cronJobCells,
		text("Name"),
		text("Schedule"),
		text("Timezone"),
		boolean("Suspend"),
		integer("Active"),
		text("Last Schedule"),
		text("Age"),
		wide("Containers"),
		wide("Images"),
		wide("Selector"),
	)
}

func cronJobCells(c *batchv1.CronJob, m metav1.Object) []any {
	names, images := containerNamesAndImages(&c.Spec.JobTemplate.Spec.Template)
	last := "<none>"
	if c.Status.LastScheduleTime != nil {
		last = formatTimeSince(*c.Status.LastScheduleTime)
	}
	return []any{
		c.Name,
		c.Spec.Schedule,
		deref(c.Spec.TimeZone, "<none>"),
		formatBool(c.Spec.Suspend),
		int64(len(c.Status.Active)),
		last,
		age(m),
		names,
		images,
		metav1.FormatLabelSelector(c.Spec.JobTemplate.Spec.Selector),
	}
}

// containerNamesAndImages returns the cells "Containers" and "Images".
func containerNamesAndImages(template *corev1.PodTemplateSpec) (names, images string) {
	var nameList, imageList []string
	for _, c := range template.Spec.Containers {
		nameList = append(nameList, c.Name)
		imageList = append(imageList, c.Image)
	}
	return strings.Join(nameList, ","), strings.Join(imageList, ",")
}
