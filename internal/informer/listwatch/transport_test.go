package listwatch

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
)

func TestWatch_usesTheConfigurationsTransportWithoutItsRateLimit(t *testing.T) {
	came := make(chan string, 1)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		came <- r.Proto + " " + r.Header.Get("Accept-Encoding")
		w.Header().Set("Content-Type", wire.ContentTypeJSON)
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	for want, config := range map[string]*rest.Config{
		"HTTP/2.0 gzip": {},
		"HTTP/1.1 ": {
			TLSClientConfig:    rest.TLSClientConfig{NextProtos: []string{"http/1.1"}},
			DisableCompression: true,
		},
	} {
		config.Host, config.Insecure, config.RateLimiter =
			server.URL, true, flowcontrol.NewFakeNeverRateLimiter()
		stream, err := New(connect(t, config, kube.Options{}), podKind, Options{}).
			Watch(t.Context(), protocol.WatchOptions{})
		if err != nil {
			t.Fatal(err)
		}
		_ = stream.Close()

		if got := <-came; got != want {
			t.Errorf("the watch came by %q; want %q", got, want)
		}
	}
}
