//go:build unix

package process

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"sync"
	"syscall"
	"time"
)

// guardName is the guard's name in the list of processes.
const guardName = "hark-run-guard"

// The guard is a second process of this program. The main process tells it
// through a pipe which sessions and temporary directories exist. When the main
// process ends for any reason, even by SIGKILL, the pipe closes and the guard
// cleans them up. See decision 14 in contributing/decisions.
//
// The guard starts here, before most packages are initialized, so that it stays
// small.
func init() {
	if os.Args[0] == guardName {
		runGuard()
		os.Exit(0)
	}
}

// guardMessage is a message to the guard. It is sent as one line, with a
// character, a number and a quoted path:
//
//	d0 "/tmp/hark-1"  this directory has been created
//	+4711 ""          session 4711 has started
//	-4711 ""          session 4711 has ended
type guardMessage struct {
	what   rune
	number int
	path   string
}

const guardMessageFormat = "%c%d %q\n"

// The values of guardMessage.what.
const (
	sessionStarted = '+' // number is the session
	sessionEnded   = '-' // number is the session
	dirCreated     = 'd' // path is the directory
	dirRemoved     = 'r' // path is the directory

	// heartbeat promises another heartbeat within number milliseconds. The
	// number 0 withdraws the promise.
	heartbeat = '~'
)

// runGuard is the main function of the guard.
func runGuard() {
	// The guard must outlive the main process, so only the end of its input
	// stops it.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)

	messages := make(chan guardMessage)
	go readGuardMessages(messages)

	g := &guardState{running: map[int]bool{}, dirs: map[string]bool{}}
	g.follow(messages)
	g.cleanUp()
}

// readGuardMessages parses standard input, and closes messages at its end.
func readGuardMessages(messages chan<- guardMessage) {
	defer close(messages)
	in := bufio.NewReader(os.Stdin)
	for {
		var m guardMessage
		if _, err := fmt.Fscanf(in, guardMessageFormat, &m.what, &m.number, &m.path); err != nil {
			return
		}
		messages <- m
	}
}

// guardState is what the guard has learned from the main process.
type guardState struct {
	running map[int]bool     // sessions
	dirs    map[string]bool  // temporary directories
	overdue <-chan time.Time // fires when a heartbeat is late; nil if none is due
}

// follow applies messages until the main process has ended. Whenever a
// heartbeat is late, it kills the running sessions.
func (g *guardState) follow(messages <-chan guardMessage) {
	for {
		select {
		case m, ok := <-messages:
			if !ok {
				return
			}
			g.apply(m)
		case <-g.overdue:
			for session := range g.running {
				signalSession(session, syscall.SIGKILL)
			}
		}
	}
}

func (g *guardState) apply(m guardMessage) {
	switch m.what {
	case sessionStarted:
		g.running[m.number] = true
	case sessionEnded:
		delete(g.running, m.number)
	case dirCreated:
		g.dirs[m.path] = true
	case dirRemoved:
		delete(g.dirs, m.path)
	case heartbeat:
		// Each heartbeat replaces the previous deadline. A nil channel never fires.
		g.overdue = nil
		if m.number > 0 {
			g.overdue = time.After(time.Duration(m.number) * time.Millisecond)
		}
	}
}

// cleanUp keeps killing until the sessions are empty, and then removes the
// temporary directories.
func (g *guardState) cleanUp() {
	deadline := time.Now().Add(guardPatience)
	for len(g.running) > 0 && time.Now().Before(deadline) {
		for session := range g.running {
			if hadProcesses := signalSession(session, syscall.SIGKILL); !hadProcesses {
				delete(g.running, session)
			}
		}
		time.Sleep(pollPause)
	}

	for dir := range g.dirs {
		// Nobody is left to report an error to.
		_ = os.RemoveAll(dir)
	}
}

// guardPatience limits how long the guard tries to kill a process that hangs in
// the kernel.
const guardPatience = 10 * time.Second

// The rest of this file runs in the main process.

// sessions holds the running sessions.
var sessions guardedSessions

