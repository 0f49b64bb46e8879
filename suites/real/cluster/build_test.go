//go:build unix

package cluster

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// fakeGo is a go command that records its arguments and writes a file instead
// of a binary. Files in its directory make it fail or hang.
type fakeGo struct{ dir string }

const fakeGoScript = `#!/bin/sh
here=$(dirname "$0")
case $1 in
list)
	echo "$here/module"
	exit
	;;
build)
	for last; do :; done
	echo "$last" >>"$here/calls"
	while [ "$1" != -o ]; do shift; done
	;;
esac
echo "go: downloading example.com/m v1.0.0" >&2
echo "example.com/m/compiled" >&2
if [ -e "$here/fail" ]; then
	echo "# example.com/m" >&2
	echo "./m.go:3:1: syntax error" >&2
	exit 1
fi
if [ -e "$here/hang" ]; then
	trap 'echo interrupted >>"$here/calls"; exit 1' INT
	echo hanging >"$here/hung"
	while :; do read -r _ <"$here/hang"; done
fi
[ -e go.mod ] && [ -e go.sum ] || exit 2
echo "built $last" >"$2"
`

func newFakeGo(t *testing.T) *fakeGo {
	t.Helper()
	g := &fakeGo{dir: t.TempDir()}
	g.write(t, "go", fakeGoScript, 0o755)
	for _, name := range []string{
		"node/fast/node-initialize.yaml", "node/heartbeat-with-lease/node-heartbeat-with-lease.yaml",
		"pod/fast/pod-ready.yaml", "pod/fast/pod-delete.yaml", "pod/slow/pod-ready.yaml",
	} {
		g.write(t, filepath.Join("module/kustomize/stage", name), "# "+name+"\n", 0o644)
	}
	return g
}

func (g *fakeGo) write(t *testing.T, name, data string, mode os.FileMode) {
	t.Helper()
	file := filepath.Join(g.dir, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(data), mode); err != nil {
		t.Fatal(err)
	}
}

func (g *fakeGo) calls(t *testing.T) []string {
	t.Helper()
	data, err := os.ReadFile(filepath.Join(g.dir, "calls"))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSpace(string(data)), "\n")
}

func (g *fakeGo) options(t *testing.T) BuildOptions {
	return BuildOptions{Go: filepath.Join(g.dir, "go"), CacheDir: t.TempDir(), Progress: io.Discard}
}

var allPackages = []string{
	"k8s.io/kubernetes/cmd/kube-apiserver", "k8s.io/kubernetes/cmd/kube-controller-manager",
	"k8s.io/kubernetes/cmd/kube-scheduler", ".", "sigs.k8s.io/kwok/cmd/kwok",
}

func TestBuild_buildsEverythingOnce(t *testing.T) {
	g := newFakeGo(t)
	o := g.options(t)

	for range 2 {
		dir, err := build(t.Context(), o, allBinaries)
		if err != nil {
			t.Fatal(err)
		}

		if want := filepath.Join(o.CacheDir, localCacheKey()); dir != want {
			t.Errorf("got directory %s; want %s", dir, want)
		}
		want := []string{
			"etcd", "kube-apiserver", "kube-controller-manager", "kube-scheduler", "kwok",
			"kwok-stages.yaml", "lock",
		}
		if diff := cmp.Diff(want, namesIn(t, dir)); diff != "" {
			t.Errorf("files (-want +got):\n%s", diff)
		}
	}

	if diff := cmp.Diff(allPackages, g.calls(t)); diff != "" {
		t.Errorf("what was built (-want +got):\n%s", diff)
	}
}

