package kube_test

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// A client resolves a name as kubectl does, and lists objects. As decodes one of them.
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
	settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "settings"}}
	if err := server.Create(ctx, settings); err != nil {
		panic(err)
	}

	kind, err := client.Resolve(ctx, "cm")
	if err != nil {
		panic(err)
	}
	list, err := client.Source(kind, kube.SourceOptions{Namespace: "default"}).List(ctx, watch.ListOptions{})
	if err != nil {
		panic(err)
	}
	defer list.Close()
	first, err := list.Next()
	if err != nil {
		panic(err)
	}
	configMap, err := kube.As[corev1.ConfigMap](first)
	if err != nil {
		panic(err)
	}
	fmt.Println(kind.GVK.Kind, configMap.Name)
	// Output:
	// ConfigMap settings
}
