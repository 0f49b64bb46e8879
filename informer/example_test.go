package informer_test

import (
	"context"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
)

// A handler gets the existing objects, and then each change. Package factory has typed informers.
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
	configMaps := informer.New(client.Source(kind, kube.SourceOptions{}), informer.Options{})
	events := make(chan string)
	_, err = configMaps.Handle(func(e informer.Event) { events <- fmt.Sprint(e.Type, " ", e.Key) }, informer.HandlerOptions{})
	if err != nil {
		panic(err)
	}
	go configMaps.Run(ctx)
	fmt.Println(<-events)
	fmt.Println("in the store:", configMaps.Store().Len())
	if err := server.Delete(ctx, settings); err != nil {
		panic(err)
	}
	fmt.Println(<-events)
	// Output:
	// ADDED default/settings
	// in the store: 1
	// DELETED default/settings
}
