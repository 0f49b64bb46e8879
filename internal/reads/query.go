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
	"github.com/gocampus/hark/internal/informer/store/selectors"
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

// Field selects the objects for which an index returns the given value, such as
// the pods whose index "node" has the value "node-1".
type Field struct {
	Index *Index
	Value string
}

// Index computes the values under which an object can be found. Values is the
// user's code, so no lock may be held while it is called.
type Index struct {
	// Name is the user's name for the index. It is unique within a Kind.
	Name string

	// ID is the name of the index in an informer's store. It differs from Name
	// because controllers that share the informer may use the same Name.
	ID     string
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
		if !selectors.Matches(selector, o.Labels()) {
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

// Candidates returns the objects that the indexes of an informer find for the
// query. They match all Fields, but the caller must still test the other terms.
func (q *Query) Candidates(i *factory.Shared) iter.Seq[*wire.Object] {
	var terms []informer.Term
	for _, f := range q.Fields {
		terms = append(terms, informer.Term{Index: f.Index.ID, Values: []string{f.Value}})
	}
	return i.Candidates(q.Namespace, q.Owner, terms, q.Selectors...)
}

// widened returns the query without the selectors of the program's own types, which can be
// neither compared nor sent to a server. The result matches at least the same objects.
func (q *Query) widened() *Query {
	isOwn := func(s labels.Selector) bool { return !selectors.IsStandard(s) }
	if !slices.ContainsFunc(q.Selectors, isOwn) {
		return q
	}

	wider := *q
	wider.Selectors = slices.DeleteFunc(slices.Clone(q.Selectors), isOwn)
	return &wider
}

// clone returns a copy that the caller of List can no longer change. Its selectors
// still share their strings with the caller's, so they can keep alive the object
// that those came from, which size does not count.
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

// size estimates the bytes that a recorded query takes, together with its entries
// in Kind.listIndex.
func (q *Query) size() int {
	const overhead = 80 // of each term and each value

	size := len(q.Namespace) + len(q.Owner)
	for _, selector := range q.Selectors {
		requirements, _ := selector.Requirements()
		for _, r := range requirements {
			size += overhead + len(r.Key())
			for _, value := range r.ValuesUnsorted() {
				size += overhead + len(value)
			}
		}
	}
	for _, f := range q.Fields {
		size += overhead + len(f.Value)
	}
	return size
}

// describeTerms returns all terms but the namespace as text for observers, such
// as "app=web, node=node-1, owner=UID".
//
// An index function may return any part of an object. So if the kind is Secret,
// the value of a Field may be secret data, and is replaced by "REDACTED".
func (q *Query) describeTerms(kind *kube.Kind) string {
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

// id returns the id of the read that lists q for the Kind with the given id.
// Queries that have the same terms in the same order get the same id, and so
// share a read.
func (q *Query) id(kindID hash) hash {
	h := kindID.with("list", q.Namespace, q.Owner)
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
				values += kindID.with(value)
			}
			h = (h + values).with("label", r.Key(), string(r.Operator()))
		}
	}

	for _, f := range q.Fields {
		h = h.with("field", f.Index.Name, f.Value)
	}
	return h
}

// Testing every recorded query against every event would be too slow. So each
// query is stored in Kind.listIndex under "index keys", and an event tests only
// the queries under the index keys of its object.
//
// An index key is the hash of the query's namespace, which is "" for all
// namespaces, and of at most one value that the query requires: an owner, a
// label, or a value in an index. properties.indexKeys computes the same hashes
// from an object, so the two must be changed together.

// indexKeyChoices returns the ways to index a query, of which there is at least
// one. Each choice is a set of index keys. Any one choice is enough, because an
// object that matches has one of the index keys of every choice. For example,
// "app=web, tier in (a, b), !canary" has two choices:
//
//	app=web
//	tier=a, tier=b
func (q *Query) indexKeyChoices(kindID hash) (choices [][]hash) {
	namespace := kindID.with(q.Namespace)
	if q.Owner != "" {
		choices = append(choices, []hash{namespace.with("owner", q.Owner)})
	}
	for _, f := range q.Fields {
		choices = append(choices, []hash{namespace.with("field", f.Index.Name, f.Value)})
	}

	for _, selector := range q.Selectors {
		requirements, selectable := selector.Requirements()
		if !selectable {
			// Nothing matches the query, so no event needs to find it. Its only
			// choice has no index keys.
			return [][]hash{nil}
		}
		for _, r := range requirements {
			if indexKeys, ok := labelIndexKeys(namespace, r); ok {
				choices = append(choices, indexKeys)
			}
		}
	}

	// No term requires one of a few values, so each event in the namespace must
	// test the query.
	if len(choices) == 0 {
		return [][]hash{{namespace}}
	}
	return choices
}

// maxIndexKeys limits the index keys of a query, because each takes far more memory
// than its value does in the tenant's object. This many take about 2 MiB. The limit
// is not lower, because a query beyond it is tested against every event.
const maxIndexKeys = 16_384

// labelIndexKeys returns an index key for each value that a requirement accepts.
// It returns false if the requirement does not list them, as with != or exists, or
// lists more than maxIndexKeys.
func labelIndexKeys(namespace hash, r labels.Requirement) ([]hash, bool) {
	switch r.Operator() {
	case selection.Equals, selection.DoubleEquals, selection.In:
	default:
		return nil, false
	}

	values := r.ValuesUnsorted()
	if len(values) > maxIndexKeys {
		return nil, false
	}

	ofLabel := namespace.with("label", r.Key())
	indexKeys := make([]hash, len(values))
	for i, value := range values {
		indexKeys[i] = ofLabel.with(value)
	}

	// With a repeated key, an event would test the query several times.
	slices.Sort(indexKeys)
	return slices.Compact(indexKeys), true
}
