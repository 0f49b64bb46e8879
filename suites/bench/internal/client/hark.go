package client

import (
	"context"
	"log/slog"

	corev1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/factory"
	untyped "github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// startHarkPipeline starts a side whose library is Hark's own API. The package
// comment explains sides and their variants, such as "+view". The goroutines of
// the side run until the process ends.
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

// startWholePipeline starts an informer that caches whole objects of any kind,
// a queue, and a worker that decodes each object.
func startWholePipeline(s *session, client *kube.Client) {
	ctx := context.Background()
	shared := informer.NewFactory(client, informer.Options{Logger: slog.New(slog.DiscardHandler)})

	// The public API needs a Go type for the kind, but a user's file may have
	// any kind. So this takes an untyped informer from the internal factory
	// behind shared. The empty options and rule select all objects in all
	// namespaces.
	kind := must.Get(client.KindFor(ctx, s.job.Set.Kind.GVK))
	objects := opaque.Unwrap(shared).Acquire(kind, listwatch.Options{}, factory.Rule{})
	q := workqueue.New(workqueue.Options[watch.Key]{})
	enqueue := func(e untyped.Event) { q.Add(e.Key) }
	must.Get(objects.Informer.Handle(enqueue, untyped.HandlerOptions{}))

	// Only jobs with pods measure reads. The typed informer shares the cache of
	// the untyped one.
	if s.job.ReadFor > 0 {
		pods := must.Get(informer.For[corev1.Pod](ctx, shared))
		listAll := func() error { return expectSome(pods.List(ctx, "", nil)) }
		s.reads = []read{{name: ListCPU, do: listAll}}
	}

	go s.runWorker(q, s.job.Last, func(k watch.Key) error {
		object, _ := objects.Informer.Store().Get(k) // the benchmark deletes no objects
		return codec.Decode(kind.GVK, object, input.New(kind))
	})
	objects.Start()
	go func() { panic(shared.Run(ctx)) }() // it ends with the process
}

// startViewPipeline starts an informer that caches each pod as a podView, a
// queue, and a worker that reads each view.
func startViewPipeline(s *session, client *kube.Client) {
	ctx := context.Background()
	shared := informer.NewFactory(client, informer.Options{Logger: slog.New(slog.DiscardHandler)})
	pods := must.Get(informer.For[podView](ctx, shared))
	q := workqueue.New(workqueue.Options[hark.Key]{})
	must.Get(pods.AddHandler(informer.Handler[podView]{OnKey: q.Add}))

	listAll := func() error { return expectSome(pods.ListReadOnly(ctx, "", nil)) }
	s.reads = []read{{name: ListCPU, do: listAll}}

	go func() { panic(shared.Run(ctx)) }() // it ends with the process
	go func() {
		utilruntime.Must(shared.WaitSync(ctx))
		s.runWorker(q, s.job.Last, func(k hark.Key) error {
			_, err := pods.GetReadOnly(ctx, k)
			return err
		})
	}()
}

// listFunc is hark.List, or hark.ListReadOnly for a view.
type listFunc[T any] func(context.Context, *hark.Cache, ...hark.ListOption) ([]*T, error)

// startController starts a controller of pods, which it caches as T: whole, or
// as a podView. With "+siblings", each reconcile calls list for the pods of the
// same node.
func startController[T any](
	s *session, client *kube.Client, list listFunc[T], nodeOf func(*T) string,
) {
	manager := hark.NewManager(client, hark.ManagerOptions{Logger: slog.New(slog.DiscardHandler)})
	byNode := func(pod *T) []string { return []string{nodeOf(pod)} }
	controller := hark.New(manager, hark.Options[T]{
		Workers: 1,
		Indexes: []hark.Index{hark.IndexField(nodeIndex, byNode)},
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, pod *T) (hark.Result, error) {
			if s.job.has("+siblings") {
				utilruntime.Must(expectSome(list(ctx, c, hark.MatchingField(nodeIndex, nodeOf(pod)))))
			}
			s.recordWorkerCall(k == s.job.Last)
			return hark.Result{}, nil
		},
	})
	s.getLast = func() error {
		_, err := hark.Get[T](context.Background(), controller.Cache(), s.job.Last)
		return err
	}

	go func() { panic(controller.Run(context.Background())) }() // it returns only if it cannot start
}
