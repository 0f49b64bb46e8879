package root

import (
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
)

func TestRun_failsIfNoProcessWasKnownToWork(t *testing.T) {
	for _, flag := range []string{"--leader-elect", "--shards=2"} {
		c := newCluster(t, harktest.Options{})
		c.createConfigMap("a", "1")
		c.Inject(harktest.Fault{Resource: "leases", Code: 403, Message: "no leases for you"})
		hark := c.run("configmaps", flag, leaseNameFlag, "--", program(t, "quiet")).listens(1)
		hark.says("no leases for you")

		hark.cancel(cmdutil.ErrTimeUp)
		if code := hark.exit(); code != cmdutil.ExitError ||
			!strings.Contains(hark.err.String(), "error: no leader was ever seen") {
			t.Errorf("%s: exit %d; want 1\n%s", flag, code, hark.err)
		}
	}
}

func TestRun_doesNotBlameRBACForAMissingLeaseNamespace(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.run("configmaps", "--leader-elect", leaseNameFlag, "--leader-elect-resource-namespace", "missing",
		"--", program(t, "quiet")).listens(1)
	hark.says("try: create the Lease's namespace")

	hark.cancel(cmdutil.ErrTimeUp)
	if code := hark.exit(); code != cmdutil.ExitError || strings.Contains(hark.err.String(), "on leases") {
		t.Errorf("exit %d; want 1, and no word of permissions\n%s", code, hark.err)
	}
}

func TestRun_failsIfWhenFailedAndTheCommandEndsByItself(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	for when, want := range map[string]int{
		"object.missing == 1": cmdutil.ExitError,
		"false":               cmdutil.ExitDone,
	} {
		got := run(t.Context(), nil, "hark", "run", "configmaps", "--once", "--kubeconfig", c.kubeconfig,
			"--when", when, "--", program(t, "quiet"))
		if got.code != want {
			t.Errorf("--when %q: want exit %d: %s", when, want, got)
		}
	}
}

func TestRun_rejectsOnceWithoutAdd(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for flag, want := range map[string]int{
		"--on=delete": cmdutil.ExitUsage,
		"--on=add":    cmdutil.ExitDone,
		"--state=" + filepath.Join(t.TempDir(), "state"): cmdutil.ExitDone,
	} {
		hark := c.run("configmaps", "--once", "--on=update", flag, "--", program(t, "quiet"))
		if code := hark.exit(); code != want {
			t.Errorf("%s: exit %d; want %d\n%s", flag, code, want, hark.err)
		}
	}
}

func TestServers_dropARequestWhoseBodyNeverComes(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hooks := hurried
	hooks.ReadTimeout = 50 * time.Millisecond
	for _, flag := range []string{"--dash", "--health"} {
		addr, _ := healthAddress(t)
		startWith(t, hooks, nil, "hark", "run", "configmaps", "--kubeconfig", c.kubeconfig,
			flag, addr, "--", program(t, "quiet")).listens(1)

		conn, err := net.Dial("tcp", addr)
		c.do(err)
		c.do(conn.SetDeadline(time.Now().Add(patience)))

		// The request announces ten bytes of body, and never sends them.
		_, _ = io.WriteString(conn, "POST / HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\n")
		if _, err := io.Copy(io.Discard, conn); os.IsTimeout(err) {
			t.Errorf("%s keeps the connection", flag)
		}
		c.do(conn.Close())
	}
}

func TestRun_failsIfItsReaderLeavesBeforeTheWorkIsDone(t *testing.T) {
	for flag, want := range map[string]int{"--dry-run=false": cmdutil.ExitError, "--dry-run": cmdutil.ExitDone} {
		c := newCluster(t, harktest.Options{})
		hark := c.run("configmaps", flag, "--", program(t, "by-name")).listens(1)
		hark.out.fail(brokenPipeError(t))

		if want == cmdutil.ExitError {
			c.createConfigMap("parks", "1")
			hark.says("the quota is used up")
		}
		c.createConfigMap("prints", "1")
		if code := hark.exit(); code != want || strings.Contains(hark.err.String(), "not done") != (want != 0) {
			t.Errorf("%s: exit %d; want %d\n%s", flag, code, want, hark.err)
		}
	}
}

func TestRun_failsIfOnceHasSkippedAnUnreadableObject(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	c.createConfigMap("unreadable", "1")

	proxy := httputil.NewSingleHostReverseProxy(must.Get(url.Parse(c.URL())))
	proxy.Transport = &http.Transport{DisableKeepAlives: true}
	proxy.ErrorLog = log.New(io.Discard, "", 0)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch query := r.URL.Query(); {
		case query.Has("sendInitialEvents"):
			w.WriteHeader(http.StatusUnprocessableEntity) // as a server without streaming lists
			return
		case query.Has("watch"):
			proxy.ServeHTTP(w, r)
			return
		}

		response := httptest.NewRecorder()
		r.Header.Del("Accept-Encoding")
		proxy.ServeHTTP(response, r)
		w.Header().Set("Content-Type", response.Header().Get("Content-Type"))
		w.WriteHeader(response.Code)
		_, _ = io.WriteString(w, strings.Replace(response.Body.String(), `"unreadable"`, "7", 1))
	}))
	t.Cleanup(server.Close)

	hark := c.run("configmaps", "--once", "--server", server.URL, "--", program(t, "env"))
	if code := hark.exit(); code != cmdutil.ExitError || !strings.Contains(hark.err.String(), "error: hark has skipped") {
		t.Errorf("exit %d; want 1\n%s", code, hark.err)
	}
	hark.prints("configmaps/default/a")
}

func TestRun_blamesItsReaderForWorkThatIsLeft(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for i := range 50 {
		c.createConfigMap(fmt.Sprint("c", i), "1")
	}

	// Nothing runs before the first list, which waits for the reader to go.
	lift := c.Inject(harktest.Fault{Resource: "configmaps", Code: 503})
	hark := c.run("configmaps", "--wait", "--workers=1", "--", program(t, "env"))
	hark.out.fail(brokenPipeError(t))
	lift()

	if code := hark.exit(); code != cmdutil.ExitError || !strings.Contains(hark.err.String(), "to a file") {
		t.Errorf("exit %d; want 1, and the advice to redirect the output\n%s", code, hark.err)
	}
}
