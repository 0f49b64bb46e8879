package writes

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/encoding/wire"
)

// This file reads the bodies of requests and responses, in JSON or protobuf.
// They belong to the client that makes the write, which must not notice that.

// maxBody limits the bytes of a request or response that are inspected.
const maxBody = wire.DefaultMaxObject

// peekBody returns the body of a response, and puts it back. ok is false if it
// is too long, or has failed.
func peekBody(response *http.Response) (body []byte, ok bool) {
	// ContentLength is -1 if it is unknown. ReadFrom needs MinRead spare bytes, or
	// it grows the buffer again.
	expected := min(max(response.ContentLength, 0), maxBody)
	var buffer bytes.Buffer
	buffer.Grow(int(expected) + bytes.MinRead)
	_, err := buffer.ReadFrom(io.LimitReader(response.Body, maxBody))

	// The caller must get exactly what it would have got: the same bytes, and then
	// the rest of the body or the same error.
	rest := io.Reader(response.Body)
	if err != nil {
		rest = failingReader{err: err}
	}
	response.Body = readCloser{
		Reader: io.MultiReader(bytes.NewReader(buffer.Bytes()), rest),
		Closer: response.Body,
	}
	return buffer.Bytes(), err == nil && buffer.Len() < maxBody
}

type readCloser struct {
	io.Reader
	io.Closer
}

// failingReader returns its error from every Read.
type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// requestBody returns a copy of the body of a request that has been sent. ok is
// false if that is not possible.
func requestBody(sent *http.Request) (body []byte, ok bool) {
	// The transport has consumed Body, so without GetBody the content is known only
	// if there was none.
	if sent.GetBody == nil {
		return nil, sent.Body == nil || sent.Body == http.NoBody
	}

	reader, err := sent.GetBody()
	if err != nil {
		return nil, false
	}
	defer reader.Close()

	body, err = io.ReadAll(io.LimitReader(reader, maxBody))
	return body, err == nil && len(body) < maxBody
}

// deleteOptions reads the options in the body of a deletion or eviction. ok is
// false if they cannot be read.
func deleteOptions(r *Request, sent *http.Request) (options metav1.DeleteOptions, ok bool) {
	body, ok := requestBody(sent)
	if !ok || len(body) == 0 {
		return options, ok
	}

	// Either form is decoded into options. All versions of Eviction have the same
	// fields.
	eviction := policyv1.Eviction{DeleteOptions: &options}
	var into apiType = eviction.DeleteOptions
	if r.Subresource == "eviction" {
		into = &eviction
	}

	encoding, raw := objectIn(body)
	err := unmarshal(encoding, raw, into)
	return options, err == nil
}

// sentObject returns the object in the body of a request. It is empty if the
// body cannot be read.
func sentObject(sent *http.Request) (wire.Encoding, []byte) {
	body, _ := requestBody(sent)
	return objectIn(body)
}

// sentVersion returns the resourceVersion in the body of a PUT. It is 0 if
// there is none, or if it cannot be read.
func sentVersion(sent *http.Request) uint64 {
	object, err := wire.NewObject(sentObject(sent))
	if err != nil {
		return 0
	}
	return object.Version().Number()
}

// objectIn returns the object in a body, without the envelope of protobuf.
func objectIn(body []byte) (wire.Encoding, []byte) {
	if envelope, isProtobuf := openEnvelope(body); isProtobuf {
		return wire.Protobuf, envelope.Raw
	}
	return wire.JSON, body
}

// protobufMagic begins each body in protobuf. A runtime.Unknown follows, which
// is the envelope of the object.
const protobufMagic = "k8s\x00"

// openEnvelope returns the content of a body in protobuf.
func openEnvelope(body []byte) (envelope runtime.Unknown, ok bool) {
	message, hasMagic := bytes.CutPrefix(body, []byte(protobufMagic))
	if !hasMagic {
		return envelope, false
	}
	err := envelope.Unmarshal(message)
	return envelope, err == nil
}

// apiType is a generated API type, which can decode itself from protobuf.
type apiType interface{ Unmarshal([]byte) error }

// unmarshal decodes the bytes of an object into a generated type.
func unmarshal(encoding wire.Encoding, raw []byte, into apiType) error {
	if encoding == wire.JSON {
		return json.Unmarshal(raw, into)
	}
	return into.Unmarshal(raw)
}
