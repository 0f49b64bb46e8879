package root

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

func TestRunOnce_endsWith1WhenItIsInterrupted(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for _, name := range []string{"a", "b", "c"} {
		c.createConfigMap(name, "1")
	}

	hark := c.run("configmaps", "--once", "--workers", "2", "--grace", "50ms",
		"--", program(t, "endless")).listens(1)
	hark.until(hark.out, "two runs", func(out string) bool { return strings.Count(out, "| begun\n") == 2 })

	if code := hark.interrupt(); code != cmdutil.ExitError {
		t.Errorf("exit %d; want 1", code)
	}
	want := "] 3 objects: 0 done, 2 interrupted, 1 not run (2 runs)\n" +
		"error: 3 of 3 objects are not done\n" +
		"try: let it run longer, or give it more --workers\n"
	if !strings.HasSuffix(hark.err.String(), want) {
		t.Errorf("stderr does not end with %q:\n%s", want, hark.err)
	}
}

func TestRunOnce_endsWith1WhenItCouldNotList(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.Inject(harktest.Fault{Resource: "configmaps", Delay: time.Hour})
	c.createConfigMap("a", "1")

	// With 1ns, the time is up before the first request.
	for _, args := range [][]string{{"--for", "100ms"}, {"--for", "1ns"}} {
		hark := c.run(append([]string{"configmaps", "--once", "--lang", "en"},
			append(args, "--", program(t, "env"))...)...)
		if code := hark.exit(); code != cmdutil.ExitError ||
			!strings.HasSuffix(hark.err.String(),
				"error: hark ended before it had listed all objects: some were not run\n") {
			t.Errorf("%s: exit %d; want 1\n%s", args, code, hark.err)
		}
	}
}

func TestRun_endsWith1WhileItWaitsForTheServer(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.Inject(harktest.Fault{Code: 503})
	check := func(how string, code int, said string) {
		t.Helper()
		if code != cmdutil.ExitError || !strings.Contains(said, "error: hark ended before it had listed all objects") {
			t.Errorf("%s: exit %d; want 1\n%s", how, code, said)
		}
	}

	hark := c.run("configmaps", "--for", "100ms", "--", program(t, "env"))
	check("--for", hark.exit(), hark.err.String())

	hark = c.run("configmaps", "--", program(t, "env"))
	hark.says("waiting for the server")
	check("Ctrl+C", hark.interrupt(), hark.err.String())
}

func TestRunOnce_failsAtOnceForAMissingType(t *testing.T) {
	for args, want := range map[string]string{
		"pods":                "\ntry: kubectl auth can-i list pods -n default --kubeconfig ",
		"widgets.example.com": `error: the server doesn't have a resource type "widgets" in group "example.com"`,
		"deploy/web":          `Error from server (NotFound): deployments.apps "web" not found`,
		"pods -s 127.0.0.1:1": "The connection to the server 127.0.0.1:1 was refused",
	} {
		c := newCluster(t, harktest.Options{})
		c.Inject(harktest.Fault{Resource: "pods", Code: 403, Message: forbiddenPods})
		hark := c.run(append(strings.Fields(args), "--once", "--", program(t, "env"))...)
		if code := hark.exit(); code != cmdutil.ExitError || !strings.Contains(hark.err.String(), want) {
			t.Errorf("%s: exit %d, want 1 and %q:\n%s", args, code, want, hark.err)
		}
	}
}

func TestRunOnce_givesUpAListThatKeepsFailing(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for want, fault := range map[string]harktest.Fault{
		"Error from server: ":               {Resource: "configmaps", Code: 503},
		"Unable to connect to the server: ": {Resource: "configmaps", Refuse: true},
	} {
		lift := c.Inject(fault)
		hark := c.run("configmaps", "--once", "--", program(t, "env"))
		if code := hark.exit(); code != cmdutil.ExitError || !strings.Contains(hark.err.String(), "\n"+want) {
			t.Errorf("exit %d; want 1 and %q\n%s", code, want, hark.err)
		}
		lift()
	}
}

func TestRunOnce_triesFiveTimes(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("fails", "1")
	hark := c.run("configmaps", "--once", "--", program(t, "by-name"))
	if code := hark.exit(); code != cmdutil.ExitError ||
		!strings.Contains(hark.err.String(),
			"parked: configmaps/default/fails, after 5 tries: exit code 3\n") {
		t.Errorf("exit %d; want 1 and five tries\n%s", code, hark.err)
	}
}

func TestRun_endsAfterTheTimeOfFor(t *testing.T) {
	c := newCluster(t, harktest.Options{})

	// On a busy machine, the time may be up before the first list is complete.
	for _, limit := range []string{"1s", "3s", "10s"} {
		hark := c.run("configmaps", "--for", limit, "--", program(t, "env"))
		code := hark.exit()
		if strings.Contains(hark.err.String(), "before it had listed all objects") {
			continue
		}
		if code != cmdutil.ExitDone {
			t.Errorf("exit %d; want 0\n%s", code, hark.err)
		}
		return
	}
	t.Error("hark always ended before it had listed all objects")
}

