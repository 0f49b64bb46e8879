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

	"github.com/gocampus/hark/harktest/internal/kind"
	"github.com/gocampus/hark/harktest/internal/object"
)

var statusKind = schema.GroupVersionKind{Version: "v1", Kind: "Status"}

var partialKind = metav1.SchemeGroupVersion.WithKind("PartialObjectMetadata")

// protobufTail ends an Unknown message: an empty content encoding and type.
const protobufTail = "\x1a\x00\x22\x00"

// encodeStoredObject encodes one object as kind k sees it, with its apiVersion
// and kind.
func encodeStoredObject(k *kind.Kind, v *object.Version, protobuf bool) ([]byte, error) {
	if protobuf {
		raw, err := v.Protobuf(k)
		return wrapInEnvelope(k.GVK, raw), err
	}

	raw, err := v.JSON(k)
	if err != nil || k.IsUnstructured() {
		return raw, err
	}
	return object.AppendTypedJSON(nil, k.GVK, raw), nil
}

// wrapInEnvelope returns a protobuf document with a message.
func wrapInEnvelope(gvk schema.GroupVersionKind, raw []byte) []byte {
	return append(append(object.AppendEnvelopeHeader(nil, gvk, len(raw)), raw...), protobufTail...)
}

// encodeObject is encodeStoredObject for an object that has no version, such as a
// Status or a Scale.
func encodeObject(gvk schema.GroupVersionKind, obj runtime.Object, protobuf bool) ([]byte, error) {
	if message, ok := obj.(interface{ Marshal() ([]byte, error) }); ok && protobuf {
		raw, err := message.Marshal()
		return wrapInEnvelope(gvk, raw), err
	}

	obj.GetObjectKind().SetGroupVersionKind(gvk)
	return json.Marshal(obj)
}

// writeStoredObject writes one object.
func (h *Handler) writeStoredObject(
	w http.ResponseWriter, r *http.Request, code int, k *kind.Kind, v *object.Version,
) error {
	m, err := negotiateOne(r, k)
	if err != nil {
		return err
	}

	const columns = true
	body, err := encodeNegotiated(r, m, k, v, columns)
	if err != nil {
		return apierrors.NewInternalError(err)
	}
	writeBody(w, code, m, body)
	return nil
}

// encodeNegotiated encodes one object in the negotiated form. If columns is
// set, a table includes its column definitions.
func encodeNegotiated(
	r *http.Request, m responseFormat, k *kind.Kind, v *object.Version, columns bool,
) ([]byte, error) {
	switch m.form {
	case asTable:
		return encodeTable(r, k, &tableInput{versions: []*object.Version{v}, columns: columns})
	case asPartial:
		return encodeObject(partialKind, object.PartialMetadata(v.Meta()), m.isProtobuf())
	}
	return encodeStoredObject(k, v, m.isProtobuf())
}

// writeObject writes an object that is not stored.
func (h *Handler) writeObject(
	w http.ResponseWriter,
	r *http.Request,
	code int,
	gvk schema.GroupVersionKind,
	obj runtime.Object,
) error {
	// Fall back on JSON, because even the error about an Accept header has to be
	// sent in some form.
	const objects = false
	m, err := negotiate(r, nil, objects)
	if err != nil {
		m = responseFormat{encoding: object.MediaJSON}
	}

	body, err := encodeObject(gvk, obj, m.isProtobuf())
	if err != nil {
		return err
	}
	writeBody(w, code, m, body)
	return nil
}

// writePlainJSON writes a JSON document that is not an API object.
func (h *Handler) writePlainJSON(w http.ResponseWriter, r *http.Request, value any) error {
	body, err := json.Marshal(value)
	if err != nil {
		return err
	}
	writeBody(
		w, http.StatusOK, responseFormat{encoding: "application/json", pretty: wantsPretty(r)},
		body)
	return nil
}

// writeBody sends a body. It converts JSON to the form that m asks for.
func writeBody(w http.ResponseWriter, code int, m responseFormat, body []byte) {
	switch {
	case m.encoding == object.MediaYAML:
		if converted, err := yaml.JSONToYAML(body); err == nil {
			body = converted
		}
	case m.encoding == object.MediaJSON && m.pretty:
		var indented bytes.Buffer
		if json.Indent(&indented, body, "", "  ") == nil {
			body = indented.Bytes()
		}
	}
	if m.encoding == object.MediaJSON {
		body = append(slices.Clip(body), '\n')
	}

	w.Header().Set("Content-Type", m.encoding)
	w.Header().Set("Cache-Control", "no-cache, private")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	w.WriteHeader(code)

	// An error only means that the client has disconnected.
	_, _ = w.Write(body)
}

// writeError answers an error as a Status.
func (h *Handler) writeError(w http.ResponseWriter, r *http.Request, err error) {
	status := statusOf(err)
	if seconds := retryAfter(status); seconds > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(seconds)))
	}
	_ = h.writeObject(w, r, int(status.Code), statusKind, status) // a Status always encodes
}

// statusOf converts an error to a Status. Unknown errors get the code 500.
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

func retryAfter(status *metav1.Status) int32 {
	if status.Details == nil {
		return 0
	}
	return status.Details.RetryAfterSeconds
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
