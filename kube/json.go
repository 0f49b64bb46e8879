package kube

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"

	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark/internal/encoding/flat"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// JSON returns an object of this kind as JSON on one line. apiVersion and kind
// come first. JSON fails if the object cannot be decoded. The error names the
// object.
func (k Kind) JSON(object *watch.Object) ([]byte, error) {
	obj := (*wire.Object)(object)

	var document []byte
	var err error
	switch obj.Encoding() {
	case wire.JSON:
		document, err = withTypeMetaFirst(obj.AppendBytes(nil), k.GVK)
	case wire.Flat:
		document, err = json.Marshal(flat.Value(obj))
		if err == nil {
			document, err = withTypeMetaFirst(document, k.GVK)
		}
	default:
		document, err = protobufToJSON(obj, k.GVK)
	}

	if err != nil {
		return nil, fmt.Errorf("%s %s at version %s as JSON: %w",
			k.Singular, object.Key(), obj.ResourceVersion(), err)
	}
	return document, nil
}

// protobufToJSON converts protobuf to JSON by the generated type.
func protobufToJSON(obj *wire.Object, gvk schema.GroupVersionKind) ([]byte, error) {
	object, err := decodeBuiltIn(obj, gvk)
	if err != nil {
		return nil, err
	}

	// Leave out apiVersion and kind here, because typeMetaPrefix writes them.
	object.GetObjectKind().SetGroupVersionKind(schema.GroupVersionKind{})
	fields, err := json.Marshal(object)
	if err != nil {
		return nil, err
	}

	// The prefix takes the place of the opening brace.
	document := typeMetaPrefix(gvk.GroupVersion().String(), gvk.Kind, len(fields))
	if len(fields) > len("{}") {
		document = append(document, ',')
	}
	return append(document, fields[1:]...), nil
}

// typeMetaPrefix returns the beginning of a document:
// {"apiVersion":"v1","kind":"Pod". It reserves room for that many further
// bytes.
func typeMetaPrefix(apiVersion, kind string, room int) []byte {
	document := make([]byte, 0, room+len(apiVersion)+len(kind)+32)
	document = append(document, `{"apiVersion":`...)
	document = appendString(document, apiVersion)
	document = append(document, `,"kind":`...)
	return appendString(document, kind)
}

// appendString appends text as a JSON string.
func appendString(document []byte, text string) []byte {
	quoted, err := json.Marshal(text)
	if err != nil {
		panic("kube: a string does not marshal: " + err.Error()) // cannot happen
	}
	return append(document, quoted...)
}

// withTypeMetaFirst copies a document with apiVersion and kind first. Their
// values are those of the document, or of gvk if it has none.
func withTypeMetaFirst(raw []byte, gvk schema.GroupVersionKind) ([]byte, error) {
	apiVersion, kind := gvk.GroupVersion().String(), gvk.Kind
	var rest bytes.Buffer
	err := eachField(raw, func(name string, value json.RawMessage) error {
		switch name {
		case "apiVersion":
			return json.Unmarshal(value, &apiVersion)
		case "kind":
			return json.Unmarshal(value, &kind)
		}
		rest.WriteByte(',')
		rest.Write(appendString(nil, name))
		rest.WriteByte(':')
		return json.Compact(&rest, value)
	})
	if err != nil {
		return nil, err
	}

	// An object with only metadata does not name its real kind.
	if kind == metadataKind {
		apiVersion, kind = gvk.ToAPIVersionAndKind()
	}

	document := append(typeMetaPrefix(apiVersion, kind, rest.Len()), rest.Bytes()...)
	return append(document, '}'), nil
}

// eachField calls f for the fields of a JSON object in their order.
func eachField(raw []byte, f func(name string, value json.RawMessage) error) error {
	decoder := json.NewDecoder(bytes.NewReader(raw))
	start, err := decoder.Token()
	switch {
	case err != nil:
		return err
	case start != json.Delim('{'):
		return errors.New("not a JSON object")
	}

	for decoder.More() {
		name, err := decoder.Token()
		if err != nil {
			return err
		}
		var value json.RawMessage
		if err := decoder.Decode(&value); err != nil {
			return err
		}
		if err := f(name.(string), value); err != nil {
			return err
		}
	}

	// Read the closing brace, so that a truncated document is an error.
	_, err = decoder.Token()
	return err
}
