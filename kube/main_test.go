package kube

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"go.uber.org/goleak"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/client/watcherr"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var (
	podKind = Kind{
		GVR:      corev1.SchemeGroupVersion.WithResource("pods"),
		GVK:      corev1.SchemeGroupVersion.WithKind("Pod"),
		Singular: "pod", Namespaced: true, Protobuf: true, Watchable: true,
	}
	nodeKind = Kind{
		GVR:      corev1.SchemeGroupVersion.WithResource("nodes"),
		GVK:      corev1.SchemeGroupVersion.WithKind("Node"),
		Singular: "node", Protobuf: true, Watchable: true,
	}
	widgetKind = Kind{
		GVR:      schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "widgets"},
		GVK:      schema.GroupVersionKind{Group: "example.com", Version: "v1", Kind: "Widget"},
		Singular: "widget", Namespaced: true, Watchable: true,
	}
)

// serve starts a server and returns a client for it.
func serve(t testing.TB, handler http.HandlerFunc) *Client {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return connect(t, &rest.Config{Host: server.URL}, Options{})
}

// connect returns a client that does not limit its rate.
func connect(t testing.TB, config *rest.Config, o Options) *Client {
	t.Helper()
	if config.QPS == 0 {
		config.QPS = -1
	}
	client, err := New(config, o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.CloseIdle)
	return client
}

// transport answers requests without a network.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// answer makes a response of a transport.
func answer(code int, contentType, body string) *http.Response {
	return &http.Response{
		StatusCode: code, Proto: "HTTP/1.1", ProtoMajor: 1, ProtoMinor: 1,
		Header: http.Header{"Content-Type": {contentType}},
		Body:   io.NopCloser(strings.NewReader(body)),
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
