package recordtest

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/watch"
)

// Probe records the runs of a function: their times, their number for each key,
// and whether two runs of a key overlapped. It delays the runs by times that
// depend only on Seed, the key and the number of the run, so each seed tests
// another order of runs. It is safe for concurrent use.
type Probe struct {
	seed  uint64
	delay time.Duration

	mu       sync.Mutex
	runs     map[watch.Key][]Run
	running  map[watch.Key]int
	overlaps []watch.Key
}

// Run is one run of a key.
type Run struct {
	Started, Ended time.Time
	Err            error
}

// errNoReturn is the error of a run that panicked or called runtime.Goexit.
var errNoReturn = errors.New("recordtest: the run did not return")

// DefaultDelay is the default of the longest delay at the beginning and the end of
// a run.
const DefaultDelay = 100 * time.Millisecond

// NewProbe returns a Probe for a seed. Each run begins and ends with a delay of up
// to delay. 0 means DefaultDelay, and a negative value means none.
func NewProbe(seed uint64, delay time.Duration) *Probe {
	if delay == 0 {
		delay = DefaultDelay
	}
	return &Probe{seed: seed, delay: delay, runs: map[watch.Key][]Run{}, running: map[watch.Key]int{}}
}

// Run calls do for a key and returns its error. The end of ctx interrupts the
// delays, not do.
func (p *Probe) Run(ctx context.Context, k watch.Key, do func() error) error {
	number := p.begin(k)
	run := Run{Started: time.Now(), Err: errNoReturn}
	defer func() { p.end(k, run) }()
	p.pause(ctx, k, number, "before")
	run.Err = do()
	p.pause(ctx, k, number, "after")
	return run.Err
}

// begin registers a run and returns its number.
func (p *Probe) begin(k watch.Key) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.running[k]++; p.running[k] == 2 {
		p.overlaps = append(p.overlaps, k)
	}
	return len(p.runs[k])
}

func (p *Probe) end(k watch.Key, run Run) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.running[k]--
	run.Ended = time.Now()
	p.runs[k] = append(p.runs[k], run)
}

// pause waits for a time chosen by the seed.
func (p *Probe) pause(ctx context.Context, k watch.Key, number int, where string) {
	if p.delay <= 0 {
		return
	}
	timer := time.NewTimer(p.chosen(k, number, where))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}

// chosen returns the length of one pause. It does not depend on the order of
// calls.
func (p *Probe) chosen(k watch.Key, number int, where string) time.Duration {
	hash := fnv.New64a()
	_, _ = hash.Write(binary.LittleEndian.AppendUint64(nil, p.seed)) // never fails
	_, _ = fmt.Fprintf(hash, "%s\x00%s\x00%d\x00%s", k.Namespace, k.Name, number, where)
	mixed := hash.Sum64() // similar names give similar low bits
	mixed ^= mixed >> 31
	mixed *= 0x9e3779b97f4a7c15
	mixed ^= mixed >> 29
	return time.Duration(mixed % uint64(p.delay))
}

// Runs returns the finished runs of each key.
func (p *Probe) Runs() map[watch.Key][]Run {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := make(map[watch.Key][]Run, len(p.runs))
	for k, runs := range p.runs {
		out[k] = slices.Clone(runs)
	}
	return out
}

// Overlaps returns the keys of which two runs overlapped.
func (p *Probe) Overlaps() []watch.Key {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.overlaps)
}

// Lost returns the keys without a successful run after their last change. changed
// holds the time of the last change of each key.
func (p *Probe) Lost(changed map[watch.Key]time.Time) []watch.Key {
	p.mu.Lock()
	defer p.mu.Unlock()
	var lost []watch.Key
	for k, at := range changed {
		seen := func(r Run) bool { return r.Err == nil && !r.Started.Before(at) }
		if !slices.ContainsFunc(p.runs[k], seen) {
			lost = append(lost, k)
		}
	}
	slices.SortFunc(lost, watch.Key.Compare)
	return lost
}
