package harktest_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
)

// statefulSet returns the set db, whose pods have the image v1 and a claim of 1Gi.
func statefulSet(replicas int32) *appsv1.StatefulSet {
	labels := map[string]string{"app": "db"}
	return &appsv1.StatefulSet{
		Namespace: "default", Name: "db",
		Spec: appsv1.StatefulSetSpec{
			Replicas:    &replicas,
			ServiceName: "peers",
			Selector:    &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "db", Image: "v1"}}},
			},
			VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{
				Name: "data",
				Spec: corev1.PersistentVolumeClaimSpec{Resources: corev1.VolumeResourceRequirements{
					Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")},
				}},
			}},
		},
	}
}

// describeAll waits until the story has done what is due now, and then joins the
// descriptions of all objects of a kind.
func describeAll[T harktest.Object](t *testing.T, s *harktest.Server, describe func(T) string) string {
	t.Helper()
	synctest.Wait()
	objects, err := harktest.List[T](s, "default")
	if err != nil {
		t.Fatal(err)
	}

	var words []string
	for _, obj := range objects {
		words = append(words, describe(obj))
	}
	return strings.Join(words, " ")
}

// podImages returns the pods as in "db-0:v1 db-1:v2".
func podImages(t *testing.T, s *harktest.Server) string {
	return describeAll(t, s, func(p *corev1.Pod) string { return p.Name + ":" + p.Spec.Containers[0].Image })
}

func claimStates(t *testing.T, s *harktest.Server) string {
	return describeAll(t, s, func(c *corev1.PersistentVolumeClaim) string {
		return fmt.Sprintf("%s:%s:%s:%s",
			c.Name, c.Labels["app"], c.Status.Phase, c.Status.Capacity.Storage())
	})
}

func statefulSetStatus(t *testing.T, s *harktest.Server) string {
	return describeAll(t, s, func(set *appsv1.StatefulSet) string {
		st := set.Status
		return fmt.Sprintf("observed=%t replicas=%d ready=%d available=%d current=%d updated=%d done=%t",
			st.ObservedGeneration == set.Generation,
			st.Replicas, st.ReadyReplicas, st.AvailableReplicas,
			st.CurrentReplicas, st.UpdatedReplicas, st.CurrentRevision == st.UpdateRevision)
	})
}

func mustChange(t *testing.T, s *harktest.Server, obj harktest.Object, change func()) {
	t.Helper()
	if err := s.Change(ctx, obj, change); err != nil {
		t.Fatal(err)
	}
}

// mustDelete deletes an object, and waits until the story has settled.
func mustDelete(t *testing.T, s *harktest.Server, obj harktest.Object, policy metav1.DeletionPropagation) {
	t.Helper()
	if err := s.Delete(ctx, obj, metav1.DeleteOptions{PropagationPolicy: &policy}); err != nil {
		t.Fatal(err)
	}
	settle()
}

func TestStory_scalesAStatefulSetInOrder(t *testing.T) {
	withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
		set := statefulSet(3)
		create(t, s, set)

		// A pod takes one second to become ready, and only then is the next one
		// created.
		time.Sleep(1500 * time.Millisecond)
		diff(t, "pods after one is ready", podImages(t, s), "db-0:v1 db-1:v1")

		settle()
		diff(t, "status", statefulSetStatus(t, s),
			"observed=true replicas=3 ready=3 available=3 current=3 updated=3 done=true")

		// A pod takes 500 ms to end, so after 700 ms only db-2 is gone.
		mustChange(t, s, set, func() { set.Spec.Replicas = new(int32(1)) })
		time.Sleep(700 * time.Millisecond)
		diff(t, "pods after one has ended", podImages(t, s), "db-0:v1 db-1:v1")

		settle()
		diff(t, "identity", describeAll(t, s, func(p *corev1.Pod) string {
			return fmt.Sprintln(p.Spec.Hostname, p.Spec.Subdomain,
				p.Labels[appsv1.StatefulSetPodNameLabel], p.Labels[appsv1.PodIndexLabel],
				p.Spec.Volumes[0].PersistentVolumeClaim.ClaimName, metav1.IsControlledBy(p, set))
		}), "db-0 peers db-0 0 data-db-0 true\n")

		mustDelete(t, s, set, metav1.DeletePropagationForeground)
		diff(t, "pods", podImages(t, s), "")

		// The claims outlive the set, and can still be expanded.
		claim := &corev1.PersistentVolumeClaim{
			Namespace: "default", Name: "data-db-1",
		}
		mustChange(t, s, claim, func() {
			claim.Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse("2Gi")
		})
		diff(t, "claims", claimStates(t, s),
			"data-db-0:db:Bound:1Gi data-db-1:db:Bound:2Gi data-db-2:db:Bound:1Gi")
	})
}

func TestStory_updatesAStatefulSetDownToItsPartition(t *testing.T) {
	withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
		set := statefulSet(3)
		set.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
		create(t, s, set)
		diff(t, "parallel pods", podImages(t, s), "db-0:v1 db-1:v1 db-2:v1")
		settle()

		mustChange(t, s, set, func() {
			set.Spec.Template.Spec.Containers[0].Image = "v2"
			*set.Spec.UpdateStrategy.RollingUpdate.Partition = 1
		})
		time.Sleep(time.Second)
		diff(t, "the highest first", podImages(t, s), "db-0:v1 db-1:v1 db-2:v2")

		// A pod below the partition comes back with the old image.
		mustDelete(t, s, pod("default", "db-0"), metav1.DeletePropagationBackground)
		diff(t, "pods", podImages(t, s), "db-0:v1 db-1:v2 db-2:v2")
		diff(t, "status", statefulSetStatus(t, s),
			"observed=true replicas=3 ready=3 available=3 current=1 updated=2 done=false")

		mustChange(t, s, set, func() { *set.Spec.UpdateStrategy.RollingUpdate.Partition = 0 })
		settle()
		diff(t, "last status", statefulSetStatus(t, s),
			"observed=true replicas=3 ready=3 available=3 current=3 updated=3 done=true")
	})
}

