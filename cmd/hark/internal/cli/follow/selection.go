package follow

import (
	"cmp"
	"fmt"

	"github.com/gocampus/hark/kube"
)

// Selection is the part of a kind that one informer watches. The zero value selects all.
type Selection struct {
	// Namespace is ignored for cluster-scoped kinds.
	Namespace, Name string
	// LabelSelector and FieldSelector in the server's syntax.
	LabelSelector, FieldSelector string
}

// SourceOptions returns the selection for a kube.Source.
func (s Selection) SourceOptions() kube.SourceOptions {
	return kube.SourceOptions{Namespace: s.Namespace, LabelSelector: s.LabelSelector, FieldSelector: fieldSelector(s.FieldSelector, s.Name)}
}

// Selections has selections of which no two cover the same key. Different selectors are not enough:
// an object can move between them, and two watches have no order.
type Selections map[string][]Selection

// Add adds a selection, unless an equal one is there. It returns an error for one that overlaps another.
func (all Selections) Add(kind kube.Kind, s Selection) (added bool, err error) {
	if !kind.Namespaced {
		s.Namespace = ""
	}
	overlap := func(a, b string) bool { return a == b || a == "" || b == "" }
	for _, other := range all[kind.String()] {
		if other == s {
			return false, nil
		}
		if overlap(s.Namespace, other.Namespace) && overlap(s.Name, other.Name) {
			what := kind.String()
			if name := cmp.Or(s.Name, other.Name); name != "" {
				what += "/" + name
			}
			return false, fmt.Errorf("two arguments can select the same %s: give them different namespaces or names, or use one selector such as 'app in (a,b)'", what)
		}
	}
	all[kind.String()] = append(all[kind.String()], s)
	return true, nil
}
