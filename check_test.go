package hark_test

import (
	"context"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

// atLeastThree is the controller of the README.
func TestAtLeastThree_survivesFaults(t *testing.T) {
	labels := map[string]string{"app": "web"}
	web := &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web"},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx"}}},
			},
		},
	}
	harktest.Check(t, harktest.Scenario{
		Controller: func(ctx context.Context, config *rest.Config) error {
			client, err := kube.New(config, kube.Options{})
			if err != nil {
				return err
			}
			return atLeastThree(ctx, client, "default")
		},
		Steps: []harktest.Step{
			harktest.CreateStep(web),
			harktest.ChangeStep("scale to 5", web, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(5)) }),
			harktest.ChangeStep("scale to 2", web, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(2)) }),
			harktest.DeleteStep(web),
		},
	})
}
