package kube_test

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
)

// A client resolves a name as kubectl does. The package informer lists and watches with it.
func Example() {
	server, err := harktest.New(harktest.Options{}) // for a real cluster, see kube.LoadConfig
	if err != nil {
		panic(err)
	}
	defer server.Close()
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()

	kind, err := client.Resolve(ctx, "cm")
	if err != nil {
		panic(err)
	}
	fmt.Println(kind, kind.GVK.Kind, kind.Namespaced)
	// Output:
	// configmaps ConfigMap true
}

func ExampleView() {
	type Endpoint struct {
		kube.View[corev1.Pod]
		Status struct {
			PodIP string `json:"podIP"`
		} `json:"status"`
	}
	_ = informer.Handler[Endpoint]{OnAdd: func(pod *Endpoint) { fmt.Println(pod.Status.PodIP) }}
}
