// Package apiserver serves the objects of one kind over TLS as kube-apiserver 1.37
// does. It speaks HTTP/2 and HTTP/1.1, and sends pods in protobuf. It flushes as
// soon as no further event waits.
//
// Lists above 128 KiB and streaming lists are compressed for clients that accept
// gzip. Each flush of a streaming list is a separate gzip member, also after the
// initial events. A plain watch is never compressed.
package apiserver

import (
	"compress/gzip"
	"context"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/test/bench/internal/input"
	"github.com/gocampus/hark/watch"
)

// Hello is the first line that Main prints. It tells a client how to connect.
type Hello struct {
	URL string
	CA  []byte // PEM
	// Kubeconfig is the kubeconfig of a real control plane. It replaces URL and CA.
	Kubeconfig []byte
	// Control is the URL for requesting updates; see the function Control.
	Control string
	// Last is the key of the object that only the last update of a run changes.
	Last watch.Key
}

// Main serves objects until in ends.
func Main(in io.Reader, out io.Writer, kind kube.Kind, objects int) error {
	set, err := input.New(kind, objects)
	if err != nil {
		return err
	}
	s := &server{set: set, versions: make([]int, objects), version: input.FirstVersion + objects, watches: map[chan event]bool{}}
	for n := range s.versions {
		s.versions[n] = input.FirstVersion + n
	}
	h := httptest.NewUnstartedServer(http.HandlerFunc(s.serve))
	h.EnableHTTP2 = true
	h.StartTLS()
	defer h.Close()
	defer h.CloseClientConnections()
	control := Control(s.sendUpdates)
	defer control.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.Certificate().Raw})
	if err := json.NewEncoder(out).Encode(Hello{URL: h.URL, CA: ca, Control: control.URL, Last: set.Key(objects - 1)}); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// Control returns a server on which clients request updates, with a rate per
// second. Rate 0 means as fast as possible. The server answers after the last
// update. run may return the time at which each update was written, in
// nanoseconds.
func Control(run func(ctx context.Context, updates, rate int) ([]int64, error)) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		updates, err := strconv.Atoi(r.FormValue("updates"))
		rate, err2 := strconv.Atoi(r.FormValue("rate"))
		if err != nil || err2 != nil || updates < 1 {
			http.Error(w, "want updates and a rate", http.StatusBadRequest)
			return
		}
		sent, err := run(r.Context(), updates, rate)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_ = json.NewEncoder(w).Encode(sent) // the client reports a missing answer
	}))
}

type server struct {
	set *input.Set

	mu       sync.Mutex // guards the fields below
	versions []int      // of each object
	version  int        // the newest one
	watches  map[chan event]bool
}

// event is a frame of a watch.
type event struct {
	frame []byte
	sent  *int64          // takes the time when it is written
	done  chan<- struct{} // if set, closed when it is flushed
}

// waiting is the maximum number of events that wait for a watch.
const waiting = 100

// Idle is a label selector that matches nothing. Its watches get one bookmark a
// second.
const Idle = "idle"

// discover answers the requests with which a controller finds its kind.
func (s *server) discover(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	kind := s.set.Kind
	switch version := kind.GVK.GroupVersion(); {
	case r.URL.Path == "/api" && version.Group == "":
		fmt.Fprint(w, `{"versions":["v1"]}`)
	case r.URL.Path == "/apis" && version.Group != "":
		fmt.Fprintf(w, `{"groups":[{"name":%q,"versions":[{"groupVersion":%q,"version":%q}]}]}`, version.Group, version, version.Version)
	case strings.HasSuffix(r.URL.Path, version.String()):
		fmt.Fprintf(w, `{"groupVersion":%q,"resources":[{"name":%q,"kind":%q,"namespaced":true,"verbs":["list","watch"]}]}`, version, kind.GVR.Resource, kind.GVK.Kind)
	default:
		fmt.Fprint(w, "{}")
	}
}

func (s *server) serve(w http.ResponseWriter, r *http.Request) {
	if !strings.HasSuffix(r.URL.Path, "/"+s.set.Kind.GVR.Resource) {
		s.discover(w, r)
		return
	}
	query := r.URL.Query()
	zipped := strings.Contains(r.Header.Get("Accept-Encoding"), "gzip")
	if watch := query.Get("watch"); watch != "1" && watch != "true" {
		s.list(w, zipped)
		return
	}
	initial := query.Get("sendInitialEvents") == "true"
	w.Header().Set("Content-Type", s.contentType(";stream=watch"))
	out := &stream{w: w, flusher: w.(http.Flusher)}
	if zipped && initial {
		w.Header().Set("Content-Encoding", "gzip")
		out.zip, _ = gzip.NewWriterLevel(w, gzip.BestSpeed) // the level exists
	}
	w.WriteHeader(http.StatusOK)
	out.flusher.Flush()

	if query.Get("labelSelector") == Idle {
		for r.Context().Err() == nil {
			out.write(s.bookmark(input.FirstVersion))
			out.flush()
			time.Sleep(time.Second)
		}
		return
	}
	events := make(chan event, waiting)
	s.mu.Lock()
	versions, version := append([]int(nil), s.versions...), s.version
	s.watches[events] = true
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.watches, events)
		s.mu.Unlock()
	}()
	if initial {
		for n, v := range versions {
			out.write(s.encodeObjectEvent("ADDED", n, v))
			if n%waiting == waiting-1 {
				out.flush()
			}
		}
		out.write(s.bookmark(version))
		out.flush()
	}
	for {
		select {
		case <-r.Context().Done():
			return
		case e := <-events:
			*e.sent = time.Now().UnixNano()
			out.write(e.frame)
			if len(events) == 0 {
				out.flush()
			}
			if e.done != nil {
				close(e.done)
			}
		}
	}
}

