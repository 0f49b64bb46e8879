package hark_test

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
)

type Endpoint struct {
	kube.View[corev1.Pod]
	Metadata struct {
		Name string `json:"name"`
	} `json:"metadata"`
	Status struct {
		PodIP string `json:"podIP"`
	} `json:"status"`
}

// A Service is reconciled again when one of its pods comes, goes or gets an address. Other changes of the pods wake nobody.
func ExampleReads_view() {
	_ = hark.Options[corev1.Service]{
		Watches: []hark.Watch{hark.Reads[Endpoint]()},
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, service *corev1.Service) (hark.Result, error) {
			if service == nil {
				return hark.Result{}, nil
			}
			pods, err := hark.ListReadOnly[Endpoint](ctx, c, hark.InNamespace(k.Namespace), hark.MatchingLabels(service.Spec.Selector))
			for _, pod := range pods {
				fmt.Println(k, pod.Metadata.Name, pod.Status.PodIP)
			}
			return hark.Result{}, err
		},
	}
}
