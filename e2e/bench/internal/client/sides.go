package client

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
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
	"github.com/gocampus/hark/e2e/bench/internal/apiserver"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/informer"
	untyped "github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/observe/dash"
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
	isTuned := f.job.has("+tuned")
	if err == nil && isTuned {
		byApp := func(object any) ([]string, error) { return []string{namespacedApp(object.(*corev1.Pod))}, nil }
		err = errors.Join(objects.SetTransform(slimPod), objects.AddIndexers(cache.Indexers{appIndex: byApp}))
	}
	if err != nil {
		return err
	}
	q := clientqueue.NewTypedRateLimitingQueue(clientqueue.DefaultTypedControllerRateLimiter[string]())
	enqueue := func(obj any) {
		f.recordHandlerCall()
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
	listsSiblings := f.job.has("+siblings")
	read := func(k string) error {
		object, _, err := objects.GetIndexer().GetByKey(k)
		if err != nil || !listsSiblings {
			return err
		}
		pod := object.(*corev1.Pod)
		if isTuned {
			return expectSome(objects.GetIndexer().ByIndex(appIndex, namespacedApp(pod)))
		}
		return expectSome(pods.Pods(pod.Namespace).List(labels.SelectorFromValidatedSet(labels.Set{"app": pod.Labels["app"]})))
	}
	go func() {
		if listsSiblings { // the list must be complete
			cache.WaitForCacheSync(context.Background().Done(), objects.HasSynced)
		}
		work(f, q, f.job.Server.Last.String(), read)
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

func startIdleClientGoInformer(config *rest.Config) error {
	client, err := kubernetes.NewForConfig(config)
	if err != nil {
		return err
	}
	nothing := informers.WithTweakListOptions(func(o *metav1.ListOptions) { o.LabelSelector = apiserver.Idle })
	pods := informers.NewSharedInformerFactoryWithOptions(client, 0, nothing).Core().V1().Pods().Informer()
	go pods.RunWithContext(context.Background())
	if !cache.WaitForCacheSync(context.Background().Done(), pods.HasSynced) {
		return errors.New("client-go: not synced")
	}
	return nil
}

// startHarkPipeline starts the same pipeline with Hark.
func startHarkPipeline(f *callRecorder, config *rest.Config) error {
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return err
	}
	switch {
	case f.job.has("+view+siblings"):
		startSiblingsController(f, client, controller.ListReadOnly, func(pod *podView) string { return pod.Metadata.Labels.App })
	case f.job.has("+siblings"):
		startSiblingsController(f, client, controller.List, func(pod *corev1.Pod) string { return pod.Labels["app"] })
	case f.job.has("+view"):
		startViewPipeline[podView](f, client)
	case f.job.has("+replica"):
		startViewPipeline[replicaView](f, client)
	case f.job.has("+controller"), f.job.has("+dash"):
		startController(f, client)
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
	input.Must(objects.Handle(func(e untyped.Event) {
		f.recordHandlerCall()
		q.Add(e.Key)
	}, untyped.HandlerOptions{}))
	if f.job.ReadFor > 0 {
		pods := input.Must(informer.For[corev1.Pod](ctx, shared))
		f.reads = map[string]func() error{
			ListCPU:  func() error { return expectSome(pods.List(ctx, "", nil)) },
			LabelCPU: func() error { return expectSome(pods.List(ctx, "", input.FewPods.AsSelector())) },
		}
	}
	go work(f, q, f.job.Server.Last, func(k watch.Key) error {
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

// startController starts a whole controller that decodes each pod.
func startController(f *callRecorder, client *kube.Client) {
	quiet := slog.New(slog.DiscardHandler)
	shared := informer.NewFactory(client, informer.Options{Logger: quiet})
	// A second handler on the controller's informer counts the events.
	kind := input.Must(kube.KindOf[corev1.Pod](context.Background(), client))
	pods := factory.Of(shared).Acquire(kind, kube.SourceOptions{}, factory.Rule{})
	input.Must(pods.Handle(func(untyped.Event) { f.recordHandlerCall() }, untyped.HandlerOptions{}))
	listsSiblings := f.job.has("+list")
	o := controller.Options[corev1.Pod]{
		Workers: 1,
		Reconcile: func(ctx context.Context, c *controller.Cache, k watch.Key, pod *corev1.Pod) (controller.Result, error) {
			if listsSiblings {
				ofApp := controller.MatchingLabels(labels.Set{"app": pod.Labels["app"]})
				input.Must(k, expectSome(controller.List[corev1.Pod](ctx, c, controller.InNamespace(k.Namespace), ofApp)))
			}
			f.recordWorkerCall(k == f.job.Server.Last)
			return controller.Result{}, nil
		},
	}
	if f.job.has("+index") {
		o.Indexes = append(o.Indexes, controller.IndexField("node", func(pod *corev1.Pod) []string { return []string{pod.Spec.NodeName} }))
	}
	if f.job.has("+filter") {
		o.Filter = func(old, new *corev1.Pod) bool { return old.ResourceVersion != new.ResourceVersion }
	}
	if f.job.has("+mapping") { // without keys, so that each update has one reconcile
		o.Watches = append(o.Watches, controller.Watches(func(context.Context, *controller.Cache, *corev1.Pod) ([]watch.Key, error) { return nil, nil }))
	}
	managerOptions := controller.ManagerOptions{Logger: quiet, Cache: controller.CacheOptions{Factory: shared}}
	if f.job.has("+dash") {
		managerOptions.Observers = append(managerOptions.Observers, dash.New(dash.Options{}))
	}
	manager := controller.NewManager(client, managerOptions)
	controller.New(manager, o)
	go func() { panic(manager.Run(context.Background())) }() // it returns only if it cannot start
}

func startIdleHarkInformer(config *rest.Config) error {
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return err
	}
	pods := untyped.New(listwatch.New(client, input.Pods, kube.SourceOptions{LabelSelector: apiserver.Idle}), untyped.Options{})
	go func() { _ = pods.Run(context.Background()) }() // it ends with the process
	return pods.WaitSync(context.Background())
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

// startRawWatch reads the frames of the watches and drops them.
func startRawWatch(f *callRecorder, config *rest.Config) error {
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return err
	}
	url := config.Host + apiserver.Path(f.job.Sets[0].Kind) + "?watch=1&allowWatchBookmarks=true"
	go func() {
		first := input.Must(openRawWatch(client, url+"&sendInitialEvents=true&resourceVersionMatch=NotOlderThan"))
		for range f.job.Sets[0].Count {
			discardFrame(first)
			f.recordWorkerCall(false)
		}
		input.Must(io.Copy(io.Discard, first)) // a bookmark, and the end
		second := input.Must(openRawWatch(client, url))
		for _, run := range f.job.Runs {
			for range run.Updates {
				discardFrame(second)
				f.recordHandlerCall()
			}
			f.recordWorkerCall(true)
		}
	}()
	return nil
}

// openRawWatch returns the frames of a watch, which ends with the process.
func openRawWatch(client *http.Client, url string) (*bufio.Reader, error) {
	request, err := http.NewRequestWithContext(context.Background(), http.MethodGet, url, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Accept", runtime.ContentTypeProtobuf)
	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		response.Body.Close()
		return nil, fmt.Errorf("watch: %s", response.Status)
	}
	return bufio.NewReaderSize(response.Body, 64<<10), nil
}

func discardFrame(frames *bufio.Reader) {
	var size [4]byte
	input.Must(io.ReadFull(frames, size[:]))
	input.Must(frames.Discard(int(binary.BigEndian.Uint32(size[:]))))
}
