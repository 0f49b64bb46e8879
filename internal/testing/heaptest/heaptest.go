// Package heaptest helps tests to check how much memory is allocated or kept, and
// that memory is released. The heap belongs to the whole process, so a test that
// measures it must not run in parallel with others.
package heaptest

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"testing"
	"time"
)

// Collect frees what is unreachable. One call of runtime.GC may not do that,
// because a value survives a collection during which a cleanup reads its weak
// pointer.
func Collect() {
	for range 2 {
		runtime.GC()
		awaitCleanups()
	}
}

// Live returns the number of bytes that survive garbage collection.
func Live() int {
	// Pools keep their items during one further collection.
	runtime.GC()
	awaitCleanups()
	Collect()

	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// Allocated returns the number of bytes that are allocated while f runs. Unlike
// the time that f takes, this measure of its work does not depend on the machine.
func Allocated(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

// awaitCleanups waits for the due functions of runtime.AddCleanup. They free,
// for example, the decoded objects of an earlier cache.
func awaitCleanups() {
	counts := []metrics.Sample{
		{Name: "/gc/cleanups/queued:cleanups"},
		{Name: "/gc/cleanups/executed:cleanups"},
	}
	for {
		metrics.Read(counts)
		if counts[1].Value.Uint64() >= counts[0].Value.Uint64() {
			return
		}
		runtime.Gosched()
	}
}

// CollectUntil runs the garbage collector until done returns true. After a
// minute it ends the test, with what in the message.
func CollectUntil(t *testing.T, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !done(); {
		if time.Now().After(deadline) {
			t.Fatalf("%s: not after a minute of collecting garbage", what)
		}
		runtime.GC()
		runtime.Gosched()
	}
}

// SkipIfRace skips a test under the race detector, which makes a sync.Pool drop
// items at random. Code that uses a pool, such as a regular expression, then
// allocates far more than it does in a program.
func SkipIfRace(t *testing.T) {
	t.Helper()
	info, ok := debug.ReadBuildInfo()
	if ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		t.Skip("the race detector changes what is allocated")
	}
}
