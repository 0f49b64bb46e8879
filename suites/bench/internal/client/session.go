package client

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/suites/bench/internal/process"
	"github.com/gocampus/hark/suites/bench/internal/watches"
)

// session connects a running side, the program under measurement, to the code
// that measures it. The side's worker calls recordWorkerCall for each object
// that it handles. From those calls, the measuring goroutine learns when the
// first list, the updates or a resync have been handled.
type session struct {
	job      *Job
	watches  watches.Control
	timeline *timeline // nil without Job.Timelines

	// The function that starts the side sets these.
	reads    []read
	synced   <-chan struct{} // is closed when the informer has synced; it may be nil
	getLast  func() error    // gets Job.Last; only a relist needs it
	heldHeap func() float64  // measures HeldHeap; it may be nil
	collect  func() error    // lists all pods; it is nil without +collect

	// handledAll receives a signal each time the worker has handled another
	// Set.Count objects: after the first list, and then after each resync. A
	// signal is dropped if the previous one has not been received.
	handledAll chan struct{}
	// handledLast receives a signal for each update of Job.Last.
	handledLast chan struct{}

	// calls counts the objects that the worker has handled.
	calls atomic.Int64
}

// read is a read of the cache whose CPU time is measured.
type read struct {
	name string // of the CPU time in a Result
	do   func() error
}

// errEmptyList keeps a list that matches nothing from passing as a fast one.
var errEmptyList = errors.New("client: a list found nothing")

// expectSome returns the error of a list, or errEmptyList if it found nothing.
func expectSome[T any](found []T, err error) error {
	if err == nil && len(found) == 0 {
		return errEmptyList
	}
	return err
}

// queue is what a worker needs of client-go's or Hark's work queue.
type queue[K comparable] interface {
	Get() (K, bool)
	Done(K)
}

// runWorker is the worker of a side that has a queue of its own. It calls
// handle for each key of q, and records the call. It panics if handle fails.
// last is Job.Last in the queue's type of key.
func (s *session) runWorker[K comparable](q queue[K], last K, handle func(K) error) {
	for {
		k, shutdown := q.Get()
		if shutdown {
			return
		}

		if err := handle(k); err != nil {
			panic("client: " + err.Error())
		}
		s.recordWorkerCall(k == last)
		q.Done(k)
	}
}

// recordWorkerCall counts an object that the worker has handled, and signals
// the end of a phase to the measuring goroutine. isLast says whether the object
// was Job.Last.
func (s *session) recordWorkerCall(isLast bool) {
	calls := int(s.calls.Add(1))
	if calls%s.job.Set.Count == 0 {
		select {
		case s.handledAll <- struct{}{}:
		default:
		}
	}

	// The first Set.Count calls are for the first list, which includes Job.Last
	// too.
	isUpdate := s.job.Updates+s.job.Missed > 0 && calls > s.job.Set.Count
	if isLast && isUpdate {
		s.handledLast <- struct{}{}
	}
}

// starts holds the function that starts a side, by library. A side runs until
// the process ends.
var starts = map[string]func(*session, *rest.Config) error{
	"client-go": startClientGoPipeline,
	"hark":      startHarkPipeline,
	"manager":   startManager,
}

