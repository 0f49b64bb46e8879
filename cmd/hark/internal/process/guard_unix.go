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

// The guard is a second process of this program. It knows the running sessions,
// and kills them when the main process ends for any reason. It starts here, before
// most packages are initialized, so that it stays small.
func init() {
	if os.Args[0] == guardName {
		runGuard()
		os.Exit(0)
	}
}

// guardMessage is an order to the guard. It is sent as one line, with a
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

// The values of guardMessage.what.
const (
	begun   = '+' // the session of this number has started
	over    = '-' // it has ended
	alive   = '~' // the next order comes within this number of milliseconds; 0 means no limit
	created = 'd' // the temporary directory of this path exists
	removed = 'r' // it is gone
)

// runGuard follows orders until the main process has ended. It then kills the
// sessions that are left, and removes the temporary directories. It also kills
// the sessions when an order that was announced does not come in time.
func runGuard() {
	// The guard must outlive the main process, so only the end of its input
	// stops it.
	signal.Ignore(syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)

	orders := make(chan guardMessage)
	go func() {
		defer close(orders)
		in := bufio.NewReader(os.Stdin)
		for {
			var o guardMessage
			if _, err := fmt.Fscanf(in, "%c%d %q\n", &o.what, &o.number, &o.path); err != nil {
				return
			}
			orders <- o
		}
	}()

	running, dirs := map[int]bool{}, map[string]bool{}
	var silent <-chan time.Time
	for more := true; more; {
		select {
		case o, ok := <-orders:
			more = ok
			switch o.what {
			case begun:
				running[o.number] = true
			case over:
				delete(running, o.number)
			case created:
				dirs[o.path] = true
			case removed:
				delete(dirs, o.path)
			case alive:
				silent = nil
				if o.number > 0 {
					silent = time.After(time.Duration(o.number) * time.Millisecond)
				}
			}
		case <-silent:
			for session := range running {
				signalSession(session, syscall.SIGKILL)
			}
		}
	}

	// The main process has ended. Keep killing until the sessions are empty.
	deadline := time.Now().Add(guardPatience)
	for len(running) > 0 && time.Now().Before(deadline) {
		for session := range running {
			if !signalSession(session, syscall.SIGKILL) {
				delete(running, session)
			}
		}
		time.Sleep(pollPause)
	}

	for dir := range dirs {
		// Nobody is left to report an error to.
		_ = os.RemoveAll(dir)
	}
}

// guardPatience limits how long the guard tries to kill a process that hangs in
// the kernel.
const guardPatience = 10 * time.Second

// sessions holds the running sessions.
var sessions guardedSessions

// guardedSessions holds the sessions that the guard knows.
type guardedSessions struct {
	mu      sync.Mutex // guards the fields below
	running map[int]bool
	guard   *os.File      // a pipe to the guard, nil when there is none
	silence time.Duration // see Watchdog; 0 means none
}

func (g *guardedSessions) add(session int) {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.running == nil {
		g.running = map[int]bool{}
	}
	g.running[session] = true
	g.notifyGuard(guardMessage{what: begun, number: session})
}

func (g *guardedSessions) remove(session int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	delete(g.running, session)
	g.notifyGuard(guardMessage{what: over, number: session})
}

// notifyGuardOfDir tells the guard whether a temporary directory exists.
func notifyGuardOfDir(dir string, exists bool) {
	o := guardMessage{what: removed, path: dir}
	if exists {
		o.what = created
	}

	sessions.mu.Lock()
	defer sessions.mu.Unlock()
	sessions.notifyGuard(o)
}

// notifyGuard gives the guard an order. If no guard is running, it starts one
// and sends it all sessions and directories. If that fails, the next order
// tries again.
func (g *guardedSessions) notifyGuard(o guardMessage) {
	if g.send(o) {
		return
	}

	// Closing a nil file merely returns an error.
	_ = g.guard.Close()
	g.guard = startGuard()
	for session := range g.running {
		g.send(guardMessage{what: begun, number: session})
	}
	for dir := range tempDirs.Range {
		g.send(guardMessage{what: created, path: dir.(string)})
	}
	g.send(guardMessage{what: alive, number: int(g.silence.Milliseconds())})
}

// send writes an order to the guard, and returns false if there is none or it
// has ended. The caller holds mu.
func (g *guardedSessions) send(o guardMessage) bool {
	// Writing to a nil file merely returns an error.
	_, err := fmt.Fprintf(g.guard, "%c%d %q\n", o.what, o.number, o.path)
	return err == nil
}

// Watchdog makes the guard kill all programs if this process does not run for
// as long as limit, because it is stopped or starved. It returns when ctx ends.
func Watchdog(ctx context.Context, limit time.Duration) {
	tick := time.NewTicker(limit / 8)
	defer tick.Stop()

	announce := func(limit time.Duration) {
		sessions.mu.Lock()
		defer sessions.mu.Unlock()
		sessions.silence = limit
		sessions.send(guardMessage{what: alive, number: int(limit.Milliseconds())})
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
