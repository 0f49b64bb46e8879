package client

import (
	"context"
	"errors"
	"log/slog"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	clientqueue "k8s.io/client-go/util/workqueue"
	runtimecache "sigs.k8s.io/controller-runtime/pkg/cache"

	controller "github.com/gocampus/hark"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/informer"
	untyped "github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// startClientGoPipeline starts an informer, a queue and a worker as client-go's documentation shows.
func startClientGoPipeline(f *callRecorder, config *rest.Config) error {
	objects, err := clientGoInformer(config, f.job.Sets[0].Kind)
	if err == nil && f.job.has("+strip") {
		err = objects.SetTransform(runtimecache.TransformStripManagedFields())
	}
	if err == nil && f.job.has("+slim") {
		err = objects.SetTransform(slimPod)
	}
	if err == nil && f.job.has("+tuned") {
		byApp := func(object any) ([]string, error) { return []string{namespacedApp(object.(*corev1.Pod))}, nil }
		err = errors.Join(objects.SetTransform(slimPod), objects.AddIndexers(cache.Indexers{appIndex: byApp}))
	}
	if err != nil {
		return err
	}
	q := clientqueue.NewTypedRateLimitingQueue(clientqueue.DefaultTypedControllerRateLimiter[string]())
	enqueue := func(obj any) {
		if k, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj); err == nil {
			q.Add(k)
		}
	}
	if _, err := objects.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: enqueue, UpdateFunc: func(_, obj any) { enqueue(obj) }, DeleteFunc: enqueue,
	}); err != nil {
		return err
	}
	pods := corelisters.NewPodLister(objects.GetIndexer())
	f.reads = map[string]func() error{ListCPU: func() error { return expectSome(pods.List(labels.Everything())) }}
	read := func(k string) error {
		object, _, err := objects.GetIndexer().GetByKey(k)
		if err != nil || !f.job.Siblings {
			return err
		}
		return expectSome(objects.GetIndexer().ByIndex(appIndex, namespacedApp(object.(*corev1.Pod))))
	}
	go func() {
		if f.job.Siblings { // the list must be complete
			cache.WaitForCacheSync(context.Background().Done(), objects.HasSynced)
		}
		work(f, q, f.job.Last.String(), read)
	}()
	go objects.RunWithContext(context.Background())
	return nil
}

func namespacedApp(pod *corev1.Pod) string { return pod.Namespace + "/" + pod.Labels["app"] }

// clientGoInformer returns client-go's informer for a kind.
func clientGoInformer(config *rest.Config, kind kube.Kind) (cache.SharedIndexInformer, error) {
	if !kind.Protobuf {
		client, err := dynamic.NewForConfig(config)
		if err != nil {
			return nil, err
		}
		return dynamicinformer.NewDynamicSharedInformerFactory(client, 0).ForResource(kind.GVR).Informer(), nil
	}
	config = rest.CopyConfig(config)
	config.ContentType = runtime.ContentTypeProtobuf
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	generic, err := informers.NewSharedInformerFactory(client, 0).ForResource(kind.GVR)
	if err != nil {
		return nil, err
	}
	return generic.Informer(), nil
}

// startHarkPipeline starts the same pipeline with Hark.
func startHarkPipeline(f *callRecorder, config *rest.Config) error {
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return err
	}
	switch {
	case f.job.Siblings && f.job.has("+view"):
		startSiblingsController(f, client, controller.ListReadOnly, func(pod *podView) string { return pod.Metadata.Labels.App })
	case f.job.Siblings:
		startSiblingsController(f, client, controller.List, func(pod *corev1.Pod) string { return pod.Labels["app"] })
	case f.job.has("+view"):
		startViewPipeline(f, client)
	default:
		startWholePipeline(f, client)
	}
	return nil
}

// startWholePipeline starts an informer of any kind, a queue, and a worker that decodes each object.
func startWholePipeline(f *callRecorder, client *kube.Client) {
	ctx, shared := context.Background(), informer.NewFactory(client, informer.Options{Logger: slog.New(slog.DiscardHandler)})
	kind := input.Must(client.KindFor(ctx, f.job.Sets[0].Kind.GVK))
	objects, q := factory.Of(shared).Acquire(kind, kube.SourceOptions{}, factory.Rule{}), workqueue.New(workqueue.Options[watch.Key]{})
	input.Must(objects.Handle(func(e untyped.Event) { q.Add(e.Key) }, untyped.HandlerOptions{}))
	if f.job.ReadFor > 0 {
		pods := input.Must(informer.For[corev1.Pod](ctx, shared))
		f.reads = map[string]func() error{
			ListCPU:  func() error { return expectSome(pods.List(ctx, "", nil)) },
			LabelCPU: func() error { return expectSome(pods.List(ctx, "", input.FewPods.AsSelector())) },
		}
	}
	go work(f, q, f.job.Last, func(k watch.Key) error {
		object, _ := objects.Store().Get(k)
		return kind.Decode(object, input.New(kind))
	})
	objects.Start()
	go func() { panic(shared.Run(ctx)) }() // it ends with the process
}

func expectSome[T any](found []T, err error) error {
	if err == nil && len(found) == 0 {
		return errors.New("client: a list found nothing")
	}
	return err
}

// queue is the interface of both work queues.
type queue[K comparable] interface {
	Get() (K, bool)
	Done(K)
}

func work[K comparable](f *callRecorder, q queue[K], last K, read func(K) error) {
	for {
		k, shutdown := q.Get()
		if shutdown {
			return
		}
		if err := read(k); err != nil {
			panic("client: " + err.Error())
		}
		f.recordWorkerCall(k == last)
		q.Done(k)
	}
}
