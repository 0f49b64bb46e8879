package service

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/version"

	"github.com/gocampus/hark/harktest/internal/kind"
)

// crdStorage is where CustomResourceDefinitions are stored.
const crdStorage = "customresourcedefinitions.apiextensions.k8s.io"

// definition is the part of a CustomResourceDefinition that is needed to serve
// its kind.
type definition struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Group string          `json:"group"`
		Names definitionNames `json:"names"`
		Scope string          `json:"scope"`

		Versions []definitionVersion `json:"versions"`
	} `json:"spec"`
	Status definitionStatus `json:"status"`
}

type definitionNames struct {
	Plural     string   `json:"plural"`
	Singular   string   `json:"singular"`
	Kind       string   `json:"kind"`
	ListKind   string   `json:"listKind"`
	ShortNames []string `json:"shortNames"`
	Categories []string `json:"categories"`
}

type definitionVersion struct {
	Name    string `json:"name"`
	Served  bool   `json:"served"`
	Storage bool   `json:"storage"`

	Deprecated         bool    `json:"deprecated"`
	DeprecationWarning *string `json:"deprecationWarning"`

	Schema struct {
		OpenAPIV3Schema map[string]any `json:"openAPIV3Schema"`
	} `json:"schema"`
	Subresources struct {
		Status *struct{} `json:"status"`
		Scale  *struct {
			SpecReplicasPath   string `json:"specReplicasPath"`
			StatusReplicasPath string `json:"statusReplicasPath"`
			LabelSelectorPath  string `json:"labelSelectorPath"`
		} `json:"scale"`
	} `json:"subresources"`
	AdditionalPrinterColumns []struct {
		Name        string `json:"name"`
		Type        string `json:"type"`
		Format      string `json:"format"`
		Description string `json:"description"`
		JSONPath    string `json:"jsonPath"`
		Priority    int32  `json:"priority"`
	} `json:"additionalPrinterColumns"`
	SelectableFields []struct {
		JSONPath string `json:"jsonPath"`
	} `json:"selectableFields"`
}

// readDefinition parses a CRD, which the server keeps as an unstructured
// object.
func readDefinition(obj runtime.Object) (*definition, error) {
	u, ok := obj.(*unstructured.Unstructured)
	if !ok {
		return nil, fmt.Errorf("service: a definition of type %T", obj)
	}

	var d definition
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, &d); err != nil {
		return nil, BadRequest(
			"CustomResourceDefinition in version \"v1\" cannot be handled as a "+
				"CustomResourceDefinition: %v",
			err)
	}
	return &d, nil
}

// setDefinitionDefaults sets the defaults of a definition.
func setDefinitionDefaults(u *unstructured.Unstructured) {
	d, err := readDefinition(u)
	if err != nil {
		return // initDefinitionStatus returns the error
	}

	setDefault(&d.Spec.Names.Singular, strings.ToLower(d.Spec.Names.Kind))
	setDefault(&d.Spec.Names.ListKind, d.Spec.Names.Kind+"List")
	spec, ok := u.Object["spec"].(map[string]any)
	if !ok {
		return
	}
	spec["names"] = d.Spec.Names.toUnstructured()
	if spec["preserveUnknownFields"] == false {
		delete(spec, "preserveUnknownFields")
	}

	if spec["conversion"] == nil {
		spec["conversion"] = map[string]any{"strategy": "None"}
	}
	webhook := []string{"conversion", "webhook", "clientConfig", "service"}
	service, found, _ := unstructured.NestedMap(spec, webhook...)
	if found && service["port"] == nil {
		// This cannot fail, because NestedMap has found that all parents are maps.
		_ = unstructured.SetNestedField(spec, int64(443), append(webhook, "port")...)
	}
}

// initDefinitionStatus sets the first status of a new definition.
func initDefinitionStatus(obj runtime.Object) error {
	d, err := readDefinition(obj)
	if err != nil {
		return err
	}

	u := obj.(*unstructured.Unstructured)
	u.Object["status"] = map[string]any{}
	return addStoredVersion(u, d)
}

// prepareDefinitionUpdate adds a new storage version to the status.
func prepareDefinitionUpdate(obj runtime.Object) error {
	d, err := readDefinition(obj)
	if err != nil {
		return err
	}
	return addStoredVersion(obj.(*unstructured.Unstructured), d)
}

