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

// isBeside reports whether p is in the same map as another pattern, at any depth.
func (p pattern) isBeside(other pattern) bool {
	if i := strings.LastIndex(string(other), "."); i >= 0 {
		other = other[:i]
	}
	return p.isIn(other)
}

// maxNamedFields limits the fields of other writers in an error.
const maxNamedFields = 8

// explain adds to a 422 the fields of other writers that its causes point to.
func (w *write) explain(ctx context.Context, refusal error) error {
	causes := causesOf(refusal, isInvalidField)
	if len(causes) == 0 {
		return refusal
	}
	owners, err := w.fetchOwners(ctx, w.child)
	if err != nil {
		return refusal
	}

	// The fields beside a cause count too, because the error for a request above a limit
	// names only the request.
	var inside, beside []string
	for _, e := range owners.entries {
		if e.Manager == w.manager || e.Subresource == "status" {
			continue
		}
		for _, path := range foreignFields(e.set, owners.own, causes) {
			name := fmt.Sprintf("%s by %q", nameOf(path), e.Manager)
			if slices.ContainsFunc(causes, patternOf(path).isIn) {
				inside = append(inside, name)
			} else {
				beside = append(beside, name)
			}
		}
	}

	names := slices.Concat(inside, beside)
	switch {
	case len(names) == 0:
		return refusal
	case len(names) > maxNamedFields:
		names = append(names[:maxNamedFields], fmt.Sprintf("and %d more", len(names)-maxNamedFields))
	}
	return fmt.Errorf("%w (Apply removes no field of another writer to make room; these may be in the way: %s)",
		refusal, strings.Join(names, ", "))
}

// foreignFields returns the fields of a set that are beside a cause, and of which the manager
// owns no part. An item of a list stands for all its fields.
func foreignFields(set, own *fieldpath.Set, causes []pattern) (fields []fieldpath.Path) {
	var visit func(parent fieldpath.Path, set *fieldpath.Set)
	visit = func(parent fieldpath.Path, set *fieldpath.Set) {
		for _, e := range elementsOf(set) {
			path, parts := below(parent, e), set.WithPrefix(e)
			isWhole := parts.Empty() || e.FieldName == nil && set.Members.Has(e)
			if isWhole && !hasPartOf(own, path) && slices.ContainsFunc(causes, patternOf(path).isBeside) {
				fields = append(fields, path)
			} else {
				visit(path, parts)
			}
		}
	}
	visit(nil, set)
	return fields
}
