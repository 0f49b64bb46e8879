package renew

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/internal/testing/must"
)

// tokenCacheTime is how long client-go may use a token before it reads its file again.
const tokenCacheTime = time.Minute

// rotatingClient was made from a kubeconfig that names a token file.
type rotatingClient struct {
	t          *testing.T
	path       string
	server     server
	kubeconfig *rest.Config // what a reload finds
	do         func(method, authorization string) int
}

func newRotatingClient(t *testing.T, content string) *rotatingClient {
	c := &rotatingClient{t: t, path: filepath.Join(t.TempDir(), "token")}
	c.write(content)

	// client-go's loader sets both fields, and does not trim the token.
	c.kubeconfig = &rest.Config{Host: "server.test", BearerToken: content, BearerTokenFile: c.path}
	load := func() (*rest.Config, error) { return c.kubeconfig, nil }
	c.do = connect(t, &c.server, rest.CopyConfig(c.kubeconfig), load)
	return c
}

func (c *rotatingClient) write(content string) {
	if err := os.WriteFile(c.path, []byte(content), 0o600); err != nil {
		c.t.Fatal(err)
	}
}

// rotate replaces the token in the file, and waits until client-go uses the new one.
func (c *rotatingClient) rotate(token string) {
	c.write(token + "\n")
	time.Sleep(tokenCacheTime)
}

// wantToken checks that a request succeeds if the server accepts only this token.
func (c *rotatingClient) wantToken(token string) {
	c.t.Helper()
	c.server = server{accepts: "Bearer " + token}
	if code := c.do("GET", ""); code != http.StatusOK {
		c.t.Errorf("the server got %q; want the token %q", c.server.seen, token)
	}
}

// wantReload puts a token into the kubeconfig, and checks that the client finds it.
func (c *rotatingClient) wantReload(token string) {
	c.t.Helper()
	c.kubeconfig = &rest.Config{Host: "server.test", BearerToken: token}
	time.Sleep(minLoadInterval)
	c.wantToken(token)
}

func TestCredentials_areReloadedHoweverOftenTheTokenFileRotates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotatingClient(t, "a")
		for _, token := range []string{"b", "c", "d"} {
			c.rotate(token)
			c.wantToken(token)
		}
		c.wantReload("reloaded")

		// client-go still follows the file, but the reloaded credentials must win.
		for _, token := range []string{"e", "f", "g"} {
			c.rotate(token)
			c.wantToken("reloaded")
		}
		c.wantReload("reloaded again")
	})
}

func TestCredentials_followTheTokenFileAfterAReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotatingClient(t, "a")
		c.wantToken("a")

		// Each token is revoked while client-go still has it, which causes a reload.
		for _, token := range []string{"b", "c", "d"} {
			c.write(token)
			c.kubeconfig = &rest.Config{Host: "server.test", BearerToken: token, BearerTokenFile: c.path}
			c.wantToken(token)

			c.rotate(token + "2")
			c.wantToken(token + "2")
		}
	})
}

func TestCredentials_areReloadedIfTheTokenFileEndsWithANewline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		newRotatingClient(t, "a\n").wantReload("reloaded")
	})
}

// client-go keeps sending the last token that it could read.
func TestCredentials_areReloadedAfterTheTokenFileIsRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotatingClient(t, "a")
		c.rotate("b")
		c.wantToken("b")

		if err := os.Remove(c.path); err != nil {
			t.Fatal(err)
		}
		c.wantReload("reloaded")
	})
}

func TestCredentials_neverReplaceThoseOfSomebodyElse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newRotatingClient(t, "a")
		c.wantReload("reloaded")

		// A file that is being rewritten is empty for a moment.
		for _, content := range []string{"b", ""} {
			c.write(content)
			for _, header := range []string{"Bearer other", "Bearer bb", "Basic b", "b", "Bearer "} {
				// The second request would show if the first had been remembered as ours.
				c.server.seen = nil
				c.do("GET", header)
				c.do("GET", header)
				if !slices.Equal(c.server.seen, []string{header, header}) {
					t.Errorf("with %q in the file, %q was sent as %q", content, header, c.server.seen)
				}
			}
		}
	})
}

func TestCredentials_readTheTokenFileOnlyForANewHeader(t *testing.T) {
	for path, want := range map[string]int{"": 0, "token": 1} {
		config := &rest.Config{BearerToken: "a", BearerTokenFile: path}
		Credentials(config, func() (*rest.Config, error) { return nil, os.ErrNotExist })
		transport := config.WrapTransport(&server{}).(*renewingTransport)

		reads := 0
		transport.originalFile.read = func(string) ([]byte, error) {
			reads++
			return []byte("b"), nil
		}
		for _, token := range []string{"a", "a", "b", "b"} {
			request := httptest.NewRequest(http.MethodGet, "/", nil)
			request.Header.Set("Authorization", "Bearer "+token)
			_ = must.Get(transport.RoundTrip(request)).Body.Close()
		}
		if reads != want {
			t.Errorf("with the token file %q: %d reads; want %d", path, reads, want)
		}
	}
}
