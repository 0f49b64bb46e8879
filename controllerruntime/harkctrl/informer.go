package harkctrl

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/watch"
)

// kindInformer implements cache.Informer.
type kindInformer struct {
	kind *kind
	// watch is that of a Builder, or nil for any other user.
	watch *kindWatch
}

// AddEventHandler implements cache.Informer.
func (i *kindInformer) AddEventHandler(h toolscache.ResourceEventHandler) (toolscache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, toolscache.HandlerOptions{})
}

// AddEventHandlerWithResyncPeriod implements cache.Informer.
func (i *kindInformer) AddEventHandlerWithResyncPeriod(h toolscache.ResourceEventHandler, period time.Duration) (toolscache.ResourceEventHandlerRegistration, error) {
	return i.AddEventHandlerWithOptions(h, toolscache.HandlerOptions{ResyncPeriod: &period})
}

// AddEventHandlerWithOptions implements cache.Informer.
func (i *kindInformer) AddEventHandlerWithOptions(h toolscache.ResourceEventHandler, o toolscache.HandlerOptions) (toolscache.ResourceEventHandlerRegistration, error) {
	k := i.kind
	r := &registration{kind: k}
	if i.watch != nil && i.watch.handler == nil {
		return r, nil
	}
	for at, shared := range k.objects.Informers {
		options := informer.HandlerOptions{Resync: ptr.Deref(o.ResyncPeriod, k.resyncs[at]), GetsVanished: true}
		if i.watch != nil {
			options.Name = i.watch.builder.name
		}
		added, err := shared.Handle(func(e informer.Event) { i.deliver(h, e) }, options)
		if err != nil {
			r.close()
			return nil, err
		}
		r.handlers = append(r.handlers, added)
	}
	var err error
	r.forget, err = k.onRelease(func() {
		r.close()
		for _, h := range r.handlers {
			<-h.Done()
		}
	})
	if err != nil {
		return nil, err
	}
	return r, nil
}

// deliver passes an event to a handler, as client-go's informer does.
func (i *kindInformer) deliver(h toolscache.ResourceEventHandler, e informer.Event) {
	if e.Object() == nil { // the handler has never seen the object
		return
	}
	decode := i.kind.share
	if i.watch != nil && i.watch.needs == needsIdentity {
		decode = identityOf
	}
	object, err := decode(e.Object())
	if err != nil {
		i.kind.log.Error("object cannot be decoded, so no handler gets its change", "kind", i.kind.id.String(), "error", err)
		return
	}
	if i.watch != nil {
		end := i.watch.beginDelivery(object, i.kind, e)
		defer end()
	}
	switch {
	case e.Type == watch.EventAdded:
		h.OnAdd(object, e.Cause == watch.CauseInitial || e.Cause == watch.CauseScope)
	case e.Type == watch.EventModified:
		old, _ := decode(e.Old) // the new state replaces an old one that cannot be decoded
		h.OnUpdate(cmp.Or(old, object), object)
	case e.FinalStateUnknown:
		h.OnDelete(toolscache.DeletedFinalStateUnknown{Key: e.Key.String(), Obj: object})
	default:
		h.OnDelete(object)
	}
}

// RemoveEventHandler implements cache.Informer.
func (i *kindInformer) RemoveEventHandler(handle toolscache.ResourceEventHandlerRegistration) error {
	r, ok := handle.(*registration)
	if !ok {
		return fmt.Errorf("harkctrl: %T is no registration of this cache", handle)
	}
	r.close()
	if r.forget != nil {
		r.forget()
	}
	return nil
}

// These are controller-runtime's names for the index of a field, and for all namespaces in its values.
const (
	fieldPrefix         = "field:"
	allNamespacesPrefix = "__all_namespaces/"
)

// AddIndexers implements cache.Informer. It ignores the indexes that are not those of fields, because no method reads them.
func (i *kindInformer) AddIndexers(indexers toolscache.Indexers) error {
	for name, indexFunc := range indexers {
		field, isField := strings.CutPrefix(name, fieldPrefix)
		if !isField {
			continue
		}
		err := i.kind.addIndex(field, func(object client.Object) (values []string, err error) {
			prefixed, err := indexFunc(object)
			for _, value := range prefixed {
				value = strings.TrimPrefix(value, allNamespacesPrefix)
				values = append(values, strings.TrimPrefix(value, object.GetNamespace()+"/"))
			}
			slices.Sort(values)
			return slices.Compact(values), err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// HasSynced implements cache.Informer.
func (i *kindInformer) HasSynced() bool { return i.kind.isSynced() }

// HasSyncedChecker implements cache.Informer.
func (i *kindInformer) HasSyncedChecker() toolscache.DoneChecker {
	return newSyncChecker(i.kind, i.kind.objects.Informers)
}

// IsStopped implements cache.Informer.
func (i *kindInformer) IsStopped() bool {
	i.kind.mu.Lock()
	defer i.kind.mu.Unlock()
	return i.kind.isReleased
}

// registration implements toolscache.ResourceEventHandlerRegistration.
type registration struct {
	kind     *kind
	handlers []*informer.Registration
	// forget makes the kind forget the registration. It is nil without handlers.
	forget func()
}

func (r *registration) close() {
	for _, h := range r.handlers {
		h.Close()
	}
}

// HasSynced implements toolscache.ResourceEventHandlerRegistration.
func (r *registration) HasSynced() bool {
	return !slices.ContainsFunc(r.handlers, func(h *informer.Registration) bool { return !chans.IsClosed(h.Synced()) })
}

// HasSyncedChecker implements toolscache.ResourceEventHandlerRegistration.
func (r *registration) HasSyncedChecker() toolscache.DoneChecker {
	return newSyncChecker(r.kind, r.handlers)
}

// syncChecker implements toolscache.DoneChecker.
type syncChecker struct {
	name string
	done <-chan struct{}
}

// syncing is an informer or a handler.
type syncing interface {
	*factory.Informer | *informer.Registration
	Synced() <-chan struct{}
	WaitSync(context.Context) error
}

// newSyncChecker returns a checker that is done when all parts are synced. For several parts it has a goroutine until then,
// or until one of them stops.
func newSyncChecker[T syncing](k *kind, parts []T) syncChecker {
	if len(parts) == 1 {
		return syncChecker{k.id.String(), parts[0].Synced()}
	}
	done := make(chan struct{})
	go func() {
		for _, part := range parts {
			if part.WaitSync(context.Background()) != nil {
				return
			}
		}
		close(done)
	}()
	return syncChecker{k.id.String(), done}
}

// Name implements toolscache.DoneChecker.
func (c syncChecker) Name() string { return c.name }

// Done implements toolscache.DoneChecker.
func (c syncChecker) Done() <-chan struct{} { return c.done }
