package harktest

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// Kind describes a custom kind for [Server.Register], which serves it without a
// CustomResourceDefinition.
type Kind struct {
	// GroupVersionKind is required, but its group may be empty.
	schema.GroupVersionKind
	// Object is a pointer to a value of the kind's Go type. The kind supports
	// protobuf if that type has a Marshal method. If Object is nil, the objects are
	// *unstructured.Unstructured.
	Object Object
	// Plural is the resource's name. It defaults to the kind in lower case,
	// followed by "s".
	Plural string
	// ShortNames and Categories are optional names by which kubectl finds the kind.
	ShortNames []string
	Categories []string
	// ClusterScoped says that the objects have no namespace.
	ClusterScoped bool
	// NoStatus removes the status subresource. The status is then an ordinary field.
	NoStatus bool
	// Scale adds the scale subresource, with spec.replicas, status.replicas and
	// status.selector.
	Scale bool
}

// Register adds a kind to the server. It fails if the version or the kind's
// name is missing, or if the group and version already have a kind with that
// name or plural.
func (s *Server) Register(k Kind) error {
	added := &kind.Kind{
		GVK:        k.GroupVersionKind,
		Plural:     cmp.Or(k.Plural, strings.ToLower(k.Kind)+"s"),
		Short:      k.ShortNames,
		Categories: k.Categories,
		Namespaced: !k.ClusterScoped,
		Status:     !k.NoStatus,
		Generation: true,
		Custom:     true,
	}
	if k.Scale {
		added.Scale = &kind.Scale{
			Spec:     "spec.replicas",
			Status:   "status.replicas",
			Selector: "status.selector",
		}
	}
	if k.Object != nil {
		added.SetType(k.Object)
	}

	if err := s.kinds.Add(added); err != nil {
		return fmt.Errorf("harktest: %w", err)
	}
	return nil
}
