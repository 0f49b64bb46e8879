package engine

import (
	"cmp"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Relation says which objects of a second kind belong to a primary object.
type Relation string

// The relations.
const (
	Owned     Relation = "owned"     // those that it controls
	Namespace Relation = "namespace" // those of its namespace; for a Namespace, those in it
	All       Relation = "all"
)

// primaryValue and relatedValue are equal for objects that belong together.
func (r Relation) primaryValue(o *watch.Object) string {
	switch r {
	case Owned:
		return o.UID()
	case Namespace:
		return cmp.Or(o.Key().Namespace, o.Key().Name)
	}
	return string(All)
}

func (r Relation) relatedValue(o *watch.Object) string {
	if r == Owned {
		return o.OwnerUID()
	}
	return r.primaryValue(o)
}

// allows rejects an owner in another namespace, as the garbage collector does.
func (r Relation) allows(primary, related *watch.Object) bool {
	return r != Owned || primary.Key().Namespace == "" || primary.Key().Namespace == related.Key().Namespace
}

func (r Relation) addIndex(i *untyped.Informer, value func(*watch.Object) string) error {
	return i.AddIndex(string(r), func(dst []string, o *watch.Object) ([]string, error) { return append(dst, value(o)), nil })
}

// AddPrimary adds an informer for whose objects the program runs. Call it before Sync.
func (e *Engine) AddPrimary(selection *kube.Source, i *untyped.Informer) error {
	for _, r := range e.options.Relations {
		if err := r.addIndex(i, r.primaryValue); err != nil {
			return err
		}
	}
	s := e.Source(selection, i)
	e.adding.Lock()
	e.primary = append(e.primary, s)
	e.adding.Unlock()
	return e.AddSource(s)
}

// AddRelated adds an informer for one of Options.Relations. Call it before Sync.
func (e *Engine) AddRelated(r Relation, selection *kube.Source, i *untyped.Informer) error {
	if err := r.addIndex(i, r.relatedValue); err != nil {
		return err
	}
	s := &controller.Source{Informer: i, Selection: selection}
	s.Map = func(related *watch.Object, _ *controller.Secrets) (keys []controller.Key, _ error) {
		for _, p := range e.primary {
			resource := p.Selection.Kind().String()
			for o := range p.Informer.Store().Indexed(string(r), r.relatedValue(related)) {
				if r.allows(o, related) && o.UID() != related.UID() { // its own change has its own event
					keys = append(keys, controller.Key{Resource: resource, Key: o.Key()})
				}
			}
		}
		return keys, nil
	}
	e.adding.Lock()
	e.related[r] = append(e.related[r], s)
	slices.SortFunc(e.related[r], func(a, b *controller.Source) int {
		x, y := a.Selection.Options(), b.Selection.Options()
		return cmp.Or(cmp.Compare(a.Selection.Kind().String(), b.Selection.Kind().String()),
			cmp.Compare(x.Namespace, y.Namespace), cmp.Compare(x.FieldSelector, y.FieldSelector))
	})
	e.adding.Unlock()
	return e.AddSource(s)
}

// relatedObjects returns the objects of each relation in a fixed order. It fails if one cannot be
// decoded, because the program would take it as absent.
func (e *Engine) relatedObjects(primary *watch.Object) (map[string][]map[string]any, error) {
	all := map[string][]map[string]any{}
	for _, r := range e.options.Relations {
		objects := []map[string]any{}
		for _, s := range e.related[r] {
			found := s.Informer.Store().Indexed(string(r), r.primaryValue(primary))
			for _, o := range slices.SortedFunc(found, func(a, b *watch.Object) int { return a.Key().Compare(b.Key()) }) {
				if !r.allows(primary, o) {
					continue
				}
				object, err := e.decode(s.Selection.Kind(), o)
				if err != nil {
					return nil, fmt.Errorf("related %s %s: %w", s.Selection.Kind(), o.Key(), err)
				}
				objects = append(objects, object)
			}
		}
		all[string(r)] = objects
	}
	return all, nil
}

// decode returns an object as the program gets it.
func (e *Engine) decode(kind kube.Kind, o *watch.Object) (map[string]any, error) {
	object, err := follow.Decode(kind, o)
	if !e.options.ManagedFields {
		unstructured.RemoveNestedField(object, "metadata", "managedFields")
	}
	return object, err
}
