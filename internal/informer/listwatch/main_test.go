package listwatch

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer/streaming"
	apiwatch "k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	restwatch "k8s.io/client-go/rest/watch"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	podKind = kube.Kind{
		GVR:      corev1.SchemeGroupVersion.WithResource("pods"),
		GVK:      corev1.SchemeGroupVersion.WithKind("Pod"),
		Singular: "pod", Namespaced: true, Protobuf: true, Watchable: true,
	}
	nodeKind = kube.Kind{
		GVR:      corev1.SchemeGroupVersion.WithResource("nodes"),
		GVK:      corev1.SchemeGroupVersion.WithKind("Node"),
		Singular: "node", Protobuf: true, Watchable: true,
	}
	deploymentKind = kube.Kind{
		GVR:      appsv1.SchemeGroupVersion.WithResource("deployments"),
		GVK:      appsv1.SchemeGroupVersion.WithKind("Deployment"),
		Singular: "deployment", Namespaced: true, Protobuf: true, Watchable: true,
	}
	widgetKind = kube.Kind{
		GVR:      schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "widgets"},
		GVK:      schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"},
		Singular: "widget", Namespaced: true, Watchable: true,
	}
)

// serve starts a server and returns a client for it.
func serve(t testing.TB, handler http.HandlerFunc) *kube.Client {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return connect(t, &rest.Config{Host: server.URL}, kube.Options{})
}

// connect returns a client that does not limit its rate.
func connect(t testing.TB, config *rest.Config, o kube.Options) *kube.Client {
	t.Helper()
	if config.QPS == 0 {
		config.QPS = -1
	}
	client, err := kube.New(config, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.CloseIdle)
	return client
}

// transport answers requests without a network.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (transport) CloseIdleConnections() {}

// answer makes a response of a transport.
func answer(code int, contentType, body string) *http.Response {
	return &http.Response{
		StatusCode: code, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Content-Type": {contentType}},
		Body:   io.NopCloser(strings.NewReader(body)),
	}
}

// items reads a list to its end.
func items(t testing.TB, source protocol.Source, o protocol.ListOptions) ([]*wire.Object, wire.ListMeta) {
	t.Helper()
	list, err := source.List(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	defer list.Close()

	var all []*wire.Object
	for {
		object, err := list.Next()
		if err == io.EOF {
			version, token := list.Meta()
			return all, wire.ListMeta{ResourceVersion: version, Continue: token}
		}
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, object.Clone())
	}
}

// listError reads a list to its end and returns the error.
func listError(ctx context.Context, source protocol.Source) error {
	list, err := source.List(ctx, protocol.ListOptions{})
	if err != nil {
		return err
	}
	defer list.Close()

	for {
		if _, err := list.Next(); err != nil {
			return err
		}
	}
}

// watchError fails the test unless err is a *watcherr.Error.
func watchError(t testing.TB, err error) *watcherr.Error {
	t.Helper()
	e, ok := err.(*watcherr.Error)
	if !ok {
		t.Fatalf("the error is %T (%v); want a *watcherr.Error", err, err)
	}
	return e
}

// serializer returns the API server's own serializer for a media type.
func serializer(t testing.TB, mediaType string) runtime.SerializerInfo {
	t.Helper()
	info, ok := runtime.SerializerInfoForMediaType(scheme.Codecs.SupportedMediaTypes(), mediaType)
	if !ok {
		t.Fatalf("no serializer for %s", mediaType)
	}
	return info
}

// encode writes an object as the API server does, with envelope and kind.
func encode(t testing.TB, mediaType string, object runtime.Object) []byte {
	t.Helper()
	encoder := scheme.Codecs.EncoderForVersion(serializer(t, mediaType).Serializer, corev1.SchemeGroupVersion)
	raw, err := runtime.Encode(encoder, object)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

// writeEvent writes one frame of a watch as the API server does.
func writeEvent(
	t testing.TB, w io.Writer, mediaType string, event apiwatch.EventType, object runtime.Object,
) {
	t.Helper()
	info := serializer(t, mediaType)
	frames := streaming.NewEncoder(
		info.StreamSerializer.Framer.NewFrameWriter(w), info.StreamSerializer.Serializer,
	)
	embedded := scheme.Codecs.EncoderForVersion(info.Serializer, corev1.SchemeGroupVersion)

	if err := restwatch.NewEncoder(frames, embedded).Encode(&apiwatch.Event{
		Type: event, Object: object,
	}); err != nil {
		t.Error(err) // Fatal is not allowed in this goroutine
	}
}

// both runs a test in each encoding.
func both(t *testing.T, f func(t *testing.T, mediaType string)) {
	t.Run("protobuf", func(t *testing.T) { f(t, wire.ContentTypeProtobuf) })
	t.Run("json", func(t *testing.T) { f(t, wire.ContentTypeJSON) })
}

// failure is the encoded Status of an API error.
func failure(t testing.TB, mediaType string, status metav1.Status) string {
	t.Helper()
	status.TypeMeta = metav1.TypeMeta{APIVersion: "v1", Kind: "Status"}
	if status.Status == "" {
		status.Status = metav1.StatusFailure
	}
	return string(encode(t, mediaType, &status))
}

var definitionKind = kube.Kind{
	GVR: schema.GroupVersionResource{
		Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions",
	},
	GVK: schema.GroupVersionKind{
		Group: "apiextensions.k8s.io", Version: "v1", Kind: "CustomResourceDefinition",
	},
	Singular: "customresourcedefinition", Watchable: true,
}

// widgetDefinition defines widgetKind, and a version v2 as well.
func widgetDefinition(servesV1 bool) *unstructured.Unstructured {
	version := func(name string, served bool) any {
		return map[string]any{
			"name":    name,
			"served":  served,
			"storage": name == "v2",
			"schema": map[string]any{"openAPIV3Schema": map[string]any{
				"type": "object", "x-kubernetes-preserve-unknown-fields": true,
			}},
		}
	}

	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
		"metadata": map[string]any{"name": "widgets.example.com"},
		"spec": map[string]any{
			"group": "example.com", "scope": "Namespaced",
			"names":    map[string]any{"plural": "widgets", "kind": "Widget"},
			"versions": []any{version("v1", servesV1), version("v2", true)},
		},
	}}
}
