package kube_test

import (
	"context"
	"fmt"

	"github.com/gocampus/hark/harktest"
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
