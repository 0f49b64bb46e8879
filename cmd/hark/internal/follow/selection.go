package follow

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/selection"

	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
)

// Selection is the part of a kind that one informer watches. The zero value selects all.
type Selection struct {
	// Namespace is ignored for cluster-scoped kinds.
	Namespace, Name string
	// LabelSelector and FieldSelector in the server's syntax.
	LabelSelector, FieldSelector string
	// Scope limits the namespaces further. It is ignored for cluster-scoped kinds.
	Scope ScopeRule
	// Optional is that of kube.SourceOptions.
	Optional bool
}

// SourceOptions returns the selection for a listwatch.Source.
func (s Selection) SourceOptions() kube.SourceOptions {
	return kube.SourceOptions{Namespace: s.Namespace, LabelSelector: s.LabelSelector, FieldSelector: fieldSelector(s.FieldSelector, s.Name), Optional: s.Optional}
}

// Selections has selections of which no two match an object at the same time.
type Selections map[string][]Selection

// Add adds a selection, unless an equal one is there. It returns an error for one that overlaps another.
// With byKey they must differ in namespace or name: an object can move between selectors, and two
// watches have no order.
func (all Selections) Add(kind kube.Kind, s Selection, byKey bool) (added bool, err error) {
	if !kind.Namespaced {
		s.Namespace = ""
		s.Scope = ScopeRule{}
	}
	overlap := func(a, b string) bool { return a == b || a == "" || b == "" }
	for _, other := range all[kind.String()] {
		if other == s {
			return false, nil
		}
		if !overlap(s.Namespace, other.Namespace) || !overlap(s.Name, other.Name) {
			continue
		}
		what := path.Join(kind.String(), cmp.Or(s.Name, other.Name))
		const advice = "give them different namespaces or names, or use one selector such as -l 'v in (1,2)'"
		if !listwatch.LabelsExclude(s.LabelSelector, other.LabelSelector) && !fieldsExclude(s.SourceOptions().FieldSelector, other.SourceOptions().FieldSelector) {
			return false, fmt.Errorf("two arguments can select the same %s: %s", what, advice)
		}
		if byKey {
			return false, fmt.Errorf("two arguments for %s differ only in their selectors, and a program needs one watch for each object: %s", what, advice)
		}
	}
	all[kind.String()] = append(all[kind.String()], s)
	return true, nil
}

// fieldsExclude reports whether no fields match both selectors.
func fieldsExclude(a, b string) bool {
	both, err := fields.ParseSelector(a + "," + b)
	return err == nil && slices.ContainsFunc(both.Requirements(), func(r fields.Requirement) bool {
		value, required := both.RequiresExactMatch(r.Field)
		return required && (value == r.Value) == (r.Operator == selection.NotEquals)
	})
}
