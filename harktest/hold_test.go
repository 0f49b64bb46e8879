package harktest_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// wait is a case in which a client waits for a server.
type wait struct {
	name  string
	fault harktest.Fault
	query string
	large bool // the response is large
}

var waits = []wait{
	{name: "silent", fault: harktest.Fault{Silent: true}},
	{name: "delay", fault: harktest.Fault{Delay: 1000 * time.Hour}},
	{name: "bandwidth", fault: harktest.Fault{BytesPerSecond: 1}},
	{name: "watch", query: "?watch=1&timeoutSeconds=3600000"},
	{name: "slow watch", fault: harktest.Fault{BytesPerSecond: 1}, query: "?watch=1&timeoutSeconds=3600000"},
	{
		name:  "half-open watch",
		fault: harktest.Fault{Silent: true, AfterEvents: 1},
		query: "?watch=1&timeoutSeconds=3600000",
	},
	{name: "unread list", large: true},
}

// ends has actions that end a wait. No request may remain in flight.
var ends = map[string]func(s *harktest.Server, leave func()){
	"Close":                  func(s *harktest.Server, _ func()) { s.Close() },
	"GoDown":                 func(s *harktest.Server, _ func()) { s.GoDown() },
	"Restart":                func(s *harktest.Server, _ func()) { s.Restart(harktest.RestartOptions{}) },
	"the client disconnects": func(_ *harktest.Server, leave func()) { leave() },
}

// waitingTransport returns a new transport for HTTP/1.1 or HTTP/2.
func waitingTransport(t *testing.T, s *harktest.Server, http2 bool) *http.Transport {
	t.Helper()
	transport := httpClient(t, s).Transport.(*http.Transport)
	transport.DisableCompression = true // a compressed response would be small
	transport.Protocols = &http.Protocols{}
	transport.Protocols.SetHTTP1(!http2)
	transport.Protocols.SetHTTP2(http2)
	transport.Protocols.SetUnencryptedHTTP2(http2)
	return transport
}

// endsWait makes a request wait, ends the wait, and checks that no request is in
// flight. It leaves the checks to settled, because they differ between real and
// virtual time.
func endsWait(
	t *testing.T, o harktest.Options, w wait, http2 bool, body, end string,
	settled func(inFlight func() int, want int),
) {
	t.Helper()
	s, err := harktest.New(o)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()

	size := 100
	if w.large {
		size = 8 << 20 // exceeds the buffers of a connection
	}
	for i := range 8 { // a ConfigMap is limited to 1 MiB
		create(t, s, configMap("default", fmt.Sprintf("a%d", i),
			map[string]string{"x": strings.Repeat("y", size/8)}))
	}
	s.Inject(w.fault)

	ctx, leave := context.WithCancel(context.Background())
	defer leave()
	method := http.MethodGet
	if body != "" && w.query == "" && !w.large {
		method = http.MethodPost
	}
	r, err := http.NewRequestWithContext(ctx, method,
		s.URL()+"/api/v1/namespaces/default/configmaps"+w.query, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Content-Type", jsonType)

	transport := waitingTransport(t, s, http2)
	answered := make(chan struct{})
	go func() {
		defer close(answered)
		response, err := transport.RoundTrip(r)
		if err != nil {
			return
		}
		if w.large {
			<-ctx.Done()
		} else {
			_, _ = io.Copy(io.Discard, response.Body)
		}
		response.Body.Close()
	}()

	inFlight := func() (n int) {
		for _, r := range s.Requests() {
			if !r.Ended {
				n++
			}
		}
		return n
	}

	eventually(t, func() bool { return len(s.Requests()) == 1 })
	settled(inFlight, 1)
	ends[end](s, leave)
	settled(inFlight, 0)

	leave()
	<-answered
	transport.CloseIdleConnections()
	s.Close()
}

// everyWait calls test for each combination of a wait, a protocol, a request
// body and a way to end the wait. The largest body exceeds the server's limit of
// 3 MiB.
func everyWait(t *testing.T, test func(t *testing.T, w wait, http2 bool, body, end string)) {
	const object = `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"b"}}`
	for _, w := range waits {
		for _, http2 := range []bool{false, true} {
			for _, body := range []string{"", object, object + strings.Repeat(" ", 4<<20)} {
				if w.large && body != "" || w.query != "" && len(body) > 3<<20 {
					continue // same as another case
				}
				for end := range ends {
					t.Run(fmt.Sprintf("%s HTTP2 %v body %d %s",
						w.name, http2, len(body), end), func(t *testing.T) {
						test(t, w, http2, body, end)
					})
				}
			}
		}
	}
}

func TestServer_endsEveryWaitWithItsConnection(t *testing.T) {
	randtest.SkipIfShort(t)
	for name, options := range map[string]harktest.Options{"plain": {}, "TLS": {TLS: true}} {
		t.Run(name, func(t *testing.T) {
			everyWait(t, func(t *testing.T, w wait, http2 bool, body, end string) {
				endsWait(t, options, w, http2, body, end, func(inFlight func() int, want int) {
					if want == 0 { // the kernel may buffer a large response, so the request may end early
						eventually(t, func() bool { return inFlight() == 0 })
					}
				})
			})
		})
	}
}

func TestInMemory_endsEveryWaitWithItsConnection(t *testing.T) {
	everyWait(t, func(t *testing.T, w wait, http2 bool, body, end string) {
		synctest.Test(t, func(t *testing.T) {
			endsWait(t, harktest.Options{InMemory: true}, w, http2, body, end,
				func(inFlight func() int, want int) {
					synctest.Wait()
					if got := inFlight(); got != want {
						t.Errorf("%d requests are in flight; want %d", got, want)
					}
				})
		})
	})
}

// eventually waits until a condition is true.
func eventually(t *testing.T, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); {
		if time.Now().After(deadline) {
			t.Fatal("timeout while waiting for a condition")
		}
		time.Sleep(time.Millisecond)
	}
}
