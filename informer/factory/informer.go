package factory

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"reflect"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// These errors say that a store does not know an answer. Neither means that an object is absent.
var (
	// ErrNotSynced: the first list is not complete.
	ErrNotSynced = errors.New("the cache is not synced yet")
	// ErrOutsideSelection: the namespace or the selectors leave the object out, if it exists.
	ErrOutsideSelection = errors.New("outside of the watched selection")
)

// Informer is a shared informer for objects of the Go type T. Each read and each call of a handler gets
// its own copy of an object, and may modify it. An Informer is safe for concurrent use.
type Informer[T any] struct {
	shared  *Shared
	factory *Factory
}

// For returns the informer of all objects of a type, such as corev1.Pod, in Options.Namespace. It
// waits and fails as Select does.
func For[T any](ctx context.Context, f *Factory) (*Informer[T], error) {
	return Select[T](ctx, f, schema.GroupVersionKind{}, kube.SourceOptions{Namespace: f.options.Namespace})
}

// Select returns the informer of the objects that o selects. gvk may be empty for a type of the client's
// scheme. Select waits until the server has the kind: see Factory.WaitKind. It fails if ctx ends first,
// if the kind of T is unknown, if the selection is invalid, or after Factory.Run.
func Select[T any](ctx context.Context, f *Factory, gvk schema.GroupVersionKind, o kube.SourceOptions) (*Informer[T], error) {
	err := o.Validate()
	if err == nil && gvk.Empty() {
		gvk, err = f.client.GVKFor(new(T))
	}
	if err != nil {
		return nil, err
	}
	kind, err := f.WaitKind(ctx, gvk, nil)
	if err != nil {
		return nil, err
	}
	shared, err := f.Untyped(kind, o.For(reflect.TypeFor[T]()))
	if err != nil {
		return nil, err
	}
	return &Informer[T]{shared, f}, nil
}

// Untyped returns the informer that all users of the selection share, with its store and status.
func (i *Informer[T]) Untyped() *Shared { return i.shared }

// Handler has the functions that an informer calls, one call at a time. Each may be nil.
type Handler[T any] struct {
	OnAdd func(object *T)
	// OnUpdate is also called for a resync. Both objects then have the same resourceVersion.
	OnUpdate func(old, new *T)
	// OnDelete gets the last known state, also of an object that has left the selectors. That state may be
	// out of date if only a list has shown the deletion: client-go passes a tombstone then.
	OnDelete func(last *T)
	// OnKey is called for each of these events, and decodes nothing. Set it to the Add of a work queue.
	OnKey func(watch.Key)
	// Options of the handler. A Resync of 0 means that of the factory, and a negative one none.
	Options informer.HandlerOptions
}

// AddHandler adds a handler, before or during Factory.Run. It gets each existing object as added, then
// every change. A slow handler delays no other. A panic is logged. An object that cannot be decoded is
// logged too, and reaches only OnKey. AddHandler returns informer.ErrStopped after Run.
func (i *Informer[T]) AddHandler(h Handler[T]) (*informer.Registration, error) {
	h.Options.Resync = max(0, cmp.Or(h.Options.Resync, i.factory.options.Resync))
	return i.shared.Handle(func(e informer.Event) {
		if h.OnKey != nil {
			h.OnKey(e.Key)
		}
		if err := i.dispatch(&h, e); err != nil {
			i.factory.options.Logger.Error("object cannot be decoded", "watch", i.shared.Source.Name(), "error", err)
		}
	}, h.Options)
}

// dispatch calls the function for an event. If only the old state of an update cannot be decoded, the
// new one takes its place.
func (i *Informer[T]) dispatch(h *Handler[T], e informer.Event) error {
	var call func(*T)
	switch {
	case e.Type == watch.EventAdded:
		call = h.OnAdd
	case e.Type == watch.EventDeleted:
		call = h.OnDelete
	case h.OnUpdate != nil:
		old, _ := i.decode(e.Old)
		call = func(new *T) { h.OnUpdate(cmp.Or(old, new), new) }
	}
	if call == nil {
		return nil
	}
	object, err := i.decode(e.Object())
	if err == nil {
		call(object)
	}
	return err
}

