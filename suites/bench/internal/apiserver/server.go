// Package apiserver is a minimal API server for the benchmark. It replays a
// script the way kube-apiserver 1.37 serves it: over TLS and HTTP/2, with
// built-in kinds in protobuf, and with streaming lists compressed by gzip. It
// needs far less CPU than a real server, so it can stand for a large cluster on
// a small machine. It also accepts any object as it is, so it can serve the
// objects in a user's file without their CRDs.
package apiserver

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"math"
	"net/http"
	"net/http/httptest"
	"path"
	"runtime/debug"
	"strconv"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Main serves the Script that argument holds as JSON, until in is closed. When
// the server is ready, Main writes its Endpoint to out.
func Main(argument string, in io.Reader, out io.Writer) error {
	var script Script
	if err := json.Unmarshal([]byte(argument), &script); err != nil {
		return fmt.Errorf("apiserver: script: %w", err)
	}
	routes, last, err := routesFor(script)
	if err != nil {
		return err
	}
	debug.FreeOSMemory() // the measured programs may need it

	httpServer := httptest.NewUnstartedServer(routes)
	httpServer.EnableHTTP2 = true
	httpServer.StartTLS()
	defer httpServer.Close()
	defer httpServer.CloseClientConnections() // or Close would wait for the watches

	endpoint := Endpoint{Kubeconfig: kubeconfigFor(httpServer), Last: last}
	if err := json.NewEncoder(out).Encode(endpoint); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// routesFor returns the routes for a script, and Endpoint.Last.
func routesFor(script Script) (_ http.Handler, last watch.Key, _ error) {
	if script.Fleet.Clusters > 0 {
		routes, err := fleetRoutes(script)
		return routes, last, err
	}

	s, err := newServer(script)
	if err != nil {
		return nil, last, err
	}
	routes := http.NewServeMux()
	routes.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) { discover(w, r, s.kind) })
	routes.HandleFunc(pathOf(s.kind), s.serve)
	return routes, s.last, nil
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

// server serves the objects of one kind. It does not change after newServer.
type server struct {
	kind   kube.Kind
	last   watch.Key // see Endpoint
	stages []stage   // by Cursor.Steps

	ordinaryList   []byte // nil without Script.HasOrdinaryList
	isUncompressed bool   // see Script
	isMetadataOnly bool   // see Script
	eventsPerFlush int    // of a streaming list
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

// serve answers a list or a watch.
func (s *server) serve(w http.ResponseWriter, r *http.Request) {
	switch {
	case r.URL.Query().Has("watch"):
		s.serveWatch(w, r)
	case s.ordinaryList == nil:
		refuse(w, r)
	default:
		w.Header().Set("Content-Type", runtime.ContentTypeProtobuf)
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(s.ordinaryList) // the client reports a broken response
	}
}

// serveWatch answers a streaming list or a watch, and keeps it open until its timeout.
func (s *server) serveWatch(w http.ResponseWriter, r *http.Request) {
	var cursor Cursor
	if err := json.Unmarshal([]byte(r.Header.Get(cursorHeader)), &cursor); err != nil {
		refuse(w, r)
		return
	}
	stage := s.stages[cursor.Steps]

	ctx := r.Context()
	if timeout, err := time.ParseDuration(r.FormValue("timeoutSeconds") + "s"); err == nil {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, timeout)
		defer cancel()
	}

	contentType := runtime.ContentTypeJSON
	if s.kind.Protobuf {
		contentType = runtime.ContentTypeProtobuf + ";stream=watch"
	}
	w.Header().Set("Content-Type", contentType)

	isList := r.FormValue("sendInitialEvents") == "true"
	version, _ := strconv.Atoi(r.FormValue("resourceVersion")) // 0 is too old for any watch
	unseen := stage.version - version
	switch {
	case isList && stage.list != nil:
		if !s.isUncompressed {
			w.Header().Set("Content-Encoding", "gzip")
		}
		send(ctx, w, stage.list, math.Inf(1))
		idle(ctx, w, stage.listBookmark)
	case !isList && unseen <= len(stage.events):
		send(ctx, w, stage.events[len(stage.events)-unseen:], cursor.Rate)
		idle(ctx, w, stage.bookmark)
	default:
		refuse(w, r)
	}
}

// refuse answers a request for which the script has no response.
func refuse(w http.ResponseWriter, r *http.Request) {
	log.Print("apiserver: the script does not expect ", r.URL)
	w.WriteHeader(http.StatusNotImplemented)
}

// send flushes each part of a response, at rate parts a second.
func send(ctx context.Context, w http.ResponseWriter, parts [][]byte, rate float64) {
	w.(http.Flusher).Flush()

	began := time.Now()
	for i, part := range parts {
		due := time.Duration(float64(i) / rate * float64(time.Second))
		time.Sleep(due - time.Since(began))
		if ctx.Err() != nil {
			return
		}
		_, _ = w.Write(part) // the client reports a broken response
		w.(http.Flusher).Flush()
	}
}

// idle waits for the end of ctx. Unless bookmark is nil, it sends that once a minute, as
// kube-apiserver does.
func idle(ctx context.Context, w http.ResponseWriter, bookmark []byte) {
	var due <-chan time.Time
	if bookmark != nil {
		due = time.Tick(time.Minute)
	}

	for {
		select {
		case <-due:
			send(ctx, w, [][]byte{bookmark}, math.Inf(1))
		case <-ctx.Done():
			return
		}
	}
}

// encodeWatchEvent returns an event as it appears in the response: a line of
// JSON, or a protobuf frame that is preceded by its length. object is already
// encoded in the matching format.
func (s *server) encodeWatchEvent(eventType string, object []byte) []byte {
	if !s.kind.Protobuf {
		return fmt.Appendf(nil, `{"type":%q,"object":%s}`+"\n", eventType, object)
	}

	kind := s.kind.GVK
	if s.isMetadataOnly {
		var metadata metav1.PartialObjectMetadata
		utilruntime.Must(metadata.Unmarshal(object))
		object = must.Get(metadata.Marshal())
		kind = metav1.SchemeGroupVersion.WithKind("PartialObjectMetadata")
	}

	e := metav1.WatchEvent{Type: eventType, Object: runtime.RawExtension{Raw: envelope(kind, object)}}
	frame := must.Get(e.Marshal())
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)
}

// envelope returns an object or a list as it travels in protobuf: after a magic prefix,
// and within a runtime.Unknown that names its kind.
func envelope(kind schema.GroupVersionKind, raw []byte) []byte {
	named := runtime.TypeMeta{APIVersion: kind.GroupVersion().String(), Kind: kind.Kind}
	return append([]byte("k8s\x00"), must.Get((&runtime.Unknown{TypeMeta: named, Raw: raw}).Marshal())...)
}

// endsInitialEvents holds the annotations of the bookmark at the end of a streaming list.
var endsInitialEvents = map[string]string{metav1.InitialEventsAnnotationKey: "true"}

// bookmark returns a bookmark event.
func (s *server) bookmark(version int, annotations map[string]string) []byte {
	object := metav1.PartialObjectMetadata{ResourceVersion: strconv.Itoa(version), Annotations: annotations}
	if s.kind.Protobuf {
		// A client can decode this message as any built-in kind, because all
		// kinds give their metadata the same field number.
		return s.encodeWatchEvent("BOOKMARK", must.Get(object.Marshal()))
	}
	object.APIVersion, object.Kind = s.kind.GVK.ToAPIVersionAndKind()
	return s.encodeWatchEvent("BOOKMARK", must.Get(json.Marshal(object)))
}
