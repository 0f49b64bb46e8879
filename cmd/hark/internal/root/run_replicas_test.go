package root

import (
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// leaseNameFlag names the Lease, which leader election requires.
const leaseNameFlag = "--leader-elect-resource-name=x"

func TestRun_handsOverToTheProcessThatStandsBy(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	command := []string{"configmaps", "--leader-elect", leaseNameFlag, "--", program(t, "env")}

	first := c.run(command...)
	first.prints("configmaps/default/a takeover")
	first.says("held by this process since ")

	second := c.run(command...).listens(1)
	second.says(", standing by")

	if code := first.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, first.err)
	}
	second.prints("configmaps/default/a takeover")
	second.says("held by this process since ")
	if !regexp.MustCompile(`went from \S+ to \S+ at \d\d:\d\d:\d\d, because`).MatchString(second.err.String()) {
		t.Errorf("the second process does not say when the lease has moved:\n%s", second.err)
	}

	first.says("Lease default/x: released, another process may work\n")

	if code := second.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, second.err)
	}
}

func TestRun_showsItsShardsInOneLine(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	command := []string{
		"configmaps", "--shards", "8", "--leader-elect-resource-name", "x",
		"--leader-elect-retry-period", "200ms", "--", program(t, "quiet"),
	}
	first := c.run(command...)
	first.says("Lease default/x and 7 more: this process works on 8 of 8 shards, as ")

	second := c.run(command...)
	second.says("this process works on 4 of 8 shards")
	first.says("this process works on 4 of 8 shards")

	second.interrupt()
	first.interrupt()
	released := "Lease default/x and 7 more: released, another process may work\n"
	if said := first.err.String(); strings.Count(said, "another process may work") != 1 ||
		!strings.Contains(said, released) ||
		strings.Contains(said, "held by") {
		t.Errorf("want no line about who holds a single shard, and %q:\n%s", released, said)
	}
}

func TestRun_showsWhyNoProcessWorks(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.Inject(harktest.Fault{Resource: "leases", Code: 403, Message: "no leases for you"})
	hark := c.run("configmaps", "--leader-elect",
		"--leader-elect-resource-name", "x", "--leader-elect-resource-namespace", "team",
		"--", program(t, "env"))
	hark.says("Lease team/x: this process runs nothing: no leases for you\n")
}

func TestRun_rejectsFlagsThatConflictWithReplicas(t *testing.T) {
	for flags, want := range map[string]string{
		"--leader-elect":           "error: --leader-elect and --shards need --leader-elect-resource-name\n",
		"--shards 2":               "try: add --leader-elect-resource-name NAME",
		"--leader-elect --once":    "error: --once cannot be used with --leader-elect",
		"--leader-elect --state s": "error: --state cannot be used with --leader-elect",
		"--leader-elect --dry-run": "error: --dry-run runs nothing",
		"--leader-elect-resource-name x": "error: --leader-elect-resource-name " +
			"needs --leader-elect\n",
		"--shards 3 --once": "error: --once cannot be used with --leader-elect",
		"--shards 101":      "error: --shards must be from 1 to 100, not 101",
		"--leader-elect --leader-elect-renew-deadline 1s": "error: --leader-elect-renew-deadline " +
			"must be at least three times --leader-elect-retry-period, which is 2s: it is 1s\n",
		"--health 127.0.0.1:http-alt-alt -s 127.0.0.1:1":   "error: --health cannot be served: ",
		"--leader-elect --leader-elect-resource-name x-":   `error: --leader-elect-resource-name "x-": a lowercase RFC 1123 subdomain must `,
		"--shards 2 --leader-elect-resource-namespace a.b": `error: --leader-elect-resource-namespace "a.b": `,
	} {
		t.Run(flags, func(t *testing.T) {
			t.Chdir(t.TempDir())
			hark := start(t, nil, append([]string{"hark", "run", "configmaps", "-s", "127.0.0.1:1"},
				append(strings.Fields(flags), "--", program(t, "env"))...)...)
			if code := hark.exit(); code != cmdutil.ExitUsage || !strings.Contains(hark.err.String(), want) {
				t.Errorf("exit %d, want %d and %q:\n%s", code, cmdutil.ExitUsage, want, hark.err)
			}
		})
	}
}

// healthAddress returns a free address for --health, and a function that reads a page there.
func healthAddress(t *testing.T) (addr string, get func(path string) (int, string)) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr = listener.Addr().String()
	_ = listener.Close()

	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	return addr, func(path string) (int, string) {
		t.Helper()
		response, err := http.Get("http://" + addr + path)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = response.Body.Close() }()
		body, _ := io.ReadAll(response.Body)
		return response.StatusCode, string(body)
	}
}

