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

// A process that is killed by SIGKILL cannot end its children or remove its
// temporary files. The guard does that for it. It is a second process of this
// executable, which the main process tells through a pipe which sessions and
// temporary directories exist. When the main process ends for any reason, the
// pipe closes, and the guard cleans up. See decision 14 in
// contributing/decisions.
//
// The first half of this file runs in the guard, and the second half in the
// main process.

// guardName is the guard's os.Args[0], which is shown in the list of processes.
const guardName = "hark-run-guard"

// init turns this process into the guard if startGuard has started it. That
// happens here, before most packages are initialized, so that the guard uses
// little memory.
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
	sessionStarted = '+' // number is the session's ID
	sessionEnded   = '-' // number is the session's ID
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

// readGuardMessages parses standard input. It closes messages when the input
// ends or cannot be parsed.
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
	running map[int]bool     // the IDs of the running sessions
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

// apply updates the state with one message from the main process.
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

// cleanUp kills the running sessions, and then removes the temporary
// directories. A process may start a child just before it is killed, so cleanUp
// repeats the signal until the sessions are empty or guardPatience has passed.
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

// sessions is this process's connection to its guard.
var sessions guardedSessions

// guardedSessions reports sessions to the guard. It also remembers them, so
// that it can tell a new guard if the old one is killed.
type guardedSessions struct {
	mu             sync.Mutex    // protects the fields below, and orders the messages
	running        map[int]bool  // the IDs of the running sessions
	guard          *os.File      // a pipe to the guard, nil when there is none
	heartbeatLimit time.Duration // the limit of the running Watchdog, or 0
}

// add tells the guard to kill a session when this process ends.
func (g *guardedSessions) add(session int) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.running == nil {
		g.running = map[int]bool{}
	}
	g.running[session] = true
	g.notifyGuard(guardMessage{what: sessionStarted, number: session})
}

// remove tells the guard to forget a session, whose ID the system may reuse.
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
// one, and sends it the whole of g.running and tempDirs instead of the message.
// The caller must therefore have updated those two first. If the guard cannot
// be started, the next call tries again. The caller holds mu.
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

// Watchdog makes the guard kill all programs if this process does not get to
// run for as long as limit, for example because it was sent SIGSTOP. A frozen
// process cannot renew its Lease, so its programs would otherwise run beside
// those of the next leader.
//
// Watchdog returns when ctx ends. Only one call may be active at a time.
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
	defer announce(0) // tells the guard to expect no more heartbeats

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

	// The name makes init run the guard. In a session of its own, the guard
	// survives a signal to the process group of hark.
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
