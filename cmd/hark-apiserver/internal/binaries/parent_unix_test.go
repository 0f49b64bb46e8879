//go:build unix

package binaries_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/binaries"
)

// crashing is an environment variable with the name of a program. The process starts this program
// as envtest does, and ends without stopping it.
const crashing = "BINARIES_TEST_CRASHING"

func init() {
	program := os.Getenv(crashing)
	if program == "" {
		return
	}
	_ = os.Unsetenv(crashing)
	cmd := exec.Command(program)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		panic(err)
	}
	for readPID() == 0 {
		time.Sleep(time.Millisecond)
	}
	os.Exit(0)
}

// readPID returns the process id that the program has written, or 0.
func readPID() int {
	text, _ := os.ReadFile(os.Getenv("PID_FILE"))
	pid, _ := strconv.Atoi(strings.TrimSuffix(string(text), "\n"))
	return pid
}

func TestRun_endsWithTheTestThatStartedIt(t *testing.T) {
	folder, assets := t.TempDir(), t.TempDir()
	if err := binaries.CreateLinks(folder); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(assets, "etcd"), []byte("#!/bin/sh\necho $$ >$PID_FILE\nexec sleep 600\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	for name, value := range map[string]string{
		"HARK_ENVTEST": "real", "HARK_ENVTEST_ASSETS": assets,
		"PID_FILE": filepath.Join(assets, "pid"), crashing: filepath.Join(folder, "etcd"),
	} {
		t.Setenv(name, value)
	}
	if out, err := exec.Command(os.Args[0]).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	pid := readPID()
	for deadline := time.Now().Add(30 * time.Second); syscall.Kill(pid, 0) == nil; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(deadline) {
			_ = syscall.Kill(pid, syscall.SIGKILL)
			t.Fatal("the program still runs")
		}
	}
}
