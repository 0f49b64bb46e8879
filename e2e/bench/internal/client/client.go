// Package client runs one side of the comparison in its own process: an informer
// with a handler that enqueues keys, and a worker that reads each object.
//
//	client-go  its informer factory and work queue; "+strip" drops managedFields, "+slim" all but a view's fields
//	hark       those of this project; "+controller" is a whole hark.Controller, "+dash" one with a dashboard, "+view" reads a small view,
//	           "+replica" that of a controller of ReplicaSets
//	floor      reads the same stream and drops it
//	manager    a whole operator on controller-runtime; "+hark" has Hark's cache, "+strip" drops managedFields
//
// "+tuned" is a peer as an expert sets it up. client-go then has "+slim" and an index of the label app. A manager has
// "+strip", a field index of that label, and reads without a copy; with "+index" it has only the index.
//
// After "+controller", "+index", "+filter" and "+mapping" add functions that read each pod, and "+list" a List in each reconcile.
// With "+siblings", a side is a controller of pods whose reconciles list the pods of their application.
//
// All sides use a streaming list, HTTP/2 and gzip. "+http1" and "+plain" (no gzip) after a name change that. Updates come
// by the plain watch that follows the first one.
package client

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark/e2e/bench/internal/apiserver"
	"github.com/gocampus/hark/e2e/bench/internal/failover"
	"github.com/gocampus/hark/e2e/bench/internal/input"
	"github.com/gocampus/hark/e2e/bench/internal/order"
	"github.com/gocampus/hark/e2e/bench/internal/report"
)

// Job describes the work of a side. It syncs with the objects of a server, and
// then handles the updates of each run.
type Job struct {
	Side   string
	Server apiserver.Hello `json:",omitzero"`
	Sets   []input.Set     // only a manager reads more than the first
	Runs   []Run
	// ReadFor is the time for measuring each kind of read; 0 measures none.
	ReadFor time.Duration
	// Idle, if set, is a number of informers that get only bookmarks. The job then
	// does nothing else.
	Idle int
	// Queue, if set, is a number of keys that go through a work queue. The job then
	// does nothing else.
	Queue int
	// Reads, if set, is the number of Secrets that LoadReads has stored. The job then does nothing else.
	Reads int
	// WriteThenRead, if set, is a number of updates that are each followed by a read. The job then
	// does nothing else.
	WriteThenRead int
	// Scope lets a namespace enter beside the objects of LoadScope. The job then does nothing else.
	Scope bool
	// Order plays the cases of the package order. The job then does nothing else.
	Order bool
	// Failover plays the case of the package failover. The job then does nothing else.
	Failover bool
	// Lists lists the pods of LoadLists by label. The job then does nothing else.
	Lists bool
	// Profile is the prefix of the file names for CPU profiles; "" writes none.
	Profile string
}

// Run is a number of updates at a rate per second. Rate 0 means as fast as
// possible. A Run without updates is a relist.
type Run struct {
	Name          string
	Updates, Rate int
}

// Result holds the measured values by name: times in seconds, sizes in bytes.
type Result map[string]float64

// Names of values that are measured once. Each run also measures "NAME cpu" per
// update, and the latencies "NAME p50" and "NAME p99" from the server's write to
// the handler.
const (
	SyncCPU     = "sync cpu"     // an object of the first set
	PeakRSS     = "peak rss"     // of the process, until the last run has ended
	ProcessHeap = "process heap" // live, after all runs and reads
	Heap        = "heap"         // an object, when synced, without the heap of the empty process
	FinalHeap   = "final heap"   // the same after the last run
	GetCPU      = "get cpu"      // of reading a random pod from the cache
	LabelCPU    = "label cpu"    // of reading the pods of one application, in all namespaces
	ListCPU     = "list cpu"     // of reading all pods
	IdleCPU     = "idle cpu"     // a second
)

// callRecorder records the calls of the handler and the worker.
type callRecorder struct {
	job     *Job
	reads   map[string]func() error // by the name of their result
	synced  chan struct{}
	last    chan struct{} // one for each update of the pod that ends a run
	mu      sync.Mutex    // guards heard
	heard   []int64       // when the handler was called in a run
	initial int           // initial objects that have not arrived; only the worker uses it
}

// recordHandlerCall is called by the handler.
func (f *callRecorder) recordHandlerCall() {
	now := time.Now().UnixNano()
	f.mu.Lock()
	if len(f.heard) < cap(f.heard) {
		f.heard = append(f.heard, now)
	}
	f.mu.Unlock()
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
		j.measureInVirtualTimeAndExit(order.Measure, out)
	}
	if j.Failover {
		j.measureInVirtualTimeAndExit(failover.Measure, out)
	}
	result, err := j.do()
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

