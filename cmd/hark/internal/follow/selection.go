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

// Selection is the part of a kind that one informer watches. The zero value
// selects all.
type Selection struct {
	// Namespace is ignored for cluster-scoped kinds.
	Namespace, Name string
	// LabelSelector and FieldSelector use the server's syntax.
	LabelSelector, FieldSelector string
	// Scope limits the namespaces further. It is ignored for cluster-scoped kinds.
	Scope ScopeRule
	// Optional is passed on to listwatch.Options.
	Optional bool
}

// SourceOptions returns the selection for a listwatch.Source.
func (s Selection) SourceOptions() listwatch.Options {
	return listwatch.Options{
		Namespace:     s.Namespace,
		LabelSelector: s.LabelSelector,
		FieldSelector: fieldSelector(s.FieldSelector, s.Name),
		Optional:      s.Optional,
	}
}

// Selections holds the selections of each kind. No two of them match the same
// object at the same time.
type Selections map[string][]Selection

// Add adds a selection, unless an equal one is already there. It returns an
// error if the selection overlaps another.
//
// With byKey, disjoint selectors are not enough, and the selections must differ
// in namespace or name. An object could otherwise move from one watch to the
// other, and the events of two watches arrive in no particular order.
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
		areDisjoint := listwatch.LabelsExclude(s.LabelSelector, other.LabelSelector) ||
			fieldsExclude(s.SourceOptions().FieldSelector, other.SourceOptions().FieldSelector)
		if !areDisjoint {
			return false, fmt.Errorf("two arguments can select the same %s: %s", what, advice)
		}
		if byKey {
			return false, fmt.Errorf(
				"two arguments for %s differ only in their selectors, and a program needs one watch for each object: %s",
				what,
				advice)
		}
	}

	all[kind.String()] = append(all[kind.String()], s)
	return true, nil
}

// fieldsExclude reports whether no object can match both field selectors. That
// is so if a field must have a value that another requirement rules out:
//
//	x=1   x=2    exclude each other
//	x=1   x!=1   exclude each other
//	x=1   x!=2   both match if x is 1
func fieldsExclude(a, b string) bool {
	both, err := fields.ParseSelector(a + "," + b)
	return err == nil && slices.ContainsFunc(both.Requirements(), func(r fields.Requirement) bool {
		value, required := both.RequiresExactMatch(r.Field)
		return required && (value == r.Value) == (r.Operator == selection.NotEquals)
	})
}

// fieldSelector adds the target's name to the user's selector.
func fieldSelector(selector, name string) string {
	switch {
	case name == "":
		return selector
	case selector == "":
		return "metadata.name=" + name
	}
	return "metadata.name=" + name + "," + selector
}
