package connect

import (
	"crypto/ed25519"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"io"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/cert"

	"github.com/gocampus/hark/internal/testing/must"
)

// authority returns a new certificate for the key with the given number.
func authority(key byte) []byte {
	private := ed25519.NewKeyFromSeed(slices.Repeat([]byte{key}, ed25519.SeedSize))
	certificate := must.Get(cert.NewSelfSignedCACert(cert.Config{CommonName: "ca"}, private))
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate.Raw})
}

func withCAData(ca []byte) *rest.Config {
	return &rest.Config{CAData: ca}
}

func TestAcceptCA_comparesTheKeysIfBothHaveSome(t *testing.T) {
	for name, tc := range map[string]struct {
		first, newer []byte
		want         bool
	}{
		"renewed certificate": {authority(1), authority(1), true},
		"another key":         {authority(1), authority(2), false},
		"none at first":       {nil, authority(1), true},
		"none later":          {authority(1), nil, true},
	} {
		f := &Flags{Resolved: withCAData(tc.first)}
		if got := f.AcceptCA(withCAData(tc.newer)); got != tc.want {
			t.Errorf("%s: %t; want %t", name, got, tc.want)
		}
	}
}

// The CA of a pod is such a file.
func TestAcceptCA_followsTheOriginalFileIfItIsOverwritten(t *testing.T) {
	withFile := &rest.Config{CAFile: filepath.Join(t.TempDir(), "ca.crt")}
	f := &Flags{Resolved: withFile}

	for _, key := range []byte{1, 2} {
		if err := os.WriteFile(withFile.CAFile, authority(key), 0o600); err != nil {
			t.Fatal(err)
		}
		if !f.AcceptCA(withFile) {
			t.Errorf("the file is refused with key %d", key)
		}
	}
	if f.AcceptCA(withCAData(authority(3))) {
		t.Error("an unrelated CA is accepted")
	}
}

func TestRefuseOtherCA_failsOnlyAtAnUntrustedCertificateWhileTheCAIsAnother(t *testing.T) {
	plugin := rest.Config{ExecProvider: &api.ExecConfig{}}
	oidc := rest.Config{AuthProvider: &api.AuthProviderConfig{Name: "oidc"}}
	untrusted := x509.UnknownAuthorityError{}

	for name, tc := range map[string]struct {
		login     rest.Config
		laterKeys []byte // of the CAs that the kubeconfig has in turn, after key 1
		handshake error
		want      bool
	}{
		"plugin":               {plugin, []byte{2}, untrusted, true},
		"auth provider":        {oidc, []byte{2}, untrusted, true},
		"static token":         {rest.Config{}, []byte{2}, untrusted, false}, // reload decides
		"same CA":              {plugin, []byte{1}, untrusted, false},
		"first CA is back":     {plugin, []byte{2, 1}, untrusted, false},
		"trusted handshake":    {plugin, []byte{2}, nil, false},
		"handshake breaks off": {plugin, []byte{2}, io.EOF, false},
	} {
		f := &Flags{Resolved: &tc.login}
		f.Resolved.CAData = authority(1)
		hasFailed := false
		ctx := f.RefuseOtherCA(t.Context(), func() { hasFailed = true })
		for _, key := range tc.laterKeys {
			f.AcceptCA(withCAData(authority(key)))
		}

		httptrace.ContextClientTrace(ctx).TLSHandshakeDone(tls.ConnectionState{}, tc.handshake)
		if hasFailed != tc.want {
			t.Errorf("%s: failed: %t; want %t", name, hasFailed, tc.want)
		}
	}
}

func TestReload_refusesOnlyAnotherCAAtTheSameAddress(t *testing.T) {
	const address = "https://server.test"
	for name, tc := range map[string]struct {
		address   string
		key       byte
		isRefused bool
	}{
		"same CA":         {address, 1, false},
		"another CA":      {address, 2, true},
		"another address": {"https://other.test", 2, false},
	} {
		f := &Flags{Resolved: withCAData(authority(1)), Kubeconfig: filepath.Join(t.TempDir(), "config")}
		f.Resolved.Host = address
		hasFailed := false
		f.RefuseOtherCA(t.Context(), func() { hasFailed = true })

		cluster := &api.Cluster{Server: tc.address, CertificateAuthorityData: authority(tc.key)}
		if err := clientcmd.WriteToFile(api.Config{
			CurrentContext: "c",
			Contexts:       map[string]*api.Context{"c": {Cluster: "c"}},
			Clusters:       map[string]*api.Cluster{"c": cluster},
		}, f.Kubeconfig); err != nil {
			t.Fatal(err)
		}

		_, err := f.reload()
		if hasFailed != tc.isRefused || (err != nil) != tc.isRefused {
			t.Errorf("%s: failed: %t, error: %v; want a refusal: %t", name, hasFailed, err, tc.isRefused)
		}
	}
}
