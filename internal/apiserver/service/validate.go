package service

import (
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/validate/content"
	"k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	utilvalidation "k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// This file validates objects for Create and Update. It deliberately checks
// only their metadata, and the few fields without which the server cannot work.
// The full rules are in k8s.io/kubernetes, which a library cannot depend on,
// and a partial copy would make a passing test seem to prove more than it does.
// See decision 17 in contributing/decisions.

// The roots of the paths in validation errors.
var (
	metadataPath = field.NewPath("metadata")
	specPath     = field.NewPath("spec")
)

// validateCreate checks a new object.
func validateCreate(t Target, obj runtime.Object) error {
	m := metadataOf(obj)

	// As on a real server, the common rules for metadata are checked only once
	// the kind's own rules are met.
	errs := validateContent(t, obj, nil /* old */)
	if len(errs) == 0 {
		errs = validation.ValidateObjectMetaAccessor(
			m, t.Kind.Namespaced, nameValidator(t.Kind), metadataPath)
	}
	return invalidError(t, m.GetName(), errs)
}

// validateUpdate checks an object that replaces old. The name cannot change, so
// the kind's rules for new names do not apply.
func validateUpdate(t Target, next runtime.Object, old *object.Version) error {
	m := metadataOf(next)
	errs := validation.ValidateObjectMetaAccessor(
		m, t.Kind.Namespaced, validatePathSegment, metadataPath)
	errs = append(errs, validation.ValidateObjectMetaAccessorUpdate(m, old.Meta(), metadataPath)...)
	errs = append(errs, validateContent(t, next, old.Object())...)
	return invalidError(t, m.GetName(), errs)
}

// nameValidator returns the validation function for a kind's names.
func nameValidator(k *kind.Kind) validation.ValidateNameFunc {
	switch {
	case k.StorageName() == "namespaces", k.StorageName() == "services":
		return validation.NameIsDNSLabel
	case k.GVK.Group == "rbac.authorization.k8s.io", k.GVK.Group == "policy":
		return validatePathSegment
	case k.StorageName() == "clustertrustbundles.certificates.k8s.io",
		k.StorageName() == "certificatesigningrequests.certificates.k8s.io":
		// The name of a bundle has colons, and that of a kubelet's request capitals.
		return validatePathSegment
	}
	return validation.NameIsDNSSubdomain
}

// validatePathSegment accepts any name that can be a segment of a URL path.
// prefix is true if name is a generateName, to which a suffix will be added.
func validatePathSegment(name string, prefix bool) []string {
	if prefix {
		return content.IsPathSegmentPrefix(name)
	}
	return content.IsPathSegmentName(name)
}

// validateContent checks the few fields outside the metadata that the server
// relies on: the replicas of deployments and replica sets, the fields of a
// CustomResourceDefinition (CRD) that are needed to serve it, and the types in a
// custom resource, without which an apply cannot merge it. obj must have its
// defaults, and old is nil for a creation.
func validateContent(t Target, obj, old runtime.Object) field.ErrorList {
	switch obj := obj.(type) {
	case *appsv1.Deployment:
		return validateReplicas(*obj.Spec.Replicas)
	case *appsv1.ReplicaSet:
		return validateReplicas(*obj.Spec.Replicas)
	case *unstructured.Unstructured:
		before, _ := old.(*unstructured.Unstructured)
		if t.Kind.StorageName() == crdStorage {
			return validateDefinition(obj, before)
		}
		return t.Kind.ValidateTypes(obj, old)
	}
	return nil
}

// validateReplicas rejects a negative number of replicas.
func validateReplicas(replicas int32) field.ErrorList {
	return validation.ValidateNonnegativeField(int64(replicas), specPath.Child("replicas"))
}

// validateDefinition checks that a CRD can be served, and that an update keeps
// its existing objects readable. old is nil for a creation.
func validateDefinition(next, old *unstructured.Unstructured) field.ErrorList {
	d, err := readDefinition(next)
	if err != nil {
		return field.ErrorList{field.Invalid(nil, field.OmitValueType{}, err.Error())}
	}

	errs := d.validateServable()
	if old == nil {
		return errs
	}

	// The scope and the kind cannot change once the CRD is served, because stored
	// objects have the scope in their key, and contain the kind.
	before, err := readDefinition(old)
	if err == nil && before.Status.isConditionTrue(conditionEstablished) {
		errs = append(errs, validation.ValidateImmutableField(
			d.Spec.Scope, before.Spec.Scope, specPath.Child("scope"))...)
		errs = append(errs, validation.ValidateImmutableField(
			d.Spec.Names.Kind, before.Spec.Names.Kind, specPath.Child("names", "kind"))...)
	}
	return errs
}

// validateServable checks the fields of a CRD that determine the URLs and the
// storage of its kind.
func (d *definition) validateServable() field.ErrorList {
	var errs field.ErrorList
	if d.Metadata.Name != d.Spec.Names.Plural+"."+d.Spec.Group {
		const rule = `must be spec.names.plural+"."+spec.group`
		errs = append(errs, field.Invalid(metadataPath.Child("name"), d.Metadata.Name, rule))
	}
	errs = append(errs, validateDNSLabel(specPath.Child("names", "plural"), d.Spec.Names.Plural)...)
	errs = append(errs, validateDNSLabel(specPath.Child("names", "kind"), d.Spec.Names.Kind)...)

	if scopes := []string{"Cluster", "Namespaced"}; !slices.Contains(scopes, d.Spec.Scope) {
		errs = append(errs, field.NotSupported(specPath.Child("scope"), d.Spec.Scope, scopes))
	}
	return append(errs, d.validateVersions()...)
}

// validateVersions checks that the versions of a CRD have valid and distinct
// names, and that exactly one is the storage version.
func (d *definition) validateVersions() field.ErrorList {
	var errs field.ErrorList
	var names, stored []string
	for i, v := range d.Spec.Versions {
		path := specPath.Child("versions").Index(i).Child("name")
		errs = append(errs, validateDNSLabel(path, v.Name)...)
		if slices.Contains(names, v.Name) {
			errs = append(errs, field.Duplicate(path, v.Name))
		}

		names = append(names, v.Name)
		if v.Storage {
			stored = append(stored, v.Name)
		}
	}

	if len(stored) != 1 {
		const rule = "must have exactly one version marked as storage version"
		errs = append(errs, field.Invalid(specPath.Child("versions"), stored, rule))
	}
	return errs
}

// validateDNSLabel checks that name is a DNS label, ignoring case.
func validateDNSLabel(path *field.Path, name string) field.ErrorList {
	var errs field.ErrorList
	for _, problem := range utilvalidation.IsDNS1035Label(strings.ToLower(name)) {
		errs = append(errs, field.Invalid(path, name, problem))
	}
	return errs
}