// addStoredVersion adds the storage version to status.storedVersions.
func addStoredVersion(u *unstructured.Unstructured, d *definition) error {
	stored := d.Status.StoredVersions
	for _, v := range d.Spec.Versions {
		if v.Storage && !slices.Contains(stored, v.Name) {
			stored = append(stored, v.Name)
		}
	}
	if len(stored) == 0 {
		return nil
	}

	err := unstructured.SetNestedStringSlice(u.Object, stored, "status", "storedVersions")
	if err != nil {
		return BadRequest("%v", err)
	}
	return nil
}

// toUnstructured returns the names as a definition's spec has them.
func (n definitionNames) toUnstructured() map[string]any {
	fields := map[string]any{"plural": n.Plural, "kind": n.Kind}
	for name, value := range map[string]string{"singular": n.Singular, "listKind": n.ListKind} {
		if value != "" {
			fields[name] = value
		}
	}
	lists := map[string][]string{"shortNames": n.ShortNames, "categories": n.Categories}
	for name, values := range lists {
		if len(values) > 0 {
			list := make([]any, len(values))
			for i, value := range values {
				list[i] = value
			}
			fields[name] = list
		}
	}
	return fields
}

// servedKinds returns the kinds that a definition serves, storage version
// first. It returns none until the names are accepted.
func (d *definition) servedKinds() []*kind.Kind {
	if !d.Status.isConditionTrue(conditionEstablished) {
		return nil
	}

	versions := slices.Clone(d.Spec.Versions)
	slices.SortStableFunc(versions, func(a, b definitionVersion) int {
		if a.Storage == b.Storage {
			return 0
		} else if a.Storage {
			return -1
		}
		return 1
	})

	var kinds []*kind.Kind
	for i, v := range versions {
		k := d.kindForVersion(v)

		// Even the storage version needs a conversion, because objects may have
		// been stored before it became the storage version.
		k.FromHub = storageReader(k)
		if i > 0 {
			k.Hub = kinds[0]
			k.ToHub = storageWriter(kinds[0])
		}
		if v.Served || v.Storage {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// kindForVersion describes one version of a CRD under its accepted names.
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
		Schema:     runtime.DeepCopyJSON(v.Schema.OpenAPIV3Schema),
	}

	if scale := v.Subresources.Scale; scale != nil {
		trim := func(path string) string { return strings.TrimPrefix(path, ".") }
		k.Scale = &kind.Scale{
			Spec:     trim(scale.SpecReplicasPath),
			Status:   trim(scale.StatusReplicasPath),
			Selector: trim(scale.LabelSelectorPath),
		}
	}
	for _, c := range v.AdditionalPrinterColumns {
		k.Columns = append(k.Columns, kind.Column{
			Name:        c.Name,
			Type:        c.Type,
			Format:      c.Format,
			Description: c.Description,
			JSONPath:    c.JSONPath,
			Priority:    c.Priority,
		})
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

	// Recommend the highest version above v that is served and not deprecated.
	better := ""
	for _, other := range d.Spec.Versions {
		isUsable := other.Served && !other.Deprecated
		if isUsable &&
			version.CompareKubeAwareVersionStrings(other.Name, cmp.Or(better, v.Name)) > 0 {
			better = other.Name
		}
	}

	warning := fmt.Sprintf("%s/%s %s is deprecated", d.Spec.Group, v.Name, d.Spec.Names.Kind)
	if better != "" {
		warning += fmt.Sprintf("; use %s/%s %s", d.Spec.Group, better, d.Spec.Names.Kind)
	}
	return warning
}

// storageReader returns a function that converts stored custom resources to
// kind k. As in the API, they do not get the defaults of k.
func storageReader(k *kind.Kind) func(runtime.Object) (runtime.Object, error) {
	return func(obj runtime.Object) (runtime.Object, error) {
		return copyAsKind(k, obj), nil
	}
}

// storageWriter returns a function that converts custom resources to the
// storage kind k.
func storageWriter(k *kind.Kind) func(runtime.Object) (runtime.Object, error) {
	return func(obj runtime.Object) (runtime.Object, error) {
		stored := copyAsKind(k, obj)
		k.SetSchemaDefaults(stored)
		return stored, nil
	}
}

// copyAsKind returns a copy of a custom resource with the apiVersion of k.
func copyAsKind(k *kind.Kind, obj runtime.Object) runtime.Object {
	obj = obj.DeepCopyObject()
	obj.GetObjectKind().SetGroupVersionKind(k.GVK)
	return obj
}
