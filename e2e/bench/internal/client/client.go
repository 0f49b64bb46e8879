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
//	+keep          client-go: a handler keeps the latest version of each pod
//	+collect       client-go: list all pods periodically, instead of resyncs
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
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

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

	// Updates is the number of objects that change when all sides have sent a POST
	// to UpdateURL. Last changes after all others.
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

// has reports whether the job's side has a variant, such as "+hark".
func (j *Job) has(variant string) bool { return strings.Contains(j.Side, variant) }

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
	UpdatedRSS  = "updated rss"  // the peak of the process until then
	HeldHeap    = "held heap"    // of the process, while it holds all objects several times
	GetCPU      = "get cpu"      // of getting one object again

	ResyncHeap   = "resync heap"   // of the process, right after a resync
	ResyncCPU    = "resync cpu"    // of one resync period
	ResyncPeriod = "resync period" // Job.Resync

	RareListCPU      = "rare list cpu"      // of a collector's first list of all pods
	RareListHeap     = "rare list heap"     // of the process, after that list
	FrequentListCPU  = "frequent list cpu"  // of one of its periodic lists
	FrequentListHeap = "frequent list heap" // of the process, after those

	ReconcileCPU = "reconcile cpu" // of a wrapped reconcile that lists all Secrets
	EventsCPU    = "events cpu"    // of giving a new handler an event for each object
)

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