func (i *Informer[T]) decode(raw *watch.Object) (*T, error) {
	object := new(T)
	if err := i.shared.Source.Kind().Decode(raw, object); err != nil {
		return nil, err
	}
	return object, nil
}

// Get returns one object from the store. If it does not exist, apierrors.IsNotFound reports true for the
// error. Under a selector the store cannot know that, and the error wraps ErrOutsideSelection. Other
// errors wrap ErrNotSynced, or say that the object cannot be decoded.
func (i *Informer[T]) Get(k watch.Key) (*T, error) {
	raw, err := i.shared.Get(k)
	if err != nil {
		return nil, err
	}
	return i.decode(raw)
}

// Get is Informer.Get without decoding, with the same errors.
func (s *Shared) Get(k watch.Key) (*watch.Object, error) {
	if !s.kind.Namespaced {
		k.Namespace = ""
	}
	err := s.checkSynced()
	switch raw, ok := s.Store().Get(k); {
	case ok:
		return raw, nil
	case err != nil:
		return nil, err
	case s.kind.Namespaced && k.Namespace == "":
		return nil, fmt.Errorf("get %s %s: the key has no namespace", s.kind, k)
	case !s.Source.Covers(k) || s.Source.SelectsByContent():
		return nil, fmt.Errorf("get %s %s: %w", s.kind, k, ErrOutsideSelection)
	}
	return nil, apierrors.NewNotFound(s.kind.GVR.GroupResource(), k.Name)
}

func (s *Shared) checkSynced() error {
	select {
	case <-s.Synced():
		return nil
	default:
		return fmt.Errorf("%s: %w", s.Source.Name(), ErrNotSynced)
	}
}

// List returns the objects of a namespace that match a selector, in no particular order. "" and nil
// select all. The error wraps ErrNotSynced, or ErrOutsideSelection for a namespace that is not watched.
// If an object cannot be decoded, List returns the others and an error.
func (i *Informer[T]) List(namespace string, selector labels.Selector) ([]*T, error) {
	s := i.shared
	switch {
	case namespace == "" || !s.kind.Namespaced:
		return i.decodeMatching(s.Store().All(), selector)
	case !s.Source.CoversNamespace(namespace):
		return nil, fmt.Errorf("list %s in namespace %q: %w", s.kind, namespace, ErrOutsideSelection)
	}
	return i.decodeMatching(s.Store().Indexed(NamespaceIndex, namespace), selector)
}

func (i *Informer[T]) decodeMatching(candidates iter.Seq[*watch.Object], selector labels.Selector) (objects []*T, failure error) {
	if err := i.shared.checkSynced(); err != nil {
		return nil, err
	}
	for raw := range candidates {
		if selector == nil || selector.Matches(kube.LabelsOf(raw)) {
			object, err := i.decode(raw)
			if failure = cmp.Or(failure, err); err == nil {
				objects = append(objects, object)
			}
		}
	}
	return objects, failure
}

// Index finds objects by a value.
type Index[T any] struct {
	informer *Informer[T]
	name     string
}

// AddIndex adds an index, before or during Factory.Run. values returns the values under which an object is
// found. They must depend on the object alone. AddIndex fails if the shared informer has an index of
// that name.
func (i *Informer[T]) AddIndex(name string, values func(*T) []string) (*Index[T], error) {
	err := i.shared.AddIndex(name, func(dst []string, raw *watch.Object) ([]string, error) {
		object, err := i.decode(raw)
		if err != nil {
			return nil, err
		}
		return append(dst, values(object)...), nil
	})
	if err != nil {
		return nil, err
	}
	return &Index[T]{i, name}, nil
}

// List returns the objects that have a value. The errors are those of Informer.List. List also
// fails while an object is missing from the index: it cannot be decoded, or the index function has
// panicked.
func (x *Index[T]) List(value string) ([]*T, error) {
	s := x.informer.shared
	objects, err := x.informer.decodeMatching(s.Store().Indexed(x.name, value), nil)
	for raw := range s.Store().Unindexed(x.name) {
		return objects, fmt.Errorf("index %q lacks %s; the last failure was: %w", x.name, raw.Key(), s.Status().LastIndexError)
	}
	return objects, err
}
