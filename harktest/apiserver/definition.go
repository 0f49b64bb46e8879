package apiserver

import (
	"context"
	"fmt"
	"sync"

	"k8s.io/apiextensions-apiserver/pkg/apihelpers"
	"k8s.io/apiextensions-apiserver/pkg/apis/apiextensions"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/conversion"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/cel/model"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/defaulting"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/listtype"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/objectmeta"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema/pruning"
	"k8s.io/apiextensions-apiserver/pkg/apiserver/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/apimachinery/pkg/util/validation/field"
	celconfig "k8s.io/apiserver/pkg/apis/cel"
	"k8s.io/apiserver/pkg/cel/common"
	"k8s.io/apiserver/pkg/util/webhook"
)

// crdHandler handles the custom resources of one CustomResourceDefinition. It
// implements harktest.CustomResources.
type crdHandler struct {
	kind      schema.GroupKind
	served    []schema.GroupVersionResource
	versions  map[string]*crdVersion
	converter runtime.ObjectConvertor
	types     func() managedfields.TypeConverter
	err       error // why objects cannot be handled
}

// crdVersion is one version of a definition.
type crdVersion struct {
	schema          *structural.Structural // nil for none
	preserveUnknown bool
	validator       validation.SchemaValidator
	rules           func() *cel.Validator // compiled when they are first needed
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
		if v.Served {
			d.served = append(d.served, schema.GroupVersionResource{Group: crd.Spec.Group, Version: v.Name, Resource: crd.Spec.Names.Plural})
		}
		if d.versions[v.Name], d.err = newCRDVersion(crd, v.Name); d.err != nil {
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

func newCRDVersion(crd *apiextensionsv1.CustomResourceDefinition, name string) (*crdVersion, error) {
	v := &crdVersion{
		preserveUnknown: crd.Spec.PreserveUnknownFields,
		rules:           func() *cel.Validator { return nil },
	}
	external, err := apihelpers.GetSchemaForVersion(crd, name)
	if err != nil || external == nil || external.OpenAPIV3Schema == nil {
		return v, err
	}
	props := &apiextensions.JSONSchemaProps{}
	if err := apiextensionsv1.Convert_v1_JSONSchemaProps_To_apiextensions_JSONSchemaProps(external.OpenAPIV3Schema, props, nil); err != nil {
		return nil, err
	}
	if v.schema, err = structural.NewStructural(props); err != nil {
		return nil, err
	}
	if v.validator, _, err = validation.NewSchemaValidator(props); err != nil {
		return nil, err
	}
	v.rules = sync.OnceValue(func() *cel.Validator { return cel.NewValidator(v.schema, true, celconfig.PerCallLimit) })
	return v, nil
}

// versionOf returns the version of an object, or nil.
func (d *crdHandler) versionOf(obj *unstructured.Unstructured) *crdVersion {
	return d.versions[obj.GroupVersionKind().Version]
}

// Complete implements harktest.CustomResources.
func (d *crdHandler) Complete(obj *unstructured.Unstructured) []string {
	v := d.versionOf(obj)
	if v == nil || v.schema == nil {
		return nil
	}
	var unknown []string
	if !v.preserveUnknown {
		unknown = pruning.PruneWithOptions(obj.Object, v.schema, true, structural.UnknownFieldPathOptions{TrackUnknownFieldPaths: true})
		defaulting.PruneNonNullableNullsWithoutDefaults(obj.Object, v.schema)
	}
	// Validate reports the errors in the metadata of embedded objects.
	_, paths := objectmeta.CoerceWithOptions(nil, obj.Object, v.schema, false, objectmeta.CoerceOptions{ReturnUnknownFieldPaths: true})
	defaulting.Default(obj.Object, v.schema)
	return append(unknown, paths...)
}

// Validate implements harktest.CustomResources.
func (d *crdHandler) Validate(obj, old *unstructured.Unstructured) field.ErrorList {
	if d.err != nil {
		return field.ErrorList{field.InternalError(nil, d.err)}
	}
	v := d.versionOf(obj)
	if v == nil || v.schema == nil {
		return nil
	}
	ctx := context.Background()
	var errs field.ErrorList
	var before any // nil for a new object
	var ratcheting []cel.Option
	if old == nil {
		errs = validation.ValidateCustomResource(nil, obj.Object, v.validator)
	} else {
		before = old.Object
		correlated := common.NewCorrelatedObject(obj.Object, old.Object, &model.Structural{Structural: v.schema})
		errs = validation.ValidateCustomResourceUpdate(nil, obj.Object, old.Object, v.validator, validation.WithRatcheting(correlated))
		ratcheting = append(ratcheting, cel.WithRatcheting(correlated))
	}
	errs = append(errs, objectmeta.Validate(ctx, nil, obj.Object, v.schema, false)...)
	if old == nil || len(listtype.ValidateListSetsAndMaps(nil, v.schema, old.Object)) == 0 {
		errs = append(errs, listtype.ValidateListSetsAndMaps(nil, v.schema, obj.Object)...)
	}
	rules := v.rules()
	switch {
	case rules == nil:
		return errs
	case blocksCELValidation(errs):
		return append(errs, field.Invalid(nil, nil, "some validation rules were not checked because the object was invalid; correct the existing errors to complete validation"))
	}
	broken, _ := rules.Validate(ctx, nil, v.schema, obj.Object, before, celconfig.RuntimeCELCostBudget, ratcheting...)
	return append(errs, broken...)
}

// blocksCELValidation reports whether earlier errors could keep the rules from running.
func blocksCELValidation(errs field.ErrorList) bool {
	for _, err := range errs {
		switch err.Type {
		case field.ErrorTypeNotSupported, field.ErrorTypeRequired, field.ErrorTypeTooLong, field.ErrorTypeTooMany, field.ErrorTypeTypeInvalid:
			return true
		}
	}
	return false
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
