package harkctrl

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	operators "k8s.io/apimachinery/pkg/selection"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/watch"
)

// A read with the context of a reconcile is tracked, and fails while the cache knows that it has no answer, because the
// controller repeats the reconcile. Nobody would repeat other reads, such as those of webhooks and mappings. So they take what
// the cache has, as with the stock cache.

// Get implements client.Reader.
func (c *sharedCache) Get(ctx context.Context, key client.ObjectKey, into client.Object, options ...client.GetOption) error {
	id, err := c.idOf(into)
	if err != nil {
		return err
	}
	run := c.runOf(ctx)
	k, err := c.readableKind(ctx, id, run)
	if err != nil {
		return err
	}
	name := watch.Key{Namespace: key.Namespace, Name: key.Name}
	if !k.objects.Namespaced() {
		name.Namespace = ""
	}
	raw, err := k.get(ctx, run, name)
	if err != nil {
		return err
	}
	object, err := k.decode(raw, new(client.GetOptions).ApplyOptions(options).UnsafeDisableDeepCopy)
	if err != nil {
		return err
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(object).Elem())
	return nil
}

// get returns one object. The errors for a missing object and for an unknown namespace are like those of the stock cache.
func (k *kind) get(ctx context.Context, run *run, name watch.Key) (*watch.Object, error) {
	if _, isWatched := k.configIn(name.Namespace); !isWatched {
		return nil, fmt.Errorf("unable to get: %s because of unknown namespace for the cache", name)
	}
	notFound := func() error {
		return apierrors.NewNotFound(schema.GroupResource{Group: k.id.gvk.Group, Resource: k.id.gvk.Kind}, name.Name)
	}
	lacksNamespace := name.Namespace == "" && k.objects.Namespaced()
	if name.Name == "" || lacksNamespace {
		return nil, notFound()
	}
	objects, reader := run.readerOf(ctx, k)
	if run.isOwnObject(k, name) { // the predicates of For decide about its changes
		reader.Run = reads.Run{}
	}
	raw, err := objects.Get(ctx, reader, name)
	run.noteRead(k, err, raw)
	if apierrors.IsNotFound(err) || errors.Is(err, factory.ErrOutsideSelection) {
		return nil, notFound()
	}
	return raw, err
}

// List implements client.Reader.
func (c *sharedCache) List(ctx context.Context, into client.ObjectList, options ...client.ListOption) error {
	id, err := c.idOfItems(into)
	if err != nil {
		return err
	}
	run := c.runOf(ctx)
	k, err := c.readableKind(ctx, id, run)
	if err != nil {
		return err
	}
	o := new(client.ListOptions).ApplyOptions(options)
	found, err := k.list(ctx, run, o)
	if err != nil {
		return err
	}
	if o.Limit > 0 {
		found = found[:min(int64(len(found)), o.Limit)]
	}
	items := make([]runtime.Object, len(found))
	for i, raw := range found {
		items[i], err = k.decode(raw, o.UnsafeDisableDeepCopy)
		if err != nil {
			return err
		}
	}
	if err := meta.SetList(into, items); err != nil {
		return err
	}
	into.SetContinue("continue-not-supported") // the stock cache makes a second page fail in this way
	return nil
}

// idOfItems returns the kind of the items of a list.
func (c *sharedCache) idOfItems(list client.ObjectList) (kindID, error) {
	id, err := c.idOf(list)
	if err != nil {
		return id, err
	}
	id.gvk.Kind = strings.TrimSuffix(id.gvk.Kind, "List")
	var item runtime.Object
	switch list.(type) {
	case runtime.Unstructured:
		item = (*unstructured.Unstructured)(nil)
	case *metav1.PartialObjectMetadataList:
		item = (*metav1.PartialObjectMetadata)(nil)
	default:
		item, err = c.options.Scheme.New(id.gvk)
	}
	id.pointer = reflect.TypeOf(item)
	return id, err
}

// list returns the objects that match, without regard to the limit.
func (k *kind) list(ctx context.Context, run *run, o *client.ListOptions) ([]*watch.Object, error) {
	q, err := k.queryOf(o)
	if err != nil {
		return nil, err
	}
	objects, reader := run.readerOf(ctx, k)
	if q.Namespace != "" {
		if _, isWatched := k.configIn(q.Namespace); !isWatched {
			return nil, fmt.Errorf("unable to list: %s because of unknown namespace for the cache", q.Namespace)
		}
		if !objects.Namespaced() || !objects.CoversNamespace(q.Namespace) { // a field selector may leave it out
			return nil, nil
		}
	}
	found, err := objects.List(ctx, reader, q)
	run.noteRead(k, err, found...)
	return found, err
}

