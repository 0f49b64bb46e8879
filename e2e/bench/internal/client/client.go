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
// With "+dynamic", client-go uses the dynamic client even for a built-in kind.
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
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/order"
	"github.com/gocampus/hark/e2e/bench/internal/process"
	"github.com/gocampus/hark/e2e/bench/internal/rollouts"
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
	// Resync is the resync period of a client-go informer; 0 means none.
	Resync time.Duration
	// Rollouts is the work of e2e/bench/controllers, which gets a Job too.
	Rollouts rollouts.Plan
	// Order plays the cases of the package order. The job then does nothing else.
	Order bool
	// Churn is the number of pods that come and go in a virtual day, Set.Count at
	// a time. The job then does nothing else.
	Churn int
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

	UpdatedHeap = "updated heap" // of the process, right after the last update
	HeldHeap    = "held heap"    // of the process, while it holds all objects several times
	GetCPU      = "get cpu"      // of getting one object again

	ResyncHeap   = "resync heap"   // of the process, right after a resync
	ResyncCPU    = "resync cpu"    // of one resync period
	ResyncPeriod = "resync period" // Job.Resync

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
	job      *Job
	reads    []read
	heldHeap func() float64 // measures HeldHeap; it may be nil

	// handledAll has a signal after each Set.Count calls: for the first list, and
	// then for each resync. A signal is dropped if the previous one is still there.
	handledAll chan struct{}
	last       chan struct{} // one for each update of Job.Last
	calls      int           // only the worker uses it
}

// recordWorkerCall is called by the worker.
func (f *callRecorder) recordWorkerCall(last bool) {
	f.calls++
	if f.calls%f.job.Set.Count == 0 {
		select {
		case f.handledAll <- struct{}{}:
		default:
		}
	}

	isUpdate := f.job.Updates > 0 && f.calls > f.job.Set.Count
	if last && isUpdate {
		f.last <- struct{}{}
	}
}

// Main runs a job, given as JSON, and prints the result. If in ends first, it
// exits, because the parent process has ended.
func Main(argument string, in io.Reader, out io.Writer) error {
	go process.ExitWithParent(in)
	klog.SetOutput(io.Discard)
	klog.LogToStderr(false)
	var j Job
	if err := json.Unmarshal([]byte(argument), &j); err != nil {
		return fmt.Errorf("client: job: %w", err)
	}
	if j.Order {
		j.measureAndExit(out, func(t *testing.T) Result { return order.Measure(t, j.Side) })
	}
	if j.Churn > 0 {
		j.measureAndExit(out, j.measureChurn)
	}
	result, err := j.do()
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

// measureAndExit prints the result of play, and ends the process. Virtual time exists only in a
// test, so the result is followed by a test's verdict.
func (j *Job) measureAndExit(out io.Writer, play func(*testing.T) Result) {
	measure := func(t *testing.T) {
		if err := json.NewEncoder(out).Encode(play(t)); err != nil {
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
	f := &callRecorder{job: j, handledAll: make(chan struct{}, 1), last: make(chan struct{}, 1)}
	side, _, _ := strings.Cut(j.Side, "+")
	start := starts[side]
	result, empty := Result{}, process.LiveHeap()
	err = j.profiled("start", func() error {
		began := process.CPUTime()
		if err := start(f, config); err != nil {
			return err
		}
		<-f.handledAll
		process.WaitUntilIdle()
		result[SyncCPU] = (process.CPUTime() - began).Seconds() / float64(count)
		return nil
	})
	if err != nil {
		return nil, err
	}
	result[PeakRSS] = process.PeakRSS()
	result[SyncedHeap] = process.LiveHeap()
	result[Heap] = (result[SyncedHeap] - empty) / float64(count)

	if j.Updates > 0 {
		watches.end()
		if err := j.profiled("update", func() error { return f.measureUpdates(result) }); err != nil {
			return nil, fmt.Errorf("updates: %w", err)
		}
	}
	if j.Resync > 0 {
		f.measureResyncs(result)
	}

	onlyUpdates := j.has("+siblings") || j.has("+dynamic")
	if j.ReadFor == 0 || onlyUpdates {
		return result, nil
	}
	if f.heldHeap != nil {
		result[HeldHeap] = f.heldHeap()
	}
	return result, f.measureReads(result)
}

// measureResyncs waits until the worker has handled two resyncs.
func (f *callRecorder) measureResyncs(result Result) {
	const resyncs = 2
	began := process.CPUTime()
	for range resyncs {
		<-f.handledAll
	}

	result[ResyncCPU] = (process.CPUTime() - began).Seconds() / resyncs
	result[ResyncPeriod] = f.job.Resync.Seconds()
	result[ResyncHeap] = process.LiveHeap()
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
	result[ReadHeap] = process.LiveHeap()
	if f.job.IdleFor > 0 {
		time.Sleep(f.job.IdleFor)
		result[IdleHeap] = process.LiveHeap()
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
	began, reads := process.CPUTime(), 0.0
	for reads < 2 || process.CPUTime()-began < duration {
		for start := time.Now(); time.Since(start) < time.Millisecond; reads++ { // asking for the CPU time is slow
			if err := read(); err != nil {
				return 0, err
			}
		}
	}
	return (process.CPUTime() - began).Seconds() / reads, nil
}

// measureUpdates asks for the updates of the job, and adds their CPU and heap to result.
func (f *callRecorder) measureUpdates(result Result) error {
	began := process.CPUTime()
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
	process.WaitUntilIdle()
	result[UpdateCPU] = (process.CPUTime() - began).Seconds() / float64(f.job.Updates)
	result[UpdatedHeap] = process.LiveHeap()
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
