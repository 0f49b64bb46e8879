// Command pods shows how to use Hark's informer and work queue by themselves,
// without a hark.Manager. It prints the phase of each pod in the namespace
// default, and prints it again when the pod changes.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

func main() {
	client, err := kube.Connect(kube.Options{})
	if err != nil {
		log.Fatal(err)
	}

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, client); err != nil {
		log.Fatal(err)
	}
}

// run prints the pods and their changes until ctx ends.
func run(ctx context.Context, client *kube.Client) error {
	namespaces := informer.NamedNamespaces("default")
	f := informer.NewFactory(client, informer.Options{Namespaces: namespaces})
	pods, err := informer.For[corev1.Pod](ctx, f)
	if err != nil {
		return err
	}

	// The queue holds only keys, so a worker reads the newest version in the cache.
	// AddHandler's error is not checked, because it fails only once f has stopped.
	queue := workqueue.New(workqueue.Options[watch.Key]{})
	pods.AddHandler(informer.Handler[corev1.Pod]{OnKey: queue.Add})

	// The workers start only when the cache is complete. Run retries failed requests
	// itself, and returns an error only if it is called twice.
	go f.Run(ctx)
	if err := f.WaitSync(ctx); err != nil {
		return err
	}

	work := func(ctx context.Context, key watch.Key) (workqueue.Result, error) {
		switch pod, err := pods.Get(ctx, key); {
		case apierrors.IsNotFound(err):
			fmt.Println(key, "is gone")
		case err != nil:
			return workqueue.Result{}, err // retried after 10, 20, 40 ms …
		default:
			fmt.Println(key, "is", pod.Status.Phase)
		}
		return workqueue.Result{}, nil
	}
	options := workqueue.PoolOptions[watch.Key]{Workers: 2}
	return workqueue.NewPool(queue, work, options).Run(ctx)
}
