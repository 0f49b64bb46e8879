// Package bubble runs foreign code in virtual time. Such code may leave
// goroutines behind, or block in a way that stops the clock. testing/synctest
// panics for the first, and hangs for the second.
//
// That panic has no exported type, and synctest cannot say what holds up its
// clock. So this package reads the texts of the panic and of stack traces.
package bubble

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/sleep"
)

// StallError says that the clock of a bubble has stopped.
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

const (
	// tick is the virtual time between two signs of life from the bubble.
	tick = 250 * time.Millisecond
	// poll is the real time between two checks for a sign of life.
	poll = 500 * time.Millisecond
)

// limit returns the real time for which the clock may stand still for this reason.
func (e *StallError) limit() time.Duration {
	switch {
	case e.IsMutex():
		return time.Second
	case e.IsBusy():
		return 30 * time.Second
	}
	return 5 * time.Second
}

// Run calls f in a bubble. Goroutines that are left when f returns never run
// again. If the clock stops, Run gives the bubble up and returns the reason.
// Otherwise it returns nil.
func Run(t *testing.T, f func()) *StallError {
	// A goroutine in the bubble counts ticks for as long as the clock advances.
	// name is the name of the bubble in stack traces.
	var ticks atomic.Int64
	var name atomic.Value
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer ignoreLeftGoroutines()
		synctest.Test(t, func(t *testing.T) {
			name.Store(bubbleName.FindString(stacks(false /* all */)))
			go func() {
				for sleep.For(t.Context(), tick) == nil {
					ticks.Add(1)
				}
			}()
			f()
		})
	}()

	// Watch the ticks from outside, in real time. stalled is how long they have
	// stood still for the same sort of reason, since each sort has its own limit.
	var stalled time.Duration
	var last *StallError
	for seen := int64(-1); ; seen = ticks.Load() {
		select {
		case <-done:
			return nil
		case <-time.After(poll):
		}

		bubble, _ := name.Load().(string)
		var stall *StallError
		if ticks.Load() == seen {
			stall = findStall(bubble)
		}

		if stall == nil || last == nil || stall.limit() != last.limit() {
			stalled = 0
		}
		last = stall
		if stall != nil && stalled >= stall.limit() {
			return stall
		}
		stalled += poll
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

var (
	bubbleName = regexp.MustCompile(`synctest bubble \d+\b`)
	header     = regexp.MustCompile(`^goroutine \d+[^\[]*\[([^,\]]*)`)
)

// stacks returns the stack trace of the calling goroutine, or those of all.
func stacks(all bool) string {
	for size := 1 << 12; ; size *= 4 {
		buffer := make([]byte, size)
		if n := runtime.Stack(buffer, all); n < size {
			return string(buffer[:n])
		}
	}
}

// findStall returns a goroutine of a bubble that keeps its clock from advancing,
// or nil. A running one comes first, because the others may only be waiting for
// it.
func findStall(bubble string) *StallError {
	var found []*StallError
	for stack := range strings.SplitSeq(stacks(true /* all */), "\n\n") {
		first, _, _ := strings.Cut(stack, "\n")
		state := header.FindStringSubmatch(first)

		// A durably blocked goroutine does not hold up the clock.
		isInBubble := state != nil && bubble != "" && bubbleName.FindString(first) == bubble
		if isInBubble && !strings.Contains(state[1], "(durable)") {
			found = append(found, &StallError{State: state[1], Stack: stack})
		}
	}

	if len(found) == 0 {
		return nil
	}
	return slices.MaxFunc(found, func(a, b *StallError) int {
		return int(a.limit().Seconds() - b.limit().Seconds())
	})
}
