package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"
	"time"
)

// group starts, questions and stops the replicas that share one set of Leases.
// Each is a child process that executes runReplica. One goroutine drives the
// group, and one for each replica reads its output.
type group struct {
	job  job
	pods int // on the server

	processes []*replicaProcess // those that run, the oldest first
	started   int               // counts all replicas, including those that have ended

	mu   sync.Mutex // guards runs
	runs []probeRun // the reconciles of probes that the replicas have reported
}

// replicaProcess is a replica as the benchmark sees it.
type replicaProcess struct {
	number int // in the order of starting, from 1
	cmd    *exec.Cmd
	in     *json.Encoder // writes to its standard input
	states chan state    // its answers; closed when its output ends
}

// start adds n replicas. Unlike join, it does not wait for them to settle.
func (g *group) start(ctx context.Context, n int) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	for range n {
		if err := g.startProcess(ctx, program); err != nil {
			return err
		}
	}
	return nil
}

// startProcess adds one replica, and sends it the job.
func (g *group) startProcess(ctx context.Context, program string) error {
	cmd := exec.CommandContext(ctx, program, "work")
	cmd.Stderr = os.Stderr
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}

	g.started++
	p := &replicaProcess{
		number: g.started,
		cmd:    cmd,
		in:     json.NewEncoder(in),
		states: make(chan state, 1),
	}
	g.processes = append(g.processes, p)
	go g.readOutput(p, out)
	return p.in.Encode(g.job)
}

// readOutput passes the messages of a replica to p.states and g.runs, until its
// output ends.
func (g *group) readOutput(p *replicaProcess, out io.Reader) {
	defer close(p.states)

	messages := json.NewDecoder(out)
	for {
		var m message
		if messages.Decode(&m) != nil {
			return
		}
		if m.State != nil {
			p.states <- *m.State
			continue
		}

		m.Run.process = p.number
		g.mu.Lock()
		g.runs = append(g.runs, *m.Run)
		g.mu.Unlock()
	}
}

// stopOldest sends a signal to the oldest replica, and waits for its end.
func (g *group) stopOldest(signal syscall.Signal) error {
	p := g.processes[0]
	g.processes = g.processes[1:]

	_ = p.cmd.Process.Signal(signal) // if the process has already ended, Wait says how

	// Wait closes the pipe, so the output must be read to its end first, or the
	// last runs would be lost. No question is open, so this receive returns
	// only when readOutput closes the channel.
	<-p.states
	err := p.cmd.Wait()
	if signal == syscall.SIGKILL {
		return nil // the error only says that it was killed
	}
	return err
}

// killAll kills the remaining replicas, and waits for their end.
func (g *group) killAll() {
	for len(g.processes) > 0 {
		_ = g.stopOldest(syscall.SIGKILL)
	}
}

// ask returns the state of each replica, the oldest first.
func (g *group) ask(q question) ([]state, error) {
	var states []state
	for _, p := range g.processes {
		if err := p.in.Encode(q); err != nil {
			return nil, err
		}
		s, ok := <-p.states
		if !ok {
			return nil, fmt.Errorf("replica %d has ended", p.number)
		}
		states = append(states, s)
	}
	return states, nil
}

// await polls the replicas until done returns true. what describes the
// condition, for the error after a timeout.
func (g *group) await(ctx context.Context, what string, done func([]state) bool) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	for {
		states, err := g.ask(question{})
		if err != nil {
			return err
		}
		if done(states) {
			return nil
		}

		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
			return fmt.Errorf("waiting for %s: %w: %+v", what, ctx.Err(), states)
		}
	}
}

// settle waits until the group is in a steady state, as isSettled defines it.
func (g *group) settle(ctx context.Context) error {
	// One check is not enough: a replica counts a shard as its own just before
	// it queues the keys of that shard, so for a moment its queue looks
	// drained.
	const timesInARow = 3
	times := 0
	return g.await(ctx, "the shards to settle", func(states []state) bool {
		times++
		if !g.isSettled(states) {
			times = 0
		}
		return times == timesInARow
	})
}

// isSettled reports whether every shard is being worked on, the replicas hold
// about the same number of shards, all pods are cached, and the queues are
// drained.
func (g *group) isSettled(states []state) bool {
	var shares []int
	shards, pods := 0, 0
	for _, s := range states {
		// The probes are always requeued, so the queue need not be empty.
		if !s.Synced || s.Queued > probes {
			return false
		}
		shares = append(shares, s.Shards)
		shards += s.Shards
		pods += s.Pods
	}

	// Without DivideCache each replica caches all pods, so the sum may be larger.
	hasAllPods := pods >= g.pods
	isEven := slices.Max(shares)-slices.Min(shares) <= 1
	return isEven && shards == g.job.Shards && hasAllPods
}

// join starts n replicas, and waits until the group has settled.
func (g *group) join(ctx context.Context, n int) error {
	if err := g.start(ctx, n); err != nil {
		return err
	}
	return g.settle(ctx)
}

// leave stops the oldest replica, and waits until the group has settled. It
// returns the longest time for which a probe was not reconciled.
func (g *group) leave(ctx context.Context, signal syscall.Signal) (pause time.Duration, err error) {
	begin := time.Now()
	if err := g.stopOldest(signal); err != nil {
		return 0, err
	}
	if err := g.settle(ctx); err != nil {
		return 0, err
	}
	return longestPause(g.sortedRuns(), begin), nil
}

// sortedRuns returns the runs so far, sorted by their start.
func (g *group) sortedRuns() []probeRun {
	g.mu.Lock()
	defer g.mu.Unlock()
	byStart := func(a, b probeRun) int { return a.Start.Compare(b.Start) }
	return slices.SortedFunc(slices.Values(g.runs), byStart)
}

// longestPause returns the longest gap between two consecutive runs of the same
// probe, among the gaps that end after since. runs must be sorted by their
// start.
func longestPause(runs []probeRun, since time.Time) (longest time.Duration) {
	ends := map[string]time.Time{}
	for _, r := range runs {
		if end, ok := ends[r.Key]; ok && r.Start.After(since) {
			longest = max(longest, r.Start.Sub(end))
		}
		ends[r.Key] = r.End
	}
	return longest
}

// countOverlaps counts the runs that began before another process had ended its
// run of the same probe. runs must be sorted by their start.
func countOverlaps(runs []probeRun) (overlaps int) {
	last := map[string]probeRun{} // for each key, the run with the latest end so far
	for _, r := range runs {
		before := last[r.Key]
		if before.process != r.process && r.Start.Before(before.End) {
			overlaps++
		}
		if r.End.After(before.End) {
			last[r.Key] = r
		}
	}
	return overlaps
}
