package connect

import (
	"crypto/ed25519"
	"encoding/pem"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"k8s.io/client-go/rest"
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
	return &rest.Config{TLSClientConfig: rest.TLSClientConfig{CAData: ca}}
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

// The kubeconfig does not change during such a rotation, so AcceptCA is not called
// while the file has both.
func TestAcceptCA_followsAFileThatIsRotatedInPlace(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ca.crt")
	withFile := &rest.Config{TLSClientConfig: rest.TLSClientConfig{CAFile: path}}

	for name, first := range map[string]*rest.Config{"from the start": withFile, "later": withCAData(authority(1))} {
		f := &Flags{Resolved: first}
		for _, key := range []byte{1, 2} {
			if err := os.WriteFile(path, authority(key), 0o600); err != nil {
				t.Fatal(err)
			}
			if !f.AcceptCA(withFile) {
				t.Errorf("a file that is named %s is refused with key %d", name, key)
			}
		}
		if f.AcceptCA(withCAData(authority(3))) {
			t.Errorf("after a file that is named %s, an unrelated CA is accepted", name)
		}
	}
}
