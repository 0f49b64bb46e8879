package hark

import (
	"cmp"
	"context"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller/cached"
	"github.com/gocampus/hark/internal/encoding/decoded"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/reads"
	"github.com/gocampus/hark/kube"
)

// List returns copies of the watched objects that match all options, sorted by
// namespace and name. The caller may modify them.
//
// Selecting by namespace, by owner, or by labels with = or in does not scan the
// cache, because List builds an index for each when it is first used.
//
// The error wraps ErrNotWatched, ErrNotSynced, ErrKindMissing, ErrStopped, or
// ErrOutsideSelection for a namespace that is not watched. In a reconcile, a
// List of all namespaces fails while one of them is not synced, and always with
// replicas.Options.DivideCache. List also fails if MatchingField names an
// unknown index. If an object that may match cannot be decoded or indexed, List
// returns the others and an error. If a request of Watch.OnDemand fails, it
// returns only the error. List blocks as Get does.
func List[T any](ctx context.Context, c *Cache, options ...ListOption) ([]*T, error) {
	return list[T](ctx, c, options, decoded.ReadWrite)
}

// ListReadOnly is like List, but readers share the objects, so do not modify
// them: see GetReadOnly.
func ListReadOnly[T any](ctx context.Context, c *Cache, options ...ListOption) ([]*T, error) {
	return list[T](ctx, c, options, decoded.ReadOnly)
}

// List is like the function List, for a kind that is known only at run time. It
// replaces the items of into, which is a list of a watched type, such as a
// *corev1.PodList. An UnstructuredList or PartialObjectMetadataList may name its
// kind by apiVersion and kind, such as "PodList". After an error into is
// unchanged.
func (c *Cache) List(ctx context.Context, into runtime.Object, options ...ListOption) error {
	items, err := meta.GetItemsPtr(into)
	if err != nil {
		return fmt.Errorf("hark: list: %w", err)
	}

	gvk := kindNamedBy(into)
	gvk.Kind = strings.TrimSuffix(gvk.Kind, "List")
	kind, found, err := c.ofNamedKind(gvk).listEncoded(ctx, reflect.TypeOf(items).Elem().Elem(), options)
	if err != nil {
		return err
	}

	// Fill a new slice, so that into stays unchanged after an error.
	objects := reflect.MakeSlice(reflect.TypeOf(items).Elem(), len(found), len(found))
	for i, raw := range found {
		object, err := c.decodeCopy(kind, raw)
		if err != nil {
			return err
		}
		objects.Index(i).Set(reflect.ValueOf(object).Elem())
	}
	reflect.ValueOf(items).Elem().Set(objects)
	return nil
}

func list[T any](
	ctx context.Context, c *Cache, options []ListOption, access decoded.Access,
) ([]*T, error) {
	kind, found, failure := c.listEncoded(ctx, reflect.TypeFor[T](), options)

	// One object that cannot be decoded does not hide the others. They are
	// returned with the first error.
	objects := slices.Grow([]*T(nil), len(found))
	for _, raw := range found {
		object, err := decode[T](c, kind, raw, access, len(found))
		if err != nil {
			failure = cmp.Or(failure, err)
			continue
		}
		objects = append(objects, object)
	}
	return objects, failure
}

// listEncoded returns the matching objects in the form in which they are stored.
// If an index has failed for some objects, it returns the others with that
// error.
func (c *Cache) listEncoded(
	ctx context.Context, t reflect.Type, options []ListOption,
) (*cachedKind, []*wire.Object, error) {
	kind, err := c.findSyncedKind(t)
	if err != nil {
		return nil, nil, err
	}

	q := listQuery{kind: kind}
	for _, option := range options {
		option(&q)
	}
	if q.err != nil {
		return nil, nil, fmt.Errorf("hark: list %s: %w", kind.kind, q.err)
	}

	found, err := kind.objects.List(ctx, c.reader, &q.Query)
	c.reconcile.NoteRead(err)

	// If Run has ended meanwhile, it may have removed an index that the list has
	// used.
	if chans.IsClosed(c.stopped) {
		return nil, nil, fmt.Errorf("hark: list %s: %w", kind.kind, ErrStopped)
	}
	return kind, found, err
}

// ListOption selects objects for List.
type ListOption func(*listQuery)

