package manager

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// keptNames are the names that a call of Prune keeps. A key without a namespace is a plain name.
type keptNames map[watch.Key]bool

// parseKeptNames takes names of the forms "name" and "namespace/name". The namespace may be
// empty, which is how types.NamespacedName prints a cluster-scoped object. For a cluster-scoped
// kind it is ignored, as Get and Apply ignore it.
func parseKeptNames(watched *watchedKind, names []string) keptNames {
	kept := keptNames{}
	for _, text := range names {
		key := watch.Key{Name: text}
		if namespace, name, hasSlash := strings.Cut(text, "/"); hasSlash {
			key = watch.Key{Namespace: namespace, Name: name}
		}
		kept[watched.normalizeKey(key)] = true
	}
	return kept
}

// maxNamedChildren limits the children that an error names for one plain name.
const maxNamedChildren = 8

// unwanted returns the children that no name keeps. The error is for each plain name that keeps
// several children, because the program may want only some of those.
func (k keptNames) unwanted(children []*wire.Object) (unwanted []*wire.Object, ambiguity error) {
	byPlainName := map[string][]string{}
	for _, child := range children {
		switch key := child.Key(); {
		case k[key]:
		case k[watch.Key{Name: key.Name}]:
			byPlainName[key.Name] = append(byPlainName[key.Name], key.String())
		default:
			unwanted = append(unwanted, child)
		}
	}

	var errs []error
	maps.DeleteFunc(byPlainName, func(_ string, keys []string) bool { return len(keys) == 1 })
	for _, name := range slices.Sorted(maps.Keys(byPlainName)) {
		keys := byPlainName[name]
		if len(keys) > maxNamedChildren {
			keys = append(keys[:maxNamedChildren], fmt.Sprintf("and %d more", len(keys)-maxNamedChildren))
		}
		errs = append(errs, fmt.Errorf(`the name %q keeps children in several namespaces (%s): `+
			`pass "namespace/name" for each that should stay`, name, strings.Join(keys, ", ")))
	}
	return unwanted, errors.Join(errs...)
}
