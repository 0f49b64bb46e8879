package renew

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/goleak"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/testing/certtest"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/must"
)

// server answers 401 unless the Authorization header equals accepts.
type server struct {
	accepts         string
	allowsAnonymous bool // a request without the header gets 403 instead
	seen            []string
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	header := r.Header.Get("Authorization")
	s.seen = append(s.seen, header)
	code := http.StatusUnauthorized
	switch {
	case header == s.accepts:
		code = http.StatusOK
	case header == "" && s.allowsAnonymous:
		code = http.StatusForbidden
	}
	return &http.Response{StatusCode: code, Body: http.NoBody}, nil
}

func (*server) CloseIdleConnections() {}

// connect returns a function that sends a request and returns the status code.
func connect(
	t *testing.T, s *server, first *rest.Config, load func() (*rest.Config, error),
) func(method, authorization string) int {
	t.Helper()
	first.Transport = s
	Credentials(first, load)
	client, err := rest.HTTPClientFor(first)
	if err != nil {
		t.Fatal(err)
	}

	return func(method, authorization string) int {
		t.Helper()
		var body io.Reader
		if method == http.MethodPost {
			body = strings.NewReader("{}")
		}
		request, err := http.NewRequestWithContext(t.Context(), method, "http://server.test/", body)
		if err != nil {
			t.Fatal(err)
		}
		if authorization != "" {
			request.Header.Set("Authorization", authorization)
		}

		response, err := client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		_ = response.Body.Close()
		return response.StatusCode
	}
}

func TestCredentials_areLoadedAtMostOnceASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loads := 0
		token := func(value string) *rest.Config {
			return &rest.Config{Host: "server.test", BearerToken: value}
		}
		do := connect(t, &server{accepts: "Bearer new"}, token("old"), func() (*rest.Config, error) {
			loads++
			return token("old"), nil
		})

		for range 100 {
			do("GET", "")
		}
		if loads != 1 {
			t.Errorf("100 refused requests in one moment loaded %d times; want once", loads)
		}

		time.Sleep(time.Second)
		do("GET", "")
		if loads != 2 {
			t.Errorf("a second later: loaded %d times; want 2", loads)
		}
	})
}

func TestCredentials_followTheLoadedConfiguration(t *testing.T) {
	token := func(host, value string) *rest.Config { return &rest.Config{Host: host, BearerToken: value} }
	for _, tc := range []struct {
		name                  string
		loaded                *rest.Config
		err                   error
		method, authorization string
		codes                 [2]int // of the rejected request and of the next one
	}{
		{
			name:   "new token",
			loaded: token("server.test", "new"),
			method: "GET",
			codes:  [2]int{200, 200},
		},
		{
			name:   "request with a body",
			loaded: token("server.test", "new"),
			method: "POST",
			codes:  [2]int{200, 200},
		},
		{
			name:   "another server",
			loaded: token("other.test", "new"),
			method: "GET",
			codes:  [2]int{401, 401},
		},
		{
			name:   "unreadable",
			err:    errors.New("no file"),
			method: "GET",
			codes:  [2]int{401, 401},
		},
		{
			name:          "credentials of the caller",
			loaded:        token("server.test", "new"),
			method:        "GET",
			authorization: "Bearer own",
			codes:         [2]int{401, 401},
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			do := connect(t, &server{accepts: "Bearer new"}, token("server.test", "old"),
				func() (*rest.Config, error) { return tc.loaded, tc.err })

			if codes := [2]int{
				do(tc.method, tc.authorization),
				do(tc.method, tc.authorization),
			}; codes != tc.codes {
				t.Errorf("answers %v; want %v", codes, tc.codes)
			}
		})
	}
}

