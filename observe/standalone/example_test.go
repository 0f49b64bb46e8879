package standalone_test

import (
	"context"
	"fmt"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/observe/metrics"
	"github.com/gocampus/hark/observe/standalone"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// An informer and a pool get a dashboard and metrics.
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
	web := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web"},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx"}}},
	}
	if err := server.Create(ctx, web); err != nil {
		panic(err)
	}

	board, registry := dash.New(dash.Options{}), prometheus.NewRegistry()
	collector, err := metrics.New(registry, metrics.Options{})
	if err != nil {
		panic(err)
	}
	observers := []observe.Observer{board, collector}
	mux := http.NewServeMux() // for your http.Server
	mux.Handle("/", board)
	mux.Handle("/metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))

	work := func(_ context.Context, key watch.Key) (workqueue.Result, error) {
		fmt.Println("processing", key)
		stop() // one key is enough for the example
		return workqueue.Result{}, nil
	}
	if err := run(ctx, client, work, observers); err != nil {
		panic(err)
	}
	// Output:
	// processing default/web
}

func run(ctx context.Context, client *kube.Client, work func(context.Context, watch.Key) (workqueue.Result, error), observers []observe.Observer) error {
	f := informer.NewFactory(client, informer.Options{Namespaces: informer.NamedNamespaces("default")})
	pods, err := informer.For[corev1.Pod](ctx, f)
	if err != nil {
		return err
	}
	queue := workqueue.New(workqueue.Options[watch.Key]{})
	if _, err := pods.AddHandler(informer.Handler[corev1.Pod]{OnKey: queue.Add}); err != nil {
		return err
	}
	go f.Run(ctx)
	shown := standalone.Options{Name: "pods", Informers: []standalone.Informer{pods}, Observers: observers}
	return standalone.NewPool(queue, work, workqueue.PoolOptions[watch.Key]{Workers: 2}, shown).Run(ctx)
}