func TestRun_isReadyWhenAllObjectsAreKnown(t *testing.T) {
	addr, get := healthAddress(t)
	c := newCluster(t, harktest.Options{})
	lift := c.Inject(harktest.Fault{Resource: "configmaps", Code: 403, Message: "no configmaps for you"})

	hark := c.run("configmaps", "--health", addr, "--", program(t, "env"))
	hark.says("no configmaps for you")
	if code, body := get("/readyz"); code != http.StatusServiceUnavailable ||
		!strings.Contains(body, "no configmaps for you") {
		t.Errorf("before the list: %d %q; want 503 and the reason", code, body)
	}
	if code, _ := get("/healthz"); code != http.StatusOK {
		t.Errorf("/healthz answers %d", code)
	}
	synced := `hark_controller_synced{controller="` + filepath.Base(os.Args[0]) + `"} `
	if _, body := get("/metrics"); !strings.Contains(body, synced+"0\n") {
		t.Errorf("before the list /metrics lacks %s0:\n%s", synced, body)
	}

	lift()
	hark.listens(1)
	if _, body := get("/metrics"); !strings.Contains(body, synced+"1\n") {
		t.Errorf("after the list /metrics lacks %s1:\n%s", synced, body)
	}
	if code, body := get("/readyz"); code != http.StatusOK {
		t.Errorf("after the list: %d %q; want 200", code, body)
	}
	hark.interrupt()

	hark = c.run("widgets.example.com", "--health", addr, "--dash", "127.0.0.1:0", "--", program(t, "env"))
	hark.says("waiting for the resource type")
	want := `the server doesn't have a resource type "widgets"`

	// hark prints its message before the probe and the dashboard have the reason.
	for deadline := time.Now().Add(time.Minute); ; {
		_, ready := get("/readyz")
		shown := run(t.Context(), nil, "hark", "inspect",
			regexp.MustCompile(`http://\S+`).FindString(hark.err.String())).out
		if strings.Contains(ready, want) && strings.Contains(shown, want) {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("/readyz says %q, and the dashboard\n%s\nwant %s", ready, shown, want)
		}
	}
}

func TestRun_servesTheMetricsOfTheBoard(t *testing.T) {
	addr, get := healthAddress(t)
	c := newCluster(t, harktest.Options{})
	for _, name := range []string{"good", "again", "parks"} {
		c.createConfigMap(name, "1")
	}

	hark := c.run("configmaps", "--leader-elect", leaseNameFlag, "--health", addr, "--", program(t, "by-name"))
	hark.says("held by this process since ")
	hark.prints("default/again ADDED, try 3 | done")
	hark.says("default/parks ADDED: parked")

	self := `{controller="` + filepath.Base(os.Args[0]) + `"`
	var scraped string

	// A run is counted only after its output has appeared.
	for deadline := time.Now().Add(time.Minute); ; {
		_, scraped = get("/metrics")
		if strings.Contains(scraped, self+`,result="success"} 2`+"\n") {
			break
		}
		if time.Now().After(deadline) {
			t.Fatalf("two objects are done, but /metrics says\n%s", scraped)
		}
	}

	for _, want := range []string{
		"controller_runtime_reconcile_total" + self + `,result="requeue"} 2`,
		"controller_runtime_reconcile_errors_total" + self + "} 1",
		"controller_runtime_max_concurrent_reconciles" + self + "} 2",
		"hark_parked_keys" + self + "} 1",
		`hark_informer_objects{informer="configmaps in namespace \"default\" (v1)"} 3`,
	} {
		if !strings.Contains(scraped, want+"\n") {
			t.Errorf("/metrics lacks %s", want)
		}
	}
	for _, name := range []string{
		"process_cpu_seconds_total",
		"process_resident_memory_bytes",
		"go_goroutines",
		"go_sched_latencies_seconds",
	} {
		if !strings.Contains(scraped, "\n# TYPE "+name+" ") {
			t.Errorf("/metrics lacks %s", name)
		}
	}

	// Every metric that the Grafana dashboard and the alerts use must be served.
	for _, file := range []string{"grafana.json", "alerts.yaml"} {
		text, err := os.ReadFile("../../../../observe/metrics/" + file)
		if err != nil {
			t.Fatal(err)
		}
		names := regexp.MustCompile(
			`\b(hark|workqueue|controller_runtime|rest_client|leader_election)_[a-z_]+`).
			FindAllString(string(text), -1)
		if len(names) < 5 {
			t.Errorf("%s asks for %q", file, names)
		}
		for _, name := range names {
			name = strings.TrimSuffix(name, "_bucket")

			// The first is absent while a process works, and the others while it has one cluster.
			mayBeAbsent := name == "hark_lease_status_reason" || strings.HasPrefix(name, "hark_cluster_")
			if !mayBeAbsent && !strings.Contains(scraped, "\n# TYPE "+name+" ") {
				t.Errorf("%s asks for %s, which /metrics lacks", file, name)
			}
		}
	}

	if t.Failed() {
		t.Log(scraped)
	}
}

