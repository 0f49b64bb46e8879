package conformance

import (
	"context"
	"flag"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/gocampus/hark/e2e/cluster"
	"github.com/gocampus/hark/harktest"
)

// subject is a server under test.
type subject struct {
	name string
	// start starts a server. startCompacting starts one that supports the step COMPACT, and may be nil.
	start, startCompacting func(*testing.T) *server
	// complete is true if the server validates all kinds and calls webhooks.
	complete bool
	// differences is the file with the accepted differences, or "" for none.
	differences string
}

// subjects are the servers that the tests compare with a real one.
var subjects = []subject{
	{name: "harktest", start: startHarktest, startCompacting: startHarktest, differences: "testdata/differences.txt"},
	{name: "program", start: startProgram, complete: true, differences: "testdata/differences-program.txt"},
}

var selfCheck = flag.Bool("self", false, "compare the real server with a second one, to show that the tests are deterministic")

// forEachSubject runs a subtest for each server under test.
func forEachSubject(t *testing.T, test func(*testing.T, subject)) {
	all := subjects
	if *selfCheck {
		all = []subject{{name: "real", start: startCluster, startCompacting: compactingServer, complete: true}}
	}
	for _, s := range all {
		t.Run(s.name, func(t *testing.T) { test(t, s) })
	}
}

// startCluster starts a real server.
func startCluster(t *testing.T) *server {
	c := cluster.Start(t, cluster.Options{})
	return serverOf(t, c.Config(), c.KubeconfigPath())
}

// startProgram starts hark-apiserver as envtest does.
func startProgram(t *testing.T) *server {
	c := cluster.Start(t, cluster.Options{Servers: buildProgram(t)})
	return serverOf(t, c.Config(), c.KubeconfigPath())
}

// buildProgram returns a directory with the kube-apiserver and etcd of hark-apiserver.
func buildProgram(t testing.TB) string {
	dir := t.TempDir()
	if out, err := exec.Command("go", "run", "../../cmd/hark-apiserver", "envtest", "path", "--dir", dir).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return dir
}

// startHarktest starts harktest. Like the real server, it tracks managed fields.
func startHarktest(t *testing.T) *server {
	s := harktest.StartWith(t, harktest.Options{TLS: true, TrackManagedFields: true})
	config := filepath.Join(t.TempDir(), "kubeconfig")
	if err := s.WriteKubeconfig(config); err != nil {
		t.Fatal(err)
	}
	started := serverOf(t, s.Config(), config)
	started.compact = func(context.Context) error {
		s.Compact()
		return nil
	}
	return started
}
