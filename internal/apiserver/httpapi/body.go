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

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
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

// bufferBody reads the body of a request to its end, and replaces r.Body with a
// copy in memory. Of a body that is too long, it keeps only enough for readBody
// to reject it. It fails if the connection breaks.
//
// Call it before making a request wait. net/http notices that an HTTP/1.1
// client has disconnected only once the body has been read, so the wait would
// otherwise outlast the client.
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

// readObject reads the body as an object of the kind k, in any media type that
// k accepts.
func (h *Handler) readObject(
	w http.ResponseWriter, r *http.Request, k *kind.Kind,
) (runtime.Object, error) {
	return h.decodeBody(w, r, k.GVK, object.AcceptedMediaTypes(k))
}

// decodeBody reads the body and decodes it as an object of the kind gvk. The
// body must have one of the given media types.
func (h *Handler) decodeBody(
	w http.ResponseWriter, r *http.Request, gvk schema.GroupVersionKind, mediaTypes []string,
) (runtime.Object, error) {
	mediaType, err := requestMediaType(r, mediaTypes)
	if err != nil {
		return nil, adviseJSON(err, gvk)
	}
	body, err := readBody(r)
	if err != nil {
		return nil, err
	}

	obj, err := h.service.Decoder().Decode(body, mediaType, gvk, parseFieldValidation(w, r))
	if errors.Is(err, object.ErrMediaType) {
		return nil, unsupportedMediaError(mediaTypes)
	}
	return obj, err
}

// adviseJSON takes the error for an unsupported media type, and adds advice to
// its message if the object is a CRD. The clientset for CRDs sends protobuf,
// which a real server accepts but this one does not, so the user needs to be
// told how to switch to JSON.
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
	obj, err := h.decodeBody(w, r, gvk, object.AcceptedMediaTypes(nil /* any kind */))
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
// one of mediaTypes. A body without a Content-Type is taken to be JSON.
func requestMediaType(r *http.Request, mediaTypes []string) (string, error) {
	header := r.Header.Get("Content-Type")
	if header == "" {
		return object.MediaJSON, nil
	}

	mediaType, _, err := mime.ParseMediaType(header)
	if err != nil || !slices.Contains(mediaTypes, mediaType) {
		return "", unsupportedMediaError(mediaTypes)
	}
	return mediaType, nil
}

// unsupportedMediaError returns the error 415, which lists the accepted types.
func unsupportedMediaError(mediaTypes []string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure,
		Code:   http.StatusUnsupportedMediaType,
		Reason: metav1.StatusReasonUnsupportedMediaType,
		Message: "the body of the request was in an unknown format - " +
			"accepted media types include: " + strings.Join(mediaTypes, ", "),
	}}
}
