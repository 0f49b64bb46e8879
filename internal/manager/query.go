package manager

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/reads"
)

// Query selects the objects of a List or a Prune. Each call of a method narrows it.
type Query struct {
	cache *Cache
	kind  *watchedKind
	terms reads.Query
	err   error // set if an index is unknown; List returns it

	// detachedOwner is set if the query asks for the children of an owner, and these may
	// have its labels instead of its reference. terms cannot express that.
	detachedOwner *detachedOwner
}

// NewQuery returns a Query for all objects of the Go type t. It fails if that
// type cannot be read.
func (c *Cache) NewQuery(ctx context.Context, t reflect.Type) (Query, error) {
	watched, err := c.findReadableKind(ctx, t)
	return Query{cache: c, kind: watched}, err
}

// RequireNamespace selects the objects of a namespace. It does nothing for "",
// or for a cluster-scoped kind.
func (q *Query) RequireNamespace(namespace string) {
	if namespace != "" && q.kind.objects.Namespaced() {
		q.require(&q.terms.Namespace, namespace)
	}
}

// RequireLabels selects the objects that match a selector.
func (q *Query) RequireLabels(selector labels.Selector) {
	// Copies of a query must not append to one array.
	q.terms.Selectors = append(slices.Clip(q.terms.Selectors), selector)
}

// RequireOwner selects the objects that owner controls.
func (q *Query) RequireOwner(owner metav1.Object) {
	switch detached := q.cache.asDetachedOwner(q.kind, owner); {
	case detached == nil:
		q.requireReference(owner.GetNamespace(), string(owner.GetUID()))
	case q.detachedOwner != nil && q.detachedOwner.uid != detached.uid:
		q.RequireLabels(labels.Nothing())
	default:
		q.detachedOwner = detached
	}
}

// requireReference selects the objects whose controller reference names an owner.
func (q *Query) requireReference(namespace, uid string) {
	// An owner reference cannot point into another namespace.
	q.RequireNamespace(namespace)

	// An owner without a UID was never created, so it controls nothing.
	if uid == "" {
		q.RequireLabels(labels.Nothing())
	}
	q.require(&q.terms.Owner, uid)
}

// RequireField selects the objects that have a value in the named index.
func (q *Query) RequireField(index, value string) {
	found := q.kind.indexNamed(index)
	if found == nil {
		q.err = fmt.Errorf("there is no index %q: add hark.IndexField to Options.Indexes", index)
		return
	}
	q.terms.Fields = append(q.terms.Fields, reads.Field{Index: found, Value: value})
}

// require sets a term of which each object has only one value, such as the
// namespace. If the term already has another value, no object can have both, so
// the query matches nothing.
func (q *Query) require(term *string, value string) {
	if *term != "" && *term != value {
		q.RequireLabels(labels.Nothing())
	}
	*term = value
}

// isEmpty reports whether the query has no requirement. That is also true of
// labels.Nothing, which stands for a nil selector.
func (q *Query) isEmpty() bool {
	hasLabels := slices.ContainsFunc(q.terms.Selectors, func(s labels.Selector) bool {
		_, isSelectable := s.Requirements()
		return isSelectable && !s.Empty()
	})
	hasOwner := q.terms.Owner != "" || q.detachedOwner != nil
	hasFields := len(q.terms.Fields) > 0 || q.err != nil
	return !hasLabels && !hasOwner && !hasFields && q.terms.Namespace == ""
}

// selects reports whether the cache would have an object from the server, and the query
// would find it there if it has the right owner. The error is that of an index function.
func (q *Query) selects(object *wire.Object) (bool, error) {
	if !q.kind.selects(object) {
		return false, nil
	}
	return q.terms.Matches(q.kind.asCached(object))
}
