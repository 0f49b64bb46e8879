// Package client runs one side of the comparison in its own process: an informer
// with a handler that enqueues keys, and a worker that reads each object.
//
//	client-go  its informer factory, lister and work queue; "+index" indexes pods by node, "+slim" keeps only a view's fields
//	manager    an operator on controller-runtime, which indexes pods by node
//	hark       Hark's own API; "+view" reads a small view, and "+controller" is a hark.Controller with that index
//
// In the first two, "+strip" drops managedFields, and "+hark" puts in Hark's informer by clientgo or harkctrl. With
// "+siblings" the worker also lists the pods of the same node. A manager has harkctrl's wrapper with "+wrap", and a
// dashboard with "+dash". With "+fail" the reconcile of ReconcileCPU returns an error.
// "+namespaces=N", which comes last, gives its cache that many DefaultNamespaces.
//
// All sides use a streaming list. Updates come by the plain watch that follows the first one.
package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/order"
	"github.com/gocampus/hark/watch"
)

// Job describes the work of a side. It syncs with the objects of a server,
// then handles updates, and then reads.
type Job struct {
	Side       string
	Kubeconfig []byte
	Set        input.Set
	// Updates is the number of pods that change when all sides have sent a POST to UpdateURL. Last changes after all others.
	Updates   int
	UpdateURL string
	Last      watch.Key `json:",omitzero"`
	// ReadFor is the CPU time for measuring each kind of read; 0 measures none.
	ReadFor time.Duration
	// FewPods has the labels for LabelCPU.
	FewPods map[string]string
	// IdleFor is the time between the reads and IdleHeap; 0 does not measure that.
	IdleFor time.Duration
	// Order plays the cases of the package order. The job then does nothing else.
	Order bool
	// Profile is the prefix of the file names for CPU profiles; "" writes none.
	Profile string
}

// Result holds the measured values by name: times in seconds, sizes in bytes.
type Result map[string]float64

// Names of the values in a Result.
const (
	SyncCPU    = "sync cpu"    // of an object
	UpdateCPU  = "update cpu"  // of an update
	PeakRSS    = "peak rss"    // of the process, when synced
	Heap       = "heap"        // of an object, when synced, without the heap of the empty process
	SyncedHeap = "synced heap" // of the process, when synced
	ReadHeap   = "read heap"   // of the process, after the reads
	IdleHeap   = "idle heap"   // of the process, after Job.IdleFor
	ListCPU    = "list cpu"    // of listing all pods
	LimitCPU   = "limit cpu"   // the same with a limit of one
	LabelCPU   = "label cpu"   // of listing the pods of one application, in all namespaces
	IndexCPU   = "index cpu"   // of listing by an index
	NoCopyCPU  = "no copy cpu" // the same without a copy

	ReconcileCPU = "reconcile cpu" // of a wrapped reconcile that lists all Secrets
	EventsCPU    = "events cpu"    // of giving a new handler an event for each object
)

// read is a read of the cache. name is that of its CPU time in a Result.
type read struct {
	name string
	do   func() error
}

// callRecorder records the calls of the worker.
type callRecorder struct {
	job     *Job
	reads   []read
	synced  chan struct{}
	last    chan struct{} // one for each update of Job.Last
	initial int           // initial objects that have not arrived; only the worker uses it
}

// recordWorkerCall is called by the worker.
func (f *callRecorder) recordWorkerCall(last bool) {
	switch {
	case f.initial > 0:
		f.initial--
		if f.initial == 0 {
			close(f.synced)
		}
	case last:
		f.last <- struct{}{}
	}
}

// Main runs a job, given as JSON, and prints the result. If in ends first, it
// exits, because the parent process has ended.
func Main(argument string, in io.Reader, out io.Writer) error {
	go func() {
		_, _ = io.Copy(io.Discard, in)
		os.Exit(1)
	}()
	klog.SetOutput(io.Discard)
	klog.LogToStderr(false)
	var j Job
	if err := json.Unmarshal([]byte(argument), &j); err != nil {
		return fmt.Errorf("client: job: %w", err)
	}
	if j.Order {
		j.measureOrderAndExit(out)
	}
	result, err := j.do()
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

// measureOrderAndExit prints the result of order.Measure, and ends the process. Virtual time exists only in a
// test, so the result is followed by a test's verdict.
func (j *Job) measureOrderAndExit(out io.Writer) {
	measure := func(t *testing.T) {
		if err := json.NewEncoder(out).Encode(order.Measure(t, j.Side)); err != nil {
			t.Error(err)
		}
	}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: j.Side, F: measure}}, nil, nil)
}

