//go:build unix

package main

import (
	"bufio"
	"encoding/json"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

func TestAPIServer_removesItsKubeconfigAfterASignal(t *testing.T) {
	for _, sig := range []os.Signal{os.Interrupt, syscall.SIGTERM, syscall.SIGHUP} {
		cmd, out := child(t, os.Args[0], "-o", "json", "--story")
		line, err := out.ReadBytes('\n')
		if err != nil {
			t.Fatal(err)
		}
		var ready serverReadyJSON
		if err := json.Unmarshal(line, &ready); err != nil {
			t.Fatalf("%v in %s", err, line)
		}
		if !exists(t, ready.Kubeconfig) {
			t.Errorf("it says that it is ready without %s", ready.Kubeconfig)
		}
		if err := cmd.Process.Signal(sig); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); err != nil {
			t.Errorf("%v: %v; want exit 0", sig, err)
		}
		if exists(t, ready.Kubeconfig) {
			t.Errorf("%v: %s is left", sig, ready.Kubeconfig)
		}
	}
}

func TestAPIServer_endsWhenItsOutputIsClosed(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-o", "json")
	cmd.Env = append(os.Environ(), childVariable+"=1")
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	cmd.Stdout = write
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = write.Close()
	line, err := bufio.NewReader(read).ReadString('\n')
	if err != nil {
		t.Fatal(err)
	}
	_ = read.Close()
	if err := cmd.Wait(); err != nil {
		t.Errorf("%v after %s; want exit 0", err, line)
	}
}

// child starts the test binary as a program and reads its output. Handling a signal here restores
// its default in the child, even if the tests run under nohup.
func child(t *testing.T, command ...string) (*exec.Cmd, *bufio.Reader) {
	t.Helper()
	handled := make(chan os.Signal, 1)
	signal.Notify(handled, syscall.SIGHUP)
	t.Cleanup(func() { signal.Stop(handled) })
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = append(os.Environ(), childVariable+"=1")
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	return cmd, bufio.NewReader(out)
}