// guardedSessions reports sessions to the guard. It also remembers them, so
// that it can tell a new guard if the old one is killed.
type guardedSessions struct {
	mu             sync.Mutex // guards the fields below
	running        map[int]bool
	guard          *os.File      // a pipe to the guard, nil when there is none
	heartbeatLimit time.Duration // the limit of the running Watchdog, or 0
}

func (g *guardedSessions) add(session int) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.running == nil {
		g.running = map[int]bool{}
	}
	g.running[session] = true
	g.notifyGuard(guardMessage{what: sessionStarted, number: session})
}

func (g *guardedSessions) remove(session int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.running, session)
	g.notifyGuard(guardMessage{what: sessionEnded, number: session})
}

// notifyDirCreated tells the guard to remove dir when this process ends.
func notifyDirCreated(dir string) {
	sessions.mu.Lock()
	defer sessions.mu.Unlock()
	sessions.notifyGuard(guardMessage{what: dirCreated, path: dir})
}

// notifyDirRemoved tells the guard to forget dir.
func notifyDirRemoved(dir string) {
	sessions.mu.Lock()
	defer sessions.mu.Unlock()
	sessions.notifyGuard(guardMessage{what: dirRemoved, path: dir})
}

// notifyGuard sends a message to the guard. If no guard is running, it starts
// one and sends it all sessions and directories instead, so these must already
// reflect the message. If that fails, the next call tries again. The caller
// holds mu.
func (g *guardedSessions) notifyGuard(m guardMessage) {
	if g.send(m) {
		return
	}

	// Closing a nil file merely returns an error.
	_ = g.guard.Close()
	g.guard = startGuard()
	for session := range g.running {
		g.send(guardMessage{what: sessionStarted, number: session})
	}
	for dir := range tempDirs.Range {
		g.send(guardMessage{what: dirCreated, path: dir.(string)})
	}
	g.send(guardMessage{what: heartbeat, number: int(g.heartbeatLimit.Milliseconds())})
}

// send writes a message to the guard, and returns false if there is none or it
// has ended. The caller holds mu.
func (g *guardedSessions) send(m guardMessage) bool {
	// Writing to a nil file merely returns an error.
	_, err := fmt.Fprintf(g.guard, guardMessageFormat, m.what, m.number, m.path)
	return err == nil
}

// Watchdog makes the guard kill all programs if this process does not run for
// as long as limit, because it is stopped or starved. It returns when ctx ends.
func Watchdog(ctx context.Context, limit time.Duration) {
	// With several heartbeats per limit, a late one does no harm.
	tick := time.NewTicker(limit / 8)
	defer tick.Stop()

	announce := func(limit time.Duration) {
		sessions.mu.Lock()
		defer sessions.mu.Unlock()

		// Without a guard the message is lost. notifyGuard repeats it when it
		// starts one.
		sessions.heartbeatLimit = limit
		sessions.send(guardMessage{what: heartbeat, number: int(limit.Milliseconds())})
	}
	defer announce(0)

	for {
		announce(limit)
		select {
		case <-tick.C:
		case <-ctx.Done():
			return
		}
	}
}

// startGuard starts a guard and returns the pipe to it, or nil after an error.
func startGuard() *os.File {
	// After an error the path is empty, and Start fails below.
	path, _ := os.Executable()
	if runtime.GOOS == "linux" {
		// This path still works after the file has been replaced, and "pkill
		// hark" does not match it.
		path = "/proc/self/exe"
	}

	read, write, err := os.Pipe()
	if err != nil {
		return nil
	}
	defer func() { _ = read.Close() }()

	// The name makes init run the guard. In a session of its own, it survives a
	// signal to the process group of hark.
	cmd := &exec.Cmd{
		Path:        path,
		Args:        []string{guardName},
		Env:         []string{"GOMAXPROCS=1"},
		Dir:         "/",
		Stdin:       read,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	if err := cmd.Start(); err != nil {
		_ = write.Close()
		return nil
	}
	_ = cmd.Process.Release()
	return write
}