// stream writes events. An error of writing ends the request, which the caller sees.
type stream struct {
	w       http.ResponseWriter
	flusher http.Flusher
	zip     *gzip.Writer // nil: not compressed
	open    bool         // zip has something
}

func (s *stream) write(frame []byte) {
	to := io.Writer(s.w)
	if s.zip != nil {
		if !s.open {
			s.zip.Reset(s.w)
		}
		s.open, to = true, s.zip
	}
	_, _ = to.Write(frame)
}

func (s *stream) flush() {
	if s.open {
		_ = s.zip.Flush()
		_ = s.zip.Close()
		s.open = false
	}
	s.flusher.Flush()
}

// list sends all objects.
func (s *server) list(w http.ResponseWriter, zipped bool) {
	s.mu.Lock()
	versions, version := append([]int(nil), s.versions...), s.version
	s.mu.Unlock()
	w.Header().Set("Content-Type", s.contentType(""))
	to := io.Writer(w)
	if zipped && len(versions) > 20 { // 128 KiB
		w.Header().Set("Content-Encoding", "gzip")
		zip, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level exists
		defer zip.Close()
		to = zip
	}
	if !s.set.Kind.Protobuf {
		fmt.Fprintf(to, `{"apiVersion":%q,"kind":"%sList","metadata":{"resourceVersion":"%d"},"items":[`, s.set.Kind.GVK.GroupVersion(), s.set.Kind.GVK.Kind, version)
		for n, v := range versions {
			if n > 0 {
				_, _ = to.Write([]byte{','})
			}
			_, _ = to.Write(s.set.Object(n, v))
		}
		_, _ = to.Write([]byte("]}"))
		return
	}
	meta := metav1.ListMeta{ResourceVersion: strconv.Itoa(version)}
	list := appendBytesField(nil, 1, must(meta.Marshal()))
	for n, v := range versions {
		list = appendBytesField(list, 2, s.set.Object(n, v))
	}
	_, _ = to.Write(s.wrapInProtobufEnvelope("List", list))
}

func (s *server) contentType(parameters string) string {
	if s.set.Kind.Protobuf {
		return runtime.ContentTypeProtobuf + parameters
	}
	return runtime.ContentTypeJSON
}

// appendBytesField appends a field of bytes.
func appendBytesField(dst []byte, number protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), value)
}

func must(raw []byte, err error) []byte {
	if err != nil {
		panic("apiserver: " + err.Error()) // these messages always encode
	}
	return raw
}

// wrapInProtobufEnvelope wraps an encoded object or list in the API's protobuf envelope.
func (s *server) wrapInProtobufEnvelope(suffix string, raw []byte) []byte {
	version, kind := s.set.Kind.GVK.ToAPIVersionAndKind()
	u := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: version, Kind: kind + suffix}, Raw: raw}
	return append([]byte("k8s\x00"), must(u.Marshal())...)
}

// encodeObjectEvent returns an encoded event of an object.
func (s *server) encodeObjectEvent(event string, n, version int) []byte {
	return s.encodeWatchEvent(event, s.set.Object(n, version))
}

func (s *server) encodeWatchEvent(event string, object []byte) []byte {
	if !s.set.Kind.Protobuf {
		return fmt.Appendf(nil, `{"type":%q,"object":%s}`+"\n", event, object)
	}
	e := metav1.WatchEvent{Type: event, Object: runtime.RawExtension{Raw: s.wrapInProtobufEnvelope("", object)}}
	frame := must(e.Marshal())
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
}

// bookmark returns the bookmark that ends the initial events.
func (s *server) bookmark(version int) []byte {
	object := metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{
		ResourceVersion: strconv.Itoa(version), Annotations: map[string]string{metav1.InitialEventsAnnotationKey: "true"},
	}}
	if s.set.Kind.Protobuf {
		return s.encodeWatchEvent("BOOKMARK", must(object.Marshal())) // all kinds have their metadata in one place
	}
	object.APIVersion, object.Kind = s.set.Kind.GVK.ToAPIVersionAndKind()
	return s.encodeWatchEvent("BOOKMARK", must(json.Marshal(object)))
}

// waitForSingleWatch waits until there is exactly one watch, and returns its channel. It
// returns nil if ctx ends first.
func (s *server) waitForSingleWatch(ctx context.Context) chan event {
	for ctx.Err() == nil {
		s.mu.Lock()
		for events := range s.watches {
			if len(s.watches) == 1 {
				s.mu.Unlock()
				return events
			}
		}
		s.mu.Unlock()
		time.Sleep(time.Millisecond)
	}
	return nil
}

// sendUpdates sends updates to the only watch.
func (s *server) sendUpdates(ctx context.Context, updates, rate int) ([]int64, error) {
	events := s.waitForSingleWatch(ctx)
	sent, done := make([]int64, updates), make(chan struct{})
	start := time.Now()
	others := len(s.versions) - 1
	for i := range sent {
		if rate > 0 {
			time.Sleep(time.Until(start.Add(time.Duration(i) * time.Second / time.Duration(rate))))
		}
		n := i * 7919 % others // a prime, so that all objects are updated once before any is updated again
		e := event{sent: &sent[i]}
		if i == updates-1 {
			n, e.done = others, done
		}
		s.mu.Lock()
		s.version++
		s.versions[n] = s.version
		version := s.version
		s.mu.Unlock()
		e.frame = s.encodeObjectEvent("MODIFIED", n, version)
		select {
		case events <- e:
		case <-ctx.Done():
			return nil, context.Cause(ctx)
		}
	}
	select {
	case <-done:
		return sent, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}
