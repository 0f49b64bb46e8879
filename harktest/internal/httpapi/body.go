package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
)

// maxBody is the API's size limit of a request's body, in bytes.
const maxBody = 3 << 20

// readBody reads the body of a request. It fails if that is longer than
// maxBody.
func readBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err != nil {
		return nil, service.BadRequest("reading the body: %v", err)
	}
	if len(body) > maxBody {
		return nil, apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("limit is %d", maxBody))
	}
	return body, nil
}

// bufferBody reads the whole body of a request that a fault delays. Only then does
// net/http notice that an HTTP/1.1 client has disconnected. bufferBody keeps as
// many bytes as readBody needs. It fails if the connection breaks.
func bufferBody(r *http.Request) error {
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}

	kept, err := io.ReadAll(io.LimitReader(r.Body, maxBody+1))
	if err == nil {
		_, err = io.Copy(io.Discard, r.Body)
	}

	// The server closes the original body itself.
	r.Body = io.NopCloser(bytes.NewReader(kept))
	return err
}

// readObject reads the body as an object of a kind.
func (h *Handler) readObject(
	w http.ResponseWriter, r *http.Request, k *kind.Kind,
) (runtime.Object, error) {
	return h.readObjectOfKind(w, r, k.GVK, object.AcceptedMediaTypes(k))
}

// readObjectOfKind reads the body, which must have one of the given media
// types.
func (h *Handler) readObjectOfKind(
	w http.ResponseWriter, r *http.Request, gvk schema.GroupVersionKind, types []string,
) (runtime.Object, error) {
	mediaType, err := requestMediaType(r, types)
	if err != nil {
		return nil, adviseJSON(err, gvk)
	}
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}

	obj, err := h.service.Decoder().Decode(body, mediaType, gvk, parseFieldValidation(w, r))
	if errors.Is(err, object.ErrMediaType) {
		return nil, unsupportedMediaError(types)
	}
	return obj, err
}

// adviseJSON adds advice to the error for a CRD in an unsupported media type.
// The clientset for CRDs sends protobuf, which a real server accepts.
func adviseJSON(err error, gvk schema.GroupVersionKind) error {
	refusal, ok := errors.AsType[*apierrors.StatusError](err)
	if ok && gvk.Group == "apiextensions.k8s.io" {
		refusal.ErrStatus.Message += `; harktest cannot read CRDs in protobuf, ` +
			`so set ContentType in the client's rest.Config to "application/json"`
	}
	return err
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

// newWarningFunc returns a function that adds a warning to the response, once.
func newWarningFunc(w http.ResponseWriter) func(string) {
	return func(warning string) {
		value := fmt.Sprintf("299 - %q", warning)
		if !slices.Contains(w.Header().Values("Warning"), value) {
			w.Header().Add("Warning", value)
		}
	}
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

func invalidOptionsError(kind string, errs field.ErrorList) error {
	if len(errs) == 0 {
		return nil
	}
	return apierrors.NewInvalid(schema.GroupKind{Group: metav1.GroupName, Kind: kind}, "", errs)
}
