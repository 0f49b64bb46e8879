package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/internal/apiserver/kind"
	"github.com/gocampus/hark/internal/apiserver/object"
)

// This file writes the responses that consist of one object or one error. An
// object is first encoded in protobuf or compact JSON. If the client wants YAML
// or indentation, writeBody converts the JSON.
//
// A "stored object" is an object.Version: one version of an object from the
// server's store, which caches its encodings. Other objects, such as a Status
// or a Scale, are built for one response.

var (
	statusKind  = schema.GroupVersionKind{Version: "v1", Kind: "Status"}
	partialKind = metav1.SchemeGroupVersion.WithKind("PartialObjectMetadata")
)

// protobufTail ends the envelope around an object in protobuf. It consists of
// the empty fields contentEncoding (3) and contentType (4) of runtime.Unknown.
const protobufTail = "\x1a\x00\x22\x00"

// encodeStoredObject encodes a stored object in the API version of k, with its
// apiVersion and kind. The result is JSON unless encoding is protobuf. It may
// be the cached encoding itself, so the caller must not modify it.
func encodeStoredObject(k *kind.Kind, v *object.Version, encoding string) ([]byte, error) {
	if encoding == object.MediaProtobuf {
		raw, err := v.Protobuf(k)
		return wrapInEnvelope(k.GVK, raw), err
	}

	raw, err := v.JSON(k)
	if err != nil {
		return nil, err
	}

	// Only the JSON of an unstructured object already names its kind.
	if k.IsUnstructured() {
		return raw, nil
	}
	return object.AppendTypedJSON(nil, k.GVK, raw), nil
}

// wrapInEnvelope wraps a protobuf message in the runtime.Unknown that tells the
// client its kind.
func wrapInEnvelope(gvk schema.GroupVersionKind, raw []byte) []byte {
	envelope := object.AppendEnvelopeHeader(nil, gvk, len(raw))
	envelope = append(envelope, raw...)
	return append(envelope, protobufTail...)
}

// encodeObject is like encodeStoredObject for an object that is not stored,
// such as a Status or a Scale. For JSON, it sets the apiVersion and kind of
// obj.
func encodeObject(gvk schema.GroupVersionKind, obj runtime.Object, encoding string) ([]byte, error) {
	message, hasProtobuf := obj.(interface{ Marshal() ([]byte, error) })
	if hasProtobuf && encoding == object.MediaProtobuf {
		raw, err := message.Marshal()
		return wrapInEnvelope(gvk, raw), err
	}

	obj.GetObjectKind().SetGroupVersionKind(gvk)
	return json.Marshal(obj)
}

// writeStoredObject writes an object in the format that the client accepts.
func (h *Handler) writeStoredObject(
	w http.ResponseWriter, r *http.Request, code int, k *kind.Kind, v *object.Version,
) error {
	format, err := negotiateOne(r, k)
	if err != nil {
		return err
	}

	body, err := encodeNegotiated(r, format, k, v)
	if err != nil {
		return err
	}
	writeBody(w, code, format, body)
	return nil
}

// encodeNegotiated encodes a stored object as a table, as metadata, or whole.
func encodeNegotiated(
	r *http.Request, format responseFormat, k *kind.Kind, v *object.Version,
) ([]byte, error) {
	switch format.representation {
	case asTable:
		return encodeTable(r, k, format, metav1.ListMeta{}, v)
	case asMetadata:
		return encodeObject(partialKind, object.PartialMetadata(v.Meta()), format.encoding)
	}
	return encodeStoredObject(k, v, format.encoding)
}

// writeObject writes an object that is not stored, in the encoding that the
// client accepts, or in JSON if it accepts none.
func (h *Handler) writeObject(
	w http.ResponseWriter,
	r *http.Request,
	code int,
	gvk schema.GroupVersionKind,
	obj runtime.Object,
) error {
	// Fall back on JSON, because even the error about an Accept header has to be
	// sent in some form.
	format, err := negotiate(r, nil /* no kind */)
	if err != nil {
		format = responseFormat{encoding: object.MediaJSON}
	}

	body, err := encodeObject(gvk, obj, format.encoding)
	if err != nil {
		return err
	}
	writeBody(w, code, format, body)
	return nil
}

// writePlainJSON writes a JSON document that is not an API object.
func (h *Handler) writePlainJSON(w http.ResponseWriter, r *http.Request, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}

	format := responseFormat{encoding: object.MediaJSON, pretty: wantsPretty(r)}
	writeBody(w, http.StatusOK, format, body)
	return nil
}

// writeBody sends a complete response. body is protobuf or compact JSON.
func writeBody(w http.ResponseWriter, code int, format responseFormat, body []byte) {
	body = convertBody(body, format)

	w.Header().Set("Content-Type", format.encoding)
	w.Header().Set("Cache-Control", "no-cache, private")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(code)

	// An error only means that the client has disconnected.
	_, _ = w.Write(body)
}

// convertBody converts compact JSON to YAML or indents it, if the format asks
// for that, and ends JSON with a newline. It returns protobuf unchanged. The
// server has encoded body itself, so a conversion is not expected to fail. If it
// does, the result is the compact JSON.
func convertBody(body []byte, format responseFormat) []byte {
	switch format.encoding {
	case object.MediaYAML:
		if converted, err := yaml.JSONToYAML(body); err == nil {
			return converted
		}
	case object.MediaJSON:
		if format.pretty {
			var indented bytes.Buffer
			if err := json.Indent(&indented, body, "", "  "); err == nil {
				body = indented.Bytes()
			}
		}

		// body may be an object's cached encoding, so append must copy it.
		return append(slices.Clip(body), '\n')
	}
	return body
}

// writeError sends an error as a Status.
func (h *Handler) writeError(w http.ResponseWriter, r *http.Request, err error) {
	status := statusOf(err)
	if d := status.Details; d != nil && d.RetryAfterSeconds > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(d.RetryAfterSeconds)))
	}
	_ = h.writeObject(w, r, int(status.Code), statusKind, status) // a Status always encodes
}

// statusOf converts an error to a Status. An error of the API carries its own.
// An object that has no protobuf encoding gets the code 406, and any other
// error gets 500.
func statusOf(err error) *metav1.Status {
	// APIStatus is not an error type, so errors.AsType cannot be used.
	var known apierrors.APIStatus
	if errors.As(err, &known) {
		status := known.Status()
		return &status
	}

	if errors.Is(err, object.ErrNoProtobuf) {
		types := []string{object.MediaJSON, object.MediaYAML}
		status := notAcceptableError(types).(*apierrors.StatusError).ErrStatus
		return &status
	}
	return &metav1.Status{
		Status:  metav1.StatusFailure,
		Code:    http.StatusInternalServerError,
		Message: err.Error(),
	}
}

// newWarningFunc returns a function that adds a Warning header to the response,
// unless the response already has the same warning.
func newWarningFunc(w http.ResponseWriter) func(string) {
	return func(warning string) {
		// 299 is a "miscellaneous persistent warning", and "-" stands for an
		// unknown agent (RFC 7234, section 5.5).
		value := fmt.Sprintf("299 - %q", warning)
		if !slices.Contains(w.Header().Values("Warning"), value) {
			w.Header().Add("Warning", value)
		}
	}
}
