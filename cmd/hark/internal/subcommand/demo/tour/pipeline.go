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

// pipeline is the classic pattern of client-go, on which playBurst and
// playRetry run. An informer's handler only adds the key of a changed object to
// a queue. A worker then takes the key, and can read the newest object from the
// informer.
type pipeline struct {
	// informer is set by startPipeline, before any worker starts.
	informer *informer.Informer[corev1.ConfigMap]
	// adds counts how often the handler has added a key to the queue.
	adds atomic.Uint64
}

// startPipeline starts an informer for the ConfigMap with the given name, and
// workers that call work with its key when it changes. They run until ctx ends.
//
// The caller passes in an empty pipeline instead of getting one back, because
// work may use the pipeline, and may be called before startPipeline returns.
func (p *player) startPipeline(
	ctx context.Context, tasks *taskGroup, pipe *pipeline, name string,
	work func(context.Context, watch.Key) error, o workqueue.PoolOptions[watch.Key],
) (err error) {
	factory := informer.NewFactory(p.client, informer.Options{})
	selection := informer.SelectOptions{Namespace: namespace, FieldSelector: "metadata.name=" + name}
	var kindOfType schema.GroupVersionKind // empty, so Select derives it from the type
	pipe.informer, err = informer.Select[corev1.ConfigMap](ctx, factory, kindOfType, selection)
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

	_, err = pipe.informer.AddHandler(informer.Handler[corev1.ConfigMap]{OnKey: func(k watch.Key) {
		pipe.adds.Add(1)
		queue.Add(k)
	}})
	return err
}
