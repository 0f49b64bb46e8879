package harktest

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/kind"
)

// Kind describes a kind for Register.
type Kind struct {
	// GroupVersionKind is required, except the group.
	schema.GroupVersionKind
	// Object is a pointer to the Go type, for a typed kind. It supports protobuf if
	// the type has a Marshal method. Default nil: objects are
	// *unstructured.Unstructured.
	Object Object
	// Plural is the resource's name. Default the kind in lower case with an "s".
	Plural string
	// ShortNames and Categories for kubectl. Default none.
	ShortNames []string
	Categories []string
	// ClusterScoped objects have no namespace. Default namespaced.
	ClusterScoped bool
	// NoStatus removes the status subresource. The status is then an ordinary field.
	NoStatus bool
	// Scale adds the scale subresource, with spec.replicas, status.replicas and
	// status.selector.
	Scale bool
}

// Register adds a kind to the server. It fails if the group and version already
// have a kind with that name or plural.
func (s *Server) Register(k Kind) error {
	added := &kind.Kind{
		GVK: k.GroupVersionKind, Plural: cmp.Or(k.Plural, strings.ToLower(k.Kind)+"s"),
		Short: k.ShortNames, Categories: k.Categories, Namespaced: !k.ClusterScoped,
		Status: !k.NoStatus, Generation: true, Custom: true,
	}
	if k.Scale {
		added.Scale = &kind.Scale{Spec: "spec.replicas", Status: "status.replicas", Selector: "status.selector"}
	}
	if k.Object != nil {
		added.SetType(k.Object)
	}
	if err := s.kinds.Add(added); err != nil {
		return fmt.Errorf("harktest: %w", err)
	}
	return nil
}

// Convert returns obj as another kind that shares its stored objects, such as version 1 of
// a HorizontalPodAutoscaler as version 2. The result may share memory with obj. Convert fails if a
// kind is unknown, if the kinds share no objects, or if obj cannot be converted.
func (s *Server) Convert(obj runtime.Object, to schema.GroupVersionKind) (runtime.Object, error) {
	from, target := s.kinds.ByObject(obj), s.kinds.ByKind(to)
	if from == nil || target == nil || from.StorageKind() != target.StorageKind() {
		return nil, fmt.Errorf("harktest: Convert: a %T cannot be a %v", obj, to)
	}
	for _, convert := range []func(runtime.Object) (runtime.Object, error){from.ToHub, target.FromHub} {
		if convert == nil {
			continue
		}
		var err error
		if obj, err = convert(obj); err != nil {
			return nil, err
		}
	}
	return obj, nil
}
