package object

import (
	"cmp"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	jsonserializer "k8s.io/apimachinery/pkg/runtime/serializer/json"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/validation/field"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/internal/apiserver/kind"
)

// The media types of request bodies.
const (
	MediaJSON     = "application/json"
	MediaYAML     = "application/yaml"
	MediaProtobuf = "application/vnd.kubernetes.protobuf"
)

// ErrMediaType is returned for a body that is not JSON, YAML or protobuf.
var ErrMediaType = errors.New("object: unknown media type")

// errKindRemoved is the API's response if a kind was removed during a request.
var errKindRemoved = apierrors.NewGenericServerResponse(
	http.StatusNotFound, "", schema.GroupResource{}, "", "404 page not found",
	0 /* retryAfterSeconds */, false /* isUnexpectedResponse */)

// Decoder turns request bodies into objects. It wraps apimachinery's
// serializers, checks that a body has the kind of its URL, and words its errors
// as a real server does. It is safe for concurrent use.
type Decoder struct {
	kinds *kind.Registry

	// lenient holds a serializer for each media type. They ignore unknown and
	// duplicate fields.
	lenient map[string]runtime.Serializer
	// strict is like lenient, but its serializers for JSON and YAML report such
	// fields in an error, which they return together with the decoded object.
	strict map[string]runtime.Serializer
}

// AcceptedMediaTypes lists the media types that an object of a kind can be sent
// in, or all of them if k is nil.
func AcceptedMediaTypes(k *kind.Kind) []string {
	types := []string{MediaJSON, MediaYAML}
	if k == nil || k.HasProtobuf() {
		types = append(types, MediaProtobuf)
	}
	return types
}

// NewDecoder returns a decoder for the kinds of a registry.
func NewDecoder(kinds *kind.Registry) *Decoder {
	newSerializer := func(o jsonserializer.SerializerOptions) runtime.Serializer {
		return jsonserializer.NewSerializerWithOptions(
			jsonserializer.DefaultMetaFactory, kinds, kinds, o)
	}
	proto := protobuf.NewSerializer(kinds, kinds)
	return &Decoder{
		kinds: kinds,
		lenient: map[string]runtime.Serializer{
			MediaJSON:     newSerializer(jsonserializer.SerializerOptions{}),
			MediaYAML:     newSerializer(jsonserializer.SerializerOptions{Yaml: true}),
			MediaProtobuf: proto,
		},
		strict: map[string]runtime.Serializer{
			MediaJSON:     newSerializer(jsonserializer.SerializerOptions{Strict: true}),
			MediaYAML:     newSerializer(jsonserializer.SerializerOptions{Yaml: true, Strict: true}),
			MediaProtobuf: proto,
		},
	}
}

// FieldValidation says what to do about unknown and duplicate fields in a body,
// like the API's query parameter fieldValidation. The zero value ignores them.
type FieldValidation struct {
	// Strict rejects a body that has such fields.
	Strict bool
	// Warn, if not nil, is called with a message for each such field, unless
	// Strict is set.
	Warn func(string)
}

// WarnAbout calls Warn for each field that unknownFields, the error of a strict
// serializer, reports. It does nothing for nil or any other error.
func (v FieldValidation) WarnAbout(unknownFields error) {
	strictErr, ok := runtime.AsStrictDecodingError(unknownFields)
	if !ok || v.Warn == nil {
		return
	}
	for _, err := range strictErr.Errors() {
		v.Warn(err.Error())
	}
}

