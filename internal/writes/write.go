package writes

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/internal/wire"
	"github.com/gocampus/hark/watch"
)

// Write is a request that has succeeded, and what its response says.
type Write struct {
	Request // its Key also has the name of a created object
	Effect  Effect

	// UID and Version are those of the object in the response, or zero. Version is an integer.
	UID     string
	Version uint64
	// Object is the response if the Effect is Stored. MetadataOnly says that it lacks all other fields.
	Object       *watch.Object
	MetadataOnly bool
	// Items are the objects for which the deletion of a collection has begun.
	Items []Item
	// Body is that of a PUT or PATCH, or nil.
	Body []byte
	// IsNoOp is set if a cache had this Version, or a newer one, before the request was sent.
	IsNoOp bool
}

// Item identifies an object.
type Item struct {
	Key watch.Key
	UID string
}

// Effect says what a response proves.
type Effect uint8

const (
	// Unclear: the response does not show the new state. Only the server knows it.
	Unclear Effect = iota
	// Stored: Write.Object is the new state.
	Stored
	// Removed: the object with Write.UID is gone.
	Removed
)

// returningTheObject are the subresources whose response is the whole object.
var returningTheObject = []string{"", "status", "approval", "ephemeralcontainers", "finalize", "resize"}

// newWrite reads a successful response, and leaves its body readable. It returns nil for a dry run.
func newWrite(r *Request, sent *http.Request, response *http.Response) *Write {
	w := &Write{Request: *r}
	if r.Deletes() {
		dryRun, ok := isDryRun(r, sent)
		if !ok {
			return w
		}
		if dryRun {
			return nil
		}
	}
	if r.Method == http.MethodPut || r.Method == http.MethodPatch {
		w.Body, _ = requestBody(sent)
	}
	encoding, err := wire.EncodingOf(response.Header.Get("Content-Type"))
	if err != nil {
		return w
	}
	body, ok := peekBody(response)
	switch {
	case !ok:
	case r.Method == http.MethodDelete && r.Key.Name == "":
		w.readItems(encoding, body)
	default:
		w.readObjectOrStatus(encoding, body, sent.Header.Get("Accept"))
	}
	if response.StatusCode == http.StatusAccepted && w.Effect == Removed { // the server has only begun
		w.Effect = Unclear
	}
	return w
}

// SentVersion returns the resourceVersion in the body of a PUT. It is 0 if there is none, or if it cannot be read.
func (w *Write) SentVersion() uint64 {
	encoding := wire.JSON
	raw := w.Body
	if envelope, isProtobuf := openEnvelope(raw); isProtobuf {
		encoding = wire.Protobuf
		raw = envelope.Raw
	}
	object, err := wire.NewObject(encoding, raw)
	if err != nil {
		return 0
	}
	return object.Version().Number()
}

// peekBody returns the body of a response, and puts it back. ok is false if it is too long, or has failed.
func peekBody(response *http.Response) (body []byte, ok bool) {
	var buffer bytes.Buffer
	buffer.Grow(int(min(max(response.ContentLength, 0), maxBody)) + bytes.MinRead)
	_, err := buffer.ReadFrom(io.LimitReader(response.Body, maxBody))
	rest := io.Reader(response.Body)
	if err != nil {
		rest = failingReader{err}
	}
	response.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(buffer.Bytes()), rest), response.Body}
	return buffer.Bytes(), err == nil && buffer.Len() < maxBody
}

type failingReader struct{ err error }

func (r failingReader) Read([]byte) (int, error) { return 0, r.err }

// openEnvelope returns the content of a body in protobuf.
func openEnvelope(body []byte) (envelope runtime.Unknown, ok bool) {
	message, hasMagic := bytes.CutPrefix(body, []byte("k8s\x00"))
	if !hasMagic {
		return envelope, false
	}
	err := envelope.Unmarshal(message)
	return envelope, err == nil
}

// unmarshal decodes the bytes of an object into a generated type.
func unmarshal(encoding wire.Encoding, raw []byte, into interface{ Unmarshal([]byte) error }) error {
	if encoding == wire.JSON {
		return json.Unmarshal(raw, into)
	}
	return into.Unmarshal(raw)
}

func (w *Write) readItems(encoding wire.Encoding, body []byte) {
	list := wire.NewListReader(bytes.NewReader(body), encoding, wire.Options{KeepManagedFields: true})
	for {
		object, err := list.Next()
		if err != nil {
			return
		}
		w.Items = append(w.Items, Item{Key: object.Key().Clone(), UID: strings.Clone(object.UID())})
	}
}

func (w *Write) readObjectOrStatus(encoding wire.Encoding, raw []byte, accept string) {
	if encoding == wire.Protobuf {
		envelope, ok := openEnvelope(raw)
		if !ok {
			return
		}
		raw = envelope.Raw
	}
	object, err := wire.NewObject(encoding, raw)
	if err != nil { // a Status has no name
		w.readStatus(encoding, raw)
		return
	}
	if w.Key.Name == "" {
		w.Key.Name = strings.Clone(object.Key().Name)
	}
	if object.Key() != w.Key {
		return
	}
	w.UID = strings.Clone(object.UID())
	w.Version = object.Version().Number()
	if !slices.Contains(returningTheObject, w.Subresource) {
		return
	}
	w.Effect = w.effectOf(object, raw)
	if w.Effect == Stored {
		w.Object = (*watch.Object)(object)
		w.MetadataOnly = strings.Contains(accept, "as=")
	}
}

// readStatus handles the usual response to a deletion that is complete.
func (w *Write) readStatus(encoding wire.Encoding, raw []byte) {
	var status metav1.Status
	if unmarshal(encoding, raw, &status) != nil || status.Details == nil {
		return
	}
	w.UID = string(status.Details.UID)
	isDeletion := w.Method == http.MethodDelete && w.Subresource == ""
	if isDeletion && w.UID != "" {
		w.Effect = Removed
	}
}

// effectOf tells an object that stays from the last state of one that is gone. The server removes a terminating
// object when it has neither finalizers nor a grace period, also in an update.
func (w *Write) effectOf(object *wire.Object, raw []byte) Effect {
	if !object.Deleting() {
		if w.Method == http.MethodDelete {
			return Removed
		}
		return Stored
	}
	var metadata metav1.PartialObjectMetadata
	if unmarshal(object.Encoding(), raw, &metadata) != nil {
		return Unclear
	}
	grace := metadata.DeletionGracePeriodSeconds
	switch {
	case w.Resource.Group == "" && w.Resource.Resource == "namespaces": // they also have finalizers in their spec
		return Unclear
	case len(metadata.Finalizers) > 0, grace != nil && *grace > 0:
		return Stored
	}
	return Removed
}

// noteEarlierState compares the write with the state that a cache had before it.
func (w *Write) noteEarlierState(before *watch.Object) {
	if before == nil || w.Version == 0 {
		return
	}
	if (*wire.Object)(before).Version().Number() >= w.Version {
		w.IsNoOp = true
	}
}
