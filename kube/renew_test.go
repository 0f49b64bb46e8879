package kube

import (
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/gocampus/hark/internal/writes"
)

// guarded serves an empty list over TLS for requests with the current token.
type guarded struct {
	*httptest.Server
	token    atomic.Value
	requests atomic.Int64
}

func guard(t *testing.T, token string) *guarded {
	t.Helper()
	g := &guarded{}
	g.token.Store(token)
	g.Server = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		g.requests.Add(1)
		if r.Header.Get("Authorization") != "Bearer "+g.token.Load().(string) {
			http.Error(w, "Unauthorized", http.StatusUnauthorized)
			return
		}

		w.Header().Set("Content-Type", "application/json")
		_, _ = fmt.Fprint(w,
			`{"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":"1"},"items":[]}`)
	}))
	t.Cleanup(g.Close)
	return g
}

// kubeconfig writes a kubeconfig for the server with a token.
func (g *guarded) kubeconfig(t *testing.T, path, token string) {
	t.Helper()
	authority := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: g.Certificate().Raw})
	write(t, path+".ca", string(authority))
	write(t, path, fmt.Sprintf(`
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}, {name: other, context: {cluster: other, user: other}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority: %q}}, {name: other, cluster: {server: "https://other.test"}}]
users: [{name: u, user: {token: %q}}, {name: other, user: {token: other}}]
`, g.URL, path+".ca", token))
}

// list opens a list and returns its error.
func list(t *testing.T, client *Client) error {
	t.Helper()
	response, err := client.HTTP().Get(client.Config().Host + "/api/v1/pods")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	return nil
}

func TestLoadConfig_followsRenewedCredentials(t *testing.T) {
	isolate(t)
	server := guard(t, "first")
	path := filepath.Join(t.TempDir(), "config")
	server.kubeconfig(t, path, "first")
	config, _, err := LoadConfig(ConfigOptions{Kubeconfig: path})
	if err != nil {
		t.Fatal(err)
	}
	client := connect(t, config, Options{})
	if err := list(t, client); err != nil {
		t.Fatal(err)
	}

	server.token.Store("second")
	server.kubeconfig(t, path, "second")
	if err := list(t, client); err != nil {
		t.Errorf("after the renewal: %v", err)
	}

	// The client keeps the new token, so the next list is not refused first.
	before := server.requests.Load()
	if err := list(t, client); err != nil || server.requests.Load() != before+1 {
		t.Errorf("the next list: %v after %d requests; want 1", err, server.requests.Load()-before)
	}
}

func TestLoadConfig_observesRequestsAfterTheCertificatesHaveChanged(t *testing.T) {
	isolate(t)
	server := guard(t, "second")
	path := filepath.Join(t.TempDir(), "config")
	server.kubeconfig(t, path, "first")
	config, _, err := LoadConfig(ConfigOptions{Kubeconfig: path})
	if err != nil {
		t.Fatal(err)
	}
	client := connect(t, config, Options{})

	// This kubeconfig names another file of certificates, so it needs new connections.
	server.kubeconfig(t, path+".new", "second")
	if err := os.Rename(path+".new", path); err != nil {
		t.Fatal(err)
	}
	if err := list(t, client); err != nil {
		t.Fatal(err)
	}

	isObserved := false
	ctx := writes.FindHub(t.Context(), func(*writes.Hub, writes.Collection) { isObserved = true })
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL+"/api/v1/pods", nil)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.HTTP().Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	if !isObserved {
		t.Error("the request has bypassed the hub")
	}
}
