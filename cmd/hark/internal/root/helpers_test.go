package root

import (
	"crypto/tls"
	"net/http"
	"os"
	"os/exec"
	"testing"
)

// read returns the content of a file.
func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

// get requests a URL without credentials and returns the status code.
func get(t *testing.T, url string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}

	client := &http.Client{Transport: &http.Transport{
		DisableKeepAlives: true,
		TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
	}}
	answer, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
	return answer.StatusCode
}

// needs skips the test if one of the programs is not installed. In CI, a
// missing kubectl fails the test instead.
func needs(t *testing.T, programs ...string) {
	t.Helper()
	for _, program := range programs {
		_, err := exec.LookPath(program)
		switch {
		case err == nil:
		case program == "kubectl" && os.Getenv("CI") == "true":
			t.Fatalf("no kubectl in PATH: %v", err)
		default:
			t.Skipf("no %s in PATH", program)
		}
	}
}
