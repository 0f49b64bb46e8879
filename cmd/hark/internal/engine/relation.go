package engine

import (
	"cmp"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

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

// namesIn returns a function that reports whether a related object of a given
// name can belong to a primary object. Only Referenced restricts the names. If
// the primary object cannot be decoded, all names pass, so that a run follows
// and reports the error.
func (r Relation) namesIn(kind kube.Kind, primary *wire.Object) func(name string) bool {
	everyName := func(string) bool { return true }
	if r != Referenced {
		return everyName
	}

	object, err := follow.Decode(kind, primary)
	if err != nil {
		return everyName
	}

	// The strings in managedFields, such as the names of managers, refer to no
	// objects.
	unstructured.RemoveNestedField(object, "metadata", "managedFields")
	found := map[string]bool{}
	collectStrings(object, found)
	return func(name string) bool { return found[name] }
}

// collectStrings adds the strings in a JSON value to a set, without the names
// of fields.
func collectStrings(value any, set map[string]bool) {
	switch value := value.(type) {
	case string:
		set[value] = true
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

// addIndex adds the index of the relation to an informer. value is primaryValue
// or relatedValue.
func (r Relation) addIndex(i *informer.Informer, value func(*wire.Object) string) error {
	return i.AddIndex(string(r), func(dst []string, o *wire.Object) ([]string, error) {
		return append(dst, value(o)), nil
	})
}