// A server that allows anonymous requests answers them with 403, not with 401.
func TestCredentials_areRenewedAfterALogout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		loaded := "old"
		s := &server{accepts: "Bearer new", allowsAnonymous: true}
		do := connect(t, s, &rest.Config{Host: "server.test", BearerToken: loaded}, func() (*rest.Config, error) {
			return &rest.Config{Host: "server.test", BearerToken: loaded}, nil
		})

		loaded = ""
		if code := do("GET", ""); code != http.StatusUnauthorized {
			t.Errorf("after the logout: %d; want 401", code)
		}

		loaded = "new"
		time.Sleep(minLoadInterval)
		if code := do("GET", ""); code != http.StatusOK {
			t.Errorf("after the next login: %d; want 200", code)
		}
	})
}

// roundTripperFunc has a type whose values panic if they are compared.
type roundTripperFunc func(*http.Request) (*http.Response, error)

func (f roundTripperFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func TestCredentials_repeatARefusedWriteAtMostOnce(t *testing.T) {
	copyBody := func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("body")), nil }
	loseBody := func() (io.ReadCloser, error) { return nil, errors.New("gone") }
	for name, tc := range map[string]struct {
		loaded  string
		getBody func() (io.ReadCloser, error)
		sent    []string // the token and the body of each request
		code    int
	}{
		"new token":           {"new", copyBody, []string{"old body", "new body"}, 200},
		"new but wrong token": {"wrong", copyBody, []string{"old body", "wrong body"}, 401},
		"same token":          {"old", copyBody, []string{"old body"}, 401},
		"no GetBody":          {"new", nil, []string{"old body"}, 401},
		"failing GetBody":     {"new", loseBody, []string{"old body"}, 401},
	} {
		t.Run(name, func(t *testing.T) {
			var sent []string
			config := &rest.Config{Host: "server.test", BearerToken: "old"}
			config.Transport = roundTripperFunc(func(r *http.Request) (*http.Response, error) {
				token := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
				sent = append(sent, token+" "+string(must.Get(io.ReadAll(r.Body))))

				// http.Client accepts a response without a Body, so a transport may omit it.
				if token != "new" {
					return &http.Response{StatusCode: http.StatusUnauthorized}, nil
				}
				return &http.Response{StatusCode: http.StatusOK}, nil
			})
			Credentials(config, func() (*rest.Config, error) {
				return &rest.Config{Host: "server.test", BearerToken: tc.loaded}, nil
			})
			client := must.Get(rest.HTTPClientFor(config))

			post := func() int {
				request := must.Get(http.NewRequestWithContext(t.Context(),
					http.MethodPost, "http://server.test/", strings.NewReader("body")))
				request.GetBody = tc.getBody
				response, err := client.Do(request)
				if err != nil {
					t.Fatal(err)
				}
				_ = response.Body.Close()
				return response.StatusCode
			}
			if code := post(); code != tc.code || !slices.Equal(sent, tc.sent) {
				t.Errorf("sent %q and got %d; want %q and %d", sent, code, tc.sent, tc.code)
			}

			// The renewal serves the next request, even if this one was not repeated.
			sent = nil
			post()
			if want := []string{tc.loaded + " body"}; !slices.Equal(sent, want) {
				t.Errorf("the next write sent %q; want %q", sent, want)
			}
		})
	}
}

// client-go panics if another transport than its own answers such a request.
func TestCredentials_leaveAWebSocketToItsOwnTransport(t *testing.T) {
	s := httptest.NewTLSServer(http.NotFoundHandler())
	defer s.Close()

	untrusted := &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
	upgrader := roundTripperFunc(func(*http.Request) (*http.Response, error) { return nil, untrusted })
	config := &rest.Config{Host: s.URL}
	Credentials(config, func() (*rest.Config, error) {
		return &rest.Config{Host: s.URL, Insecure: true}, nil
	})

	request := must.Get(http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL, nil))
	request.Header.Set("Sec-WebSocket-Protocol", "v5.channel.k8s.io")
	response, err := config.WrapTransport(upgrader).RoundTrip(request)
	if err == nil {
		_ = response.Body.Close()
	}
	if !errors.Is(err, untrusted) {
		t.Errorf("the error is %v; want that of the original transport", err)
	}
}

