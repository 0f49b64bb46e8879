package record_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/record"
)

// A Recorder writes the events of an informer to a file. Open reads them, as does "hark replay".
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

	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	path := filepath.Join(dir, "events.hark")
	recorder, err := record.Create(path, record.Options{})
	if err != nil {
		panic(err)
	}
	go recorder.Run(ctx)
	kind, err := kube.KindOf[corev1.ConfigMap](ctx, client)
	if err != nil {
		panic(err)
	}
	configMaps := informer.New(client.Source(kind, kube.SourceOptions{}), informer.Options{})
	handler, err := recorder.AddInformer(configMaps, kind, kube.SourceOptions{})
	if err != nil {
		panic(err)
	}
	go configMaps.Run(ctx)
	if err := errors.Join(handler.WaitSync(ctx), recorder.Close()); err != nil {
		panic(err)
	}

	file, err := record.Open(path)
	if err != nil {
		panic(err)
	}
	defer file.Close()
	event, err := file.Next()
	if err != nil {
		panic(err)
	}
	fmt.Println(event.Type, event.Key)
	// Output:
	// ADDED default/settings
}
