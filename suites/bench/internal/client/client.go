// Package client holds the programs that the benchmark compares, which are
// called sides. A side is an informer with a handler that enqueues keys, and a
// worker that reads each object. It runs in a process of its own, which
// measures itself.
//
// The name of a side, such as "client-go+hark+index", begins with its library:
//
//	client-go  client-go's informer factory, lister and work queue
//	manager    an operator on controller-runtime, which indexes pods by node
//	hark       Hark's own API
//	fleet      a cluster.Cluster of controller-runtime for each of many clusters
//
// Any number of variants follow:
//
//	+siblings      all: the worker also lists the pods of the same node
//	+unstreamed    all: the server seems to have no streaming lists
//	+uncompressed  all: responses are not compressed
//	+busy          all: with Job.SteadyFor, the cluster is busy instead of calm
//	+gcoff         all: GOGC=off
//	+memlimit=N    all: GOMEMLIMIT is N MiB; this must come last
//	+hark          client-go, manager, fleet: use Hark's informer
//	+strip         client-go, manager: drop managedFields
//	+handwritten   client-go: with +strip, do so by a function of its own
//	+index         client-go: index pods by node
//	+keep          client-go: a handler keeps the latest version of each pod
//	+collect       client-go: list all pods periodically, instead of resyncs
//	+slim          client-go, manager: keep only the fields that +view reads
//	+dynamic       client-go: use the dynamic client even for a built-in kind
//	+metadata      client-go: use the metadata client
//	+queue         manager: use harkctrl.NewQueue
//	+wrap          manager: wrap the reconciler with harkctrl.Wrap
//	+dash          manager: add a dashboard
//	+fail          manager: the reconcile of ReconcileCPU returns an error
//	+namespaces=N  manager: cache N DefaultNamespaces; this must come last
//	+view          hark: read only a few fields of each pod
//	+controller    hark: run a hark.Controller that indexes pods by node
//	+mapper        fleet: all clusters share one RESTMapper
//	+gzip          fleet: streaming lists are compressed
//
// A side starts with a streaming list. Updates arrive through the plain watch
// that follows it.
package client

import (
	"encoding/json"
	"fmt"
	"io"
	"math"
	"runtime/debug"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/klog/v2"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/suites/bench/internal/input"
	"github.com/gocampus/hark/suites/bench/internal/order"
	"github.com/gocampus/hark/suites/bench/internal/process"
	"github.com/gocampus/hark/suites/bench/internal/rollouts"
	"github.com/gocampus/hark/watch"
)

// Job describes the work of a side. The side first fills its cache with the
// objects of a server. Depending on the fields, it then handles updates, lists
// again, waits for resyncs, and repeats reads from its cache, in this order.
type Job struct {
	Side       string // see the package comment
	Kubeconfig []byte
	Set        input.Set // the objects on the server

	// Updates is the number of objects that the benchmark updates; 0 means none.
	Updates int
	// Rate is how many of these updates the replay server sends in a second. It is 0
	// for a real server, which sends them as fast as it can.
	Rate float64
	// Missed is the number of objects that change while the side has no watch.
	// If it is 0, there is no relist.
	Missed int
	// MeasuresPause makes the side measure RelistPause. The reads for that distort
	// RelistCPU.
	MeasuresPause bool
	// SteadyFor is how long the side handles updates at an everyday rate, instead
	// of any other work. It must be well below BusyPeriod.
	SteadyFor time.Duration
	// BarrierURL is set if several sides run together. Each sends a POST there
	// when it is ready for changes, and gets the response when all have done so.
	// On a real server, the benchmark makes the changes before it responds.
	BarrierURL string
	// Last is the object that is updated after all others, so a side that has
	// handled its update has seen them all.
	Last watch.Key `json:",omitzero"`

	// ReadFor is how much CPU time the side spends on repeating each kind of
	// read. If it is 0, no reads are measured.
	ReadFor time.Duration
	// FewPods holds the labels by which LabelCPU selects pods.
	FewPods map[string]string
	// IdleFor is how long the side waits after its reads before it measures
	// IdleHeap, or for how long a fleet measures IdleCPU. If it is 0, neither is measured.
	IdleFor time.Duration
	// Resync is the resync period of a client-go informer; 0 means none.
	Resync time.Duration

	// Rollouts is not used in this package. It is for suites/bench/controllers,
	// which the benchmark also starts with a Job; see rollouts.Job.
	Rollouts rollouts.Plan
	// Order makes the side run the cases of package order, and nothing else.
	Order bool
	// Churn, if positive, makes the side run measureChurn, and nothing else. It
	// is the number of pods that come and go in a virtual day, Set.Count at a
	// time.
	Churn int
	// Fleet, if it has clusters, makes the side run measureFleet, and nothing else.
	Fleet input.Fleet

	// Profile is the prefix of the file names for CPU profiles; "" writes none.
	Profile string
	// Timelines is the directory in which the side saves a report.Timeline after
	// the relist, as SIDE.json; "" saves none.
	Timelines string
}

// has reports whether the job's side has a variant, such as "+hark".
func (j *Job) has(variant string) bool { return strings.Contains(j.Side, variant) }

