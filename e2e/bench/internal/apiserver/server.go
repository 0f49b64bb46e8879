// Package apiserver is a minimal API server for the benchmark. It serves a
// fixed set of objects the way kube-apiserver 1.37 serves a streaming list,
// that is, a watch with sendInitialEvents: over TLS and HTTP/2, with built-in
// kinds in protobuf, and compressed with gzip. Unlike a real server it accepts
// any object as it is, so it can serve the objects in a user's file without
// their CRDs.
package apiserver

import (
	"compress/gzip"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
)

// Main serves the objects of set until in is closed. When the server is ready,
// Main writes its kubeconfig to out, as a []byte in JSON.
func Main(in io.Reader, out io.Writer, set input.Set) error {
	s, err := newServer(set)
	if err != nil {
		return err
	}

	routes := http.NewServeMux()
	routes.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { discover(w, r, set.Kind) })
	routes.HandleFunc(pathOf(set.Kind), s.serve)

	httpServer := httptest.NewUnstartedServer(routes)
	httpServer.EnableHTTP2 = true
	httpServer.StartTLS()
	defer httpServer.Close()
	defer httpServer.CloseClientConnections() // or Close would wait for the watches

	if err := json.NewEncoder(out).Encode(kubeconfigFor(httpServer)); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// kubeconfigFor returns a kubeconfig for a running server. It has no user,
// because the server checks no credentials.
func kubeconfigFor(httpServer *httptest.Server) []byte {
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: httpServer.Certificate().Raw})
	cluster := &clientcmdapi.Cluster{Server: httpServer.URL, CertificateAuthorityData: ca}
	return must.Get(clientcmd.Write(clientcmdapi.Config{
		Clusters:       map[string]*clientcmdapi.Cluster{"bench": cluster},
		Contexts:       map[string]*clientcmdapi.Context{"bench": {Cluster: "bench"}},
		CurrentContext: "bench",
	}))
}

// server serves the objects of one kind, which it encodes in advance.
type server struct {
	kind   kube.Kind
	events [][]byte // an ADDED event for each object, and then a bookmark
}

const (
	firstVersion   = 10_000_000 // the resourceVersion of the first object
	eventsPerFlush = 100        // how many events are compressed and sent together
)

func newServer(set input.Set) (*server, error) {
	objects, err := set.Objects()
	if err != nil {
		return nil, err
	}

	s := &server{kind: set.Kind}
	for o := range objects {
		o.SetResourceVersion(strconv.Itoa(firstVersion + len(s.events)))
		s.events = append(s.events, s.encodeWatchEvent("ADDED", input.Encode(o)))
	}
	s.events = append(s.events, s.bookmark(firstVersion+set.Count))
	return s, nil
}

// pathOf returns the path of all objects of a kind.
func pathOf(kind kube.Kind) string {
	root := dynamic.LegacyAPIPathResolverFunc(kind.GVK) // "/api" or "/apis"
	return path.Join(root, kind.GVR.Group, kind.GVR.Version, kind.GVR.Resource)
}

// discover answers all discovery requests, for a server that has only the given
// kind. Its document combines the fields of APIVersions, APIGroupList and
// APIResourceList, so a client can read it as any of them.
func discover(w http.ResponseWriter, r *http.Request, kind kube.Kind) {
	document := map[string]any{"versions": []string{"v1"}}
	version := metav1.GroupVersionForDiscovery{
		GroupVersion: kind.GVK.GroupVersion().String(),
		Version:      kind.GVK.Version,
	}

	var groups []metav1.APIGroup
	if kind.GVK.Group != "" {
		groups = append(groups, metav1.APIGroup{
			Name:     kind.GVK.Group,
			Versions: []metav1.GroupVersionForDiscovery{version},
		})
	}
	document["groups"] = groups

	var resources []metav1.APIResource
	if r.URL.Path == path.Dir(pathOf(kind)) {
		document["groupVersion"] = version.GroupVersion
		resources = append(resources, metav1.APIResource{
			Name:       kind.GVR.Resource,
			Kind:       kind.GVK.Kind,
			Namespaced: true,
			Verbs:      []string{"list", "watch"},
		})
	}
	document["resources"] = resources

	w.Header().Set("Content-Type", runtime.ContentTypeJSON)
	_ = json.NewEncoder(w).Encode(document) // the client reports a missing answer
}

// serve sends the streaming list, and keeps its watch open. It ignores write
// errors, because the client reports a broken response.
func (s *server) serve(w http.ResponseWriter, r *http.Request) {
	if r.FormValue("sendInitialEvents") != "true" {
		log.Print("apiserver: only streaming lists are served, not ", r.URL)
		w.WriteHeader(http.StatusNotImplemented)
		return
	}

	contentType := runtime.ContentTypeJSON
	if s.kind.Protobuf {
		contentType = runtime.ContentTypeProtobuf + ";stream=watch"
	}
	w.Header().Set("Content-Type", contentType)
	w.Header().Set("Content-Encoding", "gzip")

	// Like kube-apiserver, compress each flush as a complete gzip stream of its
	// own (a "member"). A client reads the concatenated members as one stream.
	zip := must.Get(gzip.NewWriterLevel(w, gzip.BestSpeed))
	for events := range slices.Chunk(s.events, eventsPerFlush) {
		zip.Reset(w)
		for _, event := range events {
			_, _ = zip.Write(event)
		}
		_ = zip.Flush()
		_ = zip.Close()
		w.(http.Flusher).Flush()
	}
	<-r.Context().Done()
}

// encodeWatchEvent returns an event as it appears in the response: a line of
// JSON, or a protobuf frame that is preceded by its length. object is already
// encoded in the matching format.
func (s *server) encodeWatchEvent(eventType string, object []byte) []byte {
	if !s.kind.Protobuf {
		return fmt.Appendf(nil, `{"type":%q,"object":%s}`+"\n", eventType, object)
	}

	// In protobuf, an object travels in an envelope: a magic prefix, and a
	// runtime.Unknown that names its kind.
	version, kind := s.kind.GVK.ToAPIVersionAndKind()
	u := runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: version, Kind: kind}, Raw: object}
	envelope := append([]byte("k8s\x00"), must.Get(u.Marshal())...)
	e := metav1.WatchEvent{Type: eventType, Object: runtime.RawExtension{Raw: envelope}}
	frame := must.Get(e.Marshal())
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
}

// bookmark returns the bookmark that ends the initial events.
func (s *server) bookmark(version int) []byte {
	object := metav1.PartialObjectMetadata{ObjectMeta: metav1.ObjectMeta{
		ResourceVersion: strconv.Itoa(version),
		Annotations:     map[string]string{metav1.InitialEventsAnnotationKey: "true"},
	}}
	if s.kind.Protobuf {
		// A client can decode this message as any built-in kind, because all
		// kinds give their metadata the same field number.
		return s.encodeWatchEvent("BOOKMARK", must.Get(object.Marshal()))
	}
	object.APIVersion, object.Kind = s.kind.GVK.ToAPIVersionAndKind()
	return s.encodeWatchEvent("BOOKMARK", must.Get(json.Marshal(object)))
}
