package apiserver

import (
	"slices"

	registrationv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// registrationGroup is the group of webhooks and policies. They are not shown to webhooks
// and policies themselves.
const registrationGroup = "admissionregistration.k8s.io"

// validateWebhookConfiguration rejects webhooks that lack what the API requires.
func validateWebhookConfiguration(obj runtime.Object) error {
	var errs field.ErrorList
	path := field.NewPath("webhooks")
	switch o := obj.(type) {
	case *registrationv1.MutatingWebhookConfiguration:
		for i, w := range o.Webhooks {
			errs = append(errs, validateWebhook(path.Index(i), w.Name, w.SideEffects, *w.TimeoutSeconds, w.ClientConfig, w.AdmissionReviewVersions)...)
		}
		return invalidError("MutatingWebhookConfiguration", o.Name, errs)
	case *registrationv1.ValidatingWebhookConfiguration:
		for i, w := range o.Webhooks {
			errs = append(errs, validateWebhook(path.Index(i), w.Name, w.SideEffects, *w.TimeoutSeconds, w.ClientConfig, w.AdmissionReviewVersions)...)
		}
		return invalidError("ValidatingWebhookConfiguration", o.Name, errs)
	}
	return nil
}

func validateWebhook(path *field.Path, name string, effects *registrationv1.SideEffectClass, seconds int32, client registrationv1.WebhookClientConfig, versions []string) field.ErrorList {
	errs := validation.IsFullyQualifiedName(path.Child("name"), name)
	none := []registrationv1.SideEffectClass{registrationv1.SideEffectClassNone, registrationv1.SideEffectClassNoneOnDryRun}
	switch {
	case effects == nil:
		errs = append(errs, field.Required(path.Child("sideEffects"), "must specify one of None, NoneOnDryRun"))
	case !slices.Contains(none, *effects):
		errs = append(errs, field.NotSupported(path.Child("sideEffects"), *effects, none))
	}
	if seconds < 1 || seconds > 30 {
		errs = append(errs, field.Invalid(path.Child("timeoutSeconds"), seconds, "the timeout value must be between 1 and 30 seconds"))
	}
	if (client.URL == nil) == (client.Service == nil) {
		errs = append(errs, field.Required(path.Child("clientConfig"), "exactly one of url or service is required"))
	}
	switch reviews := path.Child("admissionReviewVersions"); {
	case len(versions) == 0:
		errs = append(errs, field.Required(reviews, "must specify one of v1, v1beta1"))
	case !slices.Contains(versions, "v1") && !slices.Contains(versions, "v1beta1"):
		errs = append(errs, field.Invalid(reviews, versions, "must include at least one of v1, v1beta1"))
	}
	return errs
}

func invalidError(kind, name string, errs field.ErrorList) error {
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(schema.GroupKind{Group: registrationGroup, Kind: kind}, name, errs)
}
