package watch_test

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// A plain watch reports the changes after a version. Unlike an informer, it does not reconnect.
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

	kind, err := kube.KindOf[corev1.ConfigMap](ctx, client)
	if err != nil {
		panic(err)
	}
	stream, err := client.Source(kind, kube.SourceOptions{}).Watch(ctx, watch.WatchOptions{ResourceVersion: settings.ResourceVersion})
	if err != nil {
		panic(err)
	}
	defer stream.Close()
	if err := server.Delete(ctx, settings); err != nil {
		panic(err)
	}
	event, err := stream.Next()
	if err != nil {
		panic(err)
	}
	fmt.Println(event.Type, event.Object.Key())
	// Output:
	// DELETED default/settings
}
