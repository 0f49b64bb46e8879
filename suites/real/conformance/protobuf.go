package conformance

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"
)

// Scenarios and transcripts show objects in JSON, so that people can read them.
// If the headers of a step ask for protobuf, the functions in this file convert
// the body of its request to protobuf, and that of its response back. They know
// only the built-in kinds. The events of a READ step are not converted.

const protobufType = "application/vnd.kubernetes.protobuf"

// fromJSON converts the body of a request from JSON to protobuf, if contentType
// asks for that. Otherwise it returns the body unchanged.
func fromJSON(contentType string, body []byte) ([]byte, error) {
	if !strings.HasPrefix(contentType, protobufType) {
		return body, nil
	}

	object, _, err := scheme.Codecs.UniversalDeserializer().Decode(body, nil, nil)
	if err != nil {
		return nil, err
	}
	var b bytes.Buffer
	err = protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Encode(object, &b)
	return b.Bytes(), err
}

// toJSON converts the body of a response to JSON, if contentType says that it
// is protobuf. Otherwise it returns the body unchanged.
func toJSON(contentType string, body []byte) ([]byte, error) {
	if !strings.HasPrefix(contentType, protobufType) || len(body) == 0 {
		return body, nil
	}
	if strings.Contains(contentType, "stream=watch") {
		return eventsToJSON(body)
	}
	return objectToJSON(body)
}

// objectToJSON converts one object in Kubernetes' protobuf envelope.
func objectToJSON(data []byte) ([]byte, error) {
	object, err := runtime.Decode(protobuf.NewSerializer(scheme.Scheme, scheme.Scheme), data)
	if err != nil {
		return nil, err
	}
	return json.Marshal(object)
}

// eventsToJSON converts the whole body of a watch to a sequence of JSON
// documents. In protobuf, that body is a sequence of frames, each of which
// holds one event and is preceded by its length.
func eventsToJSON(body []byte) ([]byte, error) {
	var all []byte
	for len(body) > 0 {
		frame, rest, ok := cutFrame(body)
		if !ok {
			return nil, fmt.Errorf("the watch ends within a frame")
		}
		event, err := eventToJSON(frame)
		if err != nil {
			return nil, err
		}
		all = append(all, event...)
		body = rest
	}
	return all, nil
}

// cutFrame splits the body of a watch after its first frame, and drops the
// length that precedes the frame. ok is false if the frame is incomplete.
func cutFrame(body []byte) (frame, rest []byte, ok bool) {
	const lengthBytes = 4
	if len(body) < lengthBytes {
		return nil, nil, false
	}

	length := int(binary.BigEndian.Uint32(body))
	body = body[lengthBytes:]
	if length > len(body) {
		return nil, nil, false
	}
	return body[:length], body[length:], true
}

// eventToJSON converts the watch event in one frame. Unlike the object inside
// it, the event has no envelope.
func eventToJSON(frame []byte) ([]byte, error) {
	var event metav1.WatchEvent
	if err := event.Unmarshal(frame); err != nil {
		return nil, err
	}
	object, err := objectToJSON(event.Object.Raw)
	if err != nil {
		return nil, err
	}
	return json.Marshal(map[string]any{"type": event.Type, "object": json.RawMessage(object)})
}
