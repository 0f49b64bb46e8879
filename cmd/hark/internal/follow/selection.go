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

// Selection describes which objects of a kind are watched. The zero value
// selects all of them.
type Selection struct {
	// Namespace is "" for all namespaces. It is ignored for cluster-scoped kinds.
	Namespace string
	// Name, if set, selects only objects with this name.
	Name string
	// LabelSelector and FieldSelector use the server's syntax.
	LabelSelector, FieldSelector string
	// Scope limits the namespaces further. It is ignored for cluster-scoped kinds.
	Scope ScopeRule
	// Optional says that it is no error if the server lacks the kind.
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

// fieldSelector returns selector with a requirement for the object's name
// added. Either may be empty.
func fieldSelector(selector, name string) string {
	if name == "" {
		return selector
	}

	// Some names, such as those of Roles, may have characters that need escaping.
	byName := fields.OneTermEqualSelector("metadata.name", name).String()
	if selector == "" {
		return byName
	}
	return byName + "," + selector
}

// Selections holds the selections that a command watches, by kube.Kind.String.
// Add makes sure that no two of them match the same object at the same time,
// because each change of that object would be reported twice.
type Selections map[string][]Selection

// Add adds a selection, unless an equal one is already there. It returns an
// error if the selection may match an object that another one matches too.
//
// Set byKey if the events of each object must arrive in order. Selectors that
// exclude each other, such as v=1 and v=2, are then an error too, and the
// selections must differ in namespace or name. An object whose label changes
// would otherwise move from one watch to the other, and the events of two
// watches arrive in no particular order.
func (all Selections) Add(kind kube.Kind, s Selection, byKey bool) (added bool, err error) {
	if !kind.Namespaced {
		s.Namespace = ""
		s.Scope = ScopeRule{}
	}

	for _, other := range all[kind.String()] {
		if other == s {
			return false, nil
		}
		if err := checkDisjoint(kind, s, other, byKey); err != nil {
			return false, err
		}
	}

	all[kind.String()] = append(all[kind.String()], s)
	return true, nil
}

// checkDisjoint returns an error for the user if two selections of a kind may
// match the same object. See Selections.Add for byKey.
func checkDisjoint(kind kube.Kind, a, b Selection, byKey bool) error {
	if !namesOverlap(a.Namespace, b.Namespace) || !namesOverlap(a.Name, b.Name) {
		return nil
	}

	const advice = "give them different namespaces or names, " +
		"or use one selector such as -l 'v in (1,2)'"
	what := path.Join(kind.String(), cmp.Or(a.Name, b.Name))
	selectorsExclude := listwatch.LabelsExclude(a.LabelSelector, b.LabelSelector) ||
		fieldsExclude(a.SourceOptions().FieldSelector, b.SourceOptions().FieldSelector)
	switch {
	case !selectorsExclude:
		return fmt.Errorf("two arguments can select the same %s: %s", what, advice)
	case byKey:
		return fmt.Errorf("two arguments for %s differ only in their selectors, "+
			"and a program needs one watch for each object: %s", what, advice)
	}
	return nil
}

// namesOverlap reports whether some name matches both a and b, where "" matches
// any name.
func namesOverlap(a, b string) bool { return a == b || a == "" || b == "" }

// fieldsExclude reports whether no object can match both field selectors. That
// is so if a field must have a value that another requirement rules out:
//
//	x=1   x=2    exclude each other
//	x=1   x!=1   exclude each other
//	x=1   x!=2   both match if x is 1
func fieldsExclude(a, b string) bool {
	both, err := fields.ParseSelector(a + "," + b)
	if err != nil {
		return false // assume that they overlap
	}

	return slices.ContainsFunc(both.Requirements(), func(r fields.Requirement) bool {
		required, ok := both.RequiresExactMatch(r.Field)
		if !ok {
			return false
		}
		if r.Operator == selection.NotEquals {
			return r.Value == required
		}
		return r.Value != required
	})
}
