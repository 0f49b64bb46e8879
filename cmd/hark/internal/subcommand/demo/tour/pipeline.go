package tour

import (
	"context"
	"log/slog"
	"sync/atomic"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/watch"
)

// pipeline is the classic pattern of client-go, for the parts about bursts and
// retries. An informer's handler only adds the key to a queue. Workers then read
// the newest object of the key.
type pipeline struct {
	informer *informer.Informer[corev1.ConfigMap]
	adds     atomic.Uint64 // how often the handler added a key to the queue
}

// startPipeline starts an informer for the named ConfigMap, which it stores in
// line, and workers that call work with its key. They run until ctx ends.
func (p *player) startPipeline(
	ctx context.Context, tasks *taskGroup, line *pipeline, name string,
	work func(context.Context, watch.Key) error, o workqueue.PoolOptions[watch.Key],
) (err error) {
	factory := informer.NewFactory(p.client, informer.Options{})
	selection := informer.SelectOptions{Namespace: namespace, FieldSelector: "metadata.name=" + name}
	line.informer, err = informer.Select[corev1.ConfigMap](
		ctx, factory, schema.GroupVersionKind{}, selection)
	if err != nil {
		return err
	}
	tasks.start(ctx, factory.Run)

	// The demo prints the failures itself.
	o.Logger = slog.New(slog.DiscardHandler)
	queue := workqueue.New(workqueue.Options[watch.Key]{})
	handle := func(ctx context.Context, k watch.Key) (workqueue.Result, error) {
		return workqueue.Result{}, work(ctx, k)
	}
	tasks.start(ctx, workqueue.NewPool(queue, handle, o).Run)

	_, err = line.informer.AddHandler(informer.Handler[corev1.ConfigMap]{OnKey: func(k watch.Key) {
		line.adds.Add(1)
		queue.Add(k)
	}})
	return err
}
