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

// readAs reads the body as an object of a built-in kind, whose Go type is T.
func readAs[T runtime.Object](
	h *Handler, w http.ResponseWriter, r *http.Request, gvk schema.GroupVersionKind,
) (typed T, err error) {
	obj, err := h.readObjectOfKind(w, r, gvk, supportedMediaTypes(nil))
	if err != nil {
		return typed, err
	}
	return castObject[T](obj, gvk.Kind)
}

func castObject[T runtime.Object](obj runtime.Object, kind string) (T, error) {
	typed, ok := obj.(T)
	if !ok {
		return typed, service.BadRequest("expected input object type to be %s, but %T", kind, obj)
	}
	return typed, nil
}

// requestMediaType returns the media type of a request's body; none means JSON.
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

func unsupportedMediaError(types []string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Status: metav1.StatusFailure,
		Code:   http.StatusUnsupportedMediaType,
		Reason: metav1.StatusReasonUnsupportedMediaType,
		Message: "the body of the request was in an unknown format - " +
			"accepted media types include: " + strings.Join(types, ", "),
	}}
}
