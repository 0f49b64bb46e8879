package demo

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// pipeline is the chapter's pattern. An informer's handler only adds the key to a
// queue. Workers then read the newest object of the key.
type pipeline struct {
	informer *informer.Informer
	queue    *workqueue.Queue[watch.Key]
	pool     *workqueue.Pool[watch.Key]
	adds     atomic.Uint64 // by the handler
}

// workFunc handles one key. The object is in the store of line.informer.
type workFunc func(ctx context.Context, line *pipeline, k watch.Key) error

func newPipeline(source watch.Source, work workFunc, o workqueue.PoolOptions[watch.Key]) (*pipeline, error) {
	p := &pipeline{
		informer: informer.New(source, informer.Options{}),
		queue:    workqueue.New(workqueue.Options[watch.Key]{}),
	}
	p.pool = workqueue.NewPool(p.queue, func(ctx context.Context, k watch.Key) (workqueue.Result, error) {
		return workqueue.Result{}, work(ctx, p, k)
	}, o)
	_, err := p.informer.Handle(p.enqueue, informer.HandlerOptions{Name: "enqueue"})
	return p, err
}

func (p *pipeline) enqueue(e informer.Event) {
	p.adds.Add(1)
	p.queue.Add(e.Key)
}

// run runs the pipeline until ctx ends.
func (p *pipeline) run(ctx context.Context) error {
	var running sync.WaitGroup
	running.Go(func() { _ = p.informer.Run(ctx) }) // it ends with ctx alone
	err := p.pool.Run(ctx)
	running.Wait()
	return err
}
