package process

import (
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"
)

func init() {
	roles["script"] = func() { // starts its program in a new process group, like "timeout" of the coreutils
		cmd := exec.Command(os.Args[0])
		cmd.Env = append(os.Environ(), roleVariable+"=stubborn")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
		if cmd.Run() != nil {
			os.Exit(8)
		}
	}
	roles["script owner"] = func() {
		if _, err := Start(program("script")); err != nil {
			os.Exit(8)
		}
		waitForTurn()
		_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
		select {}
	}
	roles["owner without a guard"] = func() { // the guard is killed before the second program starts
		if _, err := Start(program("endless")); err != nil || !killGuard() {
			os.Exit(8)
		}
		roles["owner"]()
	}
}

// killGuard kills the guard of this process, and returns whether it has ended.
// Wait4 fails for the guards of other processes, which are not its children.
func killGuard() bool {
	names, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, name := range names {
		line, _ := os.ReadFile(name)
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(name)))
		if _, err := syscall.Wait4(pid, nil, syscall.WNOHANG, nil); err != nil ||
			string(line) != guardName+"\x00" {
			continue // not the guard
		}

		_ = syscall.Kill(pid, syscall.SIGKILL)
		ended, _ := syscall.Wait4(pid, nil, 0, nil)
		return ended == pid
	}
	return false
}

func TestProcess_endsWithAKilledParentWhoseGuardWasKilled(t *testing.T) {
	line := newLifeline(t)
	playOn(t, "owner without a guard", line, func() {
		grandchild := line.grab()
		t.Cleanup(func() { expectEnd(t, grandchild) })
	})
}

func TestProcess_endsProgramsThatLeftItsGroup(t *testing.T) {
	line := newLifeline(t)
	p := start(t, program("script", line.env()))
	called := line.grab()

	_ = p.Wait(ended(), 50*time.Millisecond)
	expectEnd(t, called)
}

func TestProcess_endsWithAKilledParentInAnotherGroup(t *testing.T) {
	line := newLifeline(t)
	playOn(t, "script owner", line, func() {
		called := line.grab()
		t.Cleanup(func() { expectEnd(t, called) })
	})
}
