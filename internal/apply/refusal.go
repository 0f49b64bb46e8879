package apply

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// This file reads the causes of a 422, and tells a person whose fields they point to.

// A pattern names fields by a path with * for each item of a list, as in spec.ports.*.name.
// The server's errors name an item by its index in a result that only the server has, so the
// index is of no use. The empty pattern is the whole object.
type pattern string

var (
	indexInError = regexp.MustCompile(`\[\d+\]`)

	// A rule at the root of a CRD has the field "<nil>".
	keyInError = strings.NewReplacer("[", ".", "]", "", "<nil>", "")
)

// isInvalidField is false for the cause that an admission policy gives, which has no field.
func isInvalidField(cause metav1.CauseType) bool { return cause != "" }

func isWrongType(cause metav1.CauseType) bool { return cause == metav1.CauseTypeTypeInvalid }

// causesOf returns the fields that a 422 refuses for some reasons. err may be any error, or nil.
func causesOf(err error, matches func(metav1.CauseType) bool) (causes []pattern) {
	status, ok := errors.AsType[*apierrors.StatusError](err)
	if !ok || !apierrors.IsInvalid(status) || status.ErrStatus.Details == nil {
		return nil
	}
	for _, cause := range status.ErrStatus.Details.Causes {
		if matches(cause.Type) {
			causes = append(causes, pattern(keyInError.Replace(indexInError.ReplaceAllString(cause.Field, ".*"))))
		}
	}
	return causes
}

func patternOf(path fieldpath.Path) pattern {
	names := make([]string, len(path))
	for i, e := range path {
		names[i] = "*"
		if e.FieldName != nil {
			names[i] = *e.FieldName
		}
	}
	return pattern(strings.Join(names, "."))
}

// isIn reports whether p is another pattern, or is inside of it. Some errors of the server
// spell a field as in Go, such as spec.LoadBalancerSourceRanges.
func (p pattern) isIn(other pattern) bool {
	return other == "" || strings.HasPrefix(strings.ToLower(string(p))+".", strings.ToLower(string(other))+".")
}

// parent returns the map or the item that has p. A top-level field is its own parent.
func (p pattern) parent() pattern {
	if i := strings.LastIndex(string(p), "."); i >= 0 {
		return p[:i]
	}
	return p
}

// maxNamedFields limits the fields of other writers in an error.
const maxNamedFields = 8

// explain adds to a 422 the fields of other writers that its causes point to.
func (w *write) explain(ctx context.Context, refusal error) error {
	causes := causesOf(refusal, isInvalidField)
	if len(causes) == 0 || w.child == nil {
		return refusal
	}
	owners, err := w.fetchOwners(ctx, w.child)
	if err != nil {
		return refusal
	}

	names := w.foreignFieldsAt(causes, owners)
	switch {
	case len(names) == 0:
		return refusal
	case len(names) > maxNamedFields:
		names = append(names[:maxNamedFields], fmt.Sprintf("and %d more", len(names)-maxNamedFields))
	}
	return fmt.Errorf("%w (unless the configuration itself is invalid, a field of another writer is in the way, "+
		"which Apply does not remove; see %s)", refusal, strings.Join(names, ", "))
}

// foreignFieldsAt names the fields of other writers that some causes point to, the closest first.
func (w *write) foreignFieldsAt(causes []pattern, owners *fieldOwners) []string {
	// The fields beside a cause count too, because the error for a request above a limit
	// names only the request. But the spec of a built-in kind has too many unrelated ones.
	var around []pattern
	for _, cause := range causes {
		if cause.parent() != "spec" || !isBuiltInKind(w.kind.GVK) {
			around = append(around, cause.parent())
		}
	}
	isInside := func(path fieldpath.Path) bool {
		p := patternOf(path)
		return slices.ContainsFunc(causes, func(cause pattern) bool { return p.isIn(cause) || p == cause.parent() && isItem(path) })
	}
	isBeside := func(path fieldpath.Path) bool {
		for n := range path {
			if slices.Contains(around, patternOf(path[:n])) && hasPartOf(owners.own, innermostItem(path[:n])) {
				return true
			}
		}
		return false
	}

	var inside, beside []string
	for _, e := range owners.entries {
		if e.Manager == w.manager || e.Subresource == "status" {
			continue
		}
		mayBeInTheWay := func(path fieldpath.Path) bool {
			return !hasPartOf(owners.own, path) && (isInside(path) || isBeside(path))
		}
		for _, path := range findFields(e.set, mayBeInTheWay) {
			name := fmt.Sprintf("%s by %q", nameOf(path), e.Manager)
			if isInside(path) {
				inside = append(inside, name)
			} else {
				beside = append(beside, name)
			}
		}
	}
	return append(inside, beside...)
}

// innermostItem returns the beginning of a path up to its last item of a list. It is empty if
// there is none.
func innermostItem(path fieldpath.Path) fieldpath.Path {
	for len(path) > 0 && !isItem(path) {
		path = path[:len(path)-1]
	}
	return path
}

// findFields returns the values of a set that match. An item of a list that matches stands for
// all its fields.
func findFields(set *fieldpath.Set, matches func(fieldpath.Path) bool) (fields []fieldpath.Path) {
	var visit func(parent fieldpath.Path, set *fieldpath.Set)
	visit = func(parent fieldpath.Path, set *fieldpath.Set) {
		for _, e := range elementsOf(set) {
			path, parts := below(parent, e), set.WithPrefix(e)
			isWhole := parts.Empty() || isItem(path) && set.Members.Has(e)
			if isWhole && matches(path) {
				fields = append(fields, path)
			} else {
				visit(path, parts)
			}
		}
	}
	visit(nil, set)
	return fields
}