func TestBuild_sharesTheWorkOfConcurrentCalls(t *testing.T) {
	g := newFakeGo(t)
	o := g.options(t)

	var all sync.WaitGroup
	for range 6 {
		all.Go(func() {
			if _, err := build(t.Context(), o, allBinaries); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()

	if diff := cmp.Diff(allPackages, g.calls(t)); diff != "" {
		t.Errorf("what was built (-want +got):\n%s", diff)
	}
}

func TestBuild_buildsOnlyMissingBinaries(t *testing.T) {
	g := newFakeGo(t)
	o := g.options(t)

	if _, err := Build(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	want := []string{"k8s.io/kubernetes/cmd/kube-apiserver", "."}
	if diff := cmp.Diff(want, g.calls(t)); diff != "" {
		t.Errorf("for a small cluster (-want +got):\n%s", diff)
	}

	if _, err := build(t.Context(), o, allBinaries); err != nil {
		t.Fatal(err)
	}
	want = append(want, allPackages[1], allPackages[2], allPackages[4])
	if diff := cmp.Diff(want, g.calls(t)); diff != "" {
		t.Errorf("for the rest (-want +got):\n%s", diff)
	}
}

func TestBuild_joinsKwoksStagesWithoutDelays(t *testing.T) {
	g := newFakeGo(t)
	dir, err := build(t.Context(), g.options(t), allBinaries)
	if err != nil {
		t.Fatal(err)
	}

	got, err := os.ReadFile(filepath.Join(dir, stagesFile))
	if err != nil {
		t.Fatal(err)
	}
	want := `---
# node/fast/node-initialize.yaml

---
# node/heartbeat-with-lease/node-heartbeat-with-lease.yaml

---
# pod/fast/pod-delete.yaml

---
# pod/fast/pod-ready.yaml

`
	if diff := cmp.Diff(want, string(got)); diff != "" {
		t.Errorf("stages (-want +got):\n%s", diff)
	}
}

func TestBuild_showsTheOutputOfAFailedGoCommand(t *testing.T) {
	g := newFakeGo(t)
	o := g.options(t)
	g.write(t, "fail", "", 0o644)
	var output strings.Builder
	o.Progress = &output

	_, err := Build(t.Context(), o)
	if err == nil || err.Error() != "cluster: building kube-apiserver: exit status 1" ||
		!strings.Contains(output.String(), "syntax error") {
		t.Errorf("got %v after %q", err, &output)
	}
	left := namesIn(t, filepath.Join(o.CacheDir, localCacheKey()))
	if diff := cmp.Diff([]string{"lock"}, left); diff != "" {
		t.Errorf("files after a failure (-want +got):\n%s", diff)
	}
}

func TestBuild_continuesAfterAFailedOne(t *testing.T) {
	g := newFakeGo(t)
	o := g.options(t)
	dir := filepath.Join(o.CacheDir, localCacheKey())
	if _, err := build(t.Context(), o, []binary{apiserverBinary}); err != nil {
		t.Fatal(err)
	}

	g.write(t, "fail", "", 0o644)
	if _, err := build(t.Context(), o, allBinaries); err == nil {
		t.Fatal("Build returns no error, but the go command fails")
	}

	// A killed build would leave this directory behind.
	if err := os.MkdirAll(filepath.Join(dir, "work"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(filepath.Join(g.dir, "fail")); err != nil {
		t.Fatal(err)
	}

	if _, err := build(t.Context(), o, allBinaries); err != nil {
		t.Fatal(err)
	}

	// The second package appears twice, because its first build has failed.
	want := append([]string{allPackages[0], allPackages[1]}, allPackages[1:]...)
	if diff := cmp.Diff(want, g.calls(t)); diff != "" {
		t.Errorf("what was built (-want +got):\n%s", diff)
	}
	if _, err := os.Stat(filepath.Join(dir, "work")); err == nil {
		t.Error("the files of a killed builder are left")
	}
}

func TestBuild_interruptsTheGoCommandWhenItsContextEnds(t *testing.T) {
	g := newFakeGo(t)
	o := g.options(t)
	mkfifo(t, filepath.Join(g.dir, "hang"))
	mkfifo(t, filepath.Join(g.dir, "hung"))

	cause := errors.New("cancelled by the test")
	ctx, cancel := context.WithCancelCause(t.Context())
	var waiting sync.WaitGroup
	waiting.Go(func() {
		// Reading the FIFO blocks until the fake go command hangs.
		if _, err := os.ReadFile(filepath.Join(g.dir, "hung")); err != nil {
			t.Error(err)
		}
		cancel(cause)
	})

	_, err := Build(ctx, o)
	waiting.Wait()
	if !errors.Is(err, cause) {
		t.Errorf("got %v; want the context's cause", err)
	}

	want := []string{allPackages[0], "interrupted"}
	if diff := cmp.Diff(want, g.calls(t)); diff != "" {
		t.Errorf("what the go command saw (-want +got):\n%s", diff)
	}
	left := namesIn(t, filepath.Join(o.CacheDir, localCacheKey()))
	if diff := cmp.Diff([]string{"lock"}, left); diff != "" {
		t.Errorf("files after an interrupt (-want +got):\n%s", diff)
	}
}

func TestBuild_doesNothingIfAllBinariesExist(t *testing.T) {
	g := newFakeGo(t)
	o := g.options(t)
	_, err := build(t.Context(), o, allBinaries)
	if err != nil {
		t.Fatal(err)
	}

	var progress bytes.Buffer
	o.Progress, o.Go = &progress, "/nowhere/go"
	if _, err := build(t.Context(), o, allBinaries); err != nil {
		t.Errorf("with all binaries and no go command: %v", err)
	}
	if progress.Len() > 0 {
		t.Errorf("got progress %q without a build", progress.String())
	}
}

func TestBuildEnvironment_excludesVariablesThatChangeBinaries(t *testing.T) {
	t.Setenv("GOFLAGS", "-race -tags=x")
	t.Setenv("GOOS", "plan9")
	t.Setenv("GOPROXY", "https://proxy.test")

	env := BuildOptions{}.goCommand(t.Context(), t.TempDir()).Env
	last := map[string]string{} // if a name occurs twice, the last value counts
	for _, entry := range env {
		name, value, _ := strings.Cut(entry, "=")
		last[name] = value
	}

	for name, want := range map[string]string{
		"GOFLAGS": "-mod=readonly", "GOWORK": "off", "GOPROXY": "https://proxy.test",
	} {
		if last[name] != want {
			t.Errorf("%s: got %q; want %q", name, last[name], want)
		}
	}
	if last["GOOS"] == "plan9" {
		t.Error("binaries would be built for another system")
	}
}

func namesIn(t *testing.T, dir string) []string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, entry := range entries {
		names = append(names, entry.Name())
	}
	return names
}

func mkfifo(t *testing.T, name string) {
	t.Helper()
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
}