// Decode reads a body as an object of kind gvk. The body of a built-in kind may
// omit its apiVersion and kind, but that of a custom resource may not. Decode
// returns ErrMediaType for an unknown media type. Its other errors are those of
// the API, and can be sent to the client as they are.
func (d *Decoder) Decode(
	body []byte, mediaType string, gvk schema.GroupVersionKind, v FieldValidation,
) (runtime.Object, error) {
	serializer := d.serializerFor(mediaType, v)
	if serializer == nil {
		return nil, ErrMediaType
	}

	if k := d.kinds.ByKind(gvk); k != nil && k.Custom {
		if err := checkCustomResourceGVK(body, mediaType, gvk); err != nil {
			return nil, err
		}
	}

	obj, actual, err := serializer.Decode(body, &gvk, nil)
	if isFatal(obj, err) {
		// The kind of the URL was registered when the request was routed. If it is
		// unknown now, its CRD has been removed or changed since.
		isRequestedKind := actual != nil && *actual == gvk
		if isRequestedKind && runtime.IsNotRegisteredError(err) {
			return nil, errKindRemoved
		}
		return nil, decodeError(err, actual, gvk, body)
	}
	unknownFields := err // nil, or about unknown or duplicate fields

	if actual != nil {
		if err := checkKind(*actual, gvk); err != nil {
			return nil, err
		}
	}
	if err := CheckMeta(obj); err != nil {
		return nil, decodeError(err, actual, gvk, body)
	}
	unknownFields = d.prune(obj, gvk, unknownFields)

	// Unknown fields are reported only now, so that a wrong kind or invalid
	// metadata takes precedence.
	if unknownFields != nil && v.Strict {
		return nil, decodeError(unknownFields, actual, gvk, body)
	}
	v.WarnAbout(unknownFields)

	if u, ok := obj.(*unstructured.Unstructured); ok && u.Object == nil {
		return nil, apierrors.NewBadRequest("the object provided is empty")
	}
	return obj, nil
}

// serializerFor returns the serializer for a media type, or nil.
func (d *Decoder) serializerFor(mediaType string, v FieldValidation) runtime.Serializer {
	// Warnings need a strict serializer too, because only that finds the fields.
	if v.Strict || v.Warn != nil {
		return d.strict[mediaType]
	}
	return d.lenient[mediaType]
}

// isFatal reports whether a serializer failed to produce an object. An error
// about unknown or duplicate fields comes with a usable one.
func isFatal(obj runtime.Object, err error) bool {
	return err != nil && (obj == nil || !runtime.IsStrictDecodingError(err))
}

// CheckMeta returns an error if the metadata of an unstructured object does not
// fit ObjectMeta, for example because a label is a number.
func CheckMeta(obj runtime.Object) error {
	u, ok := obj.(*unstructured.Unstructured)
	if !ok || u.Object["metadata"] == nil {
		return nil
	}

	raw, err := json.Marshal(u.Object["metadata"])
	if err != nil {
		return err
	}
	return json.Unmarshal(raw, &metav1.ObjectMeta{})
}

// DecodeStrict reads the JSON of an object, which must be of kind gvk.
// If err is nil, obj is usable, and unknownFields reports its unknown and
// duplicate fields, if any. The caller decides whether these are an error, and
// words it: unlike those of Decode, the errors are not the API's.
func (d *Decoder) DecodeStrict(
	body []byte, gvk schema.GroupVersionKind,
) (obj runtime.Object, unknownFields, err error) {
	obj, actual, err := d.strict[MediaJSON].Decode(body, &gvk, nil)
	if isFatal(obj, err) {
		return nil, nil, err
	}
	unknownFields = err

	if err := checkKind(*actual, gvk); err != nil {
		return nil, nil, err
	}
	if err := CheckMeta(obj); err != nil {
		return nil, nil, err
	}
	return obj, d.prune(obj, gvk, unknownFields), nil
}

