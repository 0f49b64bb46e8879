package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"sync"

	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/conversion"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apiextensions-apiserver/pkg/crdserverscheme"
	"k8s.io/apiextensions-apiserver/pkg/registry/customresource"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"k8s.io/apiserver/pkg/registry/rest"
	"k8s.io/apiserver/pkg/util/webhook"
)

// crdHandler handles the custom resources of one CustomResourceDefinition. It
// implements harktest.CustomResources.
type crdHandler struct {
	kind      schema.GroupKind
	versions  map[string]*crdVersion
	converter runtime.ObjectConvertor
	types     func() managedfields.TypeConverter
	err       error // why objects cannot be handled
}

// crdVersion is one version of a definition.
type crdVersion struct {
	schema          *structural.Structural
	preserveUnknown bool
	strategies      func() strategies // compiles the CEL rules when they are first needed
}

// strategies are kube-apiserver's rules for writes to the objects of one version.
type strategies struct {
	create         rest.RESTCreateStrategy
	update, status rest.RESTUpdateStrategy
}

// newCRDHandler compiles the schemas of a definition.
func newCRDHandler(u *unstructured.Unstructured) *crdHandler {
	crd := &apiextensionsv1.CustomResourceDefinition{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(u.Object, crd); err != nil {
		return &crdHandler{err: err}
	}
	apiextensionsv1.SetDefaults_CustomResourceDefinitionSpec(&crd.Spec)
	d := &crdHandler{
		kind:     schema.GroupKind{Group: crd.Spec.Group, Kind: crd.Spec.Names.Kind},
		versions: map[string]*crdVersion{},
	}
	if d.converter, d.err = newConverter(crd); d.err != nil {
		return d
	}
	for _, v := range crd.Spec.Versions {
		if d.versions[v.Name], d.err = newCRDVersion(crd, v); d.err != nil {
			return d
		}
	}
	d.types = sync.OnceValue(func() managedfields.TypeConverter { return typeConverter(d, crd.Spec.PreserveUnknownFields) })
	return d
}

// converterFactory makes the converters of all definitions. There is only one,
// because it registers metrics.
var converterFactory = sync.OnceValues(func() (*conversion.CRConverterFactory, error) {
	return conversion.NewCRConverterFactory(webhook.NewDefaultServiceResolver(), func(r webhook.AuthenticationInfoResolver) webhook.AuthenticationInfoResolver { return r })
})

func newConverter(crd *apiextensionsv1.CustomResourceDefinition) (runtime.ObjectConvertor, error) {
	factory, err := converterFactory()
	if err != nil {
		return nil, err
	}
	safe, _, err := factory.NewConverter(crd)
	return safe, err
}

func newCRDVersion(crd *apiextensionsv1.CustomResourceDefinition, version apiextensionsv1.CustomResourceDefinitionVersion) (*crdVersion, error) {
	internal := &apiextensions.CustomResourceDefinitionVersion{}
	err := apiextensionsv1.Convert_v1_CustomResourceDefinitionVersion_To_apiextensions_CustomResourceDefinitionVersion(&version, internal, nil)
	if err != nil || internal.Schema == nil || internal.Schema.OpenAPIV3Schema == nil {
		return nil, err // only a loaded definition can lack the schema
	}
	props := internal.Schema.OpenAPIV3Schema
	v := &crdVersion{preserveUnknown: crd.Spec.PreserveUnknownFields}
	if v.schema, err = structural.NewStructural(props); err != nil {
		return nil, err
	}
	var whole, status validation.SchemaValidator
	if whole, _, err = validation.NewSchemaValidator(props); err != nil {
		return nil, err
	}
	if statusProps, found := props.Properties["status"]; found {
		if status, _, err = validation.NewSchemaValidator(&statusProps); err != nil {
			return nil, err
		}
	}
	v.strategies = sync.OnceValue(func() strategies {
		kind := schema.GroupVersionKind{Group: crd.Spec.Group, Version: version.Name, Kind: crd.Spec.Names.Kind}
		subresources := cmp.Or(internal.Subresources, &apiextensions.CustomResourceSubresources{})
		s := customresource.NewStrategy(crdserverscheme.NewUnstructuredObjectTyper(), crd.Spec.Scope == apiextensionsv1.NamespaceScoped,
			kind, whole, status, v.schema, subresources.Status, subresources.Scale, nil)
		return strategies{create: s, update: s, status: customresource.NewStatusStrategy(s)}
	})
	return v, nil
}

// versionOf returns the version of an object, or nil if it has no schema.
func (d *crdHandler) versionOf(obj *unstructured.Unstructured) *crdVersion {
	return d.versions[obj.GroupVersionKind().Version]
}

// Prune implements harktest.CustomResources.
func (d *crdHandler) Prune(obj *unstructured.Unstructured) []string {
	v := d.versionOf(obj)
	if v == nil {
		return nil
	}
	// The server has checked the object's own metadata. Validate reports errors in that of embedded objects.
	_, unknown := objectmeta.CoerceWithOptions(nil, obj.Object, v.schema, true, objectmeta.CoerceOptions{ReturnUnknownFieldPaths: true})
	if !v.preserveUnknown {
		unknown = append(unknown, pruning.PruneWithOptions(obj.Object, v.schema, true, structural.UnknownFieldPathOptions{TrackUnknownFieldPaths: true})...)
		defaulting.PruneNonNullableNullsWithoutDefaults(obj.Object, v.schema)
	}
	return unknown
}

// Default implements harktest.CustomResources.
func (d *crdHandler) Default(obj *unstructured.Unstructured) {
	if v := d.versionOf(obj); v != nil {
		defaulting.Default(obj.Object, v.schema)
	}
}

// Validate implements harktest.CustomResources.
func (d *crdHandler) Validate(obj, old *unstructured.Unstructured, subresource string) ([]string, field.ErrorList) {
	if d.err != nil {
		return nil, field.ErrorList{field.InternalError(nil, d.err)}
	}
	v := d.versionOf(obj)
	if v == nil {
		return nil, nil
	}
	ctx, s := context.Background(), v.strategies()
	if old == nil {
		if errs := s.create.Validate(ctx, obj); len(errs) > 0 {
			return nil, errs
		}
		return s.create.WarningsOnCreate(ctx, obj), nil
	}
	update := s.update
	if subresource == "status" {
		update = s.status
	}
	if errs := update.ValidateUpdate(ctx, obj, old); len(errs) > 0 {
		return nil, errs
	}
	return update.WarningsOnUpdate(ctx, obj, old), nil
}

// Convert implements harktest.CustomResources.
func (d *crdHandler) Convert(obj *unstructured.Unstructured, version string) (*unstructured.Unstructured, error) {
	if d.err != nil {
		return nil, d.err
	}
	converted, err := d.converter.ConvertToVersion(obj, schema.GroupVersion{Group: d.kind.Group, Version: version})
	if err != nil {
		return nil, err
	}
	u, ok := converted.(*unstructured.Unstructured)
	if !ok {
		return nil, fmt.Errorf("conversion to %s returned a %T", version, converted)
	}
	return u, nil
}

// TypeConverter implements harktest.CustomResources.
func (d *crdHandler) TypeConverter() managedfields.TypeConverter {
	if d.err != nil {
		return nil
	}
	return d.types()
}
