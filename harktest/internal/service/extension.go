package service

import (
	admissionv1 "k8s.io/api/admission/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/uuid"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
)

// Extension takes part in writes; see harktest.Extension.
type Extension interface {
	Mutate(*admissionv1.AdmissionRequest) (warnings []string, err error)
	Validate(*admissionv1.AdmissionRequest) (warnings []string, err error)
	Define(definition *unstructured.Unstructured) kind.CustomResources
}

// Admin is the user of clients without credentials.
var Admin = authenticationv1.UserInfo{Username: "harktest-admin", Groups: []string{"system:masters", "system:authenticated"}}

// Caller describes the client of a write to an extension.
type Caller struct {
	// User is the client's user. The default is Admin.
	User authenticationv1.UserInfo
	// Warn sends a warning of an extension to the client. It may be nil.
	Warn func(warning string)
}

func (c Caller) user() authenticationv1.UserInfo {
	if c.User.Username == "" {
		return Admin
	}
	return c.User
}

func (c Caller) warn(warnings []string) {
	if c.Warn == nil {
		return
	}
	for _, warning := range warnings {
		c.Warn(warning)
	}
}

// SetExtension sets the extension. It must be called before the service is used concurrently.
func (s *Service) SetExtension(e Extension) { s.extension = e }

// admissionRequest describes a write to the extension. The objects have the kind of the
// request's path, and may be nil.
func admissionRequest(t Target, operation admissionv1.Operation, obj, old runtime.Object, o WriteOptions) *admissionv1.AdmissionRequest {
	gvk := t.requestKind()
	requestKind, resource := metav1.GroupVersionKind(gvk), metav1.GroupVersionResource(t.Kind.GVR())
	for _, shown := range []runtime.Object{obj, old} {
		if shown != nil {
			shown.GetObjectKind().SetGroupVersionKind(gvk)
		}
	}
	if m, ok := obj.(metav1.Object); ok && t.Name == "" {
		t.Name = m.GetName()
	}
	if t.Kind.StorageName() == "namespaces" && operation != admissionv1.Create {
		t.Namespace = t.Name // as the API reads the path
	}
	return &admissionv1.AdmissionRequest{
		UID: uuid.NewUUID(), Operation: operation, Name: t.Name, Namespace: t.Namespace, UserInfo: o.user(), DryRun: &o.DryRun,
		Kind: requestKind, RequestKind: &requestKind, Resource: resource, RequestResource: &resource,
		SubResource: t.Subresource, RequestSubResource: t.Subresource,
		Object: runtime.RawExtension{Object: obj}, OldObject: runtime.RawExtension{Object: old},
		Options: runtime.RawExtension{Object: createOrUpdateOptions(operation, o)},
	}
}

// createOrUpdateOptions returns the create or update options of a write.
func createOrUpdateOptions(operation admissionv1.Operation, o WriteOptions) runtime.Object {
	var dryRun []string
	if o.DryRun {
		dryRun = []string{metav1.DryRunAll}
	}
	if operation == admissionv1.Create {
		return &metav1.CreateOptions{TypeMeta: metaV1TypeMeta("CreateOptions"), DryRun: dryRun, FieldManager: o.Manager}
	}
	return &metav1.UpdateOptions{TypeMeta: metaV1TypeMeta("UpdateOptions"), DryRun: dryRun, FieldManager: o.Manager}
}

func metaV1TypeMeta(kind string) metav1.TypeMeta {
	return metav1.TypeMeta{APIVersion: metav1.SchemeGroupVersion.String(), Kind: kind}
}

// runMutatingAdmission lets the extension change an object before it is validated.
func (s *Service) runMutatingAdmission(t Target, operation admissionv1.Operation, obj, old runtime.Object, o WriteOptions) (runtime.Object, error) {
	if s.extension == nil {
		return obj, nil
	}
	r := admissionRequest(t, operation, obj, old, o)
	warnings, err := s.extension.Mutate(r)
	o.warn(warnings)
	if err != nil || r.Object.Raw == nil {
		return r.Object.Object, err
	}
	changed, _, err := s.decoder.DecodePatched(r.Object.Raw, t.requestKind())
	if err != nil {
		return nil, apierrors.NewInternalError(err)
	}
	return changed, nil
}

// runValidatingAdmission lets the extension reject an object.
func (s *Service) runValidatingAdmission(t Target, operation admissionv1.Operation, obj, old runtime.Object, o WriteOptions) error {
	if s.extension == nil {
		return nil
	}
	warnings, err := s.extension.Validate(admissionRequest(t, operation, obj, old, o))
	o.warn(warnings)
	return err
}

// runAdmission shows the extension a request that does not store its object itself.
func (s *Service) runAdmission(t Target, operation admissionv1.Operation, obj, old runtime.Object, o WriteOptions) (runtime.Object, error) {
	obj, err := s.runMutatingAdmission(t, operation, obj, old, o)
	if err != nil {
		return nil, err
	}
	return obj, s.runValidatingAdmission(t, operation, obj, old, o)
}

// runMutatingAdmissionStored is runMutatingAdmission for an object in its stored version.
func (s *Service) runMutatingAdmissionStored(t Target, operation admissionv1.Operation, obj, old runtime.Object, o WriteOptions) (runtime.Object, error) {
	if s.extension == nil {
		return obj, nil
	}
	obj, err := fromStorageKind(t.Kind, obj)
	if err != nil {
		return nil, err
	}
	if obj, err = s.runMutatingAdmission(t, operation, obj, old, o); err != nil {
		return nil, err
	}
	applyDefaults(t.Kind, obj)
	return toStorageKind(t.Kind, obj)
}

// runValidatingAdmissionStored is runValidatingAdmission for an object in its stored version.
func (s *Service) runValidatingAdmissionStored(t Target, operation admissionv1.Operation, obj, old runtime.Object, o WriteOptions) error {
	if s.extension == nil {
		return nil
	}
	obj, err := fromStorageKind(t.Kind, obj)
	if err != nil {
		return err
	}
	return s.runValidatingAdmission(t, operation, obj, old, o)
}

// validateCustomResource checks a custom resource by the schema of the version in which it was
// sent; old may be nil.
func validateCustomResource(sent *kind.Kind, obj runtime.Object, old *object.Version) field.ErrorList {
	custom := sent.CustomResources()
	if custom == nil {
		return nil
	}
	obj, err := fromStorageKind(sent, obj)
	var before *unstructured.Unstructured
	if err == nil && old != nil {
		if old, err = old.ConvertTo(sent); err == nil {
			before = old.Object().(*unstructured.Unstructured)
		}
	}
	if err != nil {
		return field.ErrorList{field.InternalError(nil, err)}
	}
	return custom.Validate(obj.(*unstructured.Unstructured), before)
}

// admitDeletion shows the extension an object that is about to be deleted.
func (s *Service) admitDeletion(t Target, old *object.Version, d deleteRequest) error {
	if s.extension == nil || d.skipAdmission {
		return nil
	}
	shown, err := old.ConvertTo(t.Kind)
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	r := admissionRequest(t, admissionv1.Delete, nil, shown.Copy(), WriteOptions{DryRun: d.dryRun(), Caller: d.caller})
	options := d.options
	options.TypeMeta = metaV1TypeMeta("DeleteOptions")
	r.Options.Object = &options
	for _, ask := range []func(*admissionv1.AdmissionRequest) ([]string, error){s.extension.Mutate, s.extension.Validate} {
		warnings, err := ask(r)
		d.caller.warn(warnings)
		if err != nil {
			return err
		}
	}
	return nil
}
