package listwatch

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/labels"
	operators "k8s.io/apimachinery/pkg/selection"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Selection knows which objects the options of a list select, and what is kept
// of them. It sends nothing.
//
// Normally the server applies the selectors. A Selection applies them locally,
// to tell whether an object that this process wrote belongs in a cache, and
// whether an object that a cache lacks may exist all the same.
type Selection struct {
	// kind is never nil. With Options.AnyVersion or Options.Optional, a Source
	// replaces it by what discovery finds. It is a pointer because the results of
	// Source.withOptions share it, so that they all see such a change.
	kind    *atomic.Pointer[kube.Kind]
	options Options
	// namespaces is the sorted argument of Source.Within. Nil means no limit.
	namespaces []string
	// view says which fields of an object are kept, if Options.View names a
	// struct with only some of them. Otherwise, and with IdentityOnly, it is nil.
	view      *view.Plan
	selectors parsedSelectors
}

// NewSelection returns the Selection of a kind.
func NewSelection(kind kube.Kind, o Options) *Selection {
	o.MetadataOnly = o.MetadataOnly || o.IdentityOnly
	s := &Selection{kind: new(atomic.Pointer[kube.Kind]), options: o, selectors: parseSelectors(o)}
	s.kind.Store(&kind)
	if t := o.View; t != nil && !o.IdentityOnly {
		// Options.Validate returns this error, and so does each read.
		s.view, _ = view.New(t)
	}
	return s
}

// Kind returns the kind that is read.
func (s *Selection) Kind() kube.Kind { return *s.kind.Load() }

// Namespaced reports whether the kind has namespaces. The answer may change
// when discovery replaces the guess at an optional kind. It implements
// informer.DivisibleSource.
func (s *Selection) Namespaced() bool { return s.kind.Load().Namespaced }

// namespace returns the namespace that is read, or "" for all.
func (s *Selection) namespace() string {
	if !s.kind.Load().Namespaced {
		return ""
	}
	return s.options.Namespace
}

// parsedSelectors holds the parsed selectors of a Selection.
type parsedSelectors struct {
	labels labels.Selector // nil without one
	// byKey holds the terms of the field selector about the name and the
	// namespace, which can be evaluated on a key alone.
	byKey fields.Requirements
	// byContent holds the other terms, which need the decoded object.
	byContent fields.Requirements
}

const (
	nameField      = "metadata.name"
	namespaceField = "metadata.namespace"
)

// parseSelectors parses the selectors of o. It ignores invalid ones, because
// the server refuses them anyway.
func parseSelectors(o Options) (s parsedSelectors) {
	if parsed, err := labels.Parse(o.LabelSelector); err == nil && !parsed.Empty() {
		s.labels = parsed
	}

	parsed, err := fields.ParseSelector(o.FieldSelector)
	if err != nil {
		return s
	}
	for _, term := range parsed.Requirements() {
		if term.Field == nameField || term.Field == namespaceField {
			s.byKey = append(s.byKey, term)
		} else {
			s.byContent = append(s.byContent, term)
		}
	}
	return s
}

// matchesRequirement reports whether a field's value satisfies a term with =,
// == or !=.
func matchesRequirement(term fields.Requirement, value string) bool {
	if term.Operator == operators.NotEquals {
		return value != term.Value
	}
	return value == term.Value
}

// Options returns the options of the Selection.
func (s *Selection) Options() Options { return s.options }

// Covers reports whether the Selection can select an object with this key. Such
// an object may still fail the selectors on its labels or other fields.
func (s *Selection) Covers(k watch.Key) bool {
	for _, term := range s.selectors.byKey {
		if term.Field == nameField && !matchesRequirement(term, k.Name) {
			return false
		}
	}
	return s.CoversNamespace(k.Namespace)
}

// CoversNamespace reports whether the Selection can select objects of a namespace.
func (s *Selection) CoversNamespace(namespace string) bool {
	for _, term := range s.selectors.byKey {
		if term.Field == namespaceField && !matchesRequirement(term, namespace) {
			return false
		}
	}

	if s.namespaces != nil && s.Namespaced() {
		_, isNamed := slices.BinarySearch(s.namespaces, namespace)
		return isNamed
	}
	return s.namespace() == "" || s.namespace() == namespace
}

// SelectsByContent reports whether the selectors may leave out an object whose
// key the Selection covers.
func (s *Selection) SelectsByContent() bool {
	return s.selectors.labels != nil || s.SelectsByFields()
}

