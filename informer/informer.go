package informer

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"

	untyped "github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/copies"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/view"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// These errors say that a store does not know an answer.
var (
	// ErrNotSynced: the first list is not complete, or Factory.Run was not called. It also occurs while the
	// watch has been failing for 40 s, unless SourceOptions.AllowStale is set, and if the result of a write that concerns
	// the read is still not known after 5 s. Retry later.
	ErrNotSynced = factory.ErrNotSynced
	// ErrKindMissing: the server does not have a kind that is watched with SourceOptions.Optional.
	ErrKindMissing = factory.ErrKindMissing
	// ErrStopped: the context of Factory.Run has ended, so the store would be out of date.
	ErrStopped = untyped.ErrStopped
	// ErrOutsideSelection: the namespace or the selectors leave the object out, if it exists.
	ErrOutsideSelection = factory.ErrOutsideSelection
)

// Informer is a shared informer for objects of the Go type T. Each read and each call of a handler gets
// its own copy of an object, and may modify it. If T is a kube.View, all get the same read-only value, and handlers get
// only the updates that change it. An Informer is safe for concurrent use.
type Informer[T any] struct {
	informerWrapper
	shared  *factory.Informer
	factory *Factory
	copies  copies.Cache
}

// informerWrapper makes the embedded field of Informer private.
type informerWrapper = factory.InformerWrapper

// For returns the informer of all objects of a type, such as corev1.Pod, in the namespaces of Options. It
// waits and fails as Select does.
func For[T any](ctx context.Context, f *Factory) (*Informer[T], error) {
	return Select[T](ctx, f, schema.GroupVersionKind{}, kube.SourceOptions{})
}

// Select returns the informer of the objects that o selects. An empty o.Namespace means the
// namespaces of Options. gvk may be empty for a type of the client's scheme.
//
// Without o.Optional, Select waits until the server has the kind, and logs why it waits. It fails if ctx ends first, if the
// kind of T is unknown, or if the selection or the view is invalid. After Factory.Run it returns ErrStopped.
func Select[T any](ctx context.Context, f *Factory, gvk schema.GroupVersionKind, o kube.SourceOptions) (*Informer[T], error) {
	rule, err := f.rule()
	if err != nil {
		return nil, err
	}
	if o.Namespace != "" {
		rule = factory.Rule{}
	}
	o = listwatch.OptionsFor(o, reflect.TypeFor[T]())
	if err := o.Validate(); err != nil {
		return nil, err
	}
	if gvk.Empty() {
		gvk, err = factory.Of(f).Client().GVKFor(new(T))
		if err != nil {
			return nil, err
		}
	}
	kind := listwatch.GuessKind(gvk)
	if !o.Optional {
		kind, err = factory.Of(f).WaitKind(ctx, gvk, nil)
		if err != nil {
			return nil, err
		}
	}
	if err := factory.Of(f).CheckView(ctx, kind, o); err != nil {
		return nil, err
	}
	shared, err := f.acquire(kind, o, rule)
	if err != nil {
		return nil, err
	}
	return &Informer[T]{informerWrapper: factory.WrapInformer(shared), shared: shared, factory: f}, nil
}

// Status returns the state of the watch, the store and the handlers of all users.
func (i *Informer[T]) Status() watch.InformerStatus { return i.shared.Status() }

func (i *Informer[T]) decode(raw *watch.Object) (*T, error) {
	if kept := view.Kept[T](raw); kept != nil {
		return kept, nil
	}
	object := new(T)
	if err := i.shared.Source.Kind().Decode(raw, object); err != nil {
		return nil, err
	}
	return object, nil
}

// decodeStored is decode for Get and List, which may read a version again and again.
func (i *Informer[T]) decodeStored(raw *watch.Object) (*T, error) {
	if kept := view.Kept[T](raw); kept != nil {
		return kept, nil
	}
	return copies.Decode[T](&i.copies, i.shared.Source.Kind(), raw)
}

// checkRunning returns an error after the end of the factory's Run. The shared informer may go on for others.
func (i *Informer[T]) checkRunning() error {
	if i.factory.isStopped() {
		return fmt.Errorf("%s: %w", i.shared.Source.Name(), ErrStopped)
	}
	return nil
}

// awaitKnown blocks while the store lacks a write that concerns a read. A key without a name stands for a list.
func (i *Informer[T]) awaitKnown(k watch.Key) error {
	return i.shared.AwaitKnown(context.Background(), untyped.Read{Key: k}, factory.ProgramPatience)
}