func TestRun_endsItsRunsAndFailsWithoutTheLease(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--leader-elect", leaseNameFlag,
		"--leader-elect-lease-duration", "6s", "--leader-elect-renew-deadline", "3s",
		"--leader-elect-retry-period", "200ms", "--grace", "1h", "--", program(t, "endless"))
	hark.prints("| begun\n")

	c.Inject(harktest.Fault{Resource: "leases", Code: 503, Message: "the store is away"})
	if code := hark.exit(); code != cmdutil.ExitError || strings.Contains(hark.err.String(), "released") {
		t.Errorf("exit %d; want 1, and no release:\n%s", code, hark.err)
	}
	hark.says("configmaps/default/a ADDED: ended after ")
	hark.says("error: this process has lost its Lease, and must be restarted: default/x: it was not renewed in time: the store is away\n")
}

func TestRun_endsWithAHintAtWhyItHasLostTheLease(t *testing.T) {
	for code, want := range map[int]string{403: "grant get, list", 503: "raise --leader-elect-renew-deadline"} {
		c := newCluster(t, harktest.Options{})
		c.createConfigMap("a", "1")
		hark := c.run("configmaps", "--leader-elect", leaseNameFlag,
			"--leader-elect-lease-duration", "6s", "--leader-elect-renew-deadline", "3s",
			"--leader-elect-retry-period", "200ms", "--", program(t, "endless"))
		hark.prints("| begun\n")

		c.Inject(harktest.Fault{Verb: "update", Resource: "leases", Code: code})
		hark.exit()
		_, last, _ := strings.Cut(hark.err.String(), "error: this process has lost its Lease")
		if !strings.Contains(last, want) {
			t.Errorf("after %d, the error lacks %q:\n%s", code, want, hark.err)
		}
	}
}

func TestRun_saysThatAHandOverHasLeftDeletions(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("fails", "1")
	r := c.run("configmaps", "--leader-elect", leaseNameFlag, "--grace", "100ms", "--", program(t, "by-name"))
	r.says("configmaps/default/fails ADDED")

	if err := c.Delete(t.Context(), &corev1.ConfigMap{
		Namespace: "default", Name: "fails",
	}); err != nil {
		t.Fatal(err)
	}
	r.says("configmaps/default/fails DELETED")

	if code := r.interrupt(); code != cmdutil.ExitError ||
		!strings.Contains(r.err.String(), "may not see the change: configmaps/default/fails") {
		t.Errorf("exit %d; want 1, and the object in:\n%s", code, r.err)
	}
}

// The deletions are lost long before the process gives up its Lease.
func TestRun_doesNotBlameAFullBacklogOnTheFailover(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes seconds to fill the backlog")
	}
	testenv.NeedsPrograms(t, "sh")
	t.Chdir(t.TempDir())
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("first", "1")
	hark := c.run("configmaps", "--leader-elect", leaseNameFlag, "--grace", "1m", "--",
		"sh", "-c", "echo begun; until [ -e resume ]; do sleep 0.1; done")
	hark.prints("| begun\n")

	// While the program hangs, more than the backlog's 64 MiB come and go.
	for range 80 {
		object := &corev1.ConfigMap{
			Namespace: "default", GenerateName: "large-",
			Data: map[string]string{"a": strings.Repeat("x", 1_000_000)},
		}
		c.do(c.Create(t.Context(), object))
		c.do(c.Delete(t.Context(), object))
	}
	hark.says("Not run, and the next process may not see the change")
	c.do(os.WriteFile("resume", nil, 0o600))

	want := "error: some changes were not handled, and the next leader may not see them\n"
	code := hark.interrupt()
	if code != cmdutil.ExitError || !strings.Contains(hark.err.String(), want) {
		t.Errorf("exit %d; want 1, and %q in:\n%s", code, want, hark.err)
	}
}

// Other names would give an existing job two leaders during its next rollout.
func TestManifest_keepsTheNamesOfItsLeases(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	_, out, _ := c.manifestPod("--shards 3")

	var names []string
	for _, document := range strings.Split(out, "---\n")[1:] {
		var object metav1.PartialObjectMetadata
		c.do(yaml.Unmarshal([]byte(document), &object))
		if object.Kind == "Lease" {
			names = append(names, object.Name)
		}
	}
	if want := []string{"job", "job-1", "job-2"}; !slices.Equal(names, want) {
		t.Errorf("the Leases are %q; want %q", names, want)
	}
}
