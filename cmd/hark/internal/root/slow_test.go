package root

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/harktest"
)

// startImpatient starts a command that says what it is waiting for after only
// 20 ms.
func startImpatient(t *testing.T, env environment, args ...string) *live {
	t.Helper()
	h := hurried
	h.Slow = 20 * time.Millisecond
	h.KillAfter = time.Second
	return startWith(t, h, env, append([]string{"hark"}, args...)...)
}

func (c *cluster) impatient(command string, args ...string) *live {
	c.t.Helper()
	return startImpatient(c.t, nil, append([]string{command, "--kubeconfig", c.kubeconfig}, args...)...)
}

// silentAddress returns an address that accepts connections and never answers.
func silentAddress(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener.Addr().String()
}

func TestSayIfSlow_namesOnlyLongWaitsAndEachOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var said strings.Builder
		env := cmdutil.NewEnv(cmdutil.Process{Err: &said, Getenv: environment(nil).get})
		wait := func(server string, d time.Duration) {
			defer env.SayIfSlow(text.WaitingForAnswer, "server", server)()
			time.Sleep(d) // virtual time
		}

		// By default, a wait counts as slow after 3 s.
		wait("quick", 2*time.Second)
		wait("slow", 4*time.Second)
		wait("slow", 4*time.Second)
		if want := "waiting for an answer from slow\n"; said.String() != want {
			t.Errorf("stderr %q; want %q", &said, want)
		}
	})
}

func TestCommands_nameASilentAddress(t *testing.T) {
	home(t)
	address := silentAddress(t)
	for _, args := range [][]string{
		{"watch", "pods", "-s", "http://" + address},
		{"run", "pods", "-s", "http://" + address, "--", program(t, "quiet")},
		{"manifest", "pods", "-s", "http://" + address, "--image", "tools", "--", "./sync.sh"},
		{"inspect", address},
	} {
		startImpatient(t, nil, args...).says("waiting for an answer from " + address + "\n")
	}
}

func TestCommands_nameASlowFirstList(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.Inject(harktest.Fault{Resource: "pods", Silent: true})
	c.Inject(harktest.Fault{Resource: "namespaces", Silent: true})

	const line = ": waiting for the first list from the server\n"
	c.impatient("watch", "pods").says("Pod" + line)
	c.impatient("watch", "configmaps", "--namespace-selector", "team=web").says("Namespace" + line)
	c.impatient("run", "configmaps", "--related", "all=pods", "--", program(t, "quiet")).says("Pod" + line)
}

func TestRun_namesASlowCheckOfItsInput(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.impatient("run", "configmaps", "--backoff", "10ms..10ms", "--grace", "10ms",
		"--", program(t, "refusing")).listens(1)
	c.Inject(harktest.Fault{Verb: "list", Resource: "configmaps", Silent: true})
	hark.says("waiting for the server to confirm that the input of a run is up to date\n")
}

func TestRun_namesASlowPatchOfItsFinalizer(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	defer c.Inject(harktest.Fault{Verb: "patch", Silent: true})()
	hark := c.impatient("run", "configmaps", "--finalizer", "example.com/cleanup", "--grace", "10ms",
		"--", program(t, "quiet"))
	hark.says("waiting for the server to patch a finalizer")
}

func TestRun_doesNotCallAnUnreadLeaseFree(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	defer c.Inject(harktest.Fault{Resource: "leases", Silent: true})()
	hark := c.run("configmaps", "--leader-elect", leaseNameFlag, "--", program(t, "quiet"))
	hark.says("this process runs nothing: waiting for the server to return the lease\n")
}

func TestRun_namesASlowReleaseOfItsLease(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark := c.impatient("run", "configmaps", "--leader-elect", leaseNameFlag, "--", program(t, "quiet"))
	hark.says("held by this process")

	lift := c.Inject(harktest.Fault{Verb: "update", Resource: "leases", Silent: true})
	defer lift()
	hark.cancel(cmdutil.ErrInterrupted)
	hark.says(": waiting for the server to release it\n")
}

func TestRun_namesASlowCollectorOfTraces(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")

	// The collector answers when the test ends, so that hark need not time out.
	collector := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		<-t.Context().Done()
	}))
	t.Cleanup(collector.Close)

	env := environment{"OTEL_EXPORTER_OTLP_ENDPOINT": collector.URL}
	hark := startImpatient(t, env, "run", "configmaps", "--once", "--kubeconfig", c.kubeconfig,
		"--", program(t, "quiet"))
	hark.says("waiting for the collector to take the last traces\n")
}

func TestWatch_leavesOutExistingObjectsWithWatchOnly(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createPod("old")
	hark := c.watch("pods", "--watch-only").listens(1)

	c.createPod("new")
	c.setPhase("old", "Running")
	hark.prints("Running\n")
	want := "[hh:mm:ss] Added    default/new 0/1 Pending\n[hh:mm:ss] Modified default/old 0/1 Running\n"
	if hark.lines() != want {
		t.Errorf("stdout %q; want %q", hark.lines(), want)
	}
}

func TestRunOnce_needsNoRightToWatch(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	c.Inject(harktest.Fault{Verb: "watch", Code: 403, Message: `User "dev" cannot watch resource "configmaps"`})
	hark := c.run("configmaps", "--once", "--", program(t, "quiet"))
	if code := hark.exit(); code != cmdutil.ExitDone ||
		strings.Contains(hark.err.String(), "cannot watch") ||
		!strings.Contains(hark.err.String(), "1 done") {
		t.Errorf("exit %d; stderr:\n%s", code, hark.err)
	}
}
