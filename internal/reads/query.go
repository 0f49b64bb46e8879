package reads

import (
	"hash/maphash"
	"iter"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/selection"

	"github.com/gocampus/hark/internal/display/redact"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/factory"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/kube"
)

// Query describes a List that a reconcile makes. It is used both to find the
// objects, and later to test whether an event affects the result. An object
// must meet all terms. The zero Query selects all objects.
type Query struct {
	Namespace string // "" selects all
	Owner     string // the UID of the controlling owner; "" selects all
	Selectors []labels.Selector
	Fields    []Field
}

// Field selects the objects that have a value in an index.
type Field struct {
	Index *Index
	Value string
}

// Index computes the values under which an object can be found. Values is the
// user's code, so no lock may be held while it is called.
type Index struct {
	Name   string
	ID     string // its name in the stores of informers, which have other users too
	Values func(*wire.Object) ([]string, error)
}

// MatchesMetadata reports whether o meets all terms except the Fields. It
// decodes nothing.
func (q *Query) MatchesMetadata(o *wire.Object) bool {
	if q.Namespace != "" && o.Key().Namespace != q.Namespace {
		return false
	}
	if q.Owner != "" && o.Owner().UID != q.Owner {
		return false
	}
	for _, selector := range q.Selectors {
		if !selector.Matches(o.Labels()) {
			return false
		}
	}
	return true
}

// Matches reports whether o meets all terms. The error is that of an index
// function.
func (q *Query) Matches(o *wire.Object) (bool, error) {
	if !q.MatchesMetadata(o) {
		return false, nil
	}
	for _, f := range q.Fields {
		values, err := f.Index.Values(o)
		if !slices.Contains(values, f.Value) {
			return false, err
		}
	}
	return true, nil
}

// Candidates returns the objects that the indexes of an informer find. They
// match all Fields, but need not meet the other terms.
func (q *Query) Candidates(i *factory.Shared) iter.Seq[*wire.Object] {
	var terms []informer.Term
	for _, f := range q.Fields {
		terms = append(terms, informer.Term{Index: f.Index.ID, Values: []string{f.Value}})
	}
	return i.Candidates(q.Namespace, q.Owner, terms, q.Selectors...)
}

// clone returns a copy that shares no memory with the caller of List.
func (q *Query) clone() *Query {
	c := &Query{Namespace: strings.Clone(q.Namespace), Owner: strings.Clone(q.Owner)}
	for _, selector := range q.Selectors {
		c.Selectors = append(c.Selectors, selector.DeepCopySelector())
	}
	for _, f := range q.Fields {
		c.Fields = append(c.Fields, Field{Index: f.Index, Value: strings.Clone(f.Value)})
	}
	return c
}

// terms describes all but the namespace: "app=web, node=node-1, owner=UID". An
// index of Secrets may contain their values, so its value is hidden.
func (q *Query) terms(kind *kube.Kind) string {
	var terms []string
	for _, selector := range q.Selectors {
		if _, selectable := selector.Requirements(); !selectable {
			terms = append(terms, "<nothing>")
		} else if !selector.Empty() {
			terms = append(terms, selector.String())
		}
	}

	for _, f := range q.Fields {
		if redact.Applies(kind.GVK.Group, kind.GVK.Kind) {
			f.Value = "REDACTED"
		}
		terms = append(terms, f.Index.Name+"="+f.Value)
	}

	if q.Owner != "" {
		terms = append(terms, "owner="+q.Owner)
	}
	return strings.Join(terms, ", ")
}

// hash identifies a sequence of strings. With 64 bits and a random seed,
// collisions are so unlikely that they are ignored.
type hash uint64

var seed = maphash.MakeSeed()

// with returns the hash of the sequence with more strings at its end.
func (h hash) with(words ...string) hash {
	for _, word := range words {
		h = hash(maphash.Comparable(seed, [2]uint64{uint64(h), maphash.String(seed, word)}))
	}
	return h
}

// id returns a hash that is equal for equal queries of one kind.
func (q *Query) id(kind hash) hash {
	h := kind.with("list", q.Namespace, q.Owner)
	for _, selector := range q.Selectors {
		requirements, selectable := selector.Requirements()
		if !selectable {
			h = h.with("nothing")
		}
		for i := range requirements {
			r := &requirements[i]

			// The hashes are added up, so that the order of the values does not
			// matter.
			var values hash
			for _, value := range r.ValuesUnsorted() {
				values += kind.with(value)
			}
			h = (h + values).with("label", r.Key(), string(r.Operator()))
		}
	}

	for _, f := range q.Fields {
		h = h.with("field", f.Index.Name, f.Value)
	}
	return h
}

// An index key is the hash of a property that an event can look up: a namespace,
// with an owner, a label, a value in an index, or nothing more. The namespace ""
// stands for all.

// indexKeyChoices returns the ways to index a query. Any one of them is enough,
// because an object that matches has one of the index keys of every choice. For
// example, "app=web, tier in (a, b), !canary" has two choices:
//
//	app=web
//	tier=a, tier=b
func (q *Query) indexKeyChoices(kind hash) (choices [][]hash) {
	scope := kind.with(q.Namespace)
	if q.Owner != "" {
		choices = append(choices, []hash{scope.with("owner", q.Owner)})
	}
	for _, f := range q.Fields {
		choices = append(choices, []hash{scope.with("field", f.Index.Name, f.Value)})
	}

	for _, selector := range q.Selectors {
		requirements, selectable := selector.Requirements()
		if !selectable {
			// Nothing matches the query, so no event needs to find it.
			return [][]hash{nil}
		}
		for _, r := range requirements {
			if indexKeys, ok := labelIndexKeys(scope, r); ok {
				choices = append(choices, indexKeys)
			}
		}
	}

	// No term requires a particular value, so each event in the namespace must
	// test the query.
	if len(choices) == 0 {
		return [][]hash{{scope}}
	}
	return choices
}

// labelIndexKeys returns an index key for each value that a requirement accepts.
// It returns false if the requirement does not list them, as with != or exists.
func labelIndexKeys(scope hash, r labels.Requirement) ([]hash, bool) {
	switch r.Operator() {
	case selection.Equals, selection.DoubleEquals, selection.In:
		var indexKeys []hash
		for value := range r.Values() {
			indexKeys = append(indexKeys, scope.with("label", r.Key(), value))
		}
		return indexKeys, true
	}
	return nil, false
}
