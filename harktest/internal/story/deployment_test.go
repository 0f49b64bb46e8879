package story

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/mvcc"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// newHookedStory returns a Story that is not running. Its server calls
// beforeStore in each write.
func newHookedStory(t *testing.T, beforeStore func(next, old runtime.Object)) *Story {
	t.Helper()
	store := mvcc.New[*object.Version](mvcc.Options{Start: 1, History: 100})
	api := service.New(kind.NewRegistry(), store, service.Options{BeforeStore: beforeStore})
	if err := api.CreateNamespaces("default"); err != nil {
		t.Fatal(err)
	}
	return New(api, Options{})
}

// webPods returns the selector and the pod template of a workload.
func webPods() (*metav1.LabelSelector, corev1.PodTemplateSpec) {
	var template corev1.PodTemplateSpec
	template.Labels = map[string]string{"app": "web"}
	template.Spec.Containers = []corev1.Container{{Name: "main", Image: "v1"}}
	return &metav1.LabelSelector{MatchLabels: template.Labels}, template
}

func TestReconcileDeployment_doesNotObserveAConcurrentChange(t *testing.T) {
	for name, duringWrite := range map[string]func(next *appsv1.ReplicaSet) (interrupt bool){
		"while it scales": func(next *appsv1.ReplicaSet) bool { return *next.Spec.Replicas == 2 },
		"while it fails to create a set": func(next *appsv1.ReplicaSet) bool {
			next.Name = "in/valid"
			return true
		},
	} {
		t.Run(name, func(t *testing.T) {
			d := &appsv1.Deployment{Namespace: "default", Name: "web"}
			d.Spec.Selector, d.Spec.Template = webPods()
			ref := refTo(deploymentResource, d)

			// The hook changes the image in the middle of a reconcile, which has read
			// the deployment but not yet written its status.
			var s *Story
			interrupted := false
			hook := func(next, _ runtime.Object) {
				if set, ok := next.(*appsv1.ReplicaSet); ok && duringWrite(set) {
					interrupted = s.update(ref, "", func(d *appsv1.Deployment) {
						d.Spec.Template.Spec.Containers[0].Image = "v2"
					})
				}
			}
			s = newHookedStory(t, hook)
			if err := s.cluster.Create(ref, d); err != nil {
				t.Fatal(err)
			}

			s.reconcileDeployment(ref)
			if !interrupted {
				s.cluster.Poll(func(change Change) { s.handleChange(t.Context(), change) })
				s.update(ref, "", func(d *appsv1.Deployment) { *d.Spec.Replicas = 2 })
				s.reconcileDeployment(ref)
			}
			if !interrupted {
				t.Fatal("the image was not changed")
			}

			d = s.getObject[appsv1.Deployment](ref)
			if d.Status.ObservedGeneration >= d.Generation {
				t.Errorf("observedGeneration is %d; want less than %d, which has the new image",
					d.Status.ObservedGeneration, d.Generation)
			}
		})
	}
}
