package integration

import (
	"context"
	"crypto/tls"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/client/renew"
	"github.com/gocampus/hark/internal/testing/certtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// guard puts a proxy in front of a server, and returns the only configuration that
// the proxy accepts. It checks both the token and the client certificate.
func guard(t *testing.T, s *harktest.Server) *rest.Config {
	forward := httputil.NewSingleHostReverseProxy(must.Get(url.Parse(s.URL())))
	forward.ErrorLog = log.New(io.Discard, "", 0)
	proxy := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		hasToken := r.Header.Get("Authorization") == "Bearer new"
		if !hasToken || r.TLS.PeerCertificates[0].Subject.CommonName != "new" {
			w.WriteHeader(http.StatusUnauthorized)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	proxy.Config.ErrorLog = forward.ErrorLog
	proxy.TLS = &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	proxy.EnableHTTP2 = true
	proxy.StartTLS()
	t.Cleanup(proxy.Close)

	config := &rest.Config{Host: proxy.URL, BearerToken: "new"}
	config.CAData = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: proxy.Certificate().Raw})
	config.CertData, config.KeyData = certtest.SelfSigned(t, "new")
	return config
}

func TestCredentials_applyARepeatedWriteOnceAndShowItInTheCache(t *testing.T) {
	oldCertificate, oldKey := certtest.SelfSigned(t, "old")
	for name, outdate := range map[string]func(*rest.Config){
		"token": func(c *rest.Config) { c.BearerToken = "old" },
		"client certificate": func(c *rest.Config) {
			c.CertData = oldCertificate
			c.KeyData = oldKey
		},
		"certificate authority": func(c *rest.Config) { c.CAData = oldCertificate },
	} {
		t.Run(name, func(t *testing.T) {
			w := rig.NewWith(t, harktest.Options{})
			renewed := guard(t, w.Server)
			config := rest.CopyConfig(renewed)
			outdate(config)
			renew.Credentials(config, func() (*rest.Config, error) { return renewed, nil })
			w.Client = rig.Connect(t, config)

			c := hark.New(w.Manager(), rig.Idle)
			rig.Start(t, c)
			<-c.Synced()

			// Only the response to the write can bring it into the cache now.
			w.Inject(harktest.Fault{EventDelay: time.Hour})
			w.Inject(harktest.Fault{Verb: "list", Code: http.StatusInternalServerError})

			// A new clientset begins with the old credentials. A generated name would
			// let the server apply the write twice.
			api := kubernetes.NewForConfigOrDie(w.Client.Config()).CoreV1().ConfigMaps("default")
			object := &corev1.ConfigMap{GenerateName: "a-"}
			created, err := api.Create(t.Context(), object, metav1.CreateOptions{})
			rig.Must(t, err)

			stored := must.Get(harktest.List[*corev1.ConfigMap](w.Server, "default"))
			if len(stored) != 1 {
				t.Errorf("the server has %d objects; want 1", len(stored))
			}

			// With a context that has ended, a read fails if it would have to wait.
			ended, cancel := context.WithCancel(t.Context())
			cancel()
			cached, err := hark.List[corev1.ConfigMap](ended, c.Cache())
			rig.Must(t, err)
			if len(cached) != 1 || cached[0].UID != created.UID {
				t.Errorf("the cache has %v; want %s", cached, created.Name)
			}
		})
	}
}
