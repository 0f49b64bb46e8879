package engine

import (
	"cmp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/kube"
)

// Relation says which objects of a second kind belong to a primary object,
// which is one that the program runs for. The user chooses it with --related.
//
// Both kinds are indexed by a value that is equal for objects that belong
// together. For Owned, a ReplicaSet is indexed by its UID, and a pod by the UID
// of its owner. Either can thus be found from the other.
type Relation string

// The relations.
const (
	// Owned relates the objects whose controller owner reference names the
	// primary object.
	Owned Relation = "owned"

	// Namespace relates the objects in the namespace of the primary object. If
	// the primary object is itself a Namespace, it relates the objects in it.
	Namespace Relation = "namespace"

	// Referenced is like Namespace, but relates only the objects whose name
	// occurs as a string in the primary object.
	//
	// It needs filters that select each update of an object whose creation they
	// would select. Suppose that an update adds a reference to a ConfigMap, and
	// the ConfigMap changes before that update has reached the cache. The change
	// then finds no primary object, so only the run for the update can pick it
	// up.
	Referenced Relation = "referenced"

	// All relates every object to each primary object.
	All Relation = "all"
)

// IsByNamespace reports whether the relation joins objects of one namespace,
// whoever owns them.
func (r Relation) IsByNamespace() bool { return r == Namespace || r == Referenced }

// primaryValue returns the index value of a primary object.
func (r Relation) primaryValue(o *wire.Object) string {
	switch r {
	case Owned:
		return o.UID()
	case Namespace, Referenced:
		// The only cluster-scoped kind with these relations is Namespace, whose
		// name is the namespace of its related objects.
		return cmp.Or(o.Key().Namespace, o.Key().Name)
	}
	return string(All)
}

// relatedValue returns the index value of a related object.
func (r Relation) relatedValue(o *wire.Object) string {
	if r == Owned {
		return o.Owner().UID
	}
	return r.primaryValue(o)
}

// namespaceOf returns the namespace of the objects that belong to a primary
// object, or "" if they may be in any namespace.
func (r Relation) namespaceOf(primary *wire.Object) string {
	switch r {
	case Owned:
		return primary.Key().Namespace
	case Namespace, Referenced:
		return r.primaryValue(primary)
	}
	return ""
}

// allows reports whether the namespaces of two objects permit the relation. A
// namespaced object cannot own an object of another namespace, which is also
// the rule of the garbage collector. The other relations need no such check.
func (r Relation) allows(primary, related *wire.Object) bool {
	if r != Owned {
		return true
	}
	ownerNamespace := primary.Key().Namespace
	return ownerNamespace == "" || ownerNamespace == related.Key().Namespace
}

// namesIn returns the names of the objects that can belong to a primary object,
// or nil for all names. Only Referenced restricts them. If the primary object
// cannot be decoded, all names pass, so that a run follows and reports the error.
func (r Relation) namesIn(kind kube.Kind, primary *wire.Object) sets.Set[string] {
	if r != Referenced {
		return nil
	}

	object, err := follow.Decode(kind, primary)
	if err != nil {
		return nil
	}

	// The strings in managedFields, such as the names of managers, refer to no
	// objects.
	unstructured.RemoveNestedField(object, "metadata", "managedFields")
	names := sets.Set[string]{}
	collectStrings(object, names)
	return names
}

// collectStrings adds the strings in a JSON value to a set, without the names
// of fields.
func collectStrings(value any, set sets.Set[string]) {
	switch value := value.(type) {
	case string:
		set.Insert(value)
	case []any:
		for _, item := range value {
			collectStrings(item, set)
		}
	case map[string]any:
		for _, field := range value {
			collectStrings(field, set)
		}
	}
}

// These bound the memory that one primary object takes in the index of Referenced.
const (
	maxIndexedNames = 500
	maxIndexedBytes = 100 // of a name
)

// indexPrimary returns the index function for the primary objects of a kind.
//
// With Referenced, an object is indexed under each of its strings, so that a change
// need not look at all objects of its namespace. One with too many strings is indexed
// under its primaryValue instead, and is a candidate for each change there.
func (r Relation) indexPrimary(kind kube.Kind) informer.IndexFunc {
	return func(dst []string, o *wire.Object) ([]string, error) {
		group := r.primaryValue(o)
		names := r.namesIn(kind, o)
		if names == nil || len(names) > maxIndexedNames {
			return append(dst, group), nil
		}

		for name := range names {
			dst = append(dst, referenceValue(group, name))
		}
		return dst, nil
	}
}

// indexRelated is the index function for related objects.
func (r Relation) indexRelated(dst []string, o *wire.Object) ([]string, error) {
	return append(dst, r.relatedValue(o)), nil
}

// candidateValues returns the values of indexPrimary under which the primary objects
// of a related object are found, sorted. Other objects may have them too: see joins.
func (r Relation) candidateValues(related *wire.Object) []string {
	group := r.relatedValue(related)
	if r != Referenced {
		return []string{group}
	}
	return []string{group, referenceValue(group, related.Key().Name)}
}

// referenceValue returns the index value for a name in a namespace.
func referenceValue(namespace, name string) string {
	return namespace + "/" + name[:min(len(name), maxIndexedBytes)]
}
