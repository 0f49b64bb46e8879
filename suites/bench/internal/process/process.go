// Package process has what the benchmark's processes need to know about
// themselves: their CPU time and memory, whether they are idle, and whether
// their parent has ended.
package process

import (
	"fmt"
	"io"
	"os"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// CPUTime returns the CPU time that this process has used so far, in user and
// in system mode.
func CPUTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic("process: getrusage: " + err.Error()) // only invalid arguments cause this
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// DescribeMachine names what the figures depend on.
func DescribeMachine() string {
	return fmt.Sprintf("%s, %s/%s, %d CPUs (%s)",
		runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), cpuModel())
}

// cpuModel returns the name of the processor. It is known only on Linux.
func cpuModel() string {
	// The line looks like "model name	: AMD EPYC".
	info, _ := os.ReadFile("/proc/cpuinfo")
	for line := range strings.Lines(string(info)) {
		if label, model, _ := strings.Cut(line, ":"); strings.TrimSpace(label) == "model name" {
			return strings.TrimSpace(model)
		}
	}
	return "unknown model"
}

// LiveHeap runs the garbage collector, and returns the bytes of heap that are
// still in use.
func LiveHeap() float64 {
	runtime.GC()
	runtime.GC() // frees memory that finalizers and pools held during the first collection

	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// Stacks returns the bytes that the stacks of all goroutines take.
func Stacks() float64 {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.StackInuse)
}

// PeakRSS returns the largest resident set size that this process has had so
// far, in bytes. It returns 0 if /proc/self/status does not tell, as on systems
// other than Linux.
func PeakRSS() float64 { return sizeInStatus("VmHWM:") }

// RSS is like PeakRSS, but returns the current size.
func RSS() float64 { return sizeInStatus("VmRSS:") }

// ResetPeakRSS lowers PeakRSS to the current size. It does nothing on systems
// other than Linux.
func ResetPeakRSS() {
	_ = os.WriteFile("/proc/self/clear_refs", []byte("5"), 0) // see proc(5)
}

func sizeInStatus(label string) float64 {
	// The line looks like "VmHWM:    1234 kB".
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), label)
	if words := strings.Fields(rest); len(words) > 0 {
		kib, _ := strconv.ParseFloat(words[0], 64)
		return kib * 1024
	}
	return 0
}

// WaitUntilIdle blocks until this process uses hardly any CPU. Call it before
// reading CPUTime at the end of a step, so that background work, such as a
// garbage collection, is counted for the step that has caused it.
func WaitUntilIdle() {
	// The process counts as idle when it uses at most 5 % of a core.
	const (
		interval   = 200 * time.Millisecond
		maxIdleCPU = 10 * time.Millisecond
	)
	for {
		before := CPUTime()
		time.Sleep(interval)
		if CPUTime()-before <= maxIdleCPU {
			return
		}
	}
}

// ExitWithParent keeps a child process from outliving a parent that was killed.
// pipe is the reading end of a pipe that the parent holds open, usually
// standard input. ExitWithParent blocks until the pipe is closed, and then
// exits with status 1.
func ExitWithParent(pipe io.Reader) {
	_, _ = io.Copy(io.Discard, pipe) // a broken pipe counts as a closed one
	os.Exit(1)
}
