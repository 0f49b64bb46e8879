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
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
	"github.com/gocampus/hark/workqueue"
)

// job is the first value on the input of a replica. Each further one is a question.
type job struct {
	Kubeconfig []byte
	// Lease, Shards, Divide and LeaseDuration are options of the Elector. Its other times keep their proportions.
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
	Shards   int // in which it works
	Pods     int
	Queued   int
	Events   uint64 // of pods
	Received int64  // bytes from the server
	CPU      time.Duration
	Heap     uint64 // live bytes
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
	process    int
}

const (
	// probeAnnotation marks the few pods that are reconciled all the time, for probeTime each. Their runs show pauses, and
	// keys that run in two processes.
	probeAnnotation = "bench.example.com/probe"
	probeTime       = 50 * time.Millisecond
	probes          = 32
	workers         = probes + 8
)

// replica is one process of a controller of pods.
type replica struct {
	received atomic.Int64
	first    atomic.Pointer[moment]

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
		Name: j.Lease, Shards: j.Shards, ByNamespace: true, DivideCache: j.Divide, Logger: log,
		LeaseDuration: j.LeaseDuration, RenewDeadline: j.LeaseDuration * 10 / 15, RetryPeriod: j.LeaseDuration * 2 / 15,
	})
	if err != nil {
		return nil, err
	}
	manager := hark.NewManager(client, hark.ManagerOptions{Replicas: elector, Logger: log})
	return hark.New(manager, hark.Options[corev1.Pod]{
		Watches:   []hark.Watch{hark.Owns[corev1.ConfigMap]()}, // a second kind, whose lists are quick
		Workers:   workers,
		Queue:     hark.QueueOptions{Pace: &workqueue.Pace{}}, // the probes are hot loops
		Reconcile: r.reconcile,
	}), nil
}

func (r *replica) reconcile(ctx context.Context, _ *hark.Cache, k hark.Key, pod *corev1.Pod) (hark.Result, error) {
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
	first := r.first.Load() // before the status, which then has the Lease of that reconcile
	status := c.Status()
	s := &state{Synced: status.Synced, Queued: status.Queue.Queued, Received: r.received.Load(), CPU: usedCPU(), First: first}
	s.LeaseTaken = status.Replicas.Leases[0].Since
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
	return countingConn{conn, &r.received}, nil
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