func (k *kind) queryOf(o *client.ListOptions) (*reads.Query, error) {
	if o.Continue != "" {
		return nil, errors.New("continue list option is not supported by the cache")
	}
	q := &reads.Query{Namespace: o.Namespace}
	if o.LabelSelector != nil {
		q.Selectors = []labels.Selector{o.LabelSelector}
	}
	if o.FieldSelector == nil {
		return q, nil
	}
	errInexact := errors.New("non-exact field matches are not supported by the cache")
	if len(o.FieldSelector.Requirements()) == 0 {
		return nil, errInexact
	}
	for _, term := range o.FieldSelector.Requirements() {
		if term.Operator != operators.Equals && term.Operator != operators.DoubleEquals {
			return nil, errInexact
		}
		index := k.indexOf(term.Field)
		if index == nil {
			return nil, fmt.Errorf("index with name %s%s does not exist: add it with GetFieldIndexer().IndexField", fieldPrefix, term.Field)
		}
		q.Fields = append(q.Fields, reads.Field{Index: index, Value: term.Value})
	}
	return q, nil
}

// readableKind returns a kind for a read. It starts its informers if this is the first one, and waits for their first lists.
func (c *sharedCache) readableKind(ctx context.Context, id kindID, run *run) (*kind, error) {
	if c.options.ReaderFailOnMissingInformer && c.lookUp(id) == nil {
		return nil, &cache.ErrResourceNotCached{GVK: id.gvk}
	}
	k, err := c.kindOf(id)
	switch {
	case err != nil:
		return nil, err
	case !chans.IsClosed(c.started):
		return nil, &cache.ErrCacheNotStarted{}
	case k.isSynced():
		return k, nil
	case run != nil:
		err = k.awaitSyncUnlessForbidden(ctx)
	default:
		err = k.awaitSync(ctx)
	}
	if err != nil {
		return nil, timeoutError(id, err)
	}
	return k, nil
}

// awaitSyncUnlessForbidden is like awaitSync, but also returns nil while a permission is missing. The read is then refused, and its
// worker is free for other keys.
func (k *kind) awaitSyncUnlessForbidden(ctx context.Context) error {
	isForbidden := func(i *factory.Informer) bool {
		reason := i.Status().Reflector.Reason
		return reason != nil && reason.Type == watch.ErrorForbidden
	}
	for !slices.ContainsFunc(k.objects.Informers, isForbidden) {
		moment, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
		err := k.awaitSync(moment)
		isOver := err == nil || ctx.Err() != nil || moment.Err() == nil
		cancel()
		if isOver {
			return err
		}
	}
	return nil
}

// runKey is the key of a context's run. A reconcile may also read the cache of another manager.
type runKey struct{ cache *sharedCache }

// runOf returns the running reconcile of a context, or nil.
func (c *sharedCache) runOf(ctx context.Context) *run {
	r, _ := ctx.Value(runKey{c}).(*run)
	if r == nil || r.hasReturned.Load() {
		return nil
	}
	return r
}

type mappingKey struct{}

// asMapping marks the context of a handler. Its lists leave out a namespace that is forbidden, since no key of that can run.
func asMapping(ctx context.Context) context.Context {
	return context.WithValue(ctx, mappingKey{}, true)
}

// readerOf returns how to read a kind. r may be nil, as for isOwnObject and noteRead.
func (r *run) readerOf(ctx context.Context, k *kind) (*cached.Kind, cached.Reader) {
	if r == nil {
		return &k.objects, cached.Reader{NeedsAllNamespaces: ctx.Value(mappingKey{}) == nil}
	}
	if tracked := r.controller.tracked[k]; tracked != nil {
		return tracked, cached.ReaderFor(r.call, r.reads)
	}
	return &k.objects, cached.ReaderFor(r.call, reads.Run{})
}

func (r *run) isOwnObject(k *kind, name watch.Key) bool {
	return r != nil && k == r.controller.primary && name == r.call.Item
}

// noteRead tells the controller the result of a read.
func (r *run) noteRead(k *kind, err error, objects ...*watch.Object) {
	if r != nil {
		if _, isNoted := r.controller.kindsRead.Load(k); !isNoted {
			r.controller.kindsRead.Store(k, nil)
		}
		r.call.Refusals.Add(err)
		r.call.Secrets.Add(k.objects.Kind, objects...)
	}
}
