package main

import (
	"context"
	"encoding/json"
	"log/slog"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

// This file is the program of one replica. The benchmark talks to it in JSON:
// it writes a job and then questions to the replica's standard input, and reads
// messages from its standard output.

// job configures a replica.
type job struct {
	Kubeconfig []byte

	// These are options of the elector. Its other durations are scaled in
	// proportion to LeaseDuration.
	Lease         string
	Shards        int
	Divide        bool
	LeaseDuration time.Duration
}

// question asks a replica for its state.
type question struct{ WithHeap bool }

// message is a value on the output of a replica. One field is set.
type message struct {
	State *state `json:",omitempty"`
	Run   *run   `json:",omitempty"`
}

// state is the answer to a question.
type state struct {
	Synced   bool
	Shards   int    // those that it works on
	Pods     int    // in its cache
	Queued   int    // keys in its queue
	Events   uint64 // of pods
	Received int64  // bytes from the server
	CPU      time.Duration
	Heap     uint64 // live bytes; 0 unless the question asked for them

	// LeaseTaken is when the holder of the first Lease took it.
	LeaseTaken time.Time
	First      *moment // of the first reconcile, or nil
}

// moment is a time, and the bytes that a replica had received by then.
type moment struct {
	At       time.Time
	Received int64
}

// run is one reconcile of a probe.
type run struct {
	Key        string
	Start, End time.Time
	process    int // the replica's number, which the benchmark fills in
}

// Probes are a few pods that are reconciled continuously. Their runs reveal
// pauses, and keys that are reconciled in two processes at once.
const (
	probeAnnotation = "bench.example.com/probe"
	probeTime       = 50 * time.Millisecond // the duration of one run
	probes          = 32
	workers         = probes + 8 // each probe keeps one busy
)

// replica is one process of a controller of pods.
type replica struct {
	received atomic.Int64           // bytes from the server
	first    atomic.Pointer[moment] // set once, by the first reconcile

	mu  sync.Mutex // guards out
	out *json.Encoder
}

// runReplica works until ctx or the input ends.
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
			_ = r.send(message{State: r.state(c, q)}) // the benchmark reports a missing answer
		}
	}()
	return c.Run(ctx)
}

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
		Watches:   []hark.Watch{hark.Owns[corev1.ConfigMap]()}, // a second kind, whose lists are quick
		Workers:   workers,
		Queue:     hark.QueueOptions{Pace: &hark.Pace{}}, // the probes are hot loops
		Reconcile: r.reconcile,
	}), nil
}

// reconcile reports a run for a probe, and requeues it at once. Other pods need
// no work.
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
	err := r.send(message{Run: &run{Key: k.String(), Start: start, End: time.Now()}})
	return hark.Result{RequeueAfter: time.Nanosecond}, err
}

func (r *replica) send(m message) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.out.Encode(m)
}

func (r *replica) state(c *hark.Controller[corev1.Pod], q question) *state {
	// Load this before the status, so that the status includes the Lease under
	// which the first reconcile ran.
	first := r.first.Load()
	status := opaque.Unwrap(c).Status()

	s := &state{
		Synced:     status.Synced,
		Queued:     status.Queue.Queued,
		Received:   r.received.Load(),
		CPU:        usedCPU(),
		LeaseTaken: status.Replicas.Leases[0].Since,
		First:      first,
	}
	for _, lease := range status.Replicas.Leases {
		if lease.Working {
			s.Shards++
		}
	}

	if len(status.Informers) > 0 {
		s.Pods = status.Informers[0].Objects
		s.Events = status.Informers[0].Reflector.Counts.Events
	}
	if q.WithHeap {
		s.Heap = liveHeap()
	}
	return s
}

func liveHeap() uint64 {
	runtime.GC()
	runtime.GC() // the second one empties the pools
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return stats.HeapAlloc
}

// usedCPU returns the CPU time of this process so far.
func usedCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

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
