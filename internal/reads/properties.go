package reads

import (
	"maps"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// properties holds everything that a query can test in one state of an object.
// They are extracted once for each event, so that the cost of testing a query
// does not depend on the size of the object. A nil *properties stands for no
// object.
type properties struct {
	namespace string
	owner     string // the UID of the controlling owner
	labels    *wire.Labels
	fields    map[Field]bool
}

// propertiesOf returns the properties of an object, which may be nil. If an
// index function fails, it returns that error along with the other properties.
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

// equal reports whether two states of one object exist and must match the same
// queries.
func (p *properties) equal(other *properties) bool {
	if p == nil || other == nil {
		return false
	}
	hasSameMetadata := p.owner == other.owner && p.labels.Equal(other.labels)
	return hasSameMetadata && maps.Equal(p.fields, other.fields)
}

// match is Query.Matches for the object of the properties.
func (p *properties) match(q *Query) bool {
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

// indexKeys returns all index keys under which a query that matches the object
// may be found. It must build them as Query.indexKeyChoices does.
func (p *properties) indexKeys(kind hash) (indexKeys []hash) {
	// A query is either for all namespaces, or for that of the object.
	scopes := []hash{kind.with("")}
	if p.namespace != "" {
		scopes = append(scopes, kind.with(p.namespace))
	}
	add := func(property ...string) {
		for _, scope := range scopes {
			indexKeys = append(indexKeys, scope.with(property...))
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