// listQuery is one call of List.
type listQuery struct {
	reads.Query
	kind *cachedKind
	err  error
}

// require sets a term of which each object has only one value, such as the
// namespace. If two options ask for different values, nothing matches.
func (q *listQuery) require(term *string, value string) {
	if *term != "" && *term != value {
		q.Selectors = append(q.Selectors, labels.Nothing())
	}
	*term = value
}

// InNamespace selects the objects of a namespace. "" selects all. For a
// cluster-scoped kind the namespace is ignored.
func InNamespace(namespace string) ListOption {
	return func(q *listQuery) {
		if namespace != "" && q.kind.objects.Namespaced() {
			q.require(&q.Namespace, namespace)
		}
	}
}

// MatchingLabels selects the objects that have all these labels; an empty set
// selects all.
func MatchingLabels(set map[string]string) ListOption {
	return MatchingLabelsSelector(labels.SelectorFromSet(set))
}

// MatchingLabelsSelector selects objects by a selector, such as a Deployment's: see
// metav1.LabelSelectorAsSelector.
func MatchingLabelsSelector(selector labels.Selector) ListOption {
	return func(q *listQuery) {
		q.Selectors = append(q.Selectors, selector)
	}
}

// ControlledBy selects the objects that have an owner reference to owner with
// controller: true. For an owner that is a kube.View, pass a metav1.ObjectMeta
// with its namespace and UID.
func ControlledBy(owner metav1.Object) ListOption {
	return func(q *listQuery) {
		// An owner reference cannot point into another namespace.
		InNamespace(owner.GetNamespace())(q)

		// An owner without a UID was never created, so it controls nothing.
		if owner.GetUID() == "" {
			q.Selectors = append(q.Selectors, labels.Nothing())
		}
		q.require(&q.Owner, string(owner.GetUID()))
	}
}

// MatchingField selects the objects that have a value in an index of
// Options.Indexes.
func MatchingField(index, value string) ListOption {
	return func(q *listQuery) {
		found := q.kind.indexNamed(index)
		if found == nil {
			q.err = fmt.Errorf("there is no index %q: add hark.IndexField to Options.Indexes", index)
			return
		}
		q.Fields = append(q.Fields, reads.Field{Index: found, Value: value})
	}
}

// Index finds the objects of one kind by a value: see IndexField and MatchingField.
type Index struct {
	name   string
	goType reflect.Type
	values func(*decoded.Cache, *kube.Kind, *wire.Object) ([]string, error)
}

// IndexField makes an index of the objects of type T, which the controller must
// watch. values returns the values of an object for MatchingField. They must
// depend on the object alone. values must neither modify nor keep the object. If
// it panics, a List that uses the index returns an error.
func IndexField[T any](name string, values func(object *T) []string) Index {
	valuesOf := func(
		decodes *decoded.Cache, kind *kube.Kind, raw *wire.Object,
	) (result []string, err error) {
		err = borrow(decodes, kind, raw, func(object *T) {
			// The slice may be a part of the object, which is only borrowed.
			result = slices.Clone(values(object))
		})
		if err != nil {
			return nil, fmt.Errorf("hark: index %q: %w", name, err)
		}
		return result, nil
	}
	return Index{name: name, goType: reflect.TypeFor[T](), values: valuesOf}
}

// forKind returns the index for one kind of a cache. Its ID includes the address
// of the cache, because controllers that share an informer may use one name for
// different indexes.
func (x Index) forKind(of *stores, k *cachedKind) *reads.Index {
	return &reads.Index{
		Name: x.name,
		ID:   fmt.Sprintf("%s of %s (%p)", x.name, x.goType, of),
		Values: func(raw *wire.Object) ([]string, error) {
			return x.values(of.decodes, &k.kind, raw)
		},
	}
}

// indexNamed returns an index of the kind, or nil.
func (k *cachedKind) indexNamed(name string) *reads.Index {
	for _, index := range k.indexes {
		if index.Name == name {
			return index
		}
	}
	return nil
}

// addIndexes adds the indexes of a kind to one of its informers, until disconnect.
func (c *Cache) addIndexes(k *cachedKind, to *factory.Shared) error {
	for _, index := range k.indexes {
		remove, err := cached.UseIndex(to, index)
		if err != nil {
			return err
		}
		c.undo = append(c.undo, remove)
	}
	return nil
}
