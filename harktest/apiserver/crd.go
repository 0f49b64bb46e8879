package apiserver

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"

	admissionv1 "k8s.io/api/admission/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/validation"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// validateDefinition rejects a CustomResourceDefinition as kube-apiserver does,
// for example if its schema is not structural or a rule does not compile.
func validateDefinition(r *admissionv1.AdmissionRequest) error {
	if r.Operation != admissionv1.Create && r.Operation != admissionv1.Update {
		return nil
	}
	crd, err := internalDefinition(r.Object.Object)
	if err != nil {
		return apierrors.NewBadRequest(err.Error())
	}
	var errs field.ErrorList
	if r.Operation == admissionv1.Create {
		errs = validation.ValidateCustomResourceDefinition(context.Background(), crd)
	} else {
		old, err := internalDefinition(r.OldObject.Object)
		if err != nil {
			return apierrors.NewInternalError(err)
		}
		errs = validation.ValidateCustomResourceDefinitionUpdate(context.Background(), crd, old)
	}
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(apiextensionsv1.Kind("CustomResourceDefinition"), crd.Name, errs)
}

func internalDefinition(obj runtime.Object) (*apiextensions.CustomResourceDefinition, error) {
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(obj.(*unstructured.Unstructured).Object, crd); err != nil {
		return nil, err
	}
	apiextensionsv1.SetDefaults_CustomResourceDefinition(crd)
	apiextensionsv1.SetDefaults_CustomResourceDefinitionSpec(&crd.Spec)
	internal := &apiextensions.CustomResourceDefinition{}
	return internal, apiextensionsv1.Convert_v1_CustomResourceDefinition_To_apiextensions_CustomResourceDefinition(crd, internal, nil)
}

// DefinitionJSON lets the server accept definitions in protobuf: see harktest.Extension.
func (*extension) DefinitionJSON(protobuf []byte) ([]byte, error) {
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
