package httpapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
	"github.com/gocampus/hark/harktest/internal/service"
)

// This file reads the bodies of requests, and decodes the objects in them. The
// functions that take a ResponseWriter use it only to add warnings, such as
// those about unknown fields.

// maxBodySize is the API's size limit of a request's body, in bytes.
const maxBodySize = 3 << 20

// readBody reads the body of a request. It fails if that is longer than
// maxBodySize.
func readBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r.Body, maxBodySize+1))
	if err != nil {
		return nil, service.BadRequest("reading the body: %v", err)
	}
	if len(body) > maxBodySize {
		return nil, apierrors.NewRequestEntityTooLargeError(fmt.Sprintf("limit is %d", maxBodySize))
	}
	return body, nil
}

// bufferBody reads the whole body of a request, and replaces r.Body with a copy
// of as many bytes as readBody needs. It fails if the connection breaks.
//
// It is called before a request waits, because net/http notices that an
// HTTP/1.1 client disconnected only once the body was read.
func bufferBody(r *http.Request) error {
	if r.Body == nil || r.Body == http.NoBody {
		return nil
	}

	// One byte beyond the limit lets readBody see that the body is too long.
	kept, err := io.ReadAll(io.LimitReader(r.Body, maxBodySize+1))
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

// readObjectOfKind reads the body as an object of the kind gvk. The body must
// have one of the given media types.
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

// readAs reads the body as an object of a built-in kind, whose Go type is T.
func readAs[T runtime.Object](
	h *Handler, w http.ResponseWriter, r *http.Request, gvk schema.GroupVersionKind,
) (typed T, err error) {
	obj, err := h.readObjectOfKind(w, r, gvk, supportedMediaTypes(nil /* any kind */))
	if err != nil {
		return typed, err
	}

	typed, ok := obj.(T)
	if !ok {
		const message = "expected input object type to be %s, but %T"
		return typed, service.BadRequest(message, gvk.Kind, obj)
	}
	return typed, nil
}

// requestMediaType returns the media type of a request's body, which must be
// one of types. A body without a Content-Type is taken to be JSON.
func requestMediaType(r *http.Request, types []string) (string, error) {
	header := r.Header.Get("Content-Type")
	if header == "" {
		return object.MediaJSON, nil
	}

	mediaType, _, err := mime.ParseMediaType(header)
	if err != nil || !slices.Contains(types, mediaType) {
		return "", unsupportedMediaError(types)
	}
	return mediaType, nil
}

// unsupportedMediaError returns the error 415, which lists the accepted types.
func unsupportedMediaError(types []string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure,
		Code:   http.StatusUnsupportedMediaType,
		Reason: metav1.StatusReasonUnsupportedMediaType,
		Message: "the body of the request was in an unknown format - " +
			"accepted media types include: " + strings.Join(types, ", "),
	}}
}