func TestStory_adoptsOrphansAndUpdatesThemOnDelete(t *testing.T) {
	withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
		create(t, s, statefulSet(3))
		settle()
		mustDelete(t, s, statefulSet(3), metav1.DeletePropagationOrphan)

		set := statefulSet(2)
		set.Spec.Template.Spec.Containers[0].Image = "v2"
		set.Spec.UpdateStrategy.Type = appsv1.OnDeleteStatefulSetStrategyType
		create(t, s, set)
		settle()
		diff(t, "adopted pods", podImages(t, s), "db-0:v1 db-1:v1")

		mustDelete(t, s, pod("default", "db-0"), metav1.DeletePropagationBackground)
		diff(t, "pods", podImages(t, s), "db-0:v2 db-1:v1")
	})
}

func TestStory_deletesClaimsByTheRetentionPolicy(t *testing.T) {
	withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
		set := statefulSet(2)
		set.Spec.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
			WhenDeleted: "Delete",
			WhenScaled:  "Delete",
		}
		create(t, s, set)
		settle()

		mustChange(t, s, set, func() { set.Spec.Replicas = new(int32(1)) })
		settle()
		diff(t, "claims after scaling", claimStates(t, s), "data-db-0:db:Bound:1Gi")

		mustDelete(t, s, set, metav1.DeletePropagationBackground)
		diff(t, "claims after the deletion", claimStates(t, s), "")
	})
}

func batchJob(spec batchv1.JobSpec) *batchv1.Job {
	spec.Template.Spec = corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever,
		Containers:    []corev1.Container{{Name: "work", Image: "v1"}},
	}
	return &batchv1.Job{Namespace: "default", Name: "work", Spec: spec}
}

func batchJobStatus(t *testing.T, s *harktest.Server) string {
	return describeAll(t, s, func(job *batchv1.Job) string {
		st := job.Status
		line := fmt.Sprintf("active=%d ready=%d succeeded=%d[%s] failed=%d",
			st.Active, *st.Ready, st.Succeeded, st.CompletedIndexes, st.Failed)
		for _, c := range st.Conditions {
			line += fmt.Sprintf(" %s=%s", c.Type, c.Status)
		}
		if st.CompletionTime != nil {
			line += " after " + st.CompletionTime.Sub(st.StartTime.Time).String()
		}
		return line
	})
}

func TestStory_runsSuspendsAndCompletesAnIndexedJob(t *testing.T) {
	withStory(t, harktest.StoryOptions{}, func(t *testing.T, s *harktest.Server) {
		job := batchJob(batchv1.JobSpec{
			Parallelism:    new(int32(2)),
			Completions:    new(int32(3)),
			CompletionMode: new(batchv1.IndexedCompletion),
		})
		create(t, s, job)
		time.Sleep(2 * time.Second)
		diff(t, "running", batchJobStatus(t, s), "active=2 ready=2 succeeded=0[] failed=0")

		// A pod takes 1 s to start and runs for 2 s. So at 4 s the first two have
		// succeeded, and the third has not.
		time.Sleep(2 * time.Second)
		mustChange(t, s, job, func() { job.Spec.Suspend = new(true) })
		settle()
		diff(t, "suspended", batchJobStatus(t, s), "active=0 ready=0 succeeded=2[0,1] failed=0 Suspended=True")

		// The success of index 0 must still count after its pod is deleted.
		mustDelete(t, s, pod("default", livePods(t, s, "default")[0]), metav1.DeletePropagationBackground)
		mustChange(t, s, job, func() { job.Spec.Suspend = new(false) })
		settle()
		diff(t, "complete", batchJobStatus(t, s),
			"active=0 ready=0 succeeded=3[0-2] failed=0 "+
				"Suspended=False SuccessCriteriaMet=True Complete=True after 3s")
		diff(t, "pods", describeAll(t, s, func(p *corev1.Pod) string {
			return fmt.Sprintf("%s:%s:%t", p.Spec.Hostname, p.Status.Phase,
				p.Labels[batchv1.ControllerUidLabel] == string(job.UID))
		}), "work-1:Succeeded:true work-2:Succeeded:true")
	})
}

func TestStory_failsAJobAtItsBackoffLimit(t *testing.T) {
	withStory(t, harktest.StoryOptions{JobDuration: time.Hour}, func(t *testing.T, s *harktest.Server) {
		create(t, s, batchJob(batchv1.JobSpec{BackoffLimit: new(int32)}))
		settle()

		p := pod("default", livePods(t, s, "default")[0])
		if err := s.ChangeStatus(ctx, p, func() { p.Status.Phase = corev1.PodFailed }); err != nil {
			t.Fatal(err)
		}
		diff(t, "status", batchJobStatus(t, s),
			"active=0 ready=0 succeeded=0[] failed=1 FailureTarget=True Failed=True")
	})
}
