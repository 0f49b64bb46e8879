package main

import (
	"context"
	"errors"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
)

func TestFleet_survivesFaults(t *testing.T) {
	fleet, limit := web(fleetKind, 3), web(limitKind, 2)
	harktest.Check(t, harktest.Scenario{
		Setup: func(s *harktest.Server) error {
			return errors.Join(
				s.Register(harktest.Kind{GroupVersionKind: fleetKind}),
				s.Register(harktest.Kind{GroupVersionKind: limitKind}),
			)
		},
		Controller: func(ctx context.Context, config *rest.Config) error {
			client, err := kube.New(config, kube.Options{})
			if err != nil {
				return err
			}
			return run(ctx, client, prometheus.NewRegistry())
		},
		Steps: []harktest.Step{
			harktest.CreateStep(fleet),
			harktest.CreateStep(limit),
			harktest.DeleteStep(limit),
			harktest.DeleteStep(fleet),
		},
	})
}

// web returns the Fleet or the Limit "web".
func web(kind schema.GroupVersionKind, replicas int64) *unstructured.Unstructured {
	object := &unstructured.Unstructured{Object: map[string]any{"spec": map[string]any{"replicas": replicas}}}
	object.SetGroupVersionKind(kind)
	object.SetNamespace("default")
	object.SetName("web")
	return object
}
