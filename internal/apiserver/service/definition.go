package service

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// This file parses CustomResourceDefinitions, which the code calls definitions
// or CRDs, and sets their defaults and status.storedVersions. The other files
// named definition*.go build on it to serve the kinds that CRDs describe.

// crdStorage is the name under which CRDs are stored. It must equal the result
// of Kind.StorageName for their row in the table of package kind.
const crdStorage = "customresourcedefinitions.apiextensions.k8s.io"

// definitionKind is the kind of CRDs themselves.
var definitionKind = schema.GroupKind{
	Group: "apiextensions.k8s.io",
	Kind:  "CustomResourceDefinition",
}

// definition is the part of a CRD that is needed to serve its kind. The fields
// are those of apiextensions.k8s.io/v1.
//
// k8s.io/api has no type for CRDs, so they are stored as unstructured objects.
// A definition is a partial copy made by readDefinition: a change takes effect
// only if it is written to the unstructured object.
type definition struct {
	Metadata metav1.ObjectMeta `json:"metadata"`
	Spec     struct {
		Group string          `json:"group"`
		Names definitionNames `json:"names"`
		Scope string          `json:"scope"`

		Versions []definitionVersion `json:"versions"`

		// These have no effect here. They are listed for CheckKnownFields.
		Conversion            map[string]any `json:"conversion"`
		PreserveUnknownFields bool           `json:"preserveUnknownFields"`
	} `json:"spec"`
	Status definitionStatus `json:"status"`
}

// definitionNames is spec.names or status.acceptedNames of a CRD.
type definitionNames struct {
	Plural     string   `json:"plural"`
	Singular   string   `json:"singular,omitempty"`
	Kind       string   `json:"kind"`
	ListKind   string   `json:"listKind,omitempty"`
	ShortNames []string `json:"shortNames,omitempty"`
	Categories []string `json:"categories,omitempty"`
}

// definitionVersion is an element of spec.versions of a CRD.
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
	AdditionalPrinterColumns []kind.Column `json:"additionalPrinterColumns"`
	SelectableFields         []struct {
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
		return nil, BadRequest(`CustomResourceDefinition in version "v1" cannot be handled `+
			"as a CustomResourceDefinition: %v", err)
	}
	return &d, nil
}

// setDefinitionDefaults sets the defaults of a CRD: its singular name, its list
// kind, and its conversion. It leaves a malformed CRD unchanged.
func setDefinitionDefaults(u *unstructured.Unstructured) {
	d, err := readDefinition(u)
	if err != nil {
		return // a later step of the write parses the CRD again, and fails
	}

	setDefault(&d.Spec.Names.Singular, strings.ToLower(d.Spec.Names.Kind))
	setDefault(&d.Spec.Names.ListKind, d.Spec.Names.Kind+"List")
	spec, ok := u.Object["spec"].(map[string]any)
	if !ok {
		return
	}
	// This cannot fail, because the names are only strings.
	spec["names"], _ = runtime.DefaultUnstructuredConverter.ToUnstructured(&d.Spec.Names)

	// A real server omits this field if it is false.
	if spec["preserveUnknownFields"] == false {
		delete(spec, "preserveUnknownFields")
	}

	setConversionDefaults(spec)
}

// defaultWebhookPort is the port of HTTPS.
const defaultWebhookPort int64 = 443

// setConversionDefaults sets the defaults of a CRD's spec.conversion. They are
// only stored, because the service calls no webhooks.
func setConversionDefaults(spec map[string]any) {
	if spec["conversion"] == nil {
		spec["conversion"] = map[string]any{"strategy": "None"}
	}

	webhook := []string{"conversion", "webhook", "clientConfig", "service"}
	service, found, _ := unstructured.NestedMap(spec, webhook...)
	if found && service["port"] == nil {
		// This cannot fail, because NestedMap has found that all parents are maps.
		_ = unstructured.SetNestedField(spec, defaultWebhookPort, append(webhook, "port")...)
	}
}

// initDefinitionStatus replaces the status of a new CRD with one that has only
// storedVersions. The accepted names and the conditions are added when the CRD
// is stored; see setAcceptedNames.
func initDefinitionStatus(obj runtime.Object) error {
	d, err := readDefinition(obj)
	if err != nil {
		return err
	}

	u := obj.(*unstructured.Unstructured)
	u.Object["status"] = map[string]any{}
	return addStoredVersion(u, d)
}

// prepareDefinitionUpdate records in the status of an updated CRD that its
// storage version has changed, if it has.
func prepareDefinitionUpdate(obj runtime.Object) error {
	d, err := readDefinition(obj)
	if err != nil {
		return err
	}
	return addStoredVersion(obj.(*unstructured.Unstructured), d)
}

// addStoredVersion adds the storage version of a CRD to status.storedVersions,
// the list of the versions in which objects may have been stored, unless it is
// there already. d is the parsed form of u, and the result is written to u.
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
