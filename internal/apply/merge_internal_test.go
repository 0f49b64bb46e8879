package apply

import (
	"testing"

	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/gocampus/hark/internal/testing/must"
)

func TestMerger_takesTheSameMapsForAtomicAsClientGo(t *testing.T) {
	converter := applyconfigurations.NewTypeConverter(scheme.Scheme)
	for kind := range rulesByKind {
		object := must.Get(scheme.Scheme.New(kind.WithVersion("v1")))
		object.GetObjectKind().SetGroupVersionKind(kind.WithVersion("v1"))
		typed := must.Get(converter.ObjectToTyped(object))

		// This visits each map that an apply can merge by itself. It leaves out the status, and
		// whatever is inside of an atomic value.
		m, compared := newMerger(kind, &fieldOwners{own: fieldpath.NewSet()}), 0
		for todo := typeAt(typed.TypeRef(), nil); len(todo) > 0; todo = todo[1:] {
			path := todo[0].path
			switch atom, _ := typed.Schema().Resolve(todo[0].ref); {
			case atom.Scalar != nil: // also an untyped value, such as a quantity
			case atom.List != nil && atom.List.ElementRelationship == "associative":
				todo = append(todo, typeAt(atom.List.ElementType, below(path, fieldpath.IndexElement(0)))...)
			case atom.Map != nil:
				compared++
				isAtomic := atom.Map.ElementRelationship == "atomic"
				if len(path) > 0 && m.isAtomic(path) != isAtomic {
					t.Errorf("%s: %s is atomic: %t; want %t", kind, patternOf(path), !isAtomic, isAtomic)
				}

				for _, field := range atom.Map.Fields {
					if isStatus := len(path) == 0 && field.Name == "status"; !isAtomic && !isStatus {
						todo = append(todo, typeAt(field.Type, below(path, fieldpath.FieldNameElement(field.Name)))...)
					}
				}
			}
		}
		if compared < 5 {
			t.Errorf("%s: only %d maps were compared", kind, compared)
		}
	}
}

// placedType is a type of client-go's schema, with the path of its values. It is generic because the
// major version of the schema's package differs between the supported versions of client-go.
type placedType[Ref any] struct {
	ref  Ref
	path fieldpath.Path
}

func typeAt[Ref any](ref Ref, path fieldpath.Path) []placedType[Ref] {
	return []placedType[Ref]{{ref, path}}
}