func TestRun_retriesParkedObjectsWhenAsked(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("permanent", "1")
	state := filepath.Join(t.TempDir(), "state.json")
	args := []string{"configmaps", "--once", "--state", state}
	if code := c.run(append(args, "--", program(t, "by-name"))...).exit(); code != cmdutil.ExitError {
		t.Fatalf("exit %d; want that it is parked", code)
	}

	mended := program(t, "env")
	if code := c.run(append(args, "--", mended)...).exit(); code != cmdutil.ExitError {
		t.Errorf("exit %d; want that it stays parked", code)
	}

	hark := c.run(append(args, "--retry-parked", "--", mended)...)
	if code := hark.exit(); code != cmdutil.ExitDone ||
		!strings.Contains(hark.err.String(), "] 1 object: 1 done (1 run)\n") {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}

	if hark := c.run("configmaps", "--retry-parked", "--", mended); hark.exit() != cmdutil.ExitUsage {
		t.Errorf("without --state: %s", hark.err)
	}
}

func TestRun_refusesAStateFileInUseOrOfOtherObjects(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("permanent", "1")
	state := filepath.Join(t.TempDir(), "state.json")
	first := c.run("configmaps", "--state", state, "--", program(t, "by-name"))
	first.says("parked until")

	second := c.run("secrets", "--state", state, "--", program(t, "env"))
	if code := second.exit(); code != cmdutil.ExitError ||
		!strings.Contains(second.err.String(), "error: --state "+state+" is in use by process ") {
		t.Errorf("a second process: exit %d\n%s", code, second.err)
	}

	first.interrupt()
	for args, want := range map[string]string{
		"secrets":         `types "configmaps", not "secrets"`,
		"configmaps -A":   `namespace "default", not ""`,
		"configmaps -l a": `selector "", not "a"`,
	} {
		other := c.run(append(strings.Fields(args), "--state", state, "--once", "--", program(t, "env"))...)
		if code := other.exit(); code != cmdutil.ExitError || !strings.Contains(other.err.String(), want) {
			t.Errorf("%s: exit %d, want 1 and %q:\n%s", args, code, want, other.err)
		}
	}

	if again := c.run(
		"configmaps", "--state", state, "--once", "--", program(t, "env"),
	); again.exit() != cmdutil.ExitError ||
		!strings.Contains(again.err.String(), "1 object: 0 done, 1 parked (0 runs)\n") {
		t.Errorf("the same objects again:\n%s", again.err)
	}
}

func TestRun_reportsTheEndOfAQuietRun(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--once", "--", program(t, "quiet"))
	if code := hark.exit(); code != cmdutil.ExitDone ||
		!strings.Contains(hark.err.String(), "] configmaps/default/a ADDED: done in ") {
		t.Errorf("exit %d\n%s", code, hark.err)
	}

	hark = c.run("configmaps", "--once", "--", program(t, "env"))
	hark.exit()
	if strings.Contains(hark.err.String(), "done in") {
		t.Errorf("a run with output is reported too:\n%s", hark.err)
	}
}

func TestRun_addsTheTimeToItsOwnLines(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("fails", "1")
	hark := c.run("configmaps", "--once", "--max-tries", "2", "--", program(t, "by-name"))
	hark.exit()
	for line := range strings.Lines(hark.err.String()) {
		if !clockTime.MatchString(line) &&
			!strings.HasPrefix(line, "  ") &&
			!strings.HasPrefix(line, "error: ") &&
			!strings.HasPrefix(line, "try: ") {
			t.Errorf("no time: %s", line)
		}
	}
}

func TestRun_dryRunReportsNoRunAsDone(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--once", "--dry-run", "--", program(t, "env"))
	want := "] dry run: the program would run for 1 object, nothing was run\n"
	if code := hark.exit(); code != cmdutil.ExitDone ||
		!strings.HasSuffix(hark.err.String(), want) ||
		strings.Contains(hark.err.String(), "done") {
		t.Errorf("exit %d; want 0 and %q\n%s", code, want, hark.err)
	}
}

func TestRun_reportsTypesWithoutSelectedObjects(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.do(c.Create(t.Context(), &corev1.ConfigMap{
		Namespace: "default",
		Name:      "a",
		Labels:    map[string]string{"sync": "true"},
	}))
	hark := c.run("configmaps,namespaces", "-l", "sync=true", "--once", "--", program(t, "env"))
	want := "] no Namespace matches sync=true: the selector is for all types\ntry: "
	if code := hark.exit(); code != cmdutil.ExitDone ||
		!strings.Contains(hark.err.String(), want) ||
		strings.Contains(hark.err.String(), "no ConfigMap") {
		t.Errorf("exit %d; want 0 and %q\n%s", code, want, hark.err)
	}
}

func TestWhen_pointsAtTheMistake(t *testing.T) {
	got := run(t.Context(), nil, "hark", "run", "pods", "--when", `a = "b"`, "--", program(t, "env"))
	want := "error: --when: 1:3: Syntax error: token recognition error at: '= '\n" +
		" | a = \"b\"\n" +
		" | ..^\n" +
		"try: --when 'a == \"b\"'\n"
	if got.code != cmdutil.ExitUsage || got.err != want {
		t.Errorf("exit %d:\n%s\nwant\n%s", got.code, got.err, want)
	}
}
