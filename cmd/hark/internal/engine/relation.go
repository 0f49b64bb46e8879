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
	Owned     Relation = "owned"     // those that it controls
	Namespace Relation = "namespace" // those of its namespace; for a Namespace, those in it

	// Referenced is like Namespace, but has only the objects whose name occurs
	// as a string in the primary object.
	//
	// Each update must pass Options.On and Options.When as a creation would. A
	// related change cannot find a reference that has not reached the cache
	// yet, so the run for the update that adds the reference must make up for
	// it.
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
// object, or "" if any can have them.
func (r Relation) namespaceOf(primary *wire.Object) string {
	switch r {
	case Owned:
		return primary.Key().Namespace
	case Namespace, Referenced:
		return r.primaryValue(primary)
	}
	return ""
}

// allows reports whether two objects may belong together. It rejects an owner
// in another namespace, as the garbage collector does.
func (r Relation) allows(primary, related *wire.Object) bool {
	return r != Owned || primary.Key().Namespace == "" ||
		primary.Key().Namespace == related.Key().Namespace
}

// namesIn returns a test for the names of the related objects that a primary
// object can have. All names pass for an object that cannot be decoded, because
// its run reports that.
func (r Relation) namesIn(kind kube.Kind, primary *wire.Object) func(name string) bool {
	everyName := func(string) bool { return true }
	if r != Referenced {
		return everyName
	}

	object, err := follow.Decode(kind, primary)
	if err != nil {
		return everyName
	}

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