// prune removes the unknown fields of a custom resource, which a serializer cannot
// find without a Go type. It returns an error that names them after those of
// found, the error of a strict serializer, or nil if there are none.
func (d *Decoder) prune(obj runtime.Object, gvk schema.GroupVersionKind, found error) error {
	k := d.kinds.ByKind(gvk)
	if k == nil {
		return found
	}

	var all []error
	for _, err := range []error{found, k.Prune(obj)} {
		if strictErr, ok := runtime.AsStrictDecodingError(err); ok {
			all = append(all, strictErr.Errors()...)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return runtime.NewStrictDecodingError(all)
}

// DecodeDeleteOptions reads the body of a delete request. It returns the
// serializer's errors unchanged.
func (d *Decoder) DecodeDeleteOptions(body []byte, mediaType string) (*metav1.DeleteOptions, error) {
	serializer := d.lenient[mediaType]
	if serializer == nil {
		return nil, ErrMediaType
	}

	gvk := metav1.SchemeGroupVersion.WithKind("DeleteOptions")
	obj, actual, err := serializer.Decode(body, &gvk, &metav1.DeleteOptions{})
	if err != nil {
		return nil, err
	}

	options, ok := obj.(*metav1.DeleteOptions)
	if !ok || actual.Kind != gvk.Kind {
		return nil, runtime.NewNotRegisteredErrForKind(kind.SchemeName, *actual)
	}
	return options, nil
}

// checkCustomResourceGVK rejects a custom resource that lacks its apiVersion or
// kind, which built-in objects may omit. It also rejects another kind of the
// same group. Decode finds the other mismatches later.
func checkCustomResourceGVK(body []byte, mediaType string, want schema.GroupVersionKind) error {
	asJSON := body
	if mediaType == MediaYAML {
		if converted, err := yaml.YAMLToJSON(body); err == nil {
			asJSON = converted
		}
	}

	var header struct {
		metav1.TypeMeta `json:",inline"`
		Metadata        struct{ Name string }
	}
	if json.Unmarshal(asJSON, &header) != nil {
		return nil // the decoder says what is wrong
	}

	switch got := header.GroupVersionKind(); {
	case header.Kind == "":
		return decodeError(runtime.NewMissingKindErr(string(body)), nil, want, body)
	case header.APIVersion == "":
		return decodeError(runtime.NewMissingVersionErr(string(body)), nil, want, body)
	case got.Group == want.Group && got.Kind != want.Kind:
		errs := field.ErrorList{field.Invalid(field.NewPath("kind"), got.Kind, "must be "+want.Kind)}
		return apierrors.NewInvalid(got.GroupKind(), header.Metadata.Name, errs)
	}
	return nil
}

// checkKind returns the API's error if a body has another group, kind or API
// version than its URL.
func checkKind(actual, want schema.GroupVersionKind) error {
	if actual.Kind != want.Kind || actual.Group != want.Group {
		group, _, _ := strings.Cut(want.Group, ".")
		return apierrors.NewBadRequest(fmt.Sprintf(
			"%s in version %q cannot be handled as a %s: converting (%s.%s) to (%s.%s): "+
				"unknown conversion",
			actual.Kind, actual.Version, want.Kind, actual.Version, actual.Kind,
			cmp.Or(group, "core"), want.Kind))
	}
	if actual.Version != want.Version {
		return apierrors.NewBadRequest(fmt.Sprintf(
			"the API version in the data (%s) does not match the expected API version (%s)",
			actual.GroupVersion(), want.GroupVersion()))
	}
	return nil
}

// excerptLength is how many bytes of a body an error message shows.
const excerptLength = 30

// bodyExcerpt returns the beginning of a body for an error message, in
// hexadecimal unless it looks like JSON.
func bodyExcerpt(body []byte) string {
	shown := body[:min(len(body), excerptLength)]
	more := ""
	if len(body) > excerptLength {
		more = " ..."
	}

	switch {
	case len(body) == 0:
		return "<empty>"
	case body[0] == '{':
		return strings.ToValidUTF8(string(shown), "?") + more
	}
	return hex.EncodeToString(shown) + more
}

// decodeError returns the API's error for a body that cannot be decoded. actual
// is the kind that the body claims to have, and may be nil.
func decodeError(
	err error, actual *schema.GroupVersionKind, want schema.GroupVersionKind, body []byte,
) error {
	if actual != nil && actual.Kind != "" {
		return apierrors.NewBadRequest(fmt.Sprintf(
			"%s in version %q cannot be handled as a %s: %v",
			actual.Kind, actual.Version, want.Kind, err))
	}
	return apierrors.NewBadRequest(fmt.Sprintf(
		"the object provided is unrecognized (must be of type %s): %v (%s)",
		want.Kind, err, bodyExcerpt(body)))
}