// tuneGarbageCollector applies the variants "+gcoff" and "+memlimit". Other sides
// get Go's defaults, whatever the environment says.
func (j *Job) tuneGarbageCollector() {
	percent := 100
	if j.has("+gcoff") {
		percent = -1
	}
	debug.SetGCPercent(percent)

	limit := int64(math.MaxInt64)
	if _, mebibytes, ok := strings.Cut(j.Side, "+memlimit="); ok {
		limit = int64(must.Get(strconv.Atoi(mebibytes))) << 20
	}
	debug.SetMemoryLimit(limit)
}

// Result holds the measured values by name: times in seconds, sizes in bytes.
type Result map[string]float64

// Names of the values in a Result.
const (
	// These are measured when the side has handled the objects of its first list.
	SyncCPU    = "sync cpu"    // per object
	SyncTime   = "sync time"   // on the wall clock, until the informer had synced
	HandleTime = "handle time" // on the wall clock, for all objects
	Heap       = "heap"        // per object, without the heap of the empty process
	SyncedHeap = "synced heap" // of the whole process
	PeakRSS    = "peak rss"    // of the process so far

	// These are measured when it has handled the last update.
	UpdateCPU   = "update cpu"   // per update
	UpdatedHeap = "updated heap" // of the whole process
	UpdatedRSS  = "updated rss"  // the peak of the process so far

	// These are measured with Job.Missed.
	RelistedRSS = "relisted rss" // the peak of the process so far
	RelistPause = "relist pause" // the longest Get during the relist
	RelistCPU   = "relist cpu"   // per object

	// SteadyCPU is the CPU time per second of Job.SteadyFor.
	SteadyCPU = "steady cpu"

	// These are measured with Job.Fleet, as are SyncedHeap and PeakRSS.
	ClusterCPU    = "cluster cpu"     // for the start of one cluster
	HeapAndStacks = "heap and stacks" // of the whole process, after the start
	IdleCPU       = "idle cpu"        // during Job.IdleFor

	// These are measured with Job.Resync.
	ResyncHeap   = "resync heap"   // of the process, right after a resync
	ResyncCPU    = "resync cpu"    // per resync period
	ResyncPeriod = "resync period" // Job.Resync itself

	// These are measured for a side with +collect.
	RareListCPU      = "rare list cpu"      // of the first list of all pods
	RareListRSS      = "rare list rss"      // the peak of the process, after that list
	RareListHeap     = "rare list heap"     // of the process, after that list
	FrequentListCPU  = "frequent list cpu"  // per periodic list
	FrequentListHeap = "frequent list heap" // of the process, after those lists

	// Each of these is the mean CPU time of one kind of read.
	GetCPU       = "get cpu"       // getting the same object again
	ListCPU      = "list cpu"      // listing all pods
	LimitCPU     = "limit cpu"     // listing pods with a limit of one
	LabelCPU     = "label cpu"     // listing Job.FewPods in all namespaces
	IndexerCPU   = "indexer cpu"   // the same with clientgo.List
	IndexCPU     = "index cpu"     // listing by an index
	NoCopyCPU    = "no copy cpu"   // listing by an index, without a deep copy
	ReconcileCPU = "reconcile cpu" // a wrapped reconcile that lists all Secrets
	EventsCPU    = "events cpu"    // giving a new handler an event for each object

	// These are the heap of the whole process around the reads.
	HeldHeap = "held heap" // while it holds all objects several times
	ReadHeap = "read heap" // right after the reads
	IdleHeap = "idle heap" // Job.IdleFor after the reads
)

// Main runs the Job that argument holds as JSON, and writes the Result to out.
// in is a pipe from the benchmark. If it is closed first, the benchmark has
// ended, and Main exits the process.
func Main(argument string, in io.Reader, out io.Writer) error {
	go process.ExitWithParent(in)

	// client-go's log would mix with the progress of the benchmark.
	klog.SetOutput(io.Discard)
	klog.LogToStderr(false)

	var j Job
	if err := json.Unmarshal([]byte(argument), &j); err != nil {
		return fmt.Errorf("client: job: %w", err)
	}

	// The jobs in virtual time do not return.
	if j.Order {
		j.measureAndExit(out, func(t *testing.T) Result { return order.Measure(t, j.Side) })
	}
	if j.Churn > 0 {
		j.measureAndExit(out, j.measureChurn)
	}

	j.tuneGarbageCollector()
	measure := j.measure
	if j.Fleet.Clusters > 0 {
		measure = j.measureFleet
	}
	result, err := measure()
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

// measureAndExit prints the result of play, and ends the process. play needs
// virtual time, which synctest offers only within a test. So it runs as the
// only test of testing.Main, which prints PASS or FAIL after the result.
func (j *Job) measureAndExit(out io.Writer, play func(*testing.T) Result) {
	measure := func(t *testing.T) {
		if err := json.NewEncoder(out).Encode(play(t)); err != nil {
			t.Error(err)
		}
	}
	matchAll := func(_, _ string) (bool, error) { return true, nil }
	tests := []testing.InternalTest{{Name: j.Side, F: measure}}
	testing.Main(matchAll, tests, nil, nil) // no benchmarks or examples
}
