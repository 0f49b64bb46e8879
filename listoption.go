package hark

import (
	"context"
	"reflect"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/manager"
)

// ListOption selects objects for List and Prune.
type ListOption func(*listQuery)

// listQuery is what the options of one call of List select. It wraps the
// manager's query, so that ListOption does not mention an internal type.
type listQuery struct {
	untyped manager.Query
}

// newQuery returns the query for the objects of type t that match all options.
func (c *Cache) newQuery(
	ctx context.Context, t reflect.Type, options []ListOption,
) (*manager.Query, error) {
	all, err := c.unwrap().NewQuery(ctx, t)
	if err != nil {
		return nil, err
	}

	q := &listQuery{untyped: all}
	for _, option := range options {
		option(q)
	}
	return &q.untyped, nil
}

// InNamespace selects the objects of a namespace. "" selects all. For a
// cluster-scoped kind the namespace is ignored.
func InNamespace(namespace string) ListOption {
	return func(q *listQuery) { q.untyped.RequireNamespace(namespace) }
}

// MatchingLabels selects the objects that have all these labels; an empty set
// selects all.
func MatchingLabels(set map[string]string) ListOption {
	return MatchingLabelsSelector(labels.SelectorFromSet(set))
}

// MatchingLabelsSelector selects objects by a selector, such as a Deployment's: see
// metav1.LabelSelectorAsSelector. A nil selector selects nothing, as in
// controller-runtime.
func MatchingLabelsSelector(selector labels.Selector) ListOption {
	if selector == nil {
		selector = labels.Nothing()
	}
	return func(q *listQuery) { q.untyped.RequireLabels(selector) }
}

// ControlledBy selects the objects that have an owner reference to owner with
// controller: true, and its children of a Watch.Detached. For an owner that is a
// kube.View, pass a metav1.ObjectMeta with its namespace, name and UID.
func ControlledBy(owner metav1.Object) ListOption {
	return func(q *listQuery) { q.untyped.RequireOwner(owner) }
}

// MatchingField selects the objects that have a value in an index of
// Options.Indexes.
func MatchingField(index, value string) ListOption {
	return func(q *listQuery) { q.untyped.RequireField(index, value) }
}

// Index finds the objects of one kind by a value: see IndexField and MatchingField.
type Index struct {
	untyped manager.Index
}

// IndexField makes an index of the objects of type T, which the controller must
// watch. values returns the values of an object for MatchingField. They must
// depend on the object alone. values must neither modify nor keep the object. If
// it panics, a List that uses the index returns an error.
func IndexField[T any](name string, values func(object *T) []string) Index {
	return Index{untyped: manager.IndexOf(name, values)}
}

func untypedIndexes(indexes []Index) []manager.Index {
	untyped := make([]manager.Index, len(indexes))
	for i, index := range indexes {
		untyped[i] = index.untyped
	}
	return untyped
}
