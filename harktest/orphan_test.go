package harktest_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

func podOwners(t *testing.T, s *harktest.Server) string {
	return describeAll(t, s, func(p *corev1.Pod) string {
		return fmt.Sprintf("%s with %d owners", p.Status.Phase, len(p.OwnerReferences))
	})
}

func TestDelete_withoutAPolicyOrphansOnlyForSomeKinds(t *testing.T) {
	meta := metav1.ObjectMeta{Namespace: "default", Name: "a"}
	inForeground := batchJob(batchv1.JobSpec{})
	inForeground.Finalizers = []string{metav1.FinalizerDeleteDependents}

	for object, want := range map[harktest.Object]string{
		batchJob(batchv1.JobSpec{}):                     metav1.FinalizerOrphanDependents,
		&corev1.ReplicationController{ObjectMeta: meta}: metav1.FinalizerOrphanDependents,
		&batchv1.CronJob{ObjectMeta: meta}:              "",
		inForeground:                                    metav1.FinalizerDeleteDependents,
	} {
		s := harktest.Start(t)
		create(t, s, object)
		rig.Must(t, s.Delete(ctx, object))

		_ = s.Get(ctx, object) // an object that is gone has no finalizers
		diff(t, fmt.Sprintf("finalizers of %T", object), strings.Join(object.GetFinalizers(), " "), want)
	}
}

func TestStory_letsThePodsOfADeletedJobFinishAsOrphans(t *testing.T) {
	withStory(t, harktest.StoryOptions{JobDuration: time.Hour}, func(t *testing.T, s *harktest.Server) {
		job := batchJob(batchv1.JobSpec{})
		create(t, s, job)
		rig.Settle(time.Minute)

		rig.Must(t, s.Delete(ctx, job))
		rig.Settle(time.Minute)
		diff(t, "jobs", batchJobStatus(t, s), "")
		diff(t, "pods", podOwners(t, s), "Running with 0 owners")

		rig.Settle(time.Hour)
		diff(t, "pods an hour later", podOwners(t, s), "Succeeded with 0 owners")
	})
}

func TestStory_deletesThePodsOfAJobWithItsOwner(t *testing.T) {
	for name, tc := range map[string]struct {
		policy     metav1.DeletionPropagation
		finalizers []string // of the Job
		pods       string
	}{
		"background": {policy: metav1.DeletePropagationBackground},
		"foreground": {policy: metav1.DeletePropagationForeground},
		"unless the Job asks to orphan them": {
			policy:     metav1.DeletePropagationBackground,
			finalizers: []string{metav1.FinalizerOrphanDependents},
			pods:       "Succeeded with 0 owners",
		},
	} {
		withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
			owner := rig.ConfigMap("owner")
			create(t, s, owner)
			job := batchJob(batchv1.JobSpec{})
			job.OwnerReferences = rig.ChildOf(owner, "").OwnerReferences
			job.Finalizers = tc.finalizers
			create(t, s, job)
			rig.Settle(time.Minute)
			diff(t, name+": before", podOwners(t, s), "Succeeded with 1 owners")

			mustDelete(t, s, owner, tc.policy)
			rig.Settle(time.Minute)
			diff(t, name+": jobs", batchJobStatus(t, s), "")
			diff(t, name+": pods", podOwners(t, s), tc.pods)
		})
	}
}

func TestStory_deletesThePodsOfAJobWithItsNamespace(t *testing.T) {
	withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
		namespace := &corev1.Namespace{Name: "team"}
		create(t, s, namespace)
		job := batchJob(batchv1.JobSpec{})
		job.Namespace = "team"
		job.Spec.Template.Finalizers = []string{rig.Finalizer} // keeps the pod for a look at it
		create(t, s, job)
		rig.Settle(time.Minute)

		rig.Must(t, s.Delete(ctx, namespace))
		rig.Settle(time.Minute)
		pod := must.Get(harktest.List[*corev1.Pod](s, "team"))[0]
		if pod.DeletionTimestamp == nil || len(pod.OwnerReferences) != 1 {
			t.Errorf("the pod has %+v; want it deleted, and not orphaned", pod.ObjectMeta)
		}

		mustChange(t, s, pod, func() { pod.Finalizers = nil })
		rig.Settle(time.Minute)
		if s.Get(ctx, namespace) == nil {
			t.Error("the namespace still exists")
		}
	})
}

func TestDeleteStep_deletesThePodsOfAJobAsKubectlDoes(t *testing.T) {
	withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
		job := batchJob(batchv1.JobSpec{})
		create(t, s, job)
		rig.Settle(time.Minute)

		rig.Must(t, harktest.DeleteStep(job).Do(ctx, s))
		rig.Settle(time.Minute)
		diff(t, "pods", podOwners(t, s), "")
	})
}

// labelPods is a correct controller. Its writes make Check compare the pods.
func labelPods(ctx context.Context, config *rest.Config) error {
	api := kubernetes.NewForConfigOrDie(config).CoreV1().Pods("default")
	for ; ctx.Err() == nil; time.Sleep(10 * time.Second) { // each round repeats what has failed
		pods, _ := api.List(ctx, metav1.ListOptions{LabelSelector: "!seen"})
		for _, pod := range pods.Items {
			pod.Labels["seen"] = "true"
			_, _ = api.Update(ctx, &pod, metav1.UpdateOptions{})
		}
	}
	return nil
}

// A foreground deletion would remove the pods that the run without a fault keeps.
func TestCheck_leavesADeletionThatOrphansAsItIs(t *testing.T) {
	job := batchJob(batchv1.JobSpec{})
	deleteAlone := harktest.Step{
		Name: "delete the Job",
		Do:   func(ctx context.Context, s *harktest.Server) error { return s.Delete(ctx, job) },
	}
	deleteWithAnotherOwner := harktest.Step{
		Name: "delete the Job and another owner",
		Do: func(ctx context.Context, s *harktest.Server) error {
			owner := rig.ConfigMap("owner")
			return errors.Join(
				s.Create(ctx, owner), s.Create(ctx, rig.ChildOf(owner, "child")),
				s.Delete(ctx, owner), s.Delete(ctx, job),
			)
		},
	}

	for _, deletion := range []harktest.Step{deleteAlone, deleteWithAnotherOwner} {
		t.Run(deletion.Name, func(t *testing.T) {
			report := harktest.Check(t, harktest.Scenario{
				Controller: labelPods,
				Steps:      []harktest.Step{harktest.CreateStep(job), deletion},
			})
			if notes := strings.Join(report.Notes, "\n"); strings.Contains(notes, "were skipped") {
				t.Errorf("Check has planned a fault that it cannot inject:\n%s", notes)
			}
		})
	}
}
