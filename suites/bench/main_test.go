package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/report"
	"github.com/gocampus/hark/suites/bench/internal/rows"
)

// TestMain also runs the test binary as the processes of the benchmark.
func TestMain(m *testing.M) {
	if len(os.Args) > 2 && (os.Args[1] == "serve" || os.Args[1] == "side") {
		if err := run(os.Args[1:]); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}

	log.SetLogger(logr.Discard())
	os.Exit(m.Run())
}

// startTestServer stands in for the real cluster.
func startTestServer(context.Context, io.Writer) (kubeconfig []byte, stop func(), err error) {
	server, err := harktest.New(harktest.Options{})
	if err != nil {
		return nil, nil, err
	}
	return server.Kubeconfig(), func() { server.Close() }, nil
}

func measure(t *testing.T, groups []rows.Group, want int) []report.Line {
	t.Helper()
	r := rows.Runner{
		Program: must.Get(os.Executable()), Rounds: 1, StartCluster: startTestServer, Log: t.Output(),
	}
	lines, err := r.All(t.Context(), groups, t.Output())
	if err != nil || len(lines) != want {
		t.Fatalf("%d rows, %v; want %d", len(lines), err, want)
	}

	for _, l := range lines {
		if math.IsNaN(l.Peer) || math.IsNaN(l.Hark) {
			t.Errorf("%s was not measured: %s", l.Name, l)
		}
	}
	return lines
}

func TestAll_measuresEveryRow(t *testing.T) {
	// The order has its own test. Kubernetes' controllers take too long to build
	// for each change, so `make controllers` covers them.
	scale := rows.Scale{
		Pods: 1000, Clusters: 2, Idle: time.Millisecond, Resync: time.Second, Steady: time.Second / 2,
	}
	groups := slices.DeleteFunc(rows.Groups(scale), func(g rows.Group) bool {
		return g.Name == "order" || g.Name == "dropin-kubernetes"
	})
	measure(t, groups, 180)
}

// These rows are measured in virtual time, so their ratios do not depend on the
// machine's load.
func TestAll_showsTheGainsOfTheOrder(t *testing.T) {
	maxRatios := map[string]float64{
		"order-missed":     0.00379, // a reconcile within a second
		"order-overload":   0.1,
		"order-namespaces": 0.02,
		"order-herd":       0.5,
		"order-loop":       0.00433, // twice the 13 reconciles that the backoff allows
	}

	o, err := parse([]string{"-quick", "-rows", "order"})
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range measure(t, o.groups, 11) {
		if limit, ok := maxRatios[l.Name]; ok && l.Ratio > limit {
			t.Errorf("%s; want a ratio of at most %v", l, limit)
		}
	}
}

func writeFile(t *testing.T, content string) string {
	name := filepath.Join(t.TempDir(), "objects.json")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

const node = `{"apiVersion":"v1","kind":"Node","metadata":{"name":"a"}}`

func TestAll_measuresEachKindOfAFile(t *testing.T) {
	o, err := parse([]string{"-quick", "-objects", writeFile(t, `{"apiVersion":"v1","kind":"List","items":[`+node+`,
		{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"a","namespace":"n"}},
		{"apiVersion":"example.com/v1","kind":"Policy","metadata":{"name":"a","namespace":"n"},"spec":{"x":1.5}}]}`)})
	if err != nil {
		t.Fatal(err)
	}
	measure(t, o.groups, 3*4)
}

func TestParse_rejectsInvalidArguments(t *testing.T) {
	dir := t.TempDir()
	plain, named := filepath.Join(dir, "perf"), filepath.Join(dir, "perf.md")
	for _, name := range []string{plain, named} {
		if err := os.WriteFile(name, []byte("no markers"), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	for want, args := range map[string][]string{
		"-rows: error parsing":    {"-rows", "("},
		"-once: error parsing":    {"-once", "("},
		"none of dropin-relist, ": {"-rows", "nosuch"},
		"kubectl get pods":        {"-objects", plain},
		"is repeated": {
			"-objects", writeFile(t, `{"kind":"List","items":[`+node+","+node+"]}"),
		},
		`unknown argument "quick"`: {"quick"},
		"no such file":             {"-doc", filepath.Join(dir, "missing.md")},
		report.Begin:               {"-doc", named},
		"-profiles: mkdir":         {"-profiles", filepath.Join(plain, "profiles")},
	} {
		if _, err := parse(args); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("parse(%q) = %v; want %q", args, err, want)
		}
	}

	if left, err := filepath.Glob(filepath.Join(dir, "*")); err != nil || len(left) != 2 {
		t.Errorf("parse created files: %v, %v", left, err)
	}
}

func TestAll_givesOneRoundToTheGroupsOfOnce(t *testing.T) {
	o, err := parse([]string{"-quick", "-rounds", "2", "-rows", "burst-(leases|events)", "-once", "leases"})
	if err != nil {
		t.Fatal(err)
	}

	var progress strings.Builder
	r := rows.Runner{Program: must.Get(os.Executable()), Rounds: o.rounds, Log: &progress}
	if _, err := r.All(t.Context(), o.groups, io.Discard); err != nil {
		t.Fatal(err)
	}

	leases, events, _ := strings.Cut(progress.String(), "the group cpu-burst-leases")
	if !strings.Contains(leases, "round 1 of 1") || !strings.Contains(events, "round 2 of 2") {
		t.Errorf("want one round for Leases and two for Events, but the progress is\n%s", &progress)
	}
}

func TestParse_makesTheDirectoryForProfiles(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a", "b")
	o, err := parse([]string{"-quick", "-rows", "^pods", "-profiles", dir})
	if err != nil || len(o.groups) != 1 {
		t.Fatalf("parse = %+v, %v", o, err)
	}
	if _, err := os.Stat(dir); err != nil {
		t.Error(err)
	}
}
