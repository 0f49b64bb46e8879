package httpapi

import (
	"net/http"
	"strings"

	metainternal "k8s.io/apimachinery/pkg/apis/meta/internalversion"
	internalscheme "k8s.io/apimachinery/pkg/apis/meta/internalversion/scheme"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file reads the options of requests, such as ListOptions and
// DeleteOptions. The options of writes are checked by apimachinery's
// validation, so the errors are those of a real server.

// parseListOptions reads the options of a list, watch or deletecollection.
func parseListOptions(r *http.Request) (metainternal.ListOptions, error) {
	var o metainternal.ListOptions
	err := decodeQuery(r, &o)
	return o, err
}

// decodeQuery sets the fields of options from the parameters of a request.
func decodeQuery(r *http.Request, options runtime.Object) error {
	query := r.URL.Query()
	err := internalscheme.ParameterCodec.DecodeParameters(query, metav1.SchemeGroupVersion, options)
	if err != nil {
		return service.BadRequest("%v", err)
	}
	return nil
}

// parseWriteOptions reads and checks the options of a create, update or patch.
// The Warn function in the result adds a Warning header to w.
func parseWriteOptions(w http.ResponseWriter, r *http.Request) (service.WriteOptions, error) {
	query := r.URL.Query()
	o := service.WriteOptions{
		Manager: query.Get("fieldManager"),
		Force:   isTrue(query, "force"),
		DryRun:  len(query["dryRun"]) > 0,
		Warn:    newWarningFunc(w),
	}
	if o.Manager == "" {
		// The default is the client's name, such as "kubectl" for "kubectl/v1.37".
		o.Manager, _, _ = strings.Cut(r.UserAgent(), "/")
	}
	return o, validateWriteOptions(r)
}

// validateWriteOptions checks the parameters of a write by the rules for its
// method.
func validateWriteOptions(r *http.Request) error {
	query := r.URL.Query()
	dryRun := query["dryRun"]
	validation := query.Get("fieldValidation")
	manager := query.Get("fieldManager")

	switch r.Method {
	case http.MethodPost:
		o := metav1.CreateOptions{DryRun: dryRun, FieldValidation: validation, FieldManager: manager}
		return service.InvalidOptionsError("CreateOptions", metavalidation.ValidateCreateOptions(&o))
	case http.MethodPatch:
		o := metav1.PatchOptions{DryRun: dryRun, FieldValidation: validation, FieldManager: manager}
		if query.Has("force") {
			// Force must stay nil without the parameter, because even force=false is
			// invalid for a patch other than an apply.
			o.Force = new(isTrue(query, "force"))
		}
		patchType, _, _ := strings.Cut(r.Header.Get("Content-Type"), ";")
		errs := metavalidation.ValidatePatchOptions(&o, types.PatchType(patchType))
		return service.InvalidOptionsError("PatchOptions", errs)
	default:
		o := metav1.UpdateOptions{DryRun: dryRun, FieldValidation: validation, FieldManager: manager}
		return service.InvalidOptionsError("UpdateOptions", metavalidation.ValidateUpdateOptions(&o))
	}
}

// parseFieldValidation reads the parameter fieldValidation, which says whether
// an unknown field in the body is an error, is ignored, or causes a warning. A
// warning is the default. Invalid values are not reported here, but by
// parseWriteOptions.
func parseFieldValidation(w http.ResponseWriter, r *http.Request) object.FieldValidation {
	switch r.URL.Query().Get("fieldValidation") {
	case metav1.FieldValidationStrict:
		return object.FieldValidation{Strict: true}
	case metav1.FieldValidationIgnore:
		return object.FieldValidation{}
	}
	return object.FieldValidation{Warn: newWarningFunc(w)}
}

// readDeleteOptions reads and checks the options of a deletion. They are in the
// body or, if that is empty, in the query.
func (h *Handler) readDeleteOptions(r *http.Request) (metav1.DeleteOptions, error) {
	var o metav1.DeleteOptions
	body, err := readBody(r)
	if err != nil {
		return o, err
	}

	if len(body) > 0 {
		o, err = h.decodeDeleteBody(r, body)
	} else {
		err = decodeQuery(r, &o)
	}
	if err != nil {
		return o, err
	}
	return o, service.InvalidOptionsError("DeleteOptions", metavalidation.ValidateDeleteOptions(&o))
}

// decodeDeleteBody decodes the DeleteOptions in the body of a request. They may
// be in any encoding, whichever kind is being deleted.
func (h *Handler) decodeDeleteBody(r *http.Request, body []byte) (metav1.DeleteOptions, error) {
	mediaType, err := requestMediaType(r, object.AcceptedMediaTypes(nil /* any kind */))
	if err != nil {
		return metav1.DeleteOptions{}, err
	}

	options, err := h.service.Decoder().DecodeDeleteOptions(body, mediaType)
	if err != nil {
		return metav1.DeleteOptions{}, service.BadRequest("%v", err)
	}
	return *options, nil
}
