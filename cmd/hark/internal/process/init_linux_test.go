package process

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"
)

func init() {
	roles["orphan maker"] = func() {
		for range 20 {
			expectReaped("true & echo $!; exit 3")
			expectReaped("setsid sleep 0.01 & echo $!; exit 3")
		}
	}
	roles["signal receiver"] = func() {
		received := make(chan os.Signal, 1)
		signal.Notify(received, syscall.SIGTERM)
		fmt.Println("ready")
		<-received
		os.Exit(7)
	}
	roles["killed"] = func() {
		fmt.Println("ready")
		time.Sleep(patience)
	}
}

// expectReaped runs a script that prints the id of an orphan and exits with 3.
func expectReaped(script string) {
	cmd := exec.Command("sh", "-c", script)
	out, err := cmd.Output()
	if cmd.ProcessState.ExitCode() != 3 {
		log.Fatalf("%s: %v; want exit code 3", script, err)
	}

	orphan, err := strconv.Atoi(strings.TrimSpace(string(out)))
	if err != nil {
		log.Fatal(err)
	}

	// Signal 0 also succeeds for a zombie, and fails once it has been reaped.
	deadline := time.Now().Add(patience)
	for syscall.Kill(orphan, 0) == nil {
		if time.Now().After(deadline) {
			log.Fatalf("%s: process %d stays a zombie", script, orphan)
		}
		time.Sleep(pollPause)
	}
}

// startAsProcess1 starts a role in a new PID namespace, and waits for its first line or its end.
func startAsProcess1(t *testing.T, role string) *exec.Cmd {
	t.Helper()
	spec := program(role)
	cmd := exec.CommandContext(t.Context(), spec.Path)
	cmd.Env = spec.Env
	cmd.Stderr = t.Output()
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID}
	if os.Getuid() != 0 {
		cmd.SysProcAttr.Cloneflags |= syscall.CLONE_NEWUSER
	}

	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Skipf("no PID namespace: %v", err)
	}
	bufio.NewScanner(stdout).Scan()
	return cmd
}

func TestInit_reapsOrphansAndTakesNoExitStatus(t *testing.T) {
	if err := startAsProcess1(t, "orphan maker").Wait(); err != nil {
		t.Error(err)
	}
}

func TestInit_passesOnTheSignalAndTheExitCode(t *testing.T) {
	// 143 is 128 + SIGTERM, the exit code for a program that the signal has
	// killed.
	for role, want := range map[string]int{"signal receiver": 7, "killed": 143} {
		cmd := startAsProcess1(t, role)
		if err := cmd.Process.Signal(syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
		if err := cmd.Wait(); cmd.ProcessState.ExitCode() != want {
			t.Errorf("%s: %v; want exit code %d", role, err, want)
		}
	}
}
