package reads

import (
	"maps"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// properties holds everything that a Query can test in one version of an
// object. Kind.Readers may test many recorded queries against one event. So it
// extracts the properties once, and no test has to decode the object or call an
// index function again. A nil *properties stands for no object, as before a
// creation or after a deletion.
type properties struct {
	namespace string
	owner     string // the UID of the controlling owner
	labels    *wire.Labels
	fields    map[Field]bool // each value that an index has returned for the object
}

// propertiesOf returns the properties of an object, with its values in the
// given indexes. It returns nil for a nil object. If index functions fail, it
// returns the last of their errors, along with the properties that it could
// compute.
func propertiesOf(o *wire.Object, indexes []*Index) (p *properties, failure error) {
	if o == nil {
		return nil, nil
	}

	p = &properties{
		namespace: o.Key().Namespace,
		owner:     o.Owner().UID,
		labels:    o.Labels(),
		fields:    map[Field]bool{},
	}
	for _, index := range indexes {
		values, err := index.Values(o)
		if err != nil {
			failure = err
		}
		for _, value := range values {
			p.fields[Field{Index: index, Value: value}] = true
		}
	}
	return p, failure
}

// equal reports whether two versions of one object both exist and have the same
// properties, so that they match the same queries. The namespace is not
// compared, because it cannot change.
func (p *properties) equal(other *properties) bool {
	if p == nil || other == nil {
		return false
	}
	hasSameMetadata := p.owner == other.owner && p.labels.Equal(other.labels)
	return hasSameMetadata && maps.Equal(p.fields, other.fields)
}

// matches reports whether the object meets all terms of q. It must agree with
// Query.Matches, which tests the object itself. A nil p matches no query.
func (p *properties) matches(q *Query) bool {
	if p == nil {
		return false
	}
	if q.Namespace != "" && p.namespace != q.Namespace {
		return false
	}
	if q.Owner != "" && p.owner != q.Owner {
		return false
	}

	for _, selector := range q.Selectors {
		if !selector.Matches(p.labels) {
			return false
		}
	}
	for _, f := range q.Fields {
		if !p.fields[f] {
			return false
		}
	}
	return true
}

// indexKeys returns all the hashes under which Kind.listIndex may hold a query
// that matches the object. kindID is the id of that Kind. The hashes must be
// built as Query.indexKeyChoices builds them.
func (p *properties) indexKeys(kindID hash) (indexKeys []hash) {
	// A query is either for all namespaces, or for that of the object.
	namespaces := []hash{kindID.with("")}
	if p.namespace != "" {
		namespaces = append(namespaces, kindID.with(p.namespace))
	}
	add := func(property ...string) {
		for _, namespace := range namespaces {
			indexKeys = append(indexKeys, namespace.with(property...))
		}
	}

	add() // for queries that require no particular value
	add("owner", p.owner)
	for name, value := range p.labels.All {
		add("label", name, value)
	}
	for f := range p.fields {
		add("field", f.Index.Name, f.Value)
	}
	return indexKeys
}
