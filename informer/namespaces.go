package informer

import (
	"errors"

	untyped "github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/factory"
	"github.com/gocampus/hark/kube"
)

// NamespaceSet is a set of namespaces that the program changes while informers and controllers watch them. Make one
// with NewNamespaceSet. It is safe for concurrent use. See docs/scope.md.
type NamespaceSet struct{ setWrapper }

// setWrapper makes the embedded field of NamespaceSet private.
type setWrapper = factory.SetWrapper

// NewNamespaceSet returns an empty set.
func NewNamespaceSet() *NamespaceSet {
	s := untyped.NewNamespaceSet("set by the program")
	s.Set(nil)
	return &NamespaceSet{factory.WrapSet(s)}
}

// Set replaces the namespaces. They need not exist. It returns at once: new namespaces are listed in the background.
// If a name is invalid, Set changes nothing and returns an error.
func (s *NamespaceSet) Set(namespaces ...string) error {
	for _, name := range namespaces {
		if name == "" {
			return errors.New("informer: a namespace of a NamespaceSet has no name")
		}
		if err := (kube.SourceOptions{Namespace: name}).Validate(); err != nil {
			return err
		}
	}
	factory.SetOf(s).Set(namespaces)
	return nil
}

// Names returns the namespaces, sorted.
func (s *NamespaceSet) Names() []string {
	names, _ := factory.SetOf(s).Names()
	return names
}
