package order

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	clientqueue "k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// startFunc starts one side of the comparison for a trial, and returns once the
// side knows the objects of trial.listed. The trial then calls write to create
// or change an object, and finally stop, which returns when all reconciles have
// ended.
type startFunc func(*trial) (write func(watch.Key), stop func())

// sides holds the compared implementations by name. "manager" stands for
// controller-runtime. Hark runs as a whole controller, and the others as a
// queue with workers. Package rows refers to the sides by these names.
var sides = map[string]startFunc{
	"client-go":     startClientGo,
	"manager":       startPriorityQueue,
	"manager+tuned": startTunedQueue,
	"hark":          startHark,
}

// startHark runs a whole hark.Controller with default options against a server.
func startHark(tr *trial) (write func(watch.Key), stop func()) {
	server := harktest.StartWith(tr.t, harktest.Options{InMemory: true})
	write = func(key watch.Key) { putPod(tr, server, key) }
	for _, o := range tr.listed {
		write(o.key)
	}
	// Writing these objects again gives them the newest resourceVersions, as if
	// they had changed while the controller was down.
	for _, o := range tr.missed {
		write(o.key)
	}

	controller := newHarkController(tr, server)
	ctx, cancel := context.WithCancel(tr.t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		if err := controller.Run(ctx); err != nil {
			tr.t.Error(err)
		}
	})
	<-controller.Synced()

	return write, func() {
		cancel()
		running.Wait()
	}
}

// putPod creates or changes a pod. Its message differs each time, so that every
// write is a change.
func putPod(tr *trial, server *harktest.Server, key watch.Key) {
	err := server.Put(&corev1.Pod{
		Namespace: key.Namespace,
		Name:      key.Name,
		UID:       types.UID(key.Name),
		Status:    corev1.PodStatus{Message: fmt.Sprint("written after version ", server.Version())},
	})
	if err != nil {
		tr.t.Error(err)
	}
}

// newHarkController returns a controller of pods that calls tr.reconcile.
func newHarkController(tr *trial, server *harktest.Server) *hark.Controller[corev1.Pod] {
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		tr.t.Fatal(err)
	}
	tr.t.Cleanup(client.CloseIdle)

	// The reconciles write through the HTTP client of Hark's own client; see
	// patchStatus.
	config := client.Config()
	config.QPS = -1 // the other sides have no rate limit either
	api, err := corev1client.NewForConfigAndClient(config, client.HTTP())
	if err != nil {
		tr.t.Fatal(err)
	}

	manager := hark.NewManager(client, hark.ManagerOptions{Logger: slog.New(slog.DiscardHandler)})
	return hark.New(manager, hark.Options[corev1.Pod]{
		Workers: tr.workers,
		Reconcile: func(
			ctx context.Context, _ *hark.Cache, key hark.Key, _ *corev1.Pod,
		) (hark.Result, error) {
			write := func(key watch.Key) { patchStatus(ctx, tr, api, key) }
			return hark.Result{}, tr.reconcile(key, write)
		},
	})
}

// patchStatus writes a new error message into the status of a pod. Unlike
// putPod it sends a request through the controller's HTTP client, so Hark
// recognizes the resulting event as caused by the reconcile itself.
func patchStatus(ctx context.Context, tr *trial, api corev1client.PodsGetter, key watch.Key) {
	patch := fmt.Appendf(nil, `{"status":{"message":"failed at %s"}}`, time.Now())
	pods := api.Pods(key.Namespace)
	_, err := pods.Patch(ctx, key.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
	if err != nil {
		tr.t.Error(err)
	}
}

// startClientGo uses client-go's queue as its sample-controller does, with the
// default rate limiter.
func startClientGo(tr *trial) (write func(watch.Key), stop func()) {
	limiter := clientqueue.DefaultTypedControllerRateLimiter[watch.Key]()
	q := clientqueue.NewTypedRateLimitingQueue(limiter)
	for _, o := range tr.listed {
		q.Add(o.key)
	}

	return q.Add, startWorkers(tr.workers, q.ShutDown, func() bool {
		key, shutdown := q.Get()
		if shutdown {
			return false
		}
		defer q.Done(key)

		if tr.reconcile(key, q.Add) != nil {
			q.AddRateLimited(key)
		} else {
			q.Forget(key)
		}
		return true
	})
}

// priorityQueue is controller-runtime's queue.
type priorityQueue = priorityqueue.PriorityQueue[reconcile.Request]

// changePriority is the priority that controller-runtime assigns to a change.
const changePriority = 0

// newPriorityQueue returns a queue with controller-runtime's default rate limiter.
func newPriorityQueue() priorityQueue {
	limiter := clientqueue.NewTypedItemExponentialFailureRateLimiter[reconcile.Request](
		5*time.Millisecond, 1000*time.Second,
	)
	return priorityqueue.New("order", func(o *priorityqueue.Opts[reconcile.Request]) {
		o.RateLimiter = limiter
	})
}

// startPriorityQueue uses controller-runtime's queue as its controllers do by
// default: the objects of the first list get a low priority, and changes go
// first.
func startPriorityQueue(tr *trial) (write func(watch.Key), stop func()) {
	q := newPriorityQueue()
	for _, o := range tr.listed {
		addWithPriority(q, o.key, handler.LowPriority)
	}

	write = func(key watch.Key) { addWithPriority(q, key, changePriority) }
	return write, startPriorityWorkers(tr, tr.workers, q, write)
}

// startTunedQueue uses controller-runtime's queue as a controller does whose
// author has foreseen each case:
//   - A handler gives a listed object the priority of a change if its
//     generation is not its observedGeneration.
//   - GenerationChangedPredicate drops the events of writes to the status.
//   - Slow reconciles get more workers.
func startTunedQueue(tr *trial) (write func(watch.Key), stop func()) {
	q := newPriorityQueue()
	for _, o := range tr.listed {
		priority := handler.LowPriority
		if slices.Contains(tr.missed, o) {
			priority = changePriority
		}
		addWithPriority(q, o.key, priority)
	}

	write = func(key watch.Key) { addWithPriority(q, key, changePriority) }
	dropEvent := func(watch.Key) {}
	return write, startPriorityWorkers(tr, cmp.Or(tr.tunedWorkers, tr.workers), q, dropEvent)
}

func addWithPriority(q priorityQueue, key watch.Key, priority int) {
	request := reconcile.Request{NamespacedName: types.NamespacedName(key)}
	q.AddWithOpts(priorityqueue.AddOpts{Priority: &priority}, request)
}

// startPriorityWorkers starts workers that use q as those of controller-runtime
// do. onStatusWrite stands for the event handler: it is called when a reconcile
// has written the status of its object.
func startPriorityWorkers(
	tr *trial, workers int, q priorityQueue, onStatusWrite func(watch.Key),
) (stop func()) {
	return startWorkers(workers, q.ShutDown, func() bool {
		request, priority, shutdown := q.GetWithPriority()
		if shutdown {
			return false
		}
		defer q.Done(request)

		if tr.reconcile(watch.Key(request.NamespacedName), onStatusWrite) != nil {
			q.AddWithOpts(priorityqueue.AddOpts{RateLimited: true, Priority: &priority}, request)
		} else {
			q.Forget(request)
		}
		return true
	})
}

// startWorkers starts count workers that call processNext until it returns
// false. stop calls shutDown, which must make processNext return false, and
// waits for the workers.
func startWorkers(count int, shutDown func(), processNext func() bool) (stop func()) {
	var workers sync.WaitGroup
	for range count {
		workers.Go(func() {
			for processNext() {
			}
		})
	}

	return func() {
		shutDown()
		workers.Wait()
	}
}
