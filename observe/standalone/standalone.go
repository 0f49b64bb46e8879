// Package standalone shows informers and a workqueue.Pool to observers, without
// a hark.Controller. They get the dashboard, the metrics and the traces that a
// controller has.
//
// A pool needs no informer, and its items may be of any type. For informers
// without a pool, use RunInformers.
//
// This package is not stable: its API may change in any minor release. See
// https://github.com/gocampus/hark/blob/main/docs/reference/compatibility.md.
package standalone

import (
	"cmp"
	"context"
	"errors"
	"sync"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// Informer is an *informer.Informer of any type. Unstable: do not implement it.
type Informer interface {
	Status() watch.InformerStatus
	// Internal is that of informer.Informer.
	Internal() *factory.Shared
}

// Options say what is shown, and to whom.
type Options struct {
	// Name is shown as the name of a controller, and is the label of the
	// metrics; "" means "workqueue".
	Name string
	// Informers are shown, but not run: see informer.Factory.Run. The items of
	// a pool are assumed to be keys of the first informer's objects, so
	// observers show these objects and their changes.
	Informers []Informer
	Observers []observe.Observer
}

// RunInformers shows informers that have no pool, until ctx ends. It fails at
// once if one of them has stopped.
func RunInformers(ctx context.Context, o Options) error {
	i := newInformers(o)
	stop, err := i.startObservers(ctx, attach(o.Observers, i), func(watch.Key) {})
	if err != nil {
		return err
	}

	defer stop()
	<-ctx.Done()
	return nil
}

func attach(observers []observe.Observer, to observe.Controller) []observe.Hooks {
	var hooks []observe.Hooks
	for _, observer := range observers {
		hooks = append(hooks, observer.Attach(to))
	}
	return hooks
}

// informers implements observe.Controller for informers without a queue.
type informers struct {
	name string
	all  []*factory.Shared
}

func newInformers(o Options) *informers {
	i := &informers{name: cmp.Or(o.Name, "workqueue")}
	for _, informer := range o.Informers {
		i.all = append(i.all, informer.Internal())
	}
	return i
}

func (i *informers) Status() observe.Status {
	s := observe.Status{Name: i.name, Synced: true, InformersOnly: true}
	for _, informer := range i.all {
		source, status := informer.Source, informer.Informer.Status()
		s.Informers = append(s.Informers, observe.Informer{
			Name:           source.NameUnder(status.Scope),
			Kind:           source.Kind(),
			Options:        source.Options(),
			InformerStatus: status,
			All:            informer.Informer.Store().All(),
		})
		s.Synced = s.Synced && status.Reflector.Synced
	}

	if len(s.Informers) > 0 {
		s.Kind = s.Informers[0].Kind
	}
	if !s.Synced {
		s.Waiting = controller.WaitingFor(s.Informers)
	}
	return s
}

func (i *informers) Keys() []observe.KeyStatus { return nil }

func (i *informers) Requeue(watch.Key) error { return errors.New("standalone: there is no queue") }

func (i *informers) Objects(yield func(watch.Key) bool) {
	if len(i.all) == 0 {
		return
	}
	for object := range i.all[0].Informer.Store().All() {
		if !yield(object.Key()) {
			return
		}
	}
}

func (i *informers) Object(k watch.Key) (*wire.Object, bool) {
	if len(i.all) == 0 {
		return nil, false
	}
	return i.all[0].Informer.Store().Get(k)
}

// startObservers runs the observers, and tells them of the changes, until stop
// is called. onDelete gets the deletions of the first informer.
func (i *informers) startObservers(
	ctx context.Context, hooks []observe.Hooks, onDelete func(watch.Key),
) (stop func(), err error) {
	// Observers must outlive the last reconcile, so only stop ends their context.
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	var handlers []*informer.Handler
	var running sync.WaitGroup
	stop = func() {
		for _, handler := range handlers {
			handler.Close()
			<-handler.Done()
		}
		cancel()
		running.Wait()
	}

	for _, shared := range i.all {
		handler, err := shared.Informer.Handle(func(e informer.Event) {
			if shared == i.all[0] && e.Type == watch.EventDeleted {
				onDelete(e.Key)
			}
			reportChange(hooks, controller.CauseOf(new(shared.Source.Kind()), e))
		}, informer.HandlerOptions{Name: i.name})
		if err != nil {
			stop()
			return nil, err
		}
		handlers = append(handlers, handler)
	}

	for _, h := range hooks {
		if h.Run != nil {
			running.Go(func() { h.Run(ctx) })
		}
		for _, informer := range i.all {
			if h.Connected != nil {
				h.Connected(informer.Source.Client())
			}
		}
	}
	return stop, nil
}

func reportChange(hooks []observe.Hooks, cause observe.Cause) {
	for _, h := range hooks {
		if h.Changed != nil && cause.IsChange() {
			h.Changed(cause)
		}
	}
}