func (j *Job) do() (Result, error) {
	if j.Queue > 0 {
		return j.measureWorkQueue()
	}
	config, err := j.config()
	if err != nil {
		return nil, err
	}
	if j.Reads > 0 {
		return j.measureReads(config)
	}
	if j.Lists {
		return j.measureLists(config)
	}
	if j.Scope {
		return j.measureEntries(config)
	}
	if j.WriteThenRead > 0 {
		return j.measureWriteThenRead(config)
	}
	if j.Idle > 0 {
		return j.measureIdleCPU(config)
	}
	var watches firstWatches
	watches.addTo(config)
	count := j.Sets[0].Count
	f := &callRecorder{job: j, synced: make(chan struct{}), last: make(chan struct{}, 1), initial: count}
	side, _, _ := strings.Cut(j.Side, "+")
	start := starts[side]
	if j.Sets[0].Kind == input.Apps {
		start = startAppOperator
	}
	result, empty := Result{}, liveHeap()
	err = j.profiled("sync", func() error {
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
	result[Heap] = (liveHeap() - empty) / float64(count)
	if len(j.Runs) > 0 {
		watches.end()
	}
	for _, run := range j.Runs {
		if err := j.profiled(run.Name, func() error { return f.measureRun(run, result) }); err != nil {
			return nil, fmt.Errorf("%s: %w", run.Name, err)
		}
	}
	f.mu.Lock()
	f.heard = nil
	f.mu.Unlock()
	result[PeakRSS] = procStatusBytes("VmHWM")
	result[FinalHeap] = (liveHeap() - empty) / float64(count)
	for _, name := range slices.Sorted(maps.Keys(f.reads)) {
		if j.ReadFor > 0 {
			err = errors.Join(err, j.profiled(name, func() (err error) {
				result[name], err = measureRead(f.reads[name], j.ReadFor)
				return err
			}))
		}
	}
	result[ProcessHeap] = liveHeap()
	return result, err
}

var starts = map[string]func(*callRecorder, *rest.Config) error{
	"client-go": startClientGoPipeline, "hark": startHarkPipeline, "floor": startRawWatch, "manager": startManager,
}

// CheckSide returns an error for an unknown side or suffix.
func CheckSide(side string) error {
	const form = `(client-go(\+strip|\+slim|\+tuned)?|hark(\+controller(\+index)?(\+filter)?(\+mapping)?(\+list)?|\+dash|\+view|\+replica)?|floor|manager(\+hark)?(\+strip|\+index|\+tuned)?)(\+siblings)?(\+http1)?(\+plain)?`
	if !regexp.MustCompile("^" + form + "$").MatchString(side) {
		return fmt.Errorf("%q does not match %s", side, form)
	}
	return nil
}

func (j *Job) has(suffix string) bool { return strings.Contains(j.Side, suffix) }

// measureRead returns the mean CPU time of a read, in seconds.
func measureRead(read func() error, duration time.Duration) (float64, error) {
	runtime.GC()
	began, reads := processCPUTime(), 0.0
	for start := time.Now(); time.Since(start) < duration; reads++ {
		if err := read(); err != nil {
			return 0, err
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

// measureRun measures one run.
func (f *callRecorder) measureRun(run Run, result Result) error {
	f.mu.Lock()
	f.heard = make([]int64, 0, run.Updates)
	f.mu.Unlock()
	began := processCPUTime()
	url := fmt.Sprintf("%s/run?updates=%d&rate=%d", f.job.Server.Control, run.Updates, run.Rate)
	response, err := http.Post(url, "", nil)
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
	if run.Updates == 0 {
		return nil
	}
	result[run.Name+" cpu"] = (processCPUTime() - began).Seconds() / float64(run.Updates)

	var sent []int64
	if err := json.NewDecoder(response.Body).Decode(&sent); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if run.Rate == 0 || len(f.heard) != len(sent) { // updates of one object may have been merged
		return nil
	}
	took := make([]float64, len(sent))
	for i := range sent {
		took[i] = float64(f.heard[i]-sent[i]) / 1e9
	}
	result[run.Name+" p50"] = report.Quantile(took, 0.5)
	result[run.Name+" p99"] = report.Quantile(took, 0.99)
	return nil
}

// config returns a user's configuration, with the changes that the suffixes of the
// side's name ask for.
func (j *Job) config() (*rest.Config, error) {
	c := &rest.Config{Host: j.Server.URL}
	c.CAData = j.Server.CA
	if len(j.Server.Kubeconfig) > 0 {
		var err error
		c, err = clientcmd.RESTConfigFromKubeConfig(j.Server.Kubeconfig)
		if err != nil {
			return nil, err
		}
	}
	c.QPS = -1
	if j.has("+http1") {
		c.NextProtos = []string{"http/1.1"}
	}
	c.DisableCompression = j.has("+plain")
	return c, nil
}

// measureIdleCPU measures for ten seconds the CPU time of informers that get only bookmarks.
func (j *Job) measureIdleCPU(config *rest.Config) (Result, error) {
	start := startIdleClientGoInformer
	if j.Side != "client-go" {
		start = startIdleHarkInformer
	}
	for range j.Idle {
		if err := start(config); err != nil {
			return nil, err
		}
	}
	const seconds = 10
	began := processCPUTime()
	time.Sleep(seconds * time.Second)
	return Result{IdleCPU: (processCPUTime() - began).Seconds() / seconds}, nil
}

// profiled runs do, and writes a CPU profile of it if requested.
func (j *Job) profiled(name string, do func() error) error {
	if j.Profile == "" {
		return do()
	}
	file, err := os.Create(j.Profile + "." + name + ".pprof")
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
