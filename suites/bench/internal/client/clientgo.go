package client

import (
	"context"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/metadata/metadatainformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	clientqueue "k8s.io/client-go/util/workqueue"
	runtimecache "sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/clientgo/harkinformers"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/input"
)

// startClientGoPipeline starts a side whose library is client-go: an informer,
// a queue and a worker, as client-go's documentation shows them. The package
// comment explains the variants, such as "+keep". With "+hark" the informer is
// Hark's, behind the same interfaces. The goroutines run until the process
// ends.
func startClientGoPipeline(s *session, config *rest.Config) error {
	informer, err := s.job.clientGoInformer(config)
	if err != nil {
		return err
	}
	if err := s.job.configureInformer(informer); err != nil {
		return err
	}

	limiter := clientqueue.DefaultTypedControllerRateLimiter[string]()
	q := clientqueue.NewTypedRateLimitingQueue(limiter)
	enqueue := func(obj any) {
		if k, err := cache.DeletionHandlingMetaNamespaceKeyFunc(obj); err == nil {
			q.Add(k)
		}
	}
	if _, err := informer.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    enqueue,
		UpdateFunc: func(_, obj any) { enqueue(obj) },
		DeleteFunc: enqueue,
	}); err != nil {
		return err
	}

	if s.job.has("+keep") {
		if _, err := informer.AddEventHandler(newKeeper()); err != nil {
			return err
		}
	}

	pods := corelisters.NewPodLister(informer.GetIndexer())
	listAll := func() error { return expectSome(pods.List(labels.Everything())) }
	s.reads = []read{{name: ListCPU, do: listAll}}
	s.reads = append(s.reads, s.job.indexerReads(informer)...)
	if s.job.has("+collect") {
		s.collect = listAll
	}
	if s.job.has("+index") {
		s.heldHeap = func() float64 { return heapWithHeldPods(informer) }
	}
	if s.job.Set.Kind == input.ConfigMaps {
		lister := corelisters.NewConfigMapLister(informer.GetIndexer())
		list := func() ([]*corev1.ConfigMap, error) { return lister.List(labels.Everything()) }
		s.reads = []read{{name: ListCPU, do: func() error { return expectSome(list()) }}}
	}

	reconcile := s.job.clientGoReconcile(informer, pods)
	s.getLast = func() error { return reconcile(s.job.Last.String()) }
	s.synced = informer.HasSyncedChecker().Done()
	go func() {
		<-s.synced
		s.runWorker(q, s.job.Last.String(), reconcile)
	}()
	go informer.RunWithContext(context.Background())
	return nil
}

// indexerReads returns the read for IndexerCPU, if the job has one.
func (j *Job) indexerReads(informer cache.SharedIndexInformer) []read {
	if j.FewPods == nil || !j.has("+hark") {
		return nil
	}

	selector := labels.SelectorFromSet(j.FewPods)
	return []read{{name: IndexerCPU, do: func() error {
		return expectSome(clientgo.List[corev1.Pod](informer.GetIndexer(), metav1.NamespaceAll, selector))
	}}}
}

// configureInformer sets the transform and the index that the side's variants
// ask for.
func (j *Job) configureInformer(informer cache.SharedIndexInformer) error {
	if j.has("+strip") {
		strip := runtimecache.TransformStripManagedFields()
		if j.has("+handwritten") {
			strip = stripManagedFields
		}
		if err := informer.SetTransform(strip); err != nil {
			return err
		}
	}
	if j.has("+slim") {
		if err := informer.SetTransform(slimPod); err != nil {
			return err
		}
	}

	if !j.has("+index") {
		return nil
	}
	byNode := func(object any) ([]string, error) {
		return []string{object.(*corev1.Pod).Spec.NodeName}, nil
	}
	return informer.AddIndexers(cache.Indexers{nodeIndex: byNode})
}

// stripManagedFields is the transform that most programs on client-go have. Unlike with
// that of controller-runtime, Hark has to check what it does.
func stripManagedFields(object any) (any, error) {
	if accessor, ok := object.(metav1.Object); ok {
		accessor.SetManagedFields(nil)
	}
	return object, nil
}

// clientGoReconcile returns the worker's function. It reads typed pods through
// their lister, and all other objects from the indexer.
func (j *Job) clientGoReconcile(
	informer cache.SharedIndexInformer, pods corelisters.PodLister,
) func(key string) error {
	return func(key string) error {
		if j.Set.Kind != input.Pods || j.has("+dynamic") || j.has("+metadata") {
			_, _, err := informer.GetIndexer().GetByKey(key)
			return err
		}

		name := must.Get(cache.ParseObjectName(key))
		pod, err := pods.Pods(name.Namespace).Get(name.Name)
		if err != nil {
			return err
		}
		if !j.has("+siblings") {
			return nil
		}
		return expectSome(informer.GetIndexer().ByIndex(nodeIndex, pod.Spec.NodeName))
	}
}

// clientGoInformer returns an informer for the job's kind. It is a typed
// informer that uses protobuf, unless the kind is a custom resource or the side
// has the variant "+dynamic" or "+metadata".
func (j *Job) clientGoInformer(config *rest.Config) (cache.SharedIndexInformer, error) {
	kind := j.Set.Kind
	if j.has("+metadata") {
		return j.metadataInformer(config)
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

	// A side with "+collect" uses Job.Resync to time its lists, and has no
	// resyncs.
	resync := j.Resync
	if j.has("+collect") {
		resync = 0
	}
	shared := informers.NewSharedInformerFactory(client, resync)
	if j.has("+hark") {
		shared = harkinformers.Wrap(shared)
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

	shared := dynamicinformer.NewDynamicSharedInformerFactory(client, j.Resync)
	if j.has("+hark") {
		shared = harkinformers.WrapDynamic(shared)
	}
	return shared.ForResource(j.Set.Kind.GVR).Informer(), nil
}

// metadataInformer returns an informer that keeps only the metadata of objects.
func (j *Job) metadataInformer(config *rest.Config) (cache.SharedIndexInformer, error) {
	client, err := metadata.NewForConfig(config)
	if err != nil {
		return nil, err
	}

	shared := metadatainformer.NewSharedInformerFactory(client, j.Resync)
	if j.has("+hark") {
		shared = harkinformers.WrapMetadata(shared)
	}
	return shared.ForResource(j.Set.Kind.GVR).Informer(), nil
}
