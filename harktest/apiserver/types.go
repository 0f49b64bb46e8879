package apiserver

import (
	"sync"

	"k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	apischema "k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/managedfields"
	"k8s.io/kube-openapi/pkg/validation/spec"
)

// metadata returns the schema of ObjectMeta, as far as server-side apply uses it.
// The schema in package generated/openapi would make programs 0.4 MB bigger.
var metadata = sync.OnceValue(func() spec.Schema {
	const listType = "x-kubernetes-list-type"
	owner := &spec.Schema{}
	owner.Typed("object", "").AddExtension("x-kubernetes-map-type", "atomic")
	for _, name := range []string{"apiVersion", "kind", "name", "uid"} {
		owner.SetProperty(name, *spec.StringProperty())
	}
	owner.SetProperty("controller", *spec.BooleanProperty())
	owner.SetProperty("blockOwnerDeletion", *spec.BooleanProperty())
	owners, finalizers, managers := spec.ArrayProperty(owner), spec.ArrayProperty(spec.StringProperty()), spec.ArrayProperty((&spec.Schema{}).Typed("object", ""))
	owners.AddExtension(listType, "map")
	owners.AddExtension("x-kubernetes-list-map-keys", []any{"uid"})
	finalizers.AddExtension(listType, "set")
	managers.AddExtension(listType, "atomic")

	meta := (&spec.Schema{}).Typed("object", "")
	for _, name := range []string{"name", "generateName", "namespace", "selfLink", "uid", "resourceVersion", "creationTimestamp", "deletionTimestamp"} {
		meta.SetProperty(name, *spec.StringProperty())
	}
	for _, name := range []string{"generation", "deletionGracePeriodSeconds"} {
		meta.SetProperty(name, *spec.Int64Property())
	}
	for _, name := range []string{"labels", "annotations"} {
		meta.SetProperty(name, *spec.MapProperty(spec.StringProperty()))
	}
	meta.SetProperty("ownerReferences", *owners)
	meta.SetProperty("finalizers", *finalizers)
	meta.SetProperty("managedFields", *managers)
	return *meta
})

// typeConverter returns the rules by which server-side apply merges the fields of a
// definition's objects. It returns nil if a schema does not allow it.
func typeConverter(d *crdHandler, preserveUnknown bool) managedfields.TypeConverter {
	models := map[string]*spec.Schema{}
	for name, v := range d.versions {
		if v == nil {
			return nil
		}
		models[d.kind.Group+"."+name+"."+d.kind.Kind] = openAPISchemaWithMeta(d.kind.WithVersion(name), v.schema)
	}
	converter, err := managedfields.NewTypeConverter(models, preserveUnknown)
	if err != nil {
		return nil
	}
	return converter
}

// openAPISchemaWithMeta returns the schema of one version with the fields that all objects have.
func openAPISchemaWithMeta(gvk apischema.GroupVersionKind, s *schema.Structural) *spec.Schema {
	model := s.ToKubeOpenAPI()
	if model.Properties == nil {
		model.Properties = map[string]spec.Schema{}
	}
	model.SetProperty("apiVersion", *spec.StringProperty())
	model.SetProperty("kind", *spec.StringProperty())
	model.SetProperty("metadata", metadata())
	model.AddExtension("x-kubernetes-group-version-kind", []any{map[string]any{"group": gvk.Group, "version": gvk.Version, "kind": gvk.Kind}})
	return model
}
