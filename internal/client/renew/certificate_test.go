package renew

import (
	"crypto/tls"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	_ "k8s.io/client-go/plugin/pkg/client/auth/oidc"
	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/transport"

	"github.com/gocampus/hark/internal/testing/certtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// cluster is a server that accepts the certificate and the token "new". It answers
// with the query of the request, which shows whether that has passed a wrapper.
type cluster struct {
	t      *testing.T
	server *httptest.Server
	dir    string // for the files of the old login
}

func newCluster(t *testing.T) *cluster {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		chain := r.TLS.PeerCertificates
		hasCertificate := len(chain) > 0 && chain[0].Subject.CommonName == "new"
		if !hasCertificate && r.Header.Get("Authorization") != "Bearer new" {
			http.Error(w, "refused", http.StatusUnauthorized)
			return
		}
		fmt.Fprintln(w, "accepted", r.URL.RawQuery)
	}))
	server.TLS = &tls.Config{ClientAuth: tls.RequestClientCert}
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	t.Cleanup(server.Close)
	return &cluster{t: t, server: server, dir: t.TempDir()}
}

// login puts the credentials of a user into a configuration.
type login func(c *cluster, config *rest.Config, user string)

func anonymous(*cluster, *rest.Config, string) {}

func withToken(_ *cluster, config *rest.Config, user string) { config.BearerToken = user }

func withCertificate(c *cluster, config *rest.Config, user string) {
	config.CertData, config.KeyData = certtest.SelfSigned(c.t, user)
}

func withFiles(c *cluster, config *rest.Config, user string) {
	certificate, key := certtest.SelfSigned(c.t, user)
	config.CertFile = c.newFile(certificate)
	config.KeyFile = c.newFile(key)
}

// withPlugin adds a plugin that prints a certificate. Each run leaves a file "ran".
func withPlugin(c *cluster, config *rest.Config, user string) {
	certificate, key := certtest.SelfSigned(c.t, user)
	c.addPlugin(config, map[string]string{
		"clientCertificateData": string(certificate),
		"clientKeyData":         string(key),
	})
}

func withTokenPlugin(c *cluster, config *rest.Config, user string) {
	c.addPlugin(config, map[string]string{"token": user})
}

func (c *cluster) addPlugin(config *rest.Config, status map[string]string) {
	testenv.NeedsPrograms(c.t, "sh")
	const version = "client.authentication.k8s.io/v1"
	output := must.Get(json.Marshal(map[string]any{
		"apiVersion": version, "kind": "ExecCredential", "status": status,
	}))
	config.ExecProvider = &clientcmdapi.ExecConfig{
		APIVersion:      version,
		InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
		Command:         "sh",
		Args:            []string{"-c", `: > "$0"; printf %s "$1"`, filepath.Join(c.dir, "ran"), string(output)},
	}
}

func (c *cluster) newFile(content []byte) string {
	file := must.Get(os.CreateTemp(c.dir, ""))
	must.Get(file.Write(content))
	_ = file.Close()
	return file.Name()
}

// config returns the configuration of a user, who trusts the server.
func (c *cluster) config(logIn login, user string) *rest.Config {
	config := &rest.Config{Host: c.server.URL}
	config.CAData = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.server.Certificate().Raw})
	logIn(c, config, user)
	return config
}

// renewing returns a copy of config that will load the credentials of "new".
func (c *cluster) renewing(config *rest.Config, logIn login) *rest.Config {
	Credentials(config, func() (*rest.Config, error) { return c.config(logIn, "new"), nil })
	return rest.CopyConfig(config)
}

// write returns the server's answer, or the error.
func (c *cluster) write(client *http.Client) string {
	response, err := client.Post(c.server.URL, "text/plain", strings.NewReader("body"))
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	return strings.TrimSpace(string(must.Get(io.ReadAll(response.Body))))
}

var (
	certificates = map[string]login{"certificate": withCertificate, "files": withFiles, "plugin": withPlugin}
	allLogins    = map[string]login{
		"certificate": withCertificate, "files": withFiles, "plugin": withPlugin,
		"token": withToken, "token plugin": withTokenPlugin,
	}
)

