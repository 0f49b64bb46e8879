package outage

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// result covers an event and the recovery from it.
type result struct {
	reads int // GET requests that the server has answered, except for the Lease
	lists int // successful lists of a whole collection
	bytes int // of lists and watches
	logs  int // lines

	// leasesLost counts how often the program has stopped leading.
	leasesLost int

	writeWait time.Duration // the longest wait of a write for the rate limiter
	leaseGap  time.Duration // the longest time without a renewal
	current   time.Duration // from the end of the event until all caches follow
	reaction  time.Duration // the slowest reaction to a change after the event
	stop      time.Duration // of the shutdown
	length    time.Duration // of the event

	// goroutines and heap say how much the process has grown.
	goroutines, heap int
}

const (
	// warmUp is longer than the slowest start, and includes some bookmarks. Its
	// half second keeps the event from racing with the periodic requests.
	warmUp = 200*time.Second + time.Second/2
	// recovery is how long a run goes on after its event.
	recovery = 4 * time.Minute
)

// measure plays an event on one side, in virtual time.
func measure(t *testing.T, s shape, e event, side side) (r result) {
	seed := randtest.Seed(t)
	synctest.Test(t, func(t *testing.T) { r = newWorld(t, s, e, seed).run(t.Context(), e, side) })
	t.Log(cell{s, e, side}.describe(r))
	return r
}

func (w *world) run(ctx context.Context, e event, side side) result {
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup

	go w.keepChanging(ctx)
	finish := w.beginMeasuring()
	get := w.start(ctx, side, &running)

	var length time.Duration
	if e.play != nil {
		time.Sleep(warmUp)
		finish = w.beginMeasuring()
		began := time.Now()
		e.play(w)
		length = time.Since(began)
	}
	if !e.stopsProgram {
		w.awaitRecovery(ctx, get)
	}
	r := finish()
	r.length = length

	began := time.Now()
	stop()
	running.Wait()
	r.stop = time.Since(began)

	// synctest fails the test if a goroutine outlives this.
	time.Sleep(2 * time.Minute)
	return r
}

// beginMeasuring discards the figures so far. finish returns the new ones.
func (w *world) beginMeasuring() (finish func() result) {
	goroutinesBefore, heapBefore := footprint()
	logLines.Store(0)
	w.locked(func() { w.result = result{} })

	return func() result {
		goroutines, heap := footprint()
		w.mu.Lock()
		defer w.mu.Unlock()

		// What is still outstanding counts with the time that it has taken so far.
		w.noteRenewal()
		r := w.result
		for _, at := range w.changes {
			r.reaction = max(r.reaction, time.Since(at))
		}

		r.logs = int(logLines.Load())
		r.goroutines = goroutines - goroutinesBefore
		r.heap = heap - heapBefore
		return r
	}
}

// awaitRecovery changes the markers, and measures when the caches show that.
func (w *world) awaitRecovery(ctx context.Context, get getter) {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, recovery)
	defer cancel()
	w.locked(func() { w.isHealed = true })

	for _, o := range w.markers() {
		w.stamp(o, 1)
	}
	for unseen := w.markers(); len(unseen) > 0 && ctx.Err() == nil; {
		time.Sleep(time.Second)
		unseen = slices.DeleteFunc(unseen, func(o harktest.Object) bool {
			cached, err := get(ctx, o)
			return err == nil && stampOf(cached) == 1
		})
	}
	w.locked(func() { w.result.current = time.Since(began) })
	<-ctx.Done()
}

// footprint leaves out the goroutines of connections and of the server. The
// heap includes the server's, which is alike on all sides.
func footprint() (goroutines, heap int) {
	synctest.Wait()
	records := make([]runtime.StackRecord, runtime.NumGoroutine()+100)
	n, _ := runtime.GoroutineProfile(records)
	for _, record := range records[:n] {
		stack := record.Stack()
		root := runtime.FuncForPC(stack[max(len(stack)-2, 0)]).Name()
		if !strings.HasPrefix(root, "net/http") && !strings.Contains(root, "harktest") {
			goroutines++
		}
	}

	runtime.GC()
	runtime.GC() // for sync.Pool
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return goroutines, int(stats.HeapAlloc)
}