// Get returns one object from the store. It blocks only after a write of this process to that object, if the response
// did not show the new state, and for 5 s at most.
//
// If the store has no such object, apierrors.IsNotFound reports true for the error, as for client-go's
// listers. Under a selector the object may exist all the same, so that error also wraps
// ErrOutsideSelection. For a namespace or name that is not watched, the error wraps only
// ErrOutsideSelection. Other errors wrap ErrNotSynced, ErrKindMissing or ErrStopped, or say that the object cannot be decoded.
func (i *Informer[T]) Get(k watch.Key) (*T, error) {
	if err := i.checkRunning(); err != nil {
		return nil, err
	}
	source := i.shared.Source
	if !source.Kind().Namespaced {
		k.Namespace = ""
	}
	if err := i.awaitKnown(k); err != nil {
		return nil, err
	}
	raw, err := i.shared.Get(k)
	if err != nil {
		return nil, err
	}
	return i.decodeStored(raw)
}

// List returns the objects of a namespace that match a selector, in no particular order. "" and nil
// select all. The informer indexes a label at its first use with = or in. List blocks as Get does.
//
// The error wraps ErrNotSynced, ErrKindMissing, ErrStopped, or ErrOutsideSelection for a namespace that is not
// watched. If an object cannot be decoded, or one of several namespaces is not listed yet, List returns the others
// and an error.
func (i *Informer[T]) List(namespace string, selector labels.Selector) ([]*T, error) {
	source := i.shared.Source
	if selector == nil {
		selector = labels.Everything()
	}
	switch {
	case namespace == "" || !source.Kind().Namespaced:
		return i.listAll(i.shared.Candidates("", "", selector), selector)
	case !source.CoversNamespace(namespace):
		return nil, fmt.Errorf("list %s in namespace %q: %w", source.Kind(), namespace, ErrOutsideSelection)
	}
	if err := i.checkRunning(); err != nil {
		return nil, err
	}
	if err := i.awaitKnown(watch.Key{Namespace: namespace}); err != nil {
		return nil, err
	}
	end, err := i.shared.BeginRead(namespace)
	if err != nil {
		return nil, err
	}
	defer end()
	inNamespace := func(yield func(*watch.Object) bool) {
		for raw := range i.shared.Candidates(namespace, "", selector) {
			if raw.Key().Namespace == namespace && !yield(raw) {
				return
			}
		}
	}
	return i.decodeMatching(nil, inNamespace, selector)
}

// listAll is like decodeMatching for candidates of all namespaces.
func (i *Informer[T]) listAll(candidates iter.Seq[*watch.Object], selector labels.Selector) ([]*T, error) {
	if err := cmp.Or(i.checkRunning(), i.shared.CheckReadable()); err != nil {
		return nil, err
	}
	if err := i.awaitKnown(watch.Key{}); err != nil {
		return nil, err
	}
	end, incomplete := i.shared.BeginReadAll()
	if incomplete == nil {
		defer end()
	}
	var room []*T
	if selector != nil && selector.Empty() { // the candidates are all objects
		room = slices.Grow(room, i.shared.Store().Count(""))
	}
	objects, err := i.decodeMatching(room, candidates, selector)
	return objects, cmp.Or(err, incomplete)
}

// decodeMatching appends the candidates that match to objects.
func (i *Informer[T]) decodeMatching(objects []*T, candidates iter.Seq[*watch.Object], selector labels.Selector) ([]*T, error) {
	var failure error
	selectsAll := selector == nil || selector.Empty()
	for raw := range candidates {
		if !selectsAll && !selector.Matches((*wire.Object)(raw).Labels()) {
			continue
		}
		object, err := i.decodeStored(raw)
		if err != nil {
			failure = cmp.Or(failure, err)
			continue
		}
		objects = append(objects, object)
	}
	if err := i.checkRunning(); err != nil { // the end of Run may have removed the index meanwhile
		return nil, err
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
// that name. After Run it returns ErrStopped.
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
	if !i.factory.rememberIndex(addedIndex{i.shared, name}) {
		i.shared.RemoveIndex(name)
		return nil, ErrStopped
	}
	return &Index[T]{informer: i, name: name}, nil
}

// List returns the objects that have a value. The errors are those of Informer.List. List also
// fails while an object is missing from the index: it cannot be decoded, or the index function has
// panicked.
func (x *Index[T]) List(value string) ([]*T, error) {
	shared := x.informer.shared
	objects, err := x.informer.listAll(shared.Store().Indexed(x.name, value), nil)
	for raw := range shared.Store().Unindexed(x.name) {
		return objects, fmt.Errorf("index %q lacks %s; the last failure was: %w", x.name, raw.Key(), shared.Status().LastIndexError)
	}
	return objects, err
}
