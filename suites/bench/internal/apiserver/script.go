package apiserver

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/watch"
)

// Script is the whole history of a server: its first objects, and the steps in
// which they change. Only objects that input.Change supports can have steps.
type Script struct {
	Set   input.Set
	Steps []Step

	// Fleet, if it has clusters, takes the place of Set and Steps. See ConfigOf.
	Fleet input.Fleet

	// isInFleet is set for one kind of a fleet's cluster. Two habits of kube-apiserver matter
	// only there. It sends each watch a bookmark once a minute. And it writes the events of a
	// list one by one, which keeps the client's buffer for HTTP/2 frames small.
	isInFleet bool
	// HasOrdinaryList makes the server offer its first objects without streaming too.
	HasOrdinaryList bool
	// IsUncompressed makes it send streaming lists without gzip.
	IsUncompressed bool
	// IsMetadataOnly makes it send what a metadata client asks for. The kind must be built in.
	IsMetadataOnly bool
}

// Step changes the status of Count different objects, which input.Scatter chooses.
type Step struct {
	Count int
	// Deletes makes the step delete its objects.
	Deletes bool
	// IsMissed says that clients learn of the step from a list. Otherwise they
	// get it from a watch.
	IsMissed bool
}

// Cursor says how far one client has come in the script. The client sends it
// with each request. So the server has no state, and any number of programs can
// go through the same history, together or one after the other.
type Cursor struct {
	Steps int     // how many steps have happened
	Rate  float64 // how many events a watch delivers in a second
}

const cursorHeader = "Bench-Cursor"

// AddTo puts the cursor into the header of a request.
func (c Cursor) AddTo(header http.Header) {
	header.Set(cursorHeader, string(must.Get(json.Marshal(c))))
}

// stage has the responses for one value of Cursor.Steps. They are encoded in
// advance, so that the server takes little CPU from the measured programs.
type stage struct {
	// version is the server's resourceVersion after the step.
	version int
	// list is the streaming list. Only the start and the missed steps
	// have one, so a program that lists at another time is noticed.
	list [][]byte
	// events has the events of a step that is not missed. Their versions are
	// consecutive, and end with version.
	events [][]byte
	// bookmark is what an idle watch gets, and listBookmark is the same for one that began
	// as a streaming list. They are nil outside of a fleet.
	bookmark, listBookmark []byte
}

const (
	firstVersion   = 10_000_000 // the resourceVersion of the empty server
	eventsPerFlush = 100        // how many events of a list are compressed and sent together
)

// newServer plays a script, and records the responses of each stage.
func newServer(script Script) (*server, error) {
	objects, err := script.Set.Objects()
	if err != nil {
		return nil, err
	}

	s := &server{kind: script.Set.Kind, isUncompressed: script.IsUncompressed, isMetadataOnly: script.IsMetadataOnly}
	s.eventsPerFlush = eventsPerFlush
	if script.isInFleet {
		s.eventsPerFlush = 1
	}

	version := firstVersion
	encodeNext := func(o client.Object) []byte {
		version++
		o.SetResourceVersion(strconv.Itoa(version))
		return input.Encode(o)
	}

	var current [][]byte
	for o := range objects {
		current = append(current, encodeNext(o))
		s.last = watch.Key(client.ObjectKeyFromObject(o))
	}
	s.stages = []stage{{version: version, list: s.encodeList(current, version)}}
	if script.isInFleet {
		first := &s.stages[0]
		first.bookmark = s.bookmark(version, nil)
		first.listBookmark = s.newCompressor()(first.bookmark)
	}
	if script.HasOrdinaryList {
		s.ordinaryList = s.encodeOrdinaryList(current, version)
	}

	for _, step := range script.Steps {
		var next stage
		for _, n := range input.Scatter(step.Count, len(current), version) {
			object := input.Decode(s.kind, current[n])
			input.Change(object, version)
			changed := encodeNext(object)

			eventType := "MODIFIED"
			current[n] = changed
			if step.Deletes {
				eventType = "DELETED"
				current[n] = nil
			}
			if !step.IsMissed {
				next.events = append(next.events, s.encodeWatchEvent(eventType, changed))
			}
		}
		current = slices.DeleteFunc(current, func(object []byte) bool { return object == nil })

		next.version = version
		if step.IsMissed {
			next.list = s.encodeList(current, version)
		}
		s.stages = append(s.stages, next)
	}
	return s, nil
}

// newCompressor returns a function that encodes one flush of a streaming list. Like
// kube-apiserver, it compresses each as a complete gzip stream of its own (a "member").
// A client reads the concatenated members as one stream.
func (s *server) newCompressor() func(events []byte) []byte {
	zip := must.Get(gzip.NewWriterLevel(nil, gzip.BestSpeed))
	return func(events []byte) []byte {
		if s.isUncompressed {
			return bytes.Clone(events)
		}

		var member bytes.Buffer
		zip.Reset(&member)
		must.Get(zip.Write(events))
		utilruntime.Must(zip.Flush()) // or a reader would hold the events back until the next member
		utilruntime.Must(zip.Close())
		return member.Bytes()
	}
}

// encodeList returns the flushes of a streaming list.
func (s *server) encodeList(objects [][]byte, version int) (flushes [][]byte) {
	compress := s.newCompressor()
	var events []byte
	for chunk := range slices.Chunk(objects, s.eventsPerFlush) {
		events = events[:0]
		for _, object := range chunk {
			events = append(events, s.encodeWatchEvent("ADDED", object)...)
		}
		flushes = append(flushes, compress(events))
	}
	return append(flushes, compress(s.bookmark(version, endsInitialEvents)))
}

// encodeOrdinaryList returns the compressed response to a list of a built-in kind. It
// is not divided into pages, because kube-apiserver ignores the limit of an informer's
// first list.
func (s *server) encodeOrdinaryList(objects [][]byte, version int) []byte {
	const metadataField, itemsField = 1, 2
	var list []byte
	appendField := func(number protowire.Number, value []byte) {
		list = protowire.AppendBytes(protowire.AppendTag(list, number, protowire.BytesType), value)
	}
	appendField(metadataField, must.Get((&metav1.ListMeta{ResourceVersion: strconv.Itoa(version)}).Marshal()))
	for _, object := range objects {
		appendField(itemsField, object)
	}

	var compressed bytes.Buffer
	zip := must.Get(gzip.NewWriterLevel(&compressed, gzip.BestSpeed))
	must.Get(zip.Write(envelope(s.kind.GVK.GroupVersion().WithKind(s.kind.GVK.Kind+"List"), list)))
	utilruntime.Must(zip.Close())
	return compressed.Bytes()
}
