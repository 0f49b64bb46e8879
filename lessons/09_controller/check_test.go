package main

import (
	"context"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
)

func TestController_survivesFaults(t *testing.T) {
	web := deployment("web", "3")
	for name, control := range engines {
		t.Run(name, func(t *testing.T) {
			harktest.Check(t, harktest.Scenario{
				Controller: func(ctx context.Context, cfg *rest.Config) error {
					return control(ctx, cfg, "default", func(string) {})
				},
				Steps: []harktest.Step{
					harktest.CreateStep(web),
					harktest.ChangeStep("ask for 4", web, func(d *appsv1.Deployment) { d.Labels[minReplicasLabel] = "4" }),
					harktest.ChangeStep("scale to 5", web, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(5)) }),
					harktest.DeleteStep(web),
				},
			})
		})
	}
}
