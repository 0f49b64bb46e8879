package informer_test

import (
	"context"
	"fmt"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// An informer adds keys to a work queue. Workers read the newest object of each key from the store.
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
	settings := &corev1.ConfigMap{Namespace: "default", Name: "settings"}
	if err := server.Create(ctx, settings); err != nil {
		panic(err)
	}

	f := informer.NewFactory(client, informer.Options{Namespaces: informer.NamedNamespaces("default"), Resync: 30 * time.Second})
	configMaps, err := informer.For[corev1.ConfigMap](ctx, f)
	if err != nil {
		panic(err)
	}
	queue := workqueue.New(workqueue.Options[watch.Key]{})
	if _, err := configMaps.AddHandler(informer.Handler[corev1.ConfigMap]{OnKey: queue.Add}); err != nil {
		panic(err)
	}
	go f.Run(ctx)
	if err := f.WaitSync(ctx); err != nil {
		panic(err)
	}
	workers := workqueue.NewPool(queue, func(_ context.Context, key watch.Key) (workqueue.Result, error) {
		configMap, err := configMaps.Get(ctx, key)
		switch {
		case apierrors.IsNotFound(err):
			fmt.Println("deleted", key.Name)
		case err != nil:
			return workqueue.Result{}, err // the key is retried with backoff
		default:
			fmt.Println("processing", configMap.Name)
		}
		stop() // one key is enough for the example
		return workqueue.Result{}, nil
	}, workqueue.PoolOptions[watch.Key]{Workers: 2})
	if err := workers.Run(ctx); err != nil {
		panic(err)
	}
	// Output:
	// processing settings
}
