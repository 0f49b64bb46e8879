package client

import (
	"context"
	"errors"
	"log/slog"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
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
	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/factory"
	untyped "github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// startClientGoPipeline starts an informer, a queue and a worker as client-go's documentation shows.
func startClientGoPipeline(f *callRecorder, config *rest.Config) error {
	objects, err := f.job.clientGoInformer(config)
	if err == nil && f.job.has("+strip") {
		err = objects.SetTransform(runtimecache.TransformStripManagedFields())
	}
	if err == nil && f.job.has("+slim") {
		err = objects.SetTransform(slimPod)
	}
	if err == nil && f.job.has("+index") {
		byNode := func(object any) ([]string, error) { return []string{object.(*corev1.Pod).Spec.NodeName}, nil }
		err = objects.AddIndexers(cache.Indexers{nodeIndex: byNode})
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
	f.reads = []read{{ListCPU, func() error { return expectSome(pods.List(labels.Everything())) }}}
	if f.job.has("+index") {
		f.heldHeap = func() float64 { return heapWithHeldPods(objects) }
	}

	reconcile := func(k string) error {
		if f.job.Set.Kind != input.Pods || f.job.has("+dynamic") {
			_, _, err := objects.GetIndexer().GetByKey(k)
			return err
		}
		name := input.Must(cache.ParseObjectName(k))
		pod, err := pods.Pods(name.Namespace).Get(name.Name)
		if err != nil || !f.job.has("+siblings") {
			return err
		}
		return expectSome(objects.GetIndexer().ByIndex(nodeIndex, pod.Spec.NodeName))
	}
	go func() {
		cache.WaitForCacheSync(context.Background().Done(), objects.HasSynced)
		work(f, q, f.job.Last.String(), reconcile)
	}()
	go objects.RunWithContext(context.Background())
	return nil
}

// clientGoInformer returns the informer that client-go's factory has for the job's kind.
func (j *Job) clientGoInformer(config *rest.Config) (cache.SharedIndexInformer, error) {
	kind := j.Set.Kind
	if j.has("+hark") {
		config = clientgo.WrapConfig(config)
	}
	if !kind.Protobuf || j.has("+dynamic") {
		return j.dynamicInformer(config)
	}

	config = rest.CopyConfig(config)
	config.ContentType = runtime.ContentTypeProtobuf
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return nil, err
	}

	shared := informers.NewSharedInformerFactory(client, j.Resync)
	if j.has("+hark") {
		if err := clientgo.Use(shared, client.CoreV1().Pods(""), nil); err != nil {
			return nil, err
		}
	}
	generic, err := shared.ForResource(kind.GVR)
	if err != nil {
		return nil, err
	}
	return generic.Informer(), nil
}

// dynamicInformer returns an informer of unstructured objects.
func (j *Job) dynamicInformer(config *rest.Config) (cache.SharedIndexInformer, error) {
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}

	if !j.has("+hark") {
		shared := dynamicinformer.NewDynamicSharedInformerFactory(client, j.Resync)
		return shared.ForResource(j.Set.Kind.GVR).Informer(), nil
	}

	lw := clientgo.ListWatch(client.Resource(j.Set.Kind.GVR), nil)
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	return clientgo.NewSharedIndexInformer(lw, &unstructured.Unstructured{}, j.Resync, indexers), nil
}

// startHarkPipeline starts the same pipeline with Hark.
func startHarkPipeline(f *callRecorder, config *rest.Config) error {
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return err
	}
	switch {
	case f.job.has("+siblings") && f.job.has("+view"):
		startController(f, client, controller.ListReadOnly, func(pod *podView) string { return pod.Spec.NodeName })
	case f.job.has("+siblings"), f.job.has("+controller"):
		startController(f, client, controller.List, func(pod *corev1.Pod) string { return pod.Spec.NodeName })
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
	kind := input.Must(client.KindFor(ctx, f.job.Set.Kind.GVK))
	objects, q := opaque.Unwrap(shared).Acquire(kind, listwatch.Options{}, factory.Rule{}), workqueue.New(workqueue.Options[watch.Key]{})
	input.Must(objects.Informer.Handle(func(e untyped.Event) { q.Add(e.Key) }, untyped.HandlerOptions{}))
	if f.job.ReadFor > 0 {
		pods := input.Must(informer.For[corev1.Pod](ctx, shared))
		f.reads = []read{{ListCPU, func() error { return expectSome(pods.List(ctx, "", nil)) }}}
	}
	go work(f, q, f.job.Last, func(k watch.Key) error {
		object, _ := objects.Informer.Store().Get(k)
		return codec.Decode(kind.GVK, object, input.New(kind))
	})
	objects.Start()
	go func() { panic(shared.Run(ctx)) }() // it ends with the process
}

var errEmptyList = errors.New("client: a list found nothing")

func expectSome[T any](found []T, err error) error {
	if err == nil && len(found) == 0 {
		return errEmptyList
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
