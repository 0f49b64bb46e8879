package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/suites/bench/internal/process"
)

// This file is the program of one replica. The benchmark talks to it in JSON:
// it writes a job and then questions to the replica's standard input, and reads
// messages from its standard output.

// job configures a replica.
type job struct {
	Kubeconfig []byte

	// The remaining fields become replicas.Options.
	Lease         string        // the Name, from which the Leases get theirs
	Shards        int           // into how many parts the pods are divided, each with a Lease
	Divide        bool          // DivideCache: cache only the pods of the replica's own shards
	LeaseDuration time.Duration // the other durations are scaled in proportion
}

// question asks a replica for its state. WithHeap also asks for state.Heap,
// which costs the replica a garbage collection.
type question struct{ WithHeap bool }

// message is a value on the output of a replica. Exactly one field is set.
type message struct {
	State *state    `json:",omitempty"`
	Run   *probeRun `json:",omitempty"`
}

// state is the answer to a question.
type state struct {
	Synced   bool          // whether the controller has synced its caches
	Shards   int           // how many shards the replica is reconciling
	Pods     int           // in its cache
	Queued   int           // keys in its queue
	Events   uint64        // watch events of pods so far
	Received int64         // bytes from the server so far
	CPU      time.Duration // used by the process so far
	Heap     float64       // live bytes; 0 unless the question asked for them

	// LeaseTaken is when the current holder of the first shard's Lease took it.
	LeaseTaken time.Time
	// First is when the replica's first reconcile began. It is nil until then.
	First *moment
}

// moment is a time, and the bytes that a replica had received by then.
type moment struct {
	At       time.Time
	Received int64
}

// probeRun is one reconcile of a probe, a pod that is reconciled continuously.
type probeRun struct {
	Key        string
	Start, End time.Time
	process    int // the replica's number, which the benchmark fills in
}

// Probes are a few pods, marked by an annotation, that are requeued after every
// reconcile. A gap between two runs of a probe shows that no replica worked on
// its shard. An overlap shows that two replicas did.
const (
	probeAnnotation = "bench.example.com/probe"
	probeTime       = 50 * time.Millisecond // the duration of one run
	probes          = 32
	workers         = probes + 8 // each probe keeps a worker busy, so other pods need more
)

// replica is one process of a controller of pods.
type replica struct {
	received atomic.Int64           // bytes from the server
	first    atomic.Pointer[moment] // set once, by the first reconcile

	mu  sync.Mutex // guards out
	out *json.Encoder
}

// runReplica reads a job from standard input, and runs its controller. It
// answers questions until ctx ends or the input is closed, as it is when the
// benchmark dies.
func runReplica(ctx context.Context) error {
	in := json.NewDecoder(os.Stdin)
	var j job
	if err := in.Decode(&j); err != nil {
		return err
	}

	r := &replica{out: json.NewEncoder(os.Stdout)}
	c, err := r.newController(j)
	if err != nil {
		return err
	}

	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		var q question
		for in.Decode(&q) == nil {
			// If the answer cannot be sent, the benchmark reports it as missing.
			_ = r.send(message{State: r.currentState(c, q)})
		}
	}()
	return c.Run(ctx)
}

// newController returns a controller of pods that takes part in the election of
// the job's shards.
func (r *replica) newController(j job) (*hark.Controller[corev1.Pod], error) {
	config, err := clientcmd.RESTConfigFromKubeConfig(j.Kubeconfig)
	if err != nil {
		return nil, err
	}
	config.Dial = r.dial
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return nil, err
	}

	log := slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelWarn}))
	elector, err := replicas.New(client, replicas.Options{
		Name:        j.Lease,
		Shards:      j.Shards,
		ByNamespace: true,
		DivideCache: j.Divide,
		Logger:      log,

		// The defaults are 15, 10 and 2 seconds.
		LeaseDuration: j.LeaseDuration,
		RenewDeadline: j.LeaseDuration * 10 / 15,
		RetryPeriod:   j.LeaseDuration * 2 / 15,
	})
	if err != nil {
		return nil, err
	}

	manager := hark.NewManager(client, hark.ManagerOptions{Replicas: elector, Logger: log})
	return hark.New(manager, hark.Options[corev1.Pod]{
		// A second kind, which has few objects, so its lists are quick.
		Watches: []hark.Watch{hark.Owns[corev1.ConfigMap]()},
		Workers: workers,
		// The empty Pace turns off the slowing of hot loops, since any delay of
		// a probe would be measured as a pause.
		Queue:     hark.QueueOptions{Pace: &hark.Pace{}},
		Reconcile: r.reconcile,
	}), nil
}

// reconcile notes the replica's first reconcile. For a probe, it then takes
// probeTime, reports the run to the benchmark, and requeues the probe at once.
// Other pods need no work.
func (r *replica) reconcile(
	ctx context.Context, _ *hark.Cache, k hark.Key, pod *corev1.Pod,
) (hark.Result, error) {
	if r.first.Load() == nil {
		r.first.CompareAndSwap(nil, &moment{At: time.Now(), Received: r.received.Load()})
	}
	if pod == nil || pod.Annotations[probeAnnotation] == "" {
		return hark.Result{}, nil
	}

	start := time.Now()
	select {
	case <-time.After(probeTime):
	case <-ctx.Done():
	}
	err := r.send(message{Run: &probeRun{Key: k.String(), Start: start, End: time.Now()}})
	return hark.Result{RequeueAfter: time.Nanosecond}, err // 0 would mean no requeue
}

// send writes a message to the benchmark. It is safe for concurrent use.
func (r *replica) send(m message) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out.Encode(m)
}

// currentState returns the answer to a question.
func (r *replica) currentState(c *hark.Controller[corev1.Pod], q question) *state {
	// Load this before the status, so that the status includes the Lease under
	// which the first reconcile ran.
	first := r.first.Load()
	status := opaque.Unwrap(c).Status()

	s := &state{
		Synced:     status.Synced,
		Queued:     status.Queue.Queued,
		Received:   r.received.Load(),
		CPU:        process.CPUTime(),
		LeaseTaken: status.Replicas.Leases[0].Since,
		First:      first,
	}
	for _, lease := range status.Replicas.Leases {
		if lease.Working {
			s.Shards++
		}
	}

	// The informer of the controller's own kind, pods, comes first.
	if len(status.Informers) > 0 {
		s.Pods = status.Informers[0].Objects
		s.Events = status.Informers[0].Reflector.Counts.Events
	}
	if q.WithHeap {
		s.Heap = process.LiveHeap()
	}
	return s
}

// dial opens a connection to the server, whose incoming bytes are added to
// r.received.
func (r *replica) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	return countingConn{Conn: conn, received: &r.received}, nil
}

// countingConn counts the bytes that it reads.
type countingConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.received.Add(int64(n))
	return n, err
}
