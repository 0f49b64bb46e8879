package service

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/key"
)

// definitionStatus is the status of a CustomResourceDefinition.
type definitionStatus struct {
	AcceptedNames  definitionNames       `json:"acceptedNames"`
	StoredVersions []string              `json:"storedVersions"`
	Conditions     []definitionCondition `json:"conditions"`
}

type definitionCondition struct {
	Type               string `json:"type"`
	Status             string `json:"status"`
	LastTransitionTime string `json:"lastTransitionTime"`
	Reason             string `json:"reason"`
	Message            string `json:"message"`
}

// The types of a definition's conditions.
const (
	conditionNamesAccepted = "NamesAccepted"
	conditionEstablished   = "Established"
	conditionTerminating   = "Terminating"
)

// isConditionTrue reports whether a condition is true.
func (s *definitionStatus) isConditionTrue(condition string) bool {
	return slices.ContainsFunc(s.Conditions, func(c definitionCondition) bool {
		return c.Type == condition && c.Status == "True"
	})
}

// setCondition sets a condition. It changes the time of the last transition
// only if the status changes.
func (s *definitionStatus) setCondition(c definitionCondition) {
	c.LastTransitionTime = time.Now().UTC().Format(time.RFC3339)
	i := slices.IndexFunc(s.Conditions, func(old definitionCondition) bool {
		return old.Type == c.Type
	})
	if i < 0 {
		s.Conditions = append(s.Conditions, c)
		return
	}

	if old := s.Conditions[i]; old.Status == c.Status {
		c.LastTransitionTime = old.LastTransitionTime
	}
	s.Conditions[i] = c
}

// setDefinitionStatus writes names and conditions to the status of an object.
func setDefinitionStatus(u *unstructured.Unstructured, s definitionStatus) error {
	var conditions []any
	for _, c := range s.Conditions {
		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&c)
		if err != nil {
			return err
		}
		conditions = append(conditions, fields)
	}

	if err := unstructured.SetNestedSlice(u.Object, conditions, "status", "conditions"); err != nil {
		return err
	}
	return unstructured.SetNestedMap(
		u.Object, s.AcceptedNames.toUnstructured(), "status", "acceptedNames")
}

// takenNames holds the names of a group that are taken.
type takenNames struct{ resources, kinds map[string]bool }

// takenNames returns the names of a group that other definitions, or kinds without
// a definition, use. The caller holds s.publishing.
func (s *Service) takenNames(group, except string) takenNames {
	t := takenNames{map[string]bool{}, map[string]bool{}}
	for record := range s.store.LatestSnapshot(crdStorage).All("", key.Key{}) {
		d, err := readDefinition(record.Value.Object())
		if err == nil && d.Spec.Group == group && d.Metadata.Name != except {
			t.add(d.Status.AcceptedNames)
		}
	}

	for _, k := range s.kinds.All() {
		if k.Definition == "" && k.GVK.Group == group {
			t.add(definitionNames{
				Plural:     k.Plural,
				Singular:   k.Singular,
				ShortNames: k.Short,
				Kind:       k.GVK.Kind,
				ListKind:   k.GVK.Kind + "List",
			})
		}
	}
	return t
}

func (t takenNames) add(n definitionNames) {
	for _, name := range append([]string{n.Plural, n.Singular}, n.ShortNames...) {
		t.resources[name] = true
	}
	t.kinds[n.Kind] = true
	t.kinds[n.ListKind] = true
}

// acceptNames accepts the names of a definition that are free in its group. A
// definition is served once all its names are accepted. If it changes its names
// later, it is served under the accepted ones.
func (d *definition) acceptNames(taken takenNames) {
	want, names := d.Spec.Names, d.Status.AcceptedNames
	accepted := definitionCondition{
		Type:    conditionNamesAccepted,
		Status:  "True",
		Reason:  "NoConflicts",
		Message: "no conflicts found",
	}

	// take accepts one name, unless it is in use. If several names conflict, the
	// condition reports the last one.
	take := func(reason, wanted string, has *string, taken map[string]bool) {
		if wanted != *has && taken[wanted] {
			accepted.Status = "False"
			accepted.Reason = reason
			accepted.Message = fmt.Sprintf("%q is already in use", wanted)
			return
		}
		*has = wanted
	}

	take("PluralConflict", want.Plural, &names.Plural, taken.resources)
	take("SingularConflict", want.Singular, &names.Singular, taken.resources)

	var conflicts []string
	for _, short := range want.ShortNames {
		if !slices.Contains(names.ShortNames, short) && taken.resources[short] {
			conflicts = append(conflicts, fmt.Sprintf("%q is already in use", short))
		}
	}
	switch len(conflicts) {
	case 0:
		names.ShortNames = want.ShortNames
	case 1:
		accepted.Status = "False"
		accepted.Reason = "ShortNamesConflict"
		accepted.Message = conflicts[0]
	default:
		accepted.Status = "False"
		accepted.Reason = "ShortNamesConflict"
		accepted.Message = "[" + strings.Join(conflicts, ", ") + "]"
	}

	take("KindConflict", want.Kind, &names.Kind, taken.kinds)
	take("ListKindConflict", want.ListKind, &names.ListKind, taken.kinds)
	names.Categories = want.Categories

	d.Status.AcceptedNames = names
	d.Status.setCondition(accepted)
	d.setEstablished(accepted.Status == "True")
}

// setEstablished sets the condition Established, which stays true once it was.
func (d *definition) setEstablished(accepted bool) {
	switch {
	case d.Status.isConditionTrue(conditionEstablished):
	case accepted:
		d.Status.setCondition(definitionCondition{
			Type:    conditionEstablished,
			Status:  "True",
			Reason:  "InitialNamesAccepted",
			Message: "the initial names have been accepted",
		})
	default:
		d.Status.setCondition(definitionCondition{
			Type:    conditionEstablished,
			Status:  "False",
			Reason:  "NotAccepted",
			Message: "not all names are accepted",
		})
	}
}
