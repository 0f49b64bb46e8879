// Package apiserver serves objects over TLS as kube-apiserver 1.37
// does. It speaks HTTP/2 and HTTP/1.1, and sends built-in kinds in protobuf. It flushes as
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
	"iter"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/kube"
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
	// Last is the key of the object that only the last update of a run changes. Runs change the first set.
	Last watch.Key `json:",omitzero"`
}

// Main serves objects until in ends.
func Main(in io.Reader, out io.Writer, sets []input.Set) error {
	var servers []*server
	routes := http.NewServeMux()
	routes.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { discover(w, r, sets) })
	for _, set := range sets {
		s, err := newServer(set)
		if err != nil {
			return err
		}
		servers = append(servers, s)
		routes.HandleFunc(Path(set.Kind), s.serve)
	}
	s, h := servers[0], httptest.NewUnstartedServer(routes)
	h.EnableHTTP2 = true
	h.StartTLS()
	defer h.Close()
	defer h.CloseClientConnections()
	control := Control(s.sendUpdates)
	defer control.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: h.Certificate().Raw})
	if err := json.NewEncoder(out).Encode(Hello{URL: h.URL, CA: ca, Control: control.URL, Last: s.last}); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, in)
	return err
}

// Control returns a server on which clients request updates, with a rate per
// second. Rate 0 means as fast as possible. The server answers after the last
// update. run may return the time at which each update was written, in
// nanoseconds. 0 updates ask for a relist.
func Control(run func(ctx context.Context, updates, rate int) ([]int64, error)) *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		updates, err := strconv.Atoi(r.FormValue("updates"))
		rate, err2 := strconv.Atoi(r.FormValue("rate"))
		if err != nil || err2 != nil || updates < 0 {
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

// server serves one set.
type server struct {
	set    input.Set
	source iter.Seq[client.Object]
	last   watch.Key

	mu      sync.Mutex // guards the fields below
	objects [][]byte   // nil above maxKept
	version int        // the newest one
	watches map[chan event]bool
}

const (
	firstVersion = 10_000_000
	// maxKept is the size above which a set is made again for each list, and cannot be updated.
	maxKept = 200_000
)

func newServer(set input.Set) (*server, error) {
	source, err := set.Objects()
	s := &server{set: set, source: source, version: firstVersion + set.Count, watches: map[chan event]bool{}}
	if err == nil && set.Count <= maxKept {
		for _, object := range s.encodeSource {
			s.objects = append(s.objects, object)
		}
		last := s.decode(set.Count - 1)
		s.last = watch.Key{Namespace: last.GetNamespace(), Name: last.GetName()}
	}
	return s, err
}

func (s *server) encodeSource(yield func(int, []byte) bool) {
	n := 0
	for o := range s.source {
		o.SetResourceVersion(strconv.Itoa(firstVersion + n))
		if !yield(n, input.Encode(o)) {
			return
		}
		n++
	}
}

// snapshot returns the current objects and their version. The caller holds mu.
func (s *server) snapshot() (iter.Seq2[int, []byte], int) {
	if s.objects == nil {
		return s.encodeSource, s.version
	}
	return slices.All(slices.Clone(s.objects)), s.version
}

func (s *server) decode(n int) client.Object {
	raw := s.objects[n]
	if s.set.Kind.Protobuf {
		raw = s.wrapInProtobufEnvelope("", raw)
	}
	o, _, err := scheme.Codecs.UniversalDeserializer().Decode(raw, nil, input.New(s.set.Kind))
	return input.Must(o, err).(client.Object)
}

// change changes an object and returns its event.
func (s *server) change(n int) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version++
	o := s.decode(n)
	input.Change(o, s.version)
	o.SetResourceVersion(strconv.Itoa(s.version))
	s.objects[n] = input.Encode(o)
	return s.encodeWatchEvent("MODIFIED", s.objects[n])
}

