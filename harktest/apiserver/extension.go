package apiserver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest"
)

// Extend returns the extension of a server, for harktest.Options.
func Extend() harktest.Extension { return extension{} }

// extension implements harktest.Extension.
type extension struct{}

// Define implements harktest.Extension.
func (extension) Define(definition *unstructured.Unstructured) harktest.CustomResources {
	return newCRDHandler(definition)
}

// ValidateDefinition implements harktest.Extension. It rejects a definition as kube-apiserver
// does, for example if its schema is not structural or a rule does not compile.
func (extension) ValidateDefinition(definition, old *unstructured.Unstructured, subresource string) field.ErrorList {
	crd, err := internalDefinition(definition)
	if err != nil {
		return field.ErrorList{field.Invalid(nil, field.OmitValueType{}, err.Error())}
	}
	if old == nil {
		return validation.ValidateCustomResourceDefinition(context.Background(), crd)
	}
	before, err := internalDefinition(old)
	if err != nil {
		return field.ErrorList{field.InternalError(nil, err)}
	}
	if subresource == "status" {
		return validation.ValidateUpdateCustomResourceDefinitionStatus(context.Background(), crd, before)
	}
	return validation.ValidateCustomResourceDefinitionUpdate(context.Background(), crd, before)
}

func internalDefinition(u *unstructured.Unstructured) (*apiextensions.CustomResourceDefinition, error) {
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, crd); err != nil {
		return nil, err
	}
	apiextensionsv1.SetDefaults_CustomResourceDefinition(crd)
	apiextensionsv1.SetDefaults_CustomResourceDefinitionSpec(&crd.Spec)
	internal := &apiextensions.CustomResourceDefinition{}
	return internal, apiextensionsv1.Convert_v1_CustomResourceDefinition_To_apiextensions_CustomResourceDefinition(crd, internal, nil)
}

// DefinitionJSON implements harktest.Extension.
func (extension) DefinitionJSON(protobuf []byte) ([]byte, error) {
	message, ok := bytes.CutPrefix(protobuf, []byte("k8s\x00"))
	if !ok {
		return nil, errors.New("the object has no protobuf prefix")
	}
	envelope, crd := runtime.Unknown{}, apiextensionsv1.CustomResourceDefinition{}
	if err := envelope.Unmarshal(message); err != nil {
		return nil, err
	}
	if err := crd.Unmarshal(envelope.Raw); err != nil {
		return nil, err
	}
	crd.APIVersion, crd.Kind = envelope.APIVersion, envelope.Kind
	return json.Marshal(&crd)
}
