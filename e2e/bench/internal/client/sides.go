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

	"github.com/gocampus/hark"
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

// startClientGoPipeline starts an informer, a queue and a worker as client-go's
// documentation shows.
func startClientGoPipeline(s *session, config *rest.Config) error {
	objects, err := s.job.clientGoInformer(config)
	if err != nil {
		return err
	}
	if err := s.job.configureInformer(objects); err != nil {
		return err
	}

	limiter := clientqueue.DefaultTypedControllerRateLimiter[string]()
	q := clientqueue.NewTypedRateLimitingQueue(limiter)
	enqueue := func(obj any) {
		if k, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj); err == nil {
			q.Add(k)
		}
	}
	if _, err := objects.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    enqueue,
		UpdateFunc: func(_, obj any) { enqueue(obj) },
		DeleteFunc: enqueue,
	}); err != nil {
		return err
	}

	pods := corelisters.NewPodLister(objects.GetIndexer())
	listAll := func() error { return expectSome(pods.List(labels.Everything())) }
	s.reads = []read{{name: ListCPU, do: listAll}}
	if s.job.has("+index") {
		s.heldHeap = func() float64 { return heapWithHeldPods(objects) }
	}

	reconcile := s.job.clientGoReconcile(objects, pods)
	go func() {
		cache.WaitForCacheSync(context.Background().Done(), objects.HasSynced)
		work(s, q, s.job.Last.String(), reconcile)
	}()
	go objects.RunWithContext(context.Background())
	return nil
}

// configureInformer sets the transform and the index that the side asks for.
func (j *Job) configureInformer(objects cache.SharedIndexInformer) error {
	if j.has("+strip") {
		if err := objects.SetTransform(runtimecache.TransformStripManagedFields()); err != nil {
			return err
		}
	}
	if j.has("+slim") {
		if err := objects.SetTransform(slimPod); err != nil {
			return err
		}
	}

	if !j.has("+index") {
		return nil
	}
	byNode := func(object any) ([]string, error) {
		return []string{object.(*corev1.Pod).Spec.NodeName}, nil
	}
	return objects.AddIndexers(cache.Indexers{nodeIndex: byNode})
}

// clientGoReconcile returns the worker's function. It reads typed pods through
// their lister, and all other objects from the indexer.
func (j *Job) clientGoReconcile(
	objects cache.SharedIndexInformer, pods corelisters.PodLister,
) func(key string) error {
	return func(key string) error {
		if j.Set.Kind != input.Pods || j.has("+dynamic") {
			_, _, err := objects.GetIndexer().GetByKey(key)
			return err
		}

		name := input.Must(cache.ParseObjectName(key))
		pod, err := pods.Pods(name.Namespace).Get(name.Name)
		if err != nil || !j.has("+siblings") {
			return err
		}
		return expectSome(objects.GetIndexer().ByIndex(nodeIndex, pod.Spec.NodeName))
	}
}

// clientGoInformer returns the informer that client-go's factory has for the
// job's kind.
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

// startHarkPipeline starts a side that uses Hark's own API.
func startHarkPipeline(s *session, config *rest.Config) error {
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return err
	}

	switch {
	case s.job.has("+siblings") && s.job.has("+view"):
		nodeOf := func(pod *podView) string { return pod.Spec.NodeName }
		startController(s, client, hark.ListReadOnly, nodeOf)
	case s.job.has("+siblings"), s.job.has("+controller"):
		nodeOf := func(pod *corev1.Pod) string { return pod.Spec.NodeName }
		startController(s, client, hark.List, nodeOf)
	case s.job.has("+view"):
		startViewPipeline(s, client)
	default:
		startWholePipeline(s, client)
	}
	return nil
}

// startWholePipeline starts an informer of any kind, a queue, and a worker that
// decodes each object.
func startWholePipeline(s *session, client *kube.Client) {
	ctx := context.Background()
	shared := informer.NewFactory(client, informer.Options{Logger: slog.New(slog.DiscardHandler)})

	// The kind is known only at run time, so the informer is an untyped one.
	kind := input.Must(client.KindFor(ctx, s.job.Set.Kind.GVK))
	objects := opaque.Unwrap(shared).Acquire(kind, listwatch.Options{}, factory.Rule{})
	q := workqueue.New(workqueue.Options[watch.Key]{})
	enqueue := func(e untyped.Event) { q.Add(e.Key) }
	input.Must(objects.Informer.Handle(enqueue, untyped.HandlerOptions{}))

	if s.job.ReadFor > 0 {
		pods := input.Must(informer.For[corev1.Pod](ctx, shared))
		listAll := func() error { return expectSome(pods.List(ctx, "", nil)) }
		s.reads = []read{{name: ListCPU, do: listAll}}
	}

	go work(s, q, s.job.Last, func(k watch.Key) error {
		object, _ := objects.Informer.Store().Get(k)
		return codec.Decode(kind.GVK, object, input.New(kind))
	})
	objects.Start()
	go func() { panic(shared.Run(ctx)) }() // it ends with the process
}

// errEmptyList keeps a list that matches nothing from passing as a fast one.
var errEmptyList = errors.New("client: a list found nothing")

// expectSome returns the error of a list, or errEmptyList if it found nothing.
func expectSome[T any](found []T, err error) error {
	if err == nil && len(found) == 0 {
		return errEmptyList
	}
	return err
}

// queue is what a worker needs of client-go's or Hark's work queue.
type queue[K comparable] interface {
	Get() (K, bool)
	Done(K)
}

// work is the worker of a side. It calls read for each key of q, and records
// the call. last is the key of Job.Last.
func work[K comparable](s *session, q queue[K], last K, read func(K) error) {
	for {
		k, shutdown := q.Get()
		if shutdown {
			return
		}

		if err := read(k); err != nil {
			panic("client: " + err.Error())
		}
		s.recordWorkerCall(k == last)
		q.Done(k)
	}
}
