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

// The CA of a pod is such a file.
func TestAcceptCA_followsTheOriginalFileIfItIsOverwritten(t *testing.T) {
	withFile := &rest.Config{TLSClientConfig: rest.TLSClientConfig{CAFile: filepath.Join(t.TempDir(), "ca.crt")}}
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
