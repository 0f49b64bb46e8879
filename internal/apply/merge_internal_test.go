package apply

import (
	"testing"

	"k8s.io/client-go/applyconfigurations"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	smdschema "sigs.k8s.io/structured-merge-diff/v6/schema"

	"github.com/gocampus/hark/internal/testing/must"
)

func TestMerger_takesTheSameMapsForAtomicAsClientGo(t *testing.T) {
	converter := applyconfigurations.NewTypeConverter(scheme.Scheme)
	for kind := range rulesByKind {
		object := must.Get(scheme.Scheme.New(kind.WithVersion("v1")))
		object.GetObjectKind().SetGroupVersionKind(kind.WithVersion("v1"))
		typed := must.Get(converter.ObjectToTyped(object))

		m, compared := newMerger(kind, &fieldOwners{own: fieldpath.NewSet()}), 0
		visitMapTypes(typed.Schema(), typed.TypeRef(), nil, func(path fieldpath.Path, isAtomic bool) {
			compared++
			if m.isAtomic(path) != isAtomic {
				t.Errorf("%s: %s is atomic: %t; want %t", kind, patternOf(path), !isAtomic, isAtomic)
			}
		})
		if compared < 4 {
			t.Errorf("%s: only %d maps were compared", kind, compared)
		}
	}
}

// visitMapTypes calls visit for each map below a path that an apply can merge by itself. It
// leaves out the status, and whatever is inside of an atomic value.
func visitMapTypes(s *smdschema.Schema, ref smdschema.TypeRef, path fieldpath.Path, visit func(fieldpath.Path, bool)) {
	atom, _ := s.Resolve(ref)
	switch {
	case atom.Scalar != nil: // also an untyped value, such as a quantity
	case atom.List != nil && atom.List.ElementRelationship == smdschema.Associative:
		visitMapTypes(s, atom.List.ElementType, below(path, fieldpath.IndexElement(0)), visit)
	case atom.Map != nil:
		isAtomic := atom.Map.ElementRelationship == smdschema.Atomic
		if len(path) > 0 {
			visit(path, isAtomic)
		}
		for _, field := range atom.Map.Fields {
			if isStatus := len(path) == 0 && field.Name == "status"; !isAtomic && !isStatus {
				visitMapTypes(s, field.Type, below(path, fieldpath.FieldNameElement(field.Name)), visit)
			}
		}
	}
}
