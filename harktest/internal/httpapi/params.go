package httpapi

import (
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metainternal "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	internalscheme "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
)

func parseListOptions(r *http.Request) (metainternal.ListOptions, error) {
	var o metainternal.ListOptions
	err := internalscheme.ParameterCodec.DecodeParameters(
		r.URL.Query(), metav1.SchemeGroupVersion, &o)
	if err != nil {
		return o, service.BadRequest("%v", err)
	}
	return o, nil
}

// parseWriteOptions reads the parameters that all writes share.
func parseWriteOptions(w http.ResponseWriter, r *http.Request) (service.WriteOptions, error) {
	query := r.URL.Query()
	o := service.WriteOptions{
		Manager: query.Get("fieldManager"),
		Force:   isTrue(query, "force"),
		Warn:    newWarningFunc(w),
	}
	if o.Manager == "" {
		o.Manager, _, _ = strings.Cut(r.UserAgent(), "/")
	}
	o.DryRun = len(query["dryRun"]) > 0
	return o, validateWriteOptions(r)
}

// validateWriteOptions checks the parameters that all writes share.
func validateWriteOptions(r *http.Request) error {
	query := r.URL.Query()
	dryRun := query["dryRun"]
	fields := query.Get("fieldValidation")
	manager := query.Get("fieldManager")

	switch r.Method {
	case http.MethodPost:
		o := metav1.CreateOptions{DryRun: dryRun, FieldValidation: fields, FieldManager: manager}
		return invalidOptionsError("CreateOptions", metavalidation.ValidateCreateOptions(&o))
	case http.MethodPatch:
		o := metav1.PatchOptions{DryRun: dryRun, FieldValidation: fields, FieldManager: manager}
		if query.Has("force") {
			o.Force = new(isTrue(query, "force"))
		}
		patchType, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
		return invalidOptionsError(
			"PatchOptions", metavalidation.ValidatePatchOptions(&o, types.PatchType(patchType)))
	}
	o := metav1.UpdateOptions{DryRun: dryRun, FieldValidation: fields, FieldManager: manager}
	return invalidOptionsError("UpdateOptions", metavalidation.ValidateUpdateOptions(&o))
}

// parseFieldValidation reads the parameter fieldValidation. Unknown fields are
// an error, cause a warning (the default), or are ignored. parseWriteOptions
// has already refused other values.
func parseFieldValidation(w http.ResponseWriter, r *http.Request) object.FieldValidation {
	switch r.URL.Query().Get("fieldValidation") {
	case metav1.FieldValidationStrict:
		return object.FieldValidation{Strict: true}
	case metav1.FieldValidationIgnore:
		return object.FieldValidation{}
	}
	return object.FieldValidation{Warn: newWarningFunc(w)}
}

// readDeleteOptions reads the options of a delete from the body or the query.
func (h *Handler) readDeleteOptions(r *http.Request) (metav1.DeleteOptions, error) {
	var o metav1.DeleteOptions
	body, err := readBody(r)
	if err != nil {
		return o, err
	}

	if len(body) > 0 {
		mediaType, err := requestMediaType(r, supportedMediaTypes(nil))
		if err != nil {
			return o, err
		}
		options, err := h.service.Decoder().DecodeDeleteOptions(body, mediaType)
		if err != nil {
			return o, service.BadRequest("%v", err)
		}
		o = *options
	} else if err := internalscheme.ParameterCodec.DecodeParameters(
		r.URL.Query(), metav1.SchemeGroupVersion, &o,
	); err != nil {
		return o, service.BadRequest("%v", err)
	}

	if errs := validation.ValidateDeleteOptions(&o); len(errs) > 0 {
		return o, invalidOptionsError("DeleteOptions", errs)
	}
	return o, nil
}

func invalidOptionsError(kind string, errs field.ErrorList) error {
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(schema.GroupKind{Group: metav1.GroupName, Kind: kind}, "", errs)
}