func TestCredentials_repeatAWebSocketHandshakeThatAnyTransportCanSend(t *testing.T) {
	config := &rest.Config{Host: "server.test", BearerToken: "old", Transport: &server{accepts: "Bearer new"}}
	Credentials(config, func() (*rest.Config, error) {
		return &rest.Config{Host: "server.test", BearerToken: "new"}, nil
	})

	request := must.Get(http.NewRequestWithContext(t.Context(), http.MethodGet, "http://server.test/", nil))
	request.Header.Set("Upgrade", "websocket")
	request.Header.Set("Sec-WebSocket-Protocol", "v5.channel.k8s.io")
	response, err := must.Get(rest.HTTPClientFor(config)).Do(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if response.StatusCode == http.StatusUnauthorized {
		t.Error("the handshake was refused; want it repeated with the new token")
	}
}

func TestCredentials_replacePasswords(t *testing.T) {
	user := func(password string) *rest.Config {
		return &rest.Config{Host: "server.test", Username: "u", Password: password}
	}
	do := connect(t, &server{accepts: authorizationHeader(user("new"))}, user("old"),
		func() (*rest.Config, error) { return user("new"), nil })
	if code := do("GET", ""); code != http.StatusOK {
		t.Errorf("the answer is %d; want %d", code, http.StatusOK)
	}
}

func TestCredentials_replaceClientCertificates(t *testing.T) {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.TLS.PeerCertificates[0].Subject.CommonName != "new" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	s.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	s.StartTLS()
	defer s.Close()

	user := func(name string) *rest.Config {
		certificate, key := certtest.SelfSigned(t, name)
		return &rest.Config{
			Host:     s.URL,
			Insecure: true, CertData: certificate, KeyData: key,
		}
	}
	config := user("old")
	Credentials(config, func() (*rest.Config, error) { return user("new"), nil })
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	defer utilnet.CloseIdleConnectionsFor(client.Transport)

	response, err := client.Get(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	_ = response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Errorf("the answer is %d; want %d", response.StatusCode, http.StatusOK)
	}
}

func TestCredentials_keepARenewedCertificateWhenTheTokenChanges(t *testing.T) {
	// The server accepts the new certificate with the token that the path names.
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hasToken := r.Header.Get("Authorization") == "Bearer "+r.URL.Path[1:]
		if !hasToken || r.TLS.PeerCertificates[0].Subject.CommonName != "new" {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	s.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	s.Config.SetKeepAlivesEnabled(false) // an open connection would stop virtual time
	s.StartTLS()
	defer s.Close()

	synctest.Test(t, func(t *testing.T) {
		config := &rest.Config{Host: s.URL, Insecure: true}
		config.CertData, config.KeyData = certtest.SelfSigned(t, "old")
		loaded := rest.CopyConfig(config)
		loaded.CertData, loaded.KeyData = certtest.SelfSigned(t, "new")

		Credentials(config, func() (*rest.Config, error) { return rest.CopyConfig(loaded), nil })
		client, err := rest.HTTPClientFor(config)
		if err != nil {
			t.Fatal(err)
		}

		for _, token := range []string{"first", "second"} {
			loaded.BearerToken = token
			response, err := client.Get(s.URL + "/" + token)
			if err != nil {
				t.Fatal(err)
			}
			_ = response.Body.Close()
			if response.StatusCode != http.StatusOK {
				t.Errorf("the %s token gets %s; want 200 OK", token, response.Status)
			}
			time.Sleep(minLoadInterval)
		}
	})
}

// collectingRun runs the tests, and then the garbage collector. client-go ends the
// goroutines that reload a certificate's files only when their transport is collected.
type collectingRun struct{ *testing.M }

func (m collectingRun) Run() int {
	defer heaptest.Live()
	return m.M.Run()
}

func TestMain(m *testing.M) { goleak.VerifyTestMain(collectingRun{m}) }