func TestCredentials_renewTheOriginalUser(t *testing.T) {
	oldLogins := map[string]login{"anonymous": anonymous, "token": withToken}
	maps.Copy(oldLogins, certificates)

	for from, oldLogin := range oldLogins {
		for to, newLogin := range allLogins {
			t.Run(from+" to "+to, func(t *testing.T) {
				c := newCluster(t)
				config := c.renewing(c.config(oldLogin, "old"), newLogin)

				// Such settings give the copy its own connections, but no other user.
				config.Dial = new(net.Dialer).DialContext
				config.NextProtos = []string{"http/1.1"}

				if got := c.write(must.Get(rest.HTTPClientFor(config))); got != "accepted" {
					t.Errorf("the write got %q", got)
				}
			})
		}
	}
}

// troubleshooting.md tells users which of these need a restart.
func TestCredentials_renewTheCAUnlessAPluginSuppliesTokens(t *testing.T) {
	for name, logIn := range allLogins {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			old := c.config(logIn, "new")
			old.CAData, _ = certtest.SelfSigned(t, "old authority")

			got := c.write(must.Get(rest.HTTPClientFor(c.renewing(old, logIn))))
			isRenewed := got == "accepted"
			if want := name != "token plugin"; isRenewed != want {
				t.Errorf("the write got %q; want a renewal: %v", got, want)
			}
		})
	}
}

func TestCredentials_renewAfterTheOldFilesAreGone(t *testing.T) {
	c := newCluster(t)
	old := c.config(withFiles, "old")
	untrusted, _ := certtest.SelfSigned(t, "old authority")
	old.CAData = nil
	old.CAFile = c.newFile(untrusted)
	client := must.Get(rest.HTTPClientFor(c.renewing(old, withCertificate)))

	if err := os.RemoveAll(c.dir); err != nil {
		t.Fatal(err)
	}
	time.Sleep(1100 * time.Millisecond) // client-go remembers the files for a second

	if got := c.write(client); got != "accepted" {
		t.Errorf("the write got %q", got)
	}
}

func TestCredentials_renewACopyThatHasLoadedTheOldFiles(t *testing.T) {
	withCertificateFile := func(c *cluster, config *rest.Config, user string) {
		certificate, key := certtest.SelfSigned(c.t, user)
		config.CertFile = c.newFile(certificate)
		config.KeyData = key
	}
	withKeyFile := func(c *cluster, config *rest.Config, user string) {
		certificate, key := certtest.SelfSigned(c.t, user)
		config.CertData = certificate
		config.KeyFile = c.newFile(key)
	}

	for name, logIn := range map[string]login{
		"certificate": withCertificate, "files": withFiles,
		"certificate file": withCertificateFile, "key file": withKeyFile,
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			old := c.config(logIn, "old")
			old.CAFile = c.newFile(old.CAData)
			old.CAData = nil
			config := c.renewing(old, withCertificate)

			// The client is made only after the new login has removed the files.
			if err := errors.Join(rest.LoadTLSFiles(config), os.RemoveAll(c.dir)); err != nil {
				t.Fatal(err)
			}
			if got := c.write(must.Get(rest.HTTPClientFor(config))); got != "accepted" {
				t.Errorf("the write got %q", got)
			}
		})
	}
}

func TestCredentials_renewACopyThatHasLoadedFilesWhichAreThenOverwritten(t *testing.T) {
	c := newCluster(t)
	config := c.renewing(c.config(withFiles, "old"), withCertificate)

	// The copy keeps the old certificate, while the files get another valid one.
	certificate, key := certtest.SelfSigned(t, "new")
	if err := errors.Join(
		rest.LoadTLSFiles(config),
		os.WriteFile(config.CertFile, certificate, 0o600),
		os.WriteFile(config.KeyFile, key, 0o600),
	); err != nil {
		t.Fatal(err)
	}

	if got := c.write(must.Get(rest.HTTPClientFor(config))); got != "accepted" {
		t.Errorf("the write got %q", got)
	}
}

// A user whose certificate cannot be loaded is not the same as an anonymous one.
func TestCredentials_withUnusableFilesAreNotLentToAnAnonymousCopy(t *testing.T) {
	for name, damage := range map[string]func(path string) error{
		"empty key":   func(path string) error { return os.Truncate(path, 0) },
		"missing key": os.Remove,
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			original := c.config(withFiles, "old")
			if err := damage(original.KeyFile); err != nil {
				t.Fatal(err)
			}

			config := c.config(anonymous, "")
			config.WrapTransport = c.renewing(original, withCertificate).WrapTransport
			if got := c.write(must.Get(rest.HTTPClientFor(config))); got != "refused" {
				t.Errorf("the write got %q", got)
			}
		})
	}
}

