package root

import (
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

// These tests must not import an auth provider, because they check that the tool does.

var (
	validIDToken   = idToken(2100)
	expiredIDToken = idToken(2001)
)

const (
	firstRefreshToken  = "hunter2-first"
	secondRefreshToken = "hunter2-second"
)

// idToken returns a JWT that expires at the start of a year. It has no real header
// or signature, because client-go reads only the expiry.
func idToken(year int) string {
	claims := fmt.Appendf(nil, `{"exp":%d}`, time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC).Unix())
	return "header." + base64.RawURLEncoding.EncodeToString(claims) + ".signature"
}

// oidcCluster is a cluster that accepts only validIDToken. Its issuer exchanges
// firstRefreshToken for that token and secondRefreshToken, but only once.
type oidcCluster struct {
	*cluster
	issuer    string
	clientID  string
	refreshed atomic.Bool // whether firstRefreshToken has been used
}

func newOIDCCluster(t *testing.T) *oidcCluster {
	t.Helper()
	c := &oidcCluster{
		cluster: newCluster(t, harktest.Options{TLS: true, Token: validIDToken}),
		// client-go keeps a login for each server, issuer and client ID, and a later
		// test may get the same ports.
		clientID: rand.Text(),
	}

	issuer := httptest.NewServer(http.HandlerFunc(c.serveIssuer))
	t.Cleanup(issuer.Close)
	c.issuer = issuer.URL
	return c
}

func (c *oidcCluster) serveIssuer(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	if r.URL.Path == "/.well-known/openid-configuration" {
		fmt.Fprintf(w, `{"token_endpoint":"http://%s/token"}`, r.Host)
		return
	}

	if r.FormValue("refresh_token") != firstRefreshToken {
		http.Error(w, "unknown refresh token", http.StatusBadRequest)
		return
	}
	if wasUsed := c.refreshed.Swap(true); wasUsed {
		http.Error(w, "used refresh token", http.StatusBadRequest)
		return
	}
	fmt.Fprintf(w, `{"access_token":"unused","id_token":%q,"refresh_token":%q}`,
		validIDToken, secondRefreshToken)
}

// logIn puts an OIDC login into the kubeconfig. refreshToken may be empty.
func (c *oidcCluster) logIn(idToken, refreshToken string) {
	config, err := clientcmd.LoadFromFile(c.kubeconfig)
	c.do(err)
	provider := &api.AuthProviderConfig{Name: "oidc", Config: map[string]string{
		"idp-issuer-url": c.issuer,
		"client-id":      c.clientID,
		"id-token":       idToken,
		"refresh-token":  refreshToken,
	}}
	config.AuthInfos[config.Contexts[config.CurrentContext].AuthInfo] = &api.AuthInfo{AuthProvider: provider}
	c.do(clientcmd.WriteToFile(*config, c.kubeconfig))
}

func TestWatch_refreshesAndSavesAnOIDCLogin(t *testing.T) {
	c := newOIDCCluster(t)
	c.createPod("web")
	c.logIn(expiredIDToken, firstRefreshToken)

	c.watch("pods").prints("default/web")

	saved := read(t, c.kubeconfig)
	if !strings.Contains(saved, validIDToken) || !strings.Contains(saved, secondRefreshToken) {
		t.Errorf("the kubeconfig lacks a new token:\n%s", saved)
	}
}

func TestRun_refusesALoginWithARefreshToken(t *testing.T) {
	for lang, hint := range map[string]string{"en": "credential plugin", "zh": "凭据插件"} {
		c := newOIDCCluster(t)
		c.logIn(expiredIDToken, firstRefreshToken)

		got := run(t.Context(), nil, "hark", "run", "namespaces/default", "--once", "--lang", lang,
			"--kubeconfig", c.kubeconfig, "--", program(t, "echo"))

		expectNoCredential(t, got, hint)
		if got.code != cmdutil.ExitError || got.out != "" {
			t.Errorf("want an error before the program starts, got\n%s", got)
		}
		if c.refreshed.Load() {
			t.Error("the refresh token was used")
		}
	}
}

func TestRun_acceptsARefreshTokenInADryRun(t *testing.T) {
	c := newOIDCCluster(t)
	c.logIn(validIDToken, firstRefreshToken)

	hark := c.run("namespaces/default", "--once", "--dry-run", "--", program(t, "echo"))
	if code := hark.exit(); code != cmdutil.ExitDone {
		t.Errorf("exit %d:\n%s", code, hark.err)
	}
}
