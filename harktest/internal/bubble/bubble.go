// Package bubble runs a user's controller in the virtual time of a
// testing/synctest bubble, for harktest.Check.
//
// Such code was not written for a bubble. It may leave goroutines behind, which
// makes synctest panic, or block in a way that stops the clock, which makes it
// hang. This package tolerates the former, and turns the latter into an error.
//
// The panic has no exported type, and synctest cannot say what holds up its
// clock. So this package reads the texts of the panic and of stack traces.
package bubble

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/support/sleep"
)

// StallError describes a goroutine that keeps the clock of a bubble from
// advancing.
type StallError struct {
	// State is that of the goroutine, such as "IO wait", "sync.Mutex.Lock" or
	// "running".
	State string
	Stack string
}

// Error implements error.
func (e *StallError) Error() string {
	return fmt.Sprintf("virtual time has stopped, because of this goroutine:\n%s", e.Stack)
}

// IsMutex reports whether the goroutine waits for a lock.
func (e *StallError) IsMutex() bool { return strings.Contains(e.State, "Mutex") }

// IsBusy reports whether the goroutine keeps computing.
func (e *StallError) IsBusy() bool { return e.State == "running" || e.State == "runnable" }

// limit returns the real time for which the clock may stand still for this
// reason. A busy goroutine gets the most, because it may be doing useful work
// on a slow machine. The monitor polls, so it gives up somewhat later.
func (e *StallError) limit() time.Duration {
	switch {
	case e.IsMutex():
		return time.Second
	case e.IsBusy():
		return 30 * time.Second
	}
	return 5 * time.Second
}

// Run calls f in a bubble, and returns nil when f has returned. Goroutines that
// are still blocked then never run again. If the clock stops for too long, Run
// returns the reason instead. It cannot end the bubble in that case, so f and
// its goroutines are left behind, and may still be running.
func Run(t *testing.T, f func()) *StallError {
	// synctest.Test does not return while the clock stands still. So it runs in a
	// goroutine of its own, which can be left behind.
	m := &monitor{done: make(chan struct{})}
	go func() {
		defer close(m.done)
		defer ignoreLeftGoroutines()
		synctest.Test(t, func(t *testing.T) {
			m.name.Store(bubbleName.FindString(string(debug.Stack())))
			go m.countTicks(t.Context())
			f()
		})
	}()
	return m.wait()
}

// A monitor notices when the clock of a bubble stops. A goroutine inside counts
// ticks of virtual time, and one outside checks in real time that the count grows.
type monitor struct {
	ticks atomic.Int64
	name  atomic.Value  // a string: the name of the bubble in stack traces
	done  chan struct{} // closed when the bubble has ended
}

const (
	// tick is the virtual time between two ticks.
	tick = 250 * time.Millisecond
	// poll is the real time between two checks of their count.
	poll = 500 * time.Millisecond
)

// countTicks runs in the bubble until ctx ends.
func (m *monitor) countTicks(ctx context.Context) {
	for sleep.For(ctx, tick) == nil {
		m.ticks.Add(1)
	}
}

// wait returns nil when the bubble ends, or a stall once it reaches its limit.
func (m *monitor) wait() *StallError {
	var previous *StallError
	var stalledFor time.Duration
	seenTicks := int64(-1) // so that the first poll finds no stall
	for {
		select {
		case <-m.done:
			return nil
		case <-time.After(poll):
		}

		var stall *StallError
		if m.ticks.Load() == seenTicks {
			// The name is "" until the bubble has started, and findStall then finds
			// nothing.
			name, _ := m.name.Load().(string)
			stall = findStall(name)
		}

		// stalledFor is the real time for which the clock has stood still for the
		// same sort of reason. Each sort has its own limit, so another sort starts
		// from zero.
		continues := stall != nil && previous != nil && stall.limit() == previous.limit()
		if !continues {
			stalledFor = 0
		}
		if stall != nil && stalledFor >= stall.limit() {
			return stall
		}

		previous = stall
		stalledFor += poll
		seenTicks = m.ticks.Load()
	}
}

// ignoreLeftGoroutines recovers from synctest's panic about goroutines that are
// left in a bubble, and passes any other panic on. It must be deferred.
func ignoreLeftGoroutines() {
	const leftGoroutines = "main bubble goroutine has exited"
	failure := recover()
	if failure != nil && !strings.Contains(fmt.Sprint(failure), leftGoroutines) {
		panic(failure)
	}
}

// These match parts of the first line of a goroutine's stack trace, such as
//
//	goroutine 7 [sync.Mutex.Lock, synctest bubble 1]:
var (
	bubbleName     = regexp.MustCompile(`synctest bubble \d+\b`)
	goroutineState = regexp.MustCompile(`^goroutine \d+[^\[]*\[([^,\]]*)`)
)

// allStacks returns the stack traces of all goroutines.
func allStacks() string {
	for size := 1 << 12; ; size *= 4 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, true /* all */); n < size {
			return string(buffer[:n])
		}
	}
}

// findStall returns a goroutine that keeps the clock of the named bubble from
// advancing, or nil. Of several, it picks the one with the longest limit. So a
// running goroutine comes first, because the others may only be waiting for it.
func findStall(bubble string) *StallError {
	var found []*StallError
	for stack := range strings.SplitSeq(allStacks(), "\n\n") {
		first, _, _ := strings.Cut(stack, "\n")
		state := goroutineState.FindStringSubmatch(first)

		// The clock advances once all goroutines of the bubble are "durably
		// blocked": waiting for something that only the bubble can provide. A
		// goroutine in any other state holds it up.
		isInBubble := state != nil && bubble != "" && bubbleName.FindString(first) == bubble
		if isInBubble && !strings.Contains(state[1], "(durable)") {
			found = append(found, &StallError{State: state[1], Stack: stack})
		}
	}

	if len(found) == 0 {
		return nil
	}
	return slices.MaxFunc(found, func(a, b *StallError) int {
		return cmp.Compare(a.limit(), b.limit())
	})
}
