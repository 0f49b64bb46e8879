package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
)

func TestEnvtestPath_suggestsAFixWithoutACacheFolder(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, "")
	}
	got := run(t.Context(), "envtest", "path")
	if got.code != 1 || !strings.Contains(got.String(), "try: hark-apiserver envtest path --dir FOLDER") {
		t.Errorf("hark-apiserver envtest path = %s; want a hint at --dir", got)
	}
}

// Go initializes package binaries before Kubernetes, so the programs without a server start at once.
func TestEnvtestPath_makesAnEtcdThatSkipsKubernetes(t *testing.T) {
	dir := t.TempDir()
	if got := run(t.Context(), "envtest", "path", "--dir", dir); got.code != exitDone {
		t.Fatal(got)
	}
	cmd := exec.Command(filepath.Join(dir, "etcd"), "--version")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "init net/http") || strings.Contains(string(out), "init k8s.io/client-go/kubernetes/scheme") {
		t.Errorf("%v\n%s", err, out)
	}
	if want := "\tk8s.io/kubernetes " + binaries.KubernetesVersion + "\n"; !strings.Contains(read(t, "go.mod"), want) {
		t.Errorf("go.mod lacks %q", want)
	}
}

func TestKubeAPIServer_rejectsWrongFlagsAndLogsItsStart(t *testing.T) {
	dir := t.TempDir()
	if got := run(t.Context(), "envtest", "path", "--dir", dir); got.code != exitDone {
		t.Fatal(got)
	}
	log := filepath.Join(dir, "log")
	t.Setenv("HARK_ENVTEST_LOG", log)
	cases := map[string]string{"--nope": "unknown flag", "--feature-gates=Nope=true": "Nope", "data": "unexpected argument", "--cert-dir=" + dir: "service-account"}
	for flag, want := range cases {
		if out, err := exec.Command(filepath.Join(dir, "kube-apiserver"), flag).CombinedOutput(); err == nil || !strings.Contains(string(out), want) {
			t.Errorf("%s: %v, %s; want a failure with %q", flag, err, out, want)
		}
	}
	if got := read(t, log); strings.Count("\n"+got, "\nhark ") != len(cases) {
		t.Errorf("HARK_ENVTEST_LOG has %q; want a line for each start", got)
	}
}
