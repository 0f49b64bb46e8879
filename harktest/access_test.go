package harktest_test

import (
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/harktest"
)

func TestToken_isRequired(t *testing.T) {
	s := harktest.StartWith(t, harktest.Options{Token: "secret"})
	for _, tc := range []struct {
		path, authorization string
		code                int
	}{
		{"/api/v1/pods", "", 401},
		{"/api/v1/pods", "Bearer wrong", 401},
		{"/api/v1/pods", "secret", 401},
		{"/api/v1/pods", "Bearer secret", 200},
		{"/apis", "", 401},
		{"/readyz", "", 200},
		{"/version", "", 200},
	} {
		code, body := request(t, s, http.MethodGet, tc.path, "", "Authorization", tc.authorization)
		if code != tc.code {
			t.Errorf("%s with %q = %d; want %d", tc.path, tc.authorization, code, tc.code)
		}
		if code == 401 && status(t, body).Reason != metav1.StatusReasonUnauthorized {
			t.Errorf("%s with %q: %s", tc.path, tc.authorization, body)
		}
	}
}

func TestToken_isInTheConfigurations(t *testing.T) {
	s := harktest.StartWith(t, harktest.Options{Token: "secret"})
	fromFile, err := clientcmd.RESTConfigFromKubeConfig(s.Kubeconfig())
	if err != nil {
		t.Fatal(err)
	}

	if got := [2]string{s.Config().BearerToken, fromFile.BearerToken}; got != [2]string{"secret", "secret"} {
		t.Errorf("tokens of Config and Kubeconfig = %q", got)
	}
}

// Any page in the developer's browser can send requests to a loopback port. The
// server must recognize them by their headers.
func TestServer_refusesWebPages(t *testing.T) {
	s := harktest.Start(t)
	own := s.URL()
	for _, tc := range []struct {
		name, header, value string
		code                int
	}{
		{"page elsewhere", "Origin", "https://evil.example", 403},
		{"page on another port", "Origin", "http://127.0.0.1:1", 403},
		{"page of a file", "Origin", "null", 403},
		{"own page", "Origin", own, 201},
		{"cross-site", "Sec-Fetch-Site", "cross-site", 403},
		{"same site, another port", "Sec-Fetch-Site", "same-site", 403},
		{"typed by the user", "Sec-Fetch-Site", "none", 201},
		{"rebound name", "Host", "evil.example:8001", 403},
		{"name of this machine", "Host", "localhost:8001", 201},
		{"subdomain of localhost", "Host", "api.localhost", 201},
		{"address", "Host", "[::1]:8001", 201},
		{"no header", "X-Nothing", "", 201},
	} {
		code, body := request(t, s, http.MethodPost, "/api/v1/namespaces/default/configmaps",
			`{"apiVersion":"v1","kind":"ConfigMap","metadata":{"generateName":"page-"}}`,
			tc.header, tc.value)
		if code != tc.code {
			t.Errorf("%s: %d; want %d: %s", tc.name, code, tc.code, body)
		}
	}
}

func TestServer_closesConnectionsWithoutARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := harktest.StartWith(t, harktest.Options{InMemory: true})
		conn, err := s.Config().Dial(t.Context(), "tcp", "")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		// The header never ends, so the server's timeout for reading it applies.
		if _, err := io.WriteString(conn, "GET /api HTTP/1.1\r\nX: "); err != nil {
			t.Fatal(err)
		}

		start := time.Now()
		_, _ = io.Copy(io.Discard, conn) // returns when the server closes the connection
		if took := time.Since(start); took != 10*time.Second {
			t.Errorf("the connection was closed after %s; want 10s", took)
		}
	})
}
