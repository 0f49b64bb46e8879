package service

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/watch"
)

// This file computes the status of a CustomResourceDefinition (CRD), which says
// under which names it is served. Two CRDs of a group cannot share a name. For
// example, if a new CRD asks for a short name that another one has, it is
// stored with the condition NamesAccepted=False, and is not served until the
// name becomes free. A CRD that is served already keeps its old name instead.

// definitionStatus is the status of a CustomResourceDefinition.
type definitionStatus struct {
	AcceptedNames  definitionNames       `json:"acceptedNames"`
	StoredVersions []string              `json:"storedVersions"`
	Conditions     []definitionCondition `json:"conditions"`
}

// definitionCondition is an element of status.conditions of a CRD.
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

// setDefinitionStatus writes the accepted names and the conditions of s to the
// CRD u. It leaves status.storedVersions unchanged.
func setDefinitionStatus(u *unstructured.Unstructured, s definitionStatus) error {
	status, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&s)
	if err != nil {
		return err
	}
	for _, name := range []string{"conditions", "acceptedNames"} {
		if err := unstructured.SetNestedField(u.Object, status[name], "status", name); err != nil {
			return err
		}
	}
	return nil
}

// takenNames holds the names that are in use in an API group. Names of
// resources and names of kinds are kept apart, because they do not conflict
// with each other.
type takenNames struct {
	resources map[string]bool // plurals, singulars and short names
	kinds     map[string]bool // kinds and list kinds
}

// namesTakenIn returns the names that are in use in a group, other than by the
// CRD named except. The caller holds s.definitionsMu, so that no CRD gains or
// loses a name in the meantime.
func (s *Service) namesTakenIn(group, except string) takenNames {
	taken := takenNames{resources: map[string]bool{}, kinds: map[string]bool{}}
	for _, d := range s.otherDefinitions(group, except) {
		taken.add(d.Status.AcceptedNames)
	}

	// Kinds that were registered without a CRD occupy their names too.
	for _, k := range s.kinds.All() {
		if k.Definition == "" && k.GVK.Group == group {
			taken.add(definitionNames{
				Plural:     k.Plural,
				Singular:   k.Singular,
				ShortNames: k.Short,
				Kind:       k.GVK.Kind,
				ListKind:   k.GVK.Kind + "List",
			})
		}
	}
	return taken
}

// otherDefinitions returns the stored CRDs of a group, without the one named
// except and those that cannot be parsed.
func (s *Service) otherDefinitions(group, except string) []*definition {
	var others []*definition
	for record := range s.store.LatestSnapshot(crdStorage).All("", watch.Key{}) {
		d, err := readDefinition(record.Value.Object())
		if err != nil {
			continue
		}
		if d.Spec.Group == group && d.Metadata.Name != except {
			others = append(others, d)
		}
	}
	return others
}

// add marks the names of one kind as taken.
func (t takenNames) add(n definitionNames) {
	for _, name := range append([]string{n.Plural, n.Singular}, n.ShortNames...) {
		t.resources[name] = true
	}
	t.kinds[n.Kind] = true
	t.kinds[n.ListKind] = true
}

// acceptNames copies the names that are free from the spec of d to its status,
// and updates the conditions NamesAccepted and Established. If a name is taken,
// the status keeps the name that it had before. If several names are taken,
// NamesAccepted reports the last conflict.
func (d *definition) acceptNames(taken takenNames) {
	condition := definitionCondition{
		Type:    conditionNamesAccepted,
		Status:  "True",
		Reason:  "NoConflicts",
		Message: "no conflicts found",
	}
	report := func(reason string, conflict error) {
		if conflict != nil {
			condition.Status = "False"
			condition.Reason = reason
			condition.Message = conflict.Error()
		}
	}

	wanted := d.Spec.Names
	names := &d.Status.AcceptedNames
	report("PluralConflict", acceptName(&names.Plural, wanted.Plural, taken.resources))
	report("SingularConflict", acceptName(&names.Singular, wanted.Singular, taken.resources))
	report("ShortNamesConflict", acceptList(&names.ShortNames, wanted.ShortNames, taken.resources))
	report("KindConflict", acceptName(&names.Kind, wanted.Kind, taken.kinds))
	report("ListKindConflict", acceptName(&names.ListKind, wanted.ListKind, taken.kinds))
	names.Categories = wanted.Categories // CRDs may share these

	d.Status.setCondition(condition)
	d.setEstablished(condition.Status == "True")
}

// acceptName sets *accepted to wanted. If wanted differs from *accepted and is
// taken, it returns an error instead.
func acceptName(accepted *string, wanted string, taken map[string]bool) error {
	if wanted != *accepted && taken[wanted] {
		return fmt.Errorf("%q is already in use", wanted)
	}
	*accepted = wanted
	return nil
}

// acceptList is acceptName for a list. It accepts all of the names or none.
func acceptList(accepted *[]string, wanted []string, taken map[string]bool) error {
	var conflicts []string
	for _, name := range wanted {
		if !slices.Contains(*accepted, name) && taken[name] {
			conflicts = append(conflicts, fmt.Sprintf("%q is already in use", name))
		}
	}

	switch len(conflicts) {
	case 0:
		*accepted = wanted
		return nil
	case 1:
		return errors.New(conflicts[0])
	}
	return fmt.Errorf("[%s]", strings.Join(conflicts, ", "))
}

// setEstablished sets the condition Established, which means that the CRD is
// served. allAccepted says whether all of its names are accepted. Once the
// condition is true, setEstablished leaves it so.
func (d *definition) setEstablished(allAccepted bool) {
	switch {
	case d.Status.isConditionTrue(conditionEstablished):
		// After a later conflict, the CRD is still served under its old names.
	case allAccepted:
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