// SelectsByFields reports whether the field selector has terms on other fields
// than the name and the namespace.
func (s *Selection) SelectsByFields() bool { return len(s.selectors.byContent) > 0 }

// SelectsByMetadata is like Selects, but looks only at the key and the labels,
// so the object may be in another version of the API. If these match and the
// field selector has terms on other fields, the result is not certain.
func (s *Selection) SelectsByMetadata(object *wire.Object) (selected, certain bool) {
	if !s.Covers(object.Key()) {
		return false, true
	}

	selector := s.selectors.labels
	if selector != nil && !selector.Matches(object.Labels()) {
		return false, true
	}
	return true, len(s.selectors.byContent) == 0
}

// Selects reports whether an object is selected. If a field of the field
// selector cannot be read from the object, only the server knows its value.
// Unless another term rules the object out, selected is then true and certain
// is false.
func (s *Selection) Selects(object *wire.Object) (selected, certain bool) {
	selected, certain = s.SelectsByMetadata(object)
	if certain {
		return selected, true
	}

	// Only the terms on other fields than the key are left, which need decoding.
	terms := s.termsFor(object)
	certain = len(terms) == len(s.selectors.byContent)
	var decoded unstructured.Unstructured
	if len(terms) > 0 && codec.Decode(s.Kind().GVK, object, &decoded) != nil {
		certain = false
	}

	// All terms must match, so one that fails decides even if others are unknown.
	for _, term := range terms {
		value, found := scalarField(decoded.Object, term.Field)
		if found && !matchesRequirement(term, value) {
			return false, true
		}
		certain = certain && found
	}
	return true, certain
}

// scalarField returns the value of a field such as "spec.nodeName" as text. A
// map or list counts as not found, because the server selects by some part of
// it, as for the source of an Event. So does null, which the server treats like a
// missing field.
func scalarField(object map[string]any, field string) (text string, found bool) {
	value, found, _ := unstructured.NestedFieldNoCopy(object, strings.Split(field, ".")...)
	if !found {
		return "", false
	}

	switch value.(type) {
	case map[string]any, []any, nil:
		return "", false
	}
	return fmt.Sprint(value), true
}

// termsFor returns the terms of byContent that can be evaluated on an object. A
// protobuf object may have lost fields to MetadataOnly or to a view. These
// fields would decode as zero values and look real, so their terms are left
// out. In JSON a missing field is simply not found.
func (s *Selection) termsFor(object *wire.Object) fields.Requirements {
	lacksFields := s.options.MetadataOnly || object.IsMasked()
	if !lacksFields || object.Encoding() != wire.Protobuf {
		return s.selectors.byContent
	}

	var terms fields.Requirements
	for _, term := range s.selectors.byContent {
		if s.view != nil && s.view.Keeps(term.Field) {
			terms = append(terms, term)
		}
	}
	return terms
}

// LabelsExclude reports whether two label selectors exclude each other, so that
// no object can match both. They must be valid. A result of true is certain,
// but some exclusions are overlooked, such as that of "n>5" and "n<3".
//
// It looks for a requirement that allows only a few values of its label, or
// only its absence, where other requirements reject each of these. For example,
// "tier in (a,b)" allows a and b, and "tier=c" rejects both.
func LabelsExclude(a, b string) bool {
	both, _ := labels.ParseToRequirements(strings.Trim(a+","+b, ","))
	return slices.ContainsFunc(both, func(r labels.Requirement) bool {
		return isUnsatisfiable(r, both)
	})
}

// isUnsatisfiable reports whether the others reject each value that r allows
// for its label, or the absence of the label if r demands that. It is false if
// r allows infinitely many values, as "tier!=a" does.
func isUnsatisfiable(r labels.Requirement, others []labels.Requirement) bool {
	isRejected := func(set labels.Set) bool {
		return slices.ContainsFunc(others, func(other labels.Requirement) bool {
			return other.Key() == r.Key() && !other.Matches(set)
		})
	}

	switch r.Operator() {
	case operators.DoesNotExist:
		return isRejected(nil)
	case operators.Equals, operators.DoubleEquals, operators.In:
		for _, value := range r.ValuesUnsorted() {
			if !isRejected(labels.Set{r.Key(): value}) {
				return false
			}
		}
		return true
	}
	return false
}
