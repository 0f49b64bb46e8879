package service

import (
	"cmp"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// This file translates a CustomResourceDefinition (CRD) into kinds for the
// registry, one for each of its API versions. All versions share the same
// objects, which are written in the storage version. kind.Kind calls that
// version the hub.

// servedKinds returns the kinds to register for a CRD. The storage version
// comes first. It is included even if it is not served, because the other
// versions store their objects in it. There are no kinds until the CRD has the
// condition Established.
func (d *definition) servedKinds() []*kind.Kind {
	if !d.Status.isConditionTrue(conditionEstablished) {
		return nil
	}

	schemas := map[string]map[string]any{}
	for _, v := range d.Spec.Versions {
		schemas[v.Name] = runtime.DeepCopyJSON(v.Schema.OpenAPIV3Schema)
	}

	var kinds []*kind.Kind
	for i, v := range d.versionsStorageFirst() {
		k := d.kindForVersion(v)
		k.Schema = schemas[v.Name]
		k.VersionSchemas = schemas
		if isStorageVersion := i == 0; !isStorageVersion {
			k.Hub = kinds[0]
		}
		if v.Served || v.Storage {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// versionsStorageFirst returns the versions of a CRD, with the storage version
// moved to the front.
func (d *definition) versionsStorageFirst() []definitionVersion {
	var storage, others []definitionVersion
	for _, v := range d.Spec.Versions {
		if v.Storage {
			storage = append(storage, v)
		} else {
			others = append(others, v)
		}
	}
	return append(storage, others...)
}

// kindForVersion returns the kind for one version of a CRD, without its Hub and
// schemas. It uses status.acceptedNames, because a name in the spec may be taken
// by another CRD.
func (d *definition) kindForVersion(v definitionVersion) *kind.Kind {
	names := d.Status.AcceptedNames
	k := &kind.Kind{
		GVK:        schema.GroupVersionKind{Group: d.Spec.Group, Version: v.Name, Kind: names.Kind},
		Plural:     names.Plural,
		Singular:   names.Singular,
		Short:      names.ShortNames,
		Categories: names.Categories,
		Namespaced: d.Spec.Scope == "Namespaced",
		Status:     v.Subresources.Status != nil,
		Generation: true,
		Custom:     true,
		Definition: d.Metadata.UID,
		Unserved:   !v.Served,
		Warning:    d.deprecationWarning(v),
		Columns:    v.AdditionalPrinterColumns,
	}

	if scale := v.Subresources.Scale; scale != nil {
		trim := func(path string) string { return strings.TrimPrefix(path, ".") }
		k.Scale = &kind.Scale{
			Spec:     trim(scale.SpecReplicasPath),
			Status:   trim(scale.StatusReplicasPath),
			Selector: trim(scale.LabelSelectorPath),
		}
	}
	for _, f := range v.SelectableFields {
		k.SelectableFields = append(k.SelectableFields, strings.TrimPrefix(f.JSONPath, "."))
	}
	return k
}

// deprecationWarning returns the warning for clients of a deprecated version,
// or "".
func (d *definition) deprecationWarning(v definitionVersion) string {
	switch {
	case !v.Deprecated:
		return ""
	case v.DeprecationWarning != nil:
		return *v.DeprecationWarning
	}

	warning := fmt.Sprintf("%s/%s %s is deprecated", d.Spec.Group, v.Name, d.Spec.Names.Kind)
	if better := d.successorOf(v.Name); better != "" {
		warning += fmt.Sprintf("; use %s/%s %s", d.Spec.Group, better, d.Spec.Names.Kind)
	}
	return warning
}

// successorOf returns the highest version above the named one that is served
// and not deprecated, or "" if there is none.
func (d *definition) successorOf(name string) string {
	best := ""
	for _, v := range d.Spec.Versions {
		isUsable := v.Served && !v.Deprecated
		if isUsable && version.CompareKubeAwareVersionStrings(v.Name, cmp.Or(best, name)) > 0 {
			best = v.Name
		}
	}
	return best
}
