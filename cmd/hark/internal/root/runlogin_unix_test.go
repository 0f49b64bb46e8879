//go:build unix

package root

import (
	"crypto/tls"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
)

// gateway is a fixed address for a cluster, whose certificate and token can change.
type gateway struct {
	*cluster
	server      *httptest.Server
	certificate atomic.Pointer[tls.Certificate]
	token       atomic.Value // a string
	refused     atomic.Int64 // the number of requests without that token
}

// newGateway returns a gateway for a cluster with the ConfigMap "first". It accepts
// the token "one". ca is its certificate authority.
func newGateway(t *testing.T) (g *gateway, ca []byte) {
	t.Helper()
	g = &gateway{cluster: newCluster(t, harktest.Options{})}
	g.createConfigMap("first", "1")
	g.token.Store("one")

	discard := log.New(io.Discard, "", 0)
	proxy := httputil.NewSingleHostReverseProxy(must.Get(url.Parse(g.URL())))
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	proxy.ErrorLog = discard
	g.server = httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.Header.Get("Authorization") {
		case "Bearer " + g.token.Load().(string):
			proxy.ServeHTTP(w, r)
			return
		case "":
			w.WriteHeader(http.StatusForbidden) // as for the anonymous user
		default:
			w.WriteHeader(http.StatusUnauthorized)
		}
		g.refused.Add(1)
	}))
	g.server.Config.ErrorLog = discard
	g.server.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{Certificates: []tls.Certificate{*g.certificate.Load()}}, nil
	}}

	ca, certificate := newAuthority()
	g.certificate.Store(certificate)
	g.server.StartTLS()
	t.Cleanup(g.server.Close)
	return g, ca
}

// newAuthority returns a new certificate authority, and a certificate for a gateway.
func newAuthority() ([]byte, *tls.Certificate) {
	chain, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	if err != nil {
		panic(err)
	}
	return chain, new(must.Get(tls.X509KeyPair(chain, key)))
}

// reopen closes all connections. New ones get the certificate, and need the token.
func (g *gateway) reopen(certificate *tls.Certificate, token string) {
	g.certificate.Store(certificate)
	g.token.Store(token)
	g.server.CloseClientConnections()
}

// logIn replaces the kubeconfig. The address and all names stay the same.
func (g *gateway) logIn(ca []byte, user *api.AuthInfo) {
	g.do(clientcmd.WriteToFile(api.Config{
		CurrentContext: "c",
		Contexts:       map[string]*api.Context{"c": {Cluster: "c", AuthInfo: "u"}},
		Clusters:       map[string]*api.Cluster{"c": {Server: g.server.URL, CertificateAuthorityData: ca}},
		AuthInfos:      map[string]*api.AuthInfo{"u": user},
	}, g.kubeconfig+".next"))
	g.do(os.Rename(g.kubeconfig+".next", g.kubeconfig))
}

func withToken(token string) *api.AuthInfo { return &api.AuthInfo{Token: token} }

func withPlugin(token string) *api.AuthInfo {
	const version = "client.authentication.k8s.io/v1"
	answer := `{"apiVersion":"` + version + `","kind":"ExecCredential","status":{"token":"` + token + `"}}`
	return &api.AuthInfo{Exec: &api.ExecConfig{
		APIVersion: version, InteractiveMode: "Never", Command: "echo", Args: []string{answer},
	}}
}

func TestRun_resumesAfterALogout(t *testing.T) {
	g, ca := newGateway(t)
	g.logIn(ca, withToken("one"))
	hark := g.run("configmaps", "--", program(t, "env")).listens(1)

	// The second refusal shows that hark has acted on the first.
	g.logIn(ca, &api.AuthInfo{})
	g.reopen(g.certificate.Load(), "two")
	waitUntil(t, "two refusals", func() bool { return g.refused.Load() >= 2 })

	g.logIn(ca, withToken("two"))
	g.createConfigMap("next", "1")
	hark.prints("configmaps/default/next")
}

func TestRun_endsIfItsAddressMayLeadToAnotherCluster(t *testing.T) {
	for name, tc := range map[string]struct {
		user       func(token string) *api.AuthInfo
		lang, want string
	}{
		"token":  {withToken, "en", "another certificate authority"},
		"plugin": {withPlugin, "zh", "另一个集群"},
	} {
		t.Run(name, func(t *testing.T) {
			g, ca := newGateway(t)
			g.logIn(ca, tc.user("one"))
			state := filepath.Join(t.TempDir(), "state")
			hark := g.run("configmaps", "--lang", tc.lang, "--state", state, "--", program(t, "by-name")).listens(1)

			// hark goes on while its own connection works.
			otherCA, otherCertificate := newAuthority()
			g.logIn(otherCA, tc.user("other"))
			g.createConfigMap("permanent", "1")
			hark.says("no such team")

			g.reopen(otherCertificate, "other")
			if code := hark.exit(); code != cmdutil.ExitError || !strings.Contains(hark.err.String(), tc.want) {
				t.Errorf("exit %d; want 1 and %q in\n%s", code, tc.want, hark.err)
			}
			if saved := must.Get(engine.ReadState(state)); len(saved.Keys) != 1 {
				t.Errorf("the state has %+v; want the parked object", saved.Keys)
			}
		})
	}
}

func TestWatch_followsANewCA(t *testing.T) {
	g, ca := newGateway(t)
	g.logIn(ca, withToken("one"))
	hark := g.watch("configmaps").listens(1)

	newCA, certificate := newAuthority()
	g.logIn(newCA, withToken("two"))
	g.reopen(certificate, "two")
	g.createConfigMap("next", "1")
	hark.prints("default/next")
}

func TestRun_followsARotationOfTheCA(t *testing.T) {
	g, oldCA := newGateway(t)
	g.logIn(oldCA, withToken("one"))
	hark := g.run("configmaps", "--", program(t, "kubeconfig-path")).listens(1)
	path := programConfigPath(t, hark)

	// No request fails until the end, so the client itself never loads both.
	newCA, certificate := newAuthority()
	g.logIn(slices.Concat(oldCA, newCA), withToken("one"))
	awaitReload(t, path)
	g.logIn(newCA, withToken("two"))
	awaitReload(t, path)
	if config, _ := programConfig(t, hark); !slices.Equal(config.CAData, newCA) || config.BearerToken != "two" {
		t.Errorf("the program lacks the new CA or token:\n%s", read(t, path))
	}

	g.reopen(certificate, "two")
	g.createConfigMap("next", "1")
	hark.prints("default/next")
}
