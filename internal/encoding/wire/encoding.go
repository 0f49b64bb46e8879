package wire

import (
	"fmt"
	"mime"
)

// Encoding is the format of an object's bytes. The zero Encoding is not valid.
type Encoding uint8

const (
	// JSON is one JSON document.
	JSON Encoding = iota + 1
	// Protobuf is one protobuf message, without the envelope that begins with
	// "k8s\x00".
	Protobuf
	// Flat is a Go value as package flat writes it. No server sends it. It is
	// wrapped in a protobuf message that has the metadata in the same field as
	// Protobuf has, so the same code scans both.
	Flat
)

// The media types of the API. A watch in protobuf adds ";stream=watch".
const (
	ContentTypeJSON     = "application/json"
	ContentTypeProtobuf = "application/vnd.kubernetes.protobuf"
)

// String returns "json", "protobuf" or "flat".
func (e Encoding) String() string {
	switch e {
	case JSON:
		return "json"
	case Protobuf:
		return "protobuf"
	case Flat:
		return "flat"
	}
	return fmt.Sprintf("encoding(%d)", uint8(e))
}

// EncodingOf returns the encoding that a Content-Type header names, and ignores
// the header's parameters. It fails if the header is malformed, or names
// neither JSON nor protobuf.
func EncodingOf(contentType string) (Encoding, error) {
	mediaType, _, err := mime.ParseMediaType(contentType)
	if err != nil {
		return 0, fmt.Errorf("wire: content type %q: %w", contentType, err)
	}

	switch mediaType {
	case ContentTypeJSON:
		return JSON, nil
	case ContentTypeProtobuf:
		return Protobuf, nil
	}
	return 0, fmt.Errorf("wire: content type %q is neither %s nor %s",
		contentType, ContentTypeJSON, ContentTypeProtobuf)
}
