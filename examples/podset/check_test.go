package main

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

func TestRun_survivesFaults(t *testing.T) {
	owner := &corev1.ConfigMap{
		Namespace: "default", Name: "web", Labels: map[string]string{"podset": ""},
		Data: map[string]string{"image": "nginx", "replicas": "3"},
	}
	scaleTo := func(replicas string) harktest.Step {
		return harktest.ChangeStep("scale to "+replicas, owner, func(c *corev1.ConfigMap) { c.Data["replicas"] = replicas })
	}
	harktest.Check(t, harktest.Scenario{
		Controller: func(ctx context.Context, config *rest.Config) error {
			client, err := kube.New(config, kube.Options{})
			if err != nil {
				return err
			}
			return run(ctx, client)
		},
		Steps: []harktest.Step{harktest.CreateStep(owner), scaleTo("1"), scaleTo("2"), harktest.DeleteStep(owner)},
	})
}