func (j *Job) do() (Result, error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(j.Kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1
	var watches firstWatches
	watches.addTo(config)
	count := j.Set.Count
	f := &callRecorder{job: j, synced: make(chan struct{}), last: make(chan struct{}, 1), initial: count}
	side, _, _ := strings.Cut(j.Side, "+")
	start := starts[side]
	result, empty := Result{}, liveHeap()
	err = j.profiled("start", func() error {
		began := processCPUTime()
		if err := start(f, config); err != nil {
			return err
		}
		<-f.synced
		waitUntilIdle()
		result[SyncCPU] = (processCPUTime() - began).Seconds() / float64(count)
		return nil
	})
	if err != nil {
		return nil, err
	}
	result[PeakRSS] = procStatusBytes("VmHWM")
	result[SyncedHeap] = liveHeap()
	result[Heap] = (result[SyncedHeap] - empty) / float64(count)
	if j.Updates > 0 {
		watches.end()
		if err := j.profiled("update", func() error { return f.measureUpdates(result) }); err != nil {
			return nil, fmt.Errorf("updates: %w", err)
		}
	}
	if j.ReadFor == 0 || j.has("+siblings") {
		return result, nil
	}
	return result, f.measureReads(result)
}

// measureReads adds the CPU time of each read to result, and the heap after them.
func (f *callRecorder) measureReads(result Result) error {
	for _, r := range f.reads {
		err := f.job.profiled(r.name, func() (err error) {
			result[r.name], err = measureRead(r.do, f.job.ReadFor)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}
	result[ReadHeap] = liveHeap()
	if f.job.IdleFor > 0 {
		time.Sleep(f.job.IdleFor)
		result[IdleHeap] = liveHeap()
	}
	return nil
}

var starts = map[string]func(*callRecorder, *rest.Config) error{
	"client-go": startClientGoPipeline, "hark": startHarkPipeline, "manager": startManager,
}

func (j *Job) has(suffix string) bool { return strings.Contains(j.Side, suffix) }

// measureRead returns the mean CPU time of a repeated read, in seconds.
func measureRead(read func() error, duration time.Duration) (float64, error) {
	runtime.GC()
	began, reads := processCPUTime(), 0.0
	for reads < 2 || processCPUTime()-began < duration {
		for start := time.Now(); time.Since(start) < time.Millisecond; reads++ { // asking for the CPU time is slow
			if err := read(); err != nil {
				return 0, err
			}
		}
	}
	return (processCPUTime() - began).Seconds() / reads, nil
}

// waitUntilIdle lets queued work end, so that it counts for the step that caused it.
func waitUntilIdle() {
	for before := -time.Second; processCPUTime()-before > 10*time.Millisecond; {
		before = processCPUTime()
		time.Sleep(200 * time.Millisecond)
	}
}

func liveHeap() float64 {
	runtime.GC()
	runtime.GC() // frees memory that finalizers and pools held during the first collection
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// measureUpdates asks for the updates of the job, and adds UpdateCPU to result.
func (f *callRecorder) measureUpdates(result Result) error {
	began := processCPUTime()
	response, err := http.Post(f.job.UpdateURL, "", nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		return errors.New(response.Status + ": " + string(text))
	}
	<-f.last
	waitUntilIdle()
	result[UpdateCPU] = (processCPUTime() - began).Seconds() / float64(f.job.Updates)
	return nil
}

// profiled runs do, and writes a CPU profile of it if requested.
func (j *Job) profiled(name string, do func() error) error {
	if j.Profile == "" {
		return do()
	}
	file, err := os.Create(j.Profile + "." + j.Side + "." + name + ".pprof")
	if err != nil {
		return err
	}
	if err := pprof.StartCPUProfile(file); err != nil {
		return errors.Join(err, file.Close())
	}
	err = do()
	pprof.StopCPUProfile()
	return errors.Join(err, file.Close())
}

// processCPUTime returns the CPU time of this process, user and system.
func processCPUTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		panic("client: getrusage: " + err.Error()) // it has no way to fail
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// procStatusBytes returns a value of /proc/self/status in bytes, or 0 on systems other than
// Linux.
func procStatusBytes(name string) float64 {
	status, _ := os.ReadFile("/proc/self/status")
	_, rest, _ := strings.Cut(string(status), name+":")
	if words := strings.Fields(rest); len(words) > 0 {
		kib, _ := strconv.ParseFloat(words[0], 64)
		return kib * 1024
	}
	return 0
}
