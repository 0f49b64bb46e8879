// Package client runs one side of the comparison in its own process: an informer
// with a handler that enqueues keys, and a worker that reads each object.
//
// The name of a side, such as "client-go+hark+index", begins with its library:
//
//	client-go  client-go's informer factory, lister and work queue
//	manager    an operator on controller-runtime, which indexes pods by node
//	hark       Hark's own API
//
// Any number of variants follow:
//
//	+siblings      all: the worker also lists the pods of the same node
//	+hark          client-go, manager: use Hark's informer
//	+strip         client-go, manager: drop managedFields
//	+index         client-go: index pods by node
//	+slim          client-go: keep only the fields that +view reads
//	+dynamic       client-go: use the dynamic client even for a built-in kind
//	+wrap          manager: wrap the reconciler with harkctrl.Wrap
//	+dash          manager: add a dashboard
//	+fail          manager: the reconcile of ReconcileCPU returns an error
//	+namespaces=N  manager: cache N DefaultNamespaces; this must come last
//	+view          hark: read only a few fields of each pod
//	+controller    hark: run a hark.Controller that indexes pods by node
//
// All sides use a streaming list. Updates arrive through the plain watch that
// follows it.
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
	Side       string // see the package comment
	Kubeconfig []byte
	Set        input.Set // the objects on the server

	// Updates is the number of pods that change when all sides have sent a POST to
	// UpdateURL. Last changes after all others.
	Updates   int
	UpdateURL string
	Last      watch.Key `json:",omitzero"`

	// ReadFor is the CPU time for measuring each kind of read; 0 measures none.
	ReadFor time.Duration
	// FewPods holds the labels by which LabelCPU selects pods.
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

// read is a read of the cache whose CPU time is measured.
type read struct {
	name string // of the CPU time in a Result
	do   func() error
}

// session connects a running side to the code that measures it. The side's
// worker reports each call, from which the measuring goroutine learns that the
// first list, the updates or a resync have been handled.
type session struct {
	job *Job

	// The function that starts the side sets these.
	reads    []read
	heldHeap func() float64 // measures HeldHeap; it may be nil

	// handledAll receives a signal after every Set.Count calls: for the first
	// list, and then for each resync. A signal is dropped if the previous one
	// is still there.
	handledAll chan struct{}
	// handledLast receives a signal for each update of Job.Last.
	handledLast chan struct{}

	calls int // needs no lock, because a side has only one worker
}

