package binaries_test

import (
	"bytes"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
)

func TestProgramName_knowsOnlyEtcdAndKubeAPIServer(t *testing.T) {
	for program, want := range map[string]string{"/a/etcd": "etcd", "kube-apiserver": "kube-apiserver", "/a/hark": "", "etcdctl": ""} {
		if got := binaries.ProgramName([]string{program}); got != want {
			t.Errorf("Called(%s) = %q; want %q", program, got, want)
		}
	}
	if got := binaries.ProgramName(nil); got != "" {
		t.Errorf("Called() = %q", got)
	}
}

// freePort returns a port that nothing listens on.
func freePort(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	return port
}

// start starts a program from a folder, and waits until a URL responds.
func start(t *testing.T, url, program string, args ...string) {
	t.Helper()
	stderr := &bytes.Buffer{}
	cmd := exec.Command(program, args...)
	cmd.Stderr = stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	end := func() {
		_ = cmd.Process.Signal(syscall.SIGKILL)
		_ = cmd.Wait()
	}
	t.Cleanup(end)
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(5 * time.Millisecond) {
		response, err := http.Get(url)
		if err == nil {
			response.Body.Close()
			if response.StatusCode == http.StatusOK {
				return
			}
		}
		if time.Now().After(deadline) {
			end()
			t.Fatalf("%s does not answer: %v; it wrote %s", url, err, stderr)
		}
	}
}

func TestMake_makesProgramsThatRunAsEnvtestStartsThem(t *testing.T) {
	folder := t.TempDir()
	for range 2 { // the second time the programs exist
		if err := binaries.CreateLinks(folder); err != nil {
			t.Fatal(err)
		}
	}
	entries, err := os.ReadDir(folder)
	if err != nil || len(entries) != 2 {
		t.Fatalf("the folder has %v, %v; want the two programs", entries, err)
	}
	help, err := exec.Command(filepath.Join(folder, "kube-apiserver"), "--help").Output()
	if err != nil || strings.Contains(string(help), "--insecure-port") {
		t.Errorf("--help = %s, %v; want no flag of old versions", help, err)
	}

	port := freePort(t)
	start(t, "http://127.0.0.1:"+port+"/health", filepath.Join(folder, "etcd"),
		"--data-dir="+t.TempDir(), "--listen-client-urls=http://127.0.0.1:"+port, "--advertise-client-urls=http://127.0.0.1:"+port,
		"--listen-peer-urls=http://localhost:0", "--unsafe-no-fsync=true")
}

func TestEtcd_rejectsUnsupportedAddresses(t *testing.T) {
	folder := t.TempDir()
	if err := binaries.CreateLinks(folder); err != nil {
		t.Fatal(err)
	}
	for _, address := range []string{"127.0.0.1", "https://127.0.0.1:0"} {
		if out, err := exec.Command(filepath.Join(folder, "etcd"), "--listen-client-urls", address).CombinedOutput(); err == nil || !strings.Contains(string(out), address) {
			t.Errorf("%s: %v, %q; want a failure with a reason", address, err, out)
		}
	}
}

func TestRun_becomesTheRealProgram(t *testing.T) {
	folder, assets := t.TempDir(), t.TempDir()
	if err := binaries.CreateLinks(folder); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HARK_ENVTEST", "real")
	t.Setenv("HARK_ENVTEST_ASSETS", assets)
	if err := binaries.CheckReal(); err == nil {
		t.Error("CheckReal finds programs in an empty folder")
	}
	run := func() string {
		cmd := exec.Command(filepath.Join(folder, "etcd"), "--help")
		out, _ := cmd.CombinedOutput()
		return string(out)
	}
	if out := run(); !strings.Contains(out, "no real kube-apiserver or etcd was found") {
		t.Errorf("without it: %s", out)
	}
	if err := os.WriteFile(filepath.Join(assets, "etcd"), []byte("#!/bin/sh\necho real $1\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	if out := run(); out != "real --help\n" {
		t.Errorf("out = %q; want that of the real program", out)
	}
}
