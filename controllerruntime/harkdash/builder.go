// Package harkdash shows controller-runtime's controllers on Hark's dashboard: which key fails, and why
// it ran. It works with any cache.
//
// The dashboard hides the values of Secrets in objects and changes. It shows errors as the log does,
// with nothing hidden. It does not show client-go's informers.
package harkdash

import (
	"context"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	"sigs.k8s.io/controller-runtime/pkg/controller/priorityqueue"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/manager"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"
	"sigs.k8s.io/controller-runtime/pkg/source"

	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/watch"
)

// Builder has the methods of controller-runtime's builder.Builder.
type Builder struct {
	builder *builder.Builder
	manager trackedManager
	board   *dash.Dashboard
	object  client.Object // nil without For
	options controller.Options
}

// NewControllerManagedBy replaces ctrl.NewControllerManagedBy. The controller appears on board when it
// starts. With a nil board nothing is recorded.
//
//	err := harkdash.NewControllerManagedBy(mgr, board).For(&appsv1.Deployment{}).Complete(r)
//
// The controller's event handlers run one at a time, so that a queued key belongs to one event. A key
// from a raw source has the cause "program", or that of an event which is handled at the same moment.
func NewControllerManagedBy(mgr manager.Manager, board *dash.Dashboard) *Builder {
	if board == nil || mgr == nil {
		return &Builder{builder: builder.ControllerManagedBy(mgr)}
	}
	tracked := trackedManager{mgr, &tracker{reader: mgr.GetCache(), keys: map[watch.Key]*keyState{}, objects: map[watch.Key]bool{}}}
	return &Builder{builder: builder.ControllerManagedBy(tracked), manager: tracked, board: board}
}

// For is like builder.Builder.For.
func (b *Builder) For(obj client.Object, opts ...builder.ForOption) *Builder {
	b.object = obj
	b.builder.For(obj, opts...)
	return b
}

// Owns is like builder.Builder.Owns.
func (b *Builder) Owns(obj client.Object, opts ...builder.OwnsOption) *Builder {
	b.builder.Owns(obj, opts...)
	return b
}

// Watches is like builder.Builder.Watches.
func (b *Builder) Watches(obj client.Object, h handler.EventHandler, opts ...builder.WatchesOption) *Builder {
	b.builder.Watches(obj, h, opts...)
	return b
}

// WatchesMetadata is like builder.Builder.WatchesMetadata.
func (b *Builder) WatchesMetadata(obj client.Object, h handler.EventHandler, opts ...builder.WatchesOption) *Builder {
	b.builder.WatchesMetadata(obj, h, opts...)
	return b
}

// WatchesRawSource is like builder.Builder.WatchesRawSource.
func (b *Builder) WatchesRawSource(s source.Source) *Builder {
	b.builder.WatchesRawSource(s)
	return b
}

// WithEventFilter is like builder.Builder.WithEventFilter.
func (b *Builder) WithEventFilter(p predicate.Predicate) *Builder {
	b.builder.WithEventFilter(p)
	return b
}

// Named is like builder.Builder.Named.
func (b *Builder) Named(name string) *Builder {
	b.builder.Named(name)
	return b
}

// WithOptions is like builder.Builder.WithOptions.
func (b *Builder) WithOptions(o controller.Options) *Builder {
	b.options = o
	return b
}

// WithLogConstructor is like builder.Builder.WithLogConstructor.
func (b *Builder) WithLogConstructor(f func(*reconcile.Request) logr.Logger) *Builder {
	b.options.LogConstructor = f
	return b
}

// Complete is like builder.Builder.Complete.
func (b *Builder) Complete(r reconcile.Reconciler) error {
	_, err := b.Build(r)
	return err
}

// Build is like builder.Builder.Build. Call it once.
func (b *Builder) Build(r reconcile.Reconciler) (controller.Controller, error) {
	options := b.options
	if b.board != nil && r != nil {
		b.manager.tracker.reconciler = r
		r = b.manager.tracker
		options.NewQueue = b.attach
	}
	return b.builder.WithOptions(options).Build(r)
}

// attach is the controller's NewQueue, which it calls when it starts.
func (b *Builder) attach(name string, limiter rateLimiter) queue {
	t, options, config := b.manager.tracker, b.options, b.manager.GetControllerOptions()
	if b.object != nil {
		t.status.Kind = kindOf(b.manager, b.object)
	}
	if options.MaxConcurrentReconciles == 0 {
		options.MaxConcurrentReconciles = config.GroupKindConcurrency[t.status.Kind.GVK.GroupKind().String()]
	}
	options.DefaultFromConfig(config)
	t.status.Name = name
	t.status.Workers = max(1, options.MaxConcurrentReconciles)
	ctx, stop := context.WithCancel(context.Background())
	t.queue = trackedQueue{newQueue(name, trackedLimiter{limiter, t}, options), t, stop}
	t.hooks = b.board.Attach(t)
	go t.hooks.Run(ctx)
	if priority, ok := t.queue.queue.(priorityqueue.PriorityQueue[reconcile.Request]); ok {
		return trackedPriorityQueue{t.queue, priority}
	}
	return t.queue
}