// recordWorkerCall counts an object that the worker has handled. last says
// whether it was Job.Last.
func (s *session) recordWorkerCall(last bool) {
	s.calls++
	if s.calls%s.job.Set.Count == 0 {
		select {
		case s.handledAll <- struct{}{}:
		default:
		}
	}

	isUpdate := s.job.Updates > 0 && s.calls > s.job.Set.Count
	if last && isUpdate {
		s.handledLast <- struct{}{}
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

	result, err := j.measure()
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

// measureAndExit prints the result of play, and ends the process. Virtual time
// exists only in a test, so the result is followed by a test's verdict.
func (j *Job) measureAndExit(out io.Writer, play func(*testing.T) Result) {
	measure := func(t *testing.T) {
		if err := json.NewEncoder(out).Encode(play(t)); err != nil {
			t.Error(err)
		}
	}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	testing.Main(matchAll, []testing.InternalTest{{Name: j.Side, F: measure}}, nil, nil)
}

// measure starts the side, and takes it through the phases of the job.
func (j *Job) measure() (Result, error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(j.Kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1 // no client-side rate limit
	var watches firstWatches
	watches.addTo(config)

	s := &session{job: j, handledAll: make(chan struct{}, 1), handledLast: make(chan struct{}, 1)}
	result := Result{}
	if err := s.measureSync(config, result); err != nil {
		return nil, err
	}

	if j.Updates > 0 {
		watches.end()
		err := j.profiled("update", func() error { return s.measureUpdates(result) })
		if err != nil {
			return nil, fmt.Errorf("updates: %w", err)
		}
	}
	if j.Resync > 0 {
		s.measureResyncs(result)
	}

	onlyUpdates := j.has("+siblings") || j.has("+dynamic")
	if j.ReadFor == 0 || onlyUpdates {
		return result, nil
	}
	if s.heldHeap != nil {
		result[HeldHeap] = s.heldHeap()
	}
	return result, s.measureReads(result)
}

// measureSync starts the side, waits until it has handled each object, and adds
// the CPU time and the memory that this took to result.
func (s *session) measureSync(config *rest.Config, result Result) error {
	count := float64(s.job.Set.Count)
	library, _, _ := strings.Cut(s.job.Side, "+")
	start := starts[library]
	emptyHeap := process.LiveHeap()

	err := s.job.profiled("start", func() error {
		began := process.CPUTime()
		if err := start(s, config); err != nil {
			return err
		}
		<-s.handledAll
		process.WaitUntilIdle()
		result[SyncCPU] = (process.CPUTime() - began).Seconds() / count
		return nil
	})
	if err != nil {
		return err
	}

	result[PeakRSS] = process.PeakRSS()
	result[SyncedHeap] = process.LiveHeap()
	result[Heap] = (result[SyncedHeap] - emptyHeap) / count
	return nil
}

// measureResyncs waits until the worker has handled two resyncs, and adds their
// mean CPU time and the heap after them to result.
func (s *session) measureResyncs(result Result) {
	const resyncs = 2
	began := process.CPUTime()
	for range resyncs {
		<-s.handledAll
	}

	result[ResyncCPU] = (process.CPUTime() - began).Seconds() / resyncs
	result[ResyncPeriod] = s.job.Resync.Seconds()
	result[ResyncHeap] = process.LiveHeap()
}

// measureReads adds the CPU time of each read to result, and the heap after them.
func (s *session) measureReads(result Result) error {
	for _, r := range s.reads {
		err := s.job.profiled(r.name, func() (err error) {
			result[r.name], err = measureRead(r.do, s.job.ReadFor)
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", r.name, err)
		}
	}

	result[ReadHeap] = process.LiveHeap()
	if s.job.IdleFor > 0 {
		time.Sleep(s.job.IdleFor)
		result[IdleHeap] = process.LiveHeap()
	}
	return nil
}

// starts holds the function that starts a side, by library. A side runs until
// the process ends.
var starts = map[string]func(*session, *rest.Config) error{
	"client-go": startClientGoPipeline,
	"hark":      startHarkPipeline,
	"manager":   startManager,
}

// has reports whether the job's side has a variant, such as "+hark".
func (j *Job) has(variant string) bool { return strings.Contains(j.Side, variant) }

// measureRead returns the mean CPU time of a repeated read, in seconds.
func measureRead(read func() error, duration time.Duration) (float64, error) {
	runtime.GC() // so that the read does not pay for earlier garbage

	began := process.CPUTime()
	reads := 0.0
	for reads < 2 || process.CPUTime()-began < duration {
		// Asking for the CPU time is slow, so the reads run in batches.
		for start := time.Now(); time.Since(start) < time.Millisecond; reads++ {
			if err := read(); err != nil {
				return 0, err
			}
		}
	}
	return (process.CPUTime() - began).Seconds() / reads, nil
}

// measureUpdates asks for the updates of the job, and adds their CPU and heap
// to result.
func (s *session) measureUpdates(result Result) error {
	began := process.CPUTime()
	response, err := http.Post(s.job.UpdateURL, "", nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		text, _ := io.ReadAll(response.Body)
		return errors.New(response.Status + ": " + string(text))
	}

	<-s.handledLast
	process.WaitUntilIdle()
	result[UpdateCPU] = (process.CPUTime() - began).Seconds() / float64(s.job.Updates)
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
