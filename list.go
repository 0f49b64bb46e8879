package hark

import (
	"cmp"
	"fmt"
	"iter"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/controller/reads"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/decoded"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// List returns the watched objects that match all options, in no particular order. The caller may
// modify them, unless they are a kube.View or Options.ReadOnly is set.
//
// Namespaces, owners, and labels with = or in need no look at other objects: the cache indexes them at their first use.
//
// The error wraps ErrNotWatched, ErrNotSynced, ErrKindMissing, ErrStopped, or ErrOutsideSelection for a namespace that is not
// watched. In a reconcile, a List of all namespaces fails while one of them is not listed, and always under
// replicas.Options.DivideCache. The error may name an unknown index. If an object that may match cannot be decoded or indexed,
// List returns the others and an error. If a request of Watch.OnDemand fails, it returns only the error.
// List blocks as Get does.
func List[T any](c *Cache, options ...ListOption) ([]*T, error) {
	objects, err := listObjects[T](c, options)
	c.refusals.Add(err)
	return objects, err
}

func listObjects[T any](c *Cache, options []ListOption) ([]*T, error) {
	kind, err := c.findSyncedKind(reflect.TypeFor[T]())
	if err != nil {
		return nil, err
	}
	q := listQuery{kind: kind}
	for _, option := range options {
		option(&q)
	}
	if q.err != nil {
		return nil, fmt.Errorf("hark: list %s: %w", kind.kind, q.err)
	}
	record := kind.reads.RecordList(c.run, &q.Query)
	end, err := c.beginRead(kind, q.Namespace)
	if err != nil {
		return nil, fmt.Errorf("hark: list %s: %w", kind.kind, err)
	}
	defer end()
	if err := c.awaitKnown(kind, informer.Read{Key: Key{Namespace: q.Namespace}, Matches: q.MatchesMetadata}); err != nil {
		return nil, err
	}
	found := q.run()
	if chans.IsClosed(c.stopped) { // the end of Run may have removed an index meanwhile
		return nil, fmt.Errorf("hark: list %s: %w", kind.kind, ErrStopped)
	}
	if kind.onDemand {
		found, err = c.listOnDemand(&q, record, found)
		if err != nil {
			return nil, err
		}
	}
	objects := slices.Grow([]*T(nil), len(found))
	for _, raw := range found {
		object, err := decode[T](c, kind, raw)
		if err != nil {
			q.err = cmp.Or(q.err, err)
			continue
		}
		objects = append(objects, object)
	}
	return objects, q.err
}

// ListOption selects objects for List.
type ListOption func(*listQuery)

// listQuery is one call of List.
type listQuery struct {
	reads.Query
	kind       *cachedKind
	firstIndex string // the name that the informers have for the index of Fields[0]
	err        error
}

// require sets a term that has one value. No object has two values.
func (q *listQuery) require(term *string, value string) {
	if *term != "" && *term != value {
		q.Selectors = append(q.Selectors, labels.Nothing())
	}
	*term = value
}

// InNamespace selects the objects of a namespace. "" selects all. For a cluster-scoped kind the
// namespace is ignored.
func InNamespace(namespace string) ListOption {
	return func(q *listQuery) {
		if namespace == "" || !q.kind.isNamespaced() {
			return
		}
		if !slices.ContainsFunc(q.kind.informers, func(i *factory.Informer) bool { return i.Source.CoversNamespace(namespace) }) {
			q.err = fmt.Errorf("namespace %q: %w", namespace, ErrOutsideSelection)
		}
		q.require(&q.Namespace, namespace)
	}
}

// MatchingLabels selects the objects that have all these labels; an empty set selects all.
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

// ControlledBy selects the objects whose controlling owner is this one. For an owner that is a kube.View, pass a
// metav1.ObjectMeta with its namespace and UID.
func ControlledBy(owner metav1.Object) ListOption {
	return func(q *listQuery) {
		InNamespace(owner.GetNamespace())(q) // owners in other namespaces are invalid
		if owner.GetUID() == "" {            // it was never created
			q.Selectors = append(q.Selectors, labels.Nothing())
		}
		q.require(&q.Owner, string(owner.GetUID()))
	}
}

// MatchingField selects the objects that have a value in an index of Options.Indexes.
func MatchingField(index, value string) ListOption {
	return func(q *listQuery) {
		i := slices.IndexFunc(q.kind.indexes, func(i cachedIndex) bool { return i.Name == index })
		if i < 0 {
			q.err = fmt.Errorf("there is no index %q: add hark.IndexField to Options.Indexes", index)
			return
		}
		if len(q.Fields) == 0 {
			q.firstIndex = q.kind.indexes[i].id
		}
		q.Fields = append(q.Fields, reads.Field{Index: q.kind.indexes[i].Index, Value: value})
	}
}

// run returns the objects that match, each once.
func (q *listQuery) run() (found []*watch.Object) {
	places := map[Key]int{} // in found
	rest := q.Query         // without the field that the candidates have
	rest.Fields = q.Fields[min(1, len(q.Fields)):]
	for _, i := range q.kind.informers {
		for raw := range q.candidates(i) {
			switch at, known := places[raw.Key()]; {
			case !q.matches(&rest, raw):
			case !known:
				if len(q.kind.informers) > 1 {
					places[raw.Key()] = len(found)
				}
				found = append(found, raw)
			case isNewer(raw, found[at]):
				found[at] = raw
			}
		}
		if len(q.Fields) > 0 {
			for raw := range i.Store().Unindexed(q.firstIndex) {
				if q.matches(&q.Query, raw) { // it sets the error if the function fails again
					found = append(found, raw)
				}
			}
		}
	}
	return found
}

// candidates returns the objects that the best index finds. They have the value of the first field.
func (q *listQuery) candidates(i *factory.Informer) iter.Seq[*watch.Object] {
	if len(q.Fields) > 0 {
		return i.Store().Indexed(q.firstIndex, q.Fields[0].Value)
	}
	return i.Candidates(q.Namespace, q.Owner, q.Selectors...)
}

// matches checks a query, and keeps the first error of an index.
func (q *listQuery) matches(terms *reads.Query, raw *watch.Object) bool {
	matches, err := terms.Matches(raw)
	q.err = cmp.Or(q.err, err)
	return matches
}

// cachedIndex is an Index of one kind.
type cachedIndex struct {
	*reads.Index
	id string // its name in an informer, which controllers may share
}

// Index finds the objects of one kind by a value: see IndexField and MatchingField.
type Index struct {
	name   string
	goType reflect.Type
	values func(*decoded.Cache, *kube.Kind, *watch.Object) ([]string, error)
}

// IndexField makes an index of the objects of type T, which the controller must watch. values returns
// the values of an object for MatchingField. They must depend on the object alone. values must neither
// modify nor keep the object. If it panics, a List that uses the index returns an error.
func IndexField[T any](name string, values func(object *T) []string) Index {
	return Index{name: name, goType: reflect.TypeFor[T](), values: func(decodes *decoded.Cache, kind *kube.Kind, raw *watch.Object) (result []string, err error) {
		err = controller.Protect(kind, raw.Key(), func() error {
			return decoded.Borrow(decodes, *kind, raw, func(object *T) error {
				result = slices.Clone(values(object)) // it may be a part of the object
				return nil
			})
		})
		if err != nil {
			return nil, fmt.Errorf("hark: index %q: %w", name, err)
		}
		return result, nil
	}}
}

// addIndexes adds the indexes of a kind to one of its informers, until disconnect.
func (c *Cache) addIndexes(k *cachedKind, to *factory.Informer) error {
	for _, i := range k.indexes {
		remove, err := to.UseIndex(i.id, func(dst []string, raw *watch.Object) ([]string, error) {
			values, err := i.Values(raw)
			return append(dst, values...), err
		})
		if err != nil {
			return err
		}
		c.undo = append(c.undo, remove)
	}
	return nil
}
