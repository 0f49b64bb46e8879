package gunzip_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/internal/client/gunzip"
	"github.com/gocampus/hark/internal/testing/must"
)

// serve starts a server that speaks HTTP/2, and returns a configuration for it.
func serve(t *testing.T, handle http.HandlerFunc) *rest.Config {
	t.Helper()
	server := httptest.NewUnstartedServer(handle)
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	return &rest.Config{Host: server.URL, Insecure: true}
}

func get(t *testing.T, config *rest.Config, header http.Header) *http.Response {
	t.Helper()
	request := must.Get(http.NewRequestWithContext(t.Context(), http.MethodGet, config.Host, nil))
	request.Header = header.Clone()
	return must.Get(must.Get(rest.HTTPClientFor(config)).Do(request))
}

func compress(text string) []byte {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	must.Get(io.WriteString(w, text))
	_ = w.Close() // a buffer cannot fail
	return compressed.Bytes()
}

func TestInstall_changesNeitherRequestsNorResponses(t *testing.T) {
	whole := compress(strings.Repeat("pod ", 1000))
	bodies := map[string][]byte{
		"whole":          whole,
		"two members":    append(compress("a"), whole...),
		"empty member":   append(compress(""), whole...),
		"cut off header": append(compress("a"), whole[:5]...),
		"trailing text":  append(compress("a"), "this is plain text"...),
		"empty":          nil,
		"cut off":        whole[:len(whole)-4],
		"wrong checksum": append(bytes.Clone(whole[:len(whole)-8]), make([]byte, 8)...),
		"not gzip":       []byte("this is plain text"),
	}
	clients := map[string]func(*rest.Config, http.Header){
		"default":     func(*rest.Config, http.Header) {},
		"HTTP/1.1":    func(c *rest.Config, _ http.Header) { c.NextProtos = []string{"http/1.1"} },
		"disabled":    func(c *rest.Config, _ http.Header) { c.DisableCompression = true },
		"own choice":  func(_ *rest.Config, h http.Header) { h.Set("Accept-Encoding", "gzip") },
		"for a range": func(_ *rest.Config, h http.Header) { h.Set("Range", "bytes=0-") },
	}

	for bodyName, body := range bodies {
		config := serve(t, func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Asked", r.Header.Get("Accept-Encoding"))
			w.Header().Set("Content-Encoding", "gzip")
			w.(http.Flusher).Flush()
			_, _ = w.Write(body)
		})

		for clientName, configure := range clients {
			describe := func(installs int) string {
				config, header := rest.CopyConfig(config), http.Header{}
				for range installs {
					gunzip.Install(config)
				}
				configure(config, header)

				response := get(t, config, header)
				defer response.Body.Close()
				text, err := io.ReadAll(response.Body)
				return fmt.Sprintf("asked for %q, got %q, %t, %v: %q", response.Header["Asked"],
					response.Header["Content-Encoding"], response.Uncompressed, err, text)
			}

			want := describe(0)
			for _, installs := range []int{1, 2} {
				if got := describe(installs); got != want {
					t.Errorf("%s, %s:\ngot  %.200s\nwant %.200s", bodyName, clientName, got, want)
				}
			}
		}
	}
}

// spy is a transport of the program's own, which reads the bodies.
type spy struct {
	next http.RoundTripper
	seen []byte
}

func (s *spy) WrappedRoundTripper() http.RoundTripper { return s.next }

func (s *spy) RoundTrip(request *http.Request) (*http.Response, error) {
	response := must.Get(s.next.RoundTrip(request))
	defer response.Body.Close()
	s.seen = must.Get(io.ReadAll(response.Body))
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
}

func TestInstall_leavesPlainBodiesToTheProgramsTransports(t *testing.T) {
	served := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "GZIP")
		_, _ = w.Write(compress("plain"))
	})

	asTransport := &spy{next: must.Get(rest.TransportFor(served))}
	asWrapper := new(spy)
	served.Wrap(func(next http.RoundTripper) http.RoundTripper {
		asWrapper.next = next
		return asWrapper
	})

	configs := map[*spy]*rest.Config{asTransport: {Host: served.Host, Transport: asTransport}, asWrapper: served}
	for s, config := range configs {
		gunzip.Install(config)
		response := get(t, config, http.Header{})
		if err := response.Body.Close(); err != nil || string(s.seen) != "plain" {
			t.Errorf("got %q, %v", s.seen, err)
		}
	}
}

// harkinformers.Wrap gets a finished transport, and managed clusters log in by a plugin.
func TestInstall_decompressesAboveACredentialPlugin(t *testing.T) {
	served := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		_, _ = w.Write(compress("plain"))
	})
	served.ExecProvider = &clientcmdapi.ExecConfig{
		APIVersion: "client.authentication.k8s.io/v1", Command: "unused", InteractiveMode: "Never",
	}
	config := &rest.Config{Host: served.Host, Transport: must.Get(rest.TransportFor(served))}
	gunzip.Install(config)

	// The plugin is not run for a request that has credentials already.
	response := get(t, config, http.Header{"Authorization": {"Bearer token"}})
	defer response.Body.Close()
	reader := fmt.Sprintf("%T", response.Body)
	if text := string(must.Get(io.ReadAll(response.Body))); text != "plain" || reader != "*gunzip.body" {
		t.Errorf("got %q from a %s", text, reader)
	}
}

func TestInstall_deliversEachEventOfAWatchAtOnce(t *testing.T) {
	events := make(chan string)
	config := serve(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Encoding", "gzip")
		w.(http.Flusher).Flush()

		compressed := gzip.NewWriter(w)
		for event := range events {
			_, _ = io.WriteString(compressed, event)
			_ = compressed.Flush()
			w.(http.Flusher).Flush()
		}
	})
	defer close(events)
	gunzip.Install(config)

	response := get(t, config, http.Header{})
	defer response.Body.Close()
	if reader := fmt.Sprintf("%T", response.Body); !strings.Contains(reader, "gunzip") {
		t.Fatalf("the body is a %s", reader)
	}

	// The next event is sent only when this one has been read, so a delay would hang.
	for n := range 200 {
		event := strings.Repeat(fmt.Sprint("event ", n), 1+n*n%97)
		events <- event
		got := make([]byte, len(event))
		if _, err := io.ReadFull(response.Body, got); err != nil || string(got) != event {
			t.Fatalf("event %d: got %q, %v", n, got, err)
		}
	}
}