// The other user's certificate even has the same name as the original one.
func TestCredentials_areNotLentToAnotherUser(t *testing.T) {
	others := map[string]login{"anonymous": anonymous}
	maps.Copy(others, certificates)

	for owner, ownLogin := range allLogins {
		for other, otherLogin := range others {
			for to, newLogin := range map[string]login{"token": withToken, "certificate": withCertificate} {
				t.Run(owner+" to "+to+", copy with "+other, func(t *testing.T) {
					c := newCluster(t)
					config := c.config(otherLogin, "old")
					config.WrapTransport = c.renewing(c.config(ownLogin, "old"), newLogin).WrapTransport

					if got := c.write(must.Get(rest.HTTPClientFor(config))); got != "refused" {
						t.Errorf("the write got %q", got)
					}
				})
			}
		}
	}
}

func TestCredentials_areNotLentToACopyThatEditsThePlugin(t *testing.T) {
	c := newCluster(t)
	config := c.renewing(c.config(withPlugin, "old"), withCertificate)
	config.ExecProvider.Args = c.config(withPlugin, "other").ExecProvider.Args

	if got := c.write(must.Get(rest.HTTPClientFor(config))); got != "refused" {
		t.Errorf("the write got %q", got)
	}
}

func TestCredentials_ofAnAuthProviderAreNotLentToAnAnonymousCopy(t *testing.T) {
	c := newCluster(t)
	config := c.config(anonymous, "")
	config.AuthProvider = &clientcmdapi.AuthProviderConfig{Name: "oidc", Config: map[string]string{
		"idp-issuer-url": "https://issuer.test", "client-id": "hark",
	}}
	config = c.renewing(config, withToken)
	config.AuthProvider = nil

	if got := c.write(must.Get(rest.HTTPClientFor(config))); got != "refused" {
		t.Errorf("the write got %q", got)
	}
}

func TestCredentials_runNoPluginBeforeARequest(t *testing.T) {
	for name, logins := range map[string]struct{ original, ofCopy login }{
		"the original's":           {withPlugin, anonymous},
		"instead of a token":       {withToken, withPlugin},
		"instead of a certificate": {withCertificate, withPlugin},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			original := c.renewing(c.config(logins.original, "old"), withToken)
			copied := c.config(logins.ofCopy, "old")
			copied.WrapTransport = original.WrapTransport

			must.Get(rest.HTTPClientFor(original))
			must.Get(rest.HTTPClientFor(copied))
			if _, err := os.Stat(filepath.Join(c.dir, "ran")); err == nil {
				t.Error("the plugin has run")
			}
		})
	}
}

// dryRun is a wrapper that does not reveal the transport below it.
func dryRun(next http.RoundTripper) http.RoundTripper {
	return roundTripperFunc(func(r *http.Request) (*http.Response, error) {
		r = r.Clone(r.Context())
		r.URL.RawQuery = "dryRun=All"
		return next.RoundTrip(r)
	})
}

func TestCredentials_bypassNoOpaqueWrapper(t *testing.T) {
	for name, test := range map[string]struct {
		old, new  login
		isBeneath bool
		want      string
	}{
		"certificate, wrapper above":   {withCertificate, withCertificate, false, "accepted dryRun=All"},
		"certificate, wrapper beneath": {withCertificate, withCertificate, true, "refused"},
		"plugin, wrapper beneath":      {withToken, withPlugin, true, "refused"},
		"token, wrapper beneath":       {withToken, withToken, true, "accepted dryRun=All"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			config := c.renewing(c.config(test.old, "old"), test.new)
			if test.isBeneath {
				config.WrapTransport = transport.Wrappers(dryRun, config.WrapTransport)
			} else {
				config.Wrap(dryRun)
			}

			if got := c.write(must.Get(rest.HTTPClientFor(config))); got != test.want {
				t.Errorf("the write got %q; want %q", got, test.want)
			}
		})
	}
}