// measure starts the side, and takes it through the phases of the job.
func (j *Job) measure() (Result, error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(j.Kubeconfig)
	if err != nil {
		return nil, err
	}
	config.QPS = -1 // no client-side rate limit
	config.DisableCompression = j.has("+uncompressed")

	s := &session{job: j, handledAll: make(chan struct{}, 1), handledLast: make(chan struct{}, 1)}
	s.watches.NoStreaming = j.has("+unstreamed")
	s.watches.AddTo(config)
	if j.Timelines != "" {
		s.timeline = startTimeline()
	}

	result := Result{}
	if err := s.measureSync(config, result); err != nil {
		return nil, err
	}

	if j.SteadyFor > 0 {
		return result, j.profiled("steady", func() error { return s.measureSteady(result) })
	}
	if j.Updates > 0 {
		s.watches.EndStreamingLists()
		err := j.profiled("update", func() error { return s.measureUpdates(result) })
		if err != nil {
			return nil, fmt.Errorf("updates: %w", err)
		}
	}
	if j.Missed > 0 {
		err := j.profiled("relist", func() error { return s.measureRelist(result) })
		if err != nil {
			return nil, fmt.Errorf("relist: %w", err)
		}
	}
	if s.collect != nil {
		return result, s.measureCollector(result)
	}
	if j.Resync > 0 {
		s.measureResyncs(result)
	}

	// No row uses the reads of these variants.
	onlyUpdates := j.has("+siblings") || j.has("+dynamic") || j.has("+metadata") || j.has("+keep")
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
		began, beganAt := process.CPUTime(), time.Now()
		if err := start(s, config); err != nil {
			return err
		}
		if s.synced != nil {
			<-s.synced
			result[SyncTime] = time.Since(beganAt).Seconds()
		}
		<-s.handledAll
		result[HandleTime] = time.Since(beganAt).Seconds()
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

// measureUpdates asks for the updates of the job, and adds their CPU and memory
// to result.
func (s *session) measureUpdates(result Result) error {
	began := process.CPUTime()
	if err := s.meetOtherSides(); err != nil {
		return err
	}
	if s.job.Rate > 0 {
		s.watches.Play(s.job.Rate)
	}

	<-s.handledLast
	process.WaitUntilIdle()
	result[UpdateCPU] = (process.CPUTime() - began).Seconds() / float64(s.job.Updates)
	result[UpdatedRSS] = process.PeakRSS()
	result[UpdatedHeap] = process.LiveHeap()
	return nil
}

// meetOtherSides waits at Job.BarrierURL, if there is one.
func (s *session) meetOtherSides() error {
	if s.job.BarrierURL == "" {
		return nil
	}

	response, err := http.Post(s.job.BarrierURL, "", nil)
	if err != nil {
		return err
	}
	return response.Body.Close()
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

// ListsPerResync is how often a side with +collect lists all pods in the time of
// one Job.Resync.
const ListsPerResync = 3

// measureCollector adds the costs of rare and of frequent lists of all pods to
// result. They differ, because Hark keeps frequently listed objects decoded.
func (s *session) measureCollector(result Result) (err error) {
	// The first list stands for a rare one. The pause before it keeps the reads of
	// the start from counting as recent.
	result[RareListCPU], err = s.collectAfter(s.job.Resync)
	if err != nil {
		return err
	}
	result[RareListRSS] = process.PeakRSS()
	result[RareListHeap] = process.LiveHeap()

	// The second list still has to decode the pods, and makes Hark keep them
	// decoded. A program pays for that only once, so it is not counted.
	if err := s.collect(); err != nil {
		return err
	}

	for range ListsPerResync {
		seconds, err := s.collectAfter(s.job.Resync / ListsPerResync)
		if err != nil {
			return err
		}
		result[FrequentListCPU] += seconds / ListsPerResync
	}
	result[FrequentListHeap] = process.LiveHeap()
	return nil
}

// collectAfter lists all pods after a pause. It returns the CPU time of the list
// in seconds, including a garbage collection that the list sets off.
func (s *session) collectAfter(pause time.Duration) (float64, error) {
	time.Sleep(pause)
	began := process.CPUTime()
	err := s.collect()
	process.WaitUntilIdle()
	return (process.CPUTime() - began).Seconds(), err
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

// measureRead calls do at least twice, and until the process has used duration
// of CPU time. It returns the mean CPU time of a call, in seconds.
func measureRead(do func() error, duration time.Duration) (float64, error) {
	runtime.GC() // so that the read does not pay for earlier garbage

	began := process.CPUTime()
	reads := 0.0
	for reads < 2 || process.CPUTime()-began < duration {
		// Asking for the CPU time is slow, so the reads run in batches.
		for start := time.Now(); time.Since(start) < time.Millisecond; reads++ {
			if err := do(); err != nil {
				return 0, err
			}
		}
	}
	return (process.CPUTime() - began).Seconds() / reads, nil
}

// profiled calls do. If j.Profile is set, it writes a CPU profile of the call
// to a file whose name includes the side and name.
func (j *Job) profiled(name string, do func() error) error {
	if j.Profile == "" {
		return do()
	}

	file, err := j.createProfile(name)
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

// createProfile creates the file for one of the side's profiles.
func (j *Job) createProfile(name string) (*os.File, error) {
	return os.Create(j.Profile + "." + j.Side + "." + name + ".pprof")
}