// Path returns the path of all objects of a kind.
func Path(kind kube.Kind) string {
	return path.Join(dynamic.LegacyAPIPathResolverFunc(kind.GVK), kind.GVR.Group, kind.GVR.Version, kind.GVR.Resource)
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

// discover answers the requests with which clients find their kinds. One document serves for all of them.
func discover(w http.ResponseWriter, r *http.Request, sets []input.Set) {
	var groups []metav1.APIGroup
	var resources []metav1.APIResource
	document := map[string]any{"versions": []string{"v1"}}
	for _, set := range sets {
		k := set.Kind
		version := metav1.GroupVersionForDiscovery{GroupVersion: k.GVK.GroupVersion().String(), Version: k.GVK.Version}
		if k.GVK.Group != "" {
			groups = append(groups, metav1.APIGroup{Name: k.GVK.Group, Versions: []metav1.GroupVersionForDiscovery{version}})
		}
		if r.URL.Path == path.Dir(Path(k)) {
			document["groupVersion"] = version.GroupVersion
			resources = append(resources, metav1.APIResource{Name: k.GVR.Resource, Kind: k.GVK.Kind, Namespaced: true, Verbs: []string{"list", "watch"}})
		}
	}
	document["groups"] = groups
	document["resources"] = resources
	w.Header().Set("Content-Type", runtime.ContentTypeJSON)
	_ = json.NewEncoder(w).Encode(document) // the client reports a missing answer
}

func (s *server) serve(w http.ResponseWriter, r *http.Request) {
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
			out.write(s.bookmark(firstVersion))
			out.flush()
			time.Sleep(time.Second)
		}
		return
	}
	events := make(chan event, waiting)
	s.mu.Lock()
	objects, version := s.snapshot()
	s.watches[events] = true
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		delete(s.watches, events)
		s.mu.Unlock()
	}()
	if initial {
		for n, object := range objects {
			out.write(s.encodeWatchEvent("ADDED", object))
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
			if e.sent == nil { // an error
				out.write(e.frame)
				out.flush()
				return
			}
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
		s.open = true
		to = s.zip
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
	objects, version := s.snapshot()
	s.mu.Unlock()
	w.Header().Set("Content-Type", s.contentType(""))
	to := io.Writer(w)
	if zipped && s.set.Count > 20 { // 128 KiB
		w.Header().Set("Content-Encoding", "gzip")
		zip, _ := gzip.NewWriterLevel(w, gzip.BestSpeed) // the level exists
		defer zip.Close()
		to = zip
	}
	if !s.set.Kind.Protobuf {
		fmt.Fprintf(to, `{"apiVersion":%q,"kind":"%sList","metadata":{"resourceVersion":"%d"},"items":[`, s.set.Kind.GVK.GroupVersion(), s.set.Kind.GVK.Kind, version)
		for n, object := range objects {
			if n > 0 {
				_, _ = to.Write([]byte{','})
			}
			_, _ = to.Write(object)
		}
		_, _ = to.Write([]byte("]}"))
		return
	}
	meta := metav1.ListMeta{ResourceVersion: strconv.Itoa(version)}
	list := appendBytesField(nil, 1, input.Must(meta.Marshal()))
	for _, object := range objects {
		list = appendBytesField(list, 2, object)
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

// wrapInProtobufEnvelope wraps an encoded object or list in the API's protobuf envelope.
func (s *server) wrapInProtobufEnvelope(suffix string, raw []byte) []byte {
	version, kind := s.set.Kind.GVK.ToAPIVersionAndKind()
	u := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: version, Kind: kind + suffix}, Raw: raw}
	return append([]byte("k8s\x00"), input.Must(u.Marshal())...)
}

func (s *server) encodeWatchEvent(event string, object []byte) []byte {
	if !s.set.Kind.Protobuf {
		return fmt.Appendf(nil, `{"type":%q,"object":%s}`+"\n", event, object)
	}
	return protobufFrame(event, s.wrapInProtobufEnvelope("", object))
}

func protobufFrame(event string, envelope []byte) []byte {
	e := metav1.WatchEvent{Type: event, Object: runtime.RawExtension{Raw: envelope}}
	frame := input.Must(e.Marshal())
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
}

// bookmark returns the bookmark that ends the initial events.
func (s *server) bookmark(version int) []byte {
	object := metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{
		ResourceVersion: strconv.Itoa(version), Annotations: map[string]string{metav1.InitialEventsAnnotationKey: "true"},
	}}
	if s.set.Kind.Protobuf {
		return s.encodeWatchEvent("BOOKMARK", input.Must(object.Marshal())) // all kinds have their metadata in one place
	}
	object.APIVersion, object.Kind = s.set.Kind.GVK.ToAPIVersionAndKind()
	return s.encodeWatchEvent("BOOKMARK", input.Must(json.Marshal(object)))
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

// sendUpdates sends updates to the only watch. For 0 updates it ends the watch with 410 Gone, and
// changes the last object.
func (s *server) sendUpdates(ctx context.Context, updates, rate int) ([]int64, error) {
	watcher, last := s.waitForSingleWatch(ctx), s.set.Count-1
	sent, done := make([]int64, updates), make(chan struct{})
	var events []event
	for i := range updates - 1 {
		events = append(events, event{frame: s.change(i * 7919 % last), sent: &sent[i]}) // a prime, so that each object gets its turn
	}
	if frame := s.change(last); updates > 0 {
		events = append(events, event{frame, &sent[updates-1], done})
	} else {
		gone := &apierrors.NewResourceExpired("too old resource version").ErrStatus
		status := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "v1", Kind: "Status"}, Raw: input.Must(gone.Marshal())}
		events = append(events, event{frame: protobufFrame("ERROR", append([]byte("k8s\x00"), input.Must(status.Marshal())...))})
		close(done)
	}
	start := time.Now()
	for i, e := range events {
		if rate > 0 {
			time.Sleep(time.Until(start.Add(time.Duration(i) * time.Second / time.Duration(rate))))
		}
		select {
		case watcher <- e:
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
