package recordtest

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/observe/record"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// Load loads a recording for a test, compressed or not. A damaged file fails the
// test.
func Load(t testing.TB, path string) *record.Recording {
	t.Helper()
	recording, err := record.Load(path, record.LoadOptions{})
	if err != nil {
		t.Fatalf("recordtest: %v", err)
	}
	if recording.Damage != nil {
		t.Fatalf("recordtest: %v", recording.Damage)
	}
	return recording
}

// Options of Play. Work is needed.
type Options struct {
	// Stream is the index of the stream to play. Default 0.
	Stream int
	// Seed chooses the delays of the runs. Default 0.
	Seed uint64
	// Workers is the number of concurrent runs; 0 means 2.
	Workers int
	// Speed is that of record.PlayerOptions. Time is virtual, so the recorded speed
	// costs nothing.
	Speed float64
	// Delay is the longest delay of a run; see NewProbe.
	Delay time.Duration
	// Settle is how long retries may go on after the last event; 0 means an hour.
	Settle time.Duration
	// Work handles one key. object is the newest version, or nil if the object was
	// deleted. get returns other objects of the stream.
	Work func(ctx context.Context, k watch.Key, object *watch.Object, get func(watch.Key) *watch.Object) (workqueue.Result, error)
}

// Result is the outcome of Play.
type Result struct {
	// Runs holds the runs of each key, in order.
	Runs map[watch.Key][]Run
	// Final is the state of the informer at the end.
	Final map[watch.Key]*watch.Object
	// Parked lists the keys that failed permanently.
	Parked []watch.Key
}

// Play replays one stream of a recording to an informer, and runs o.Work for each
// changed key, in a synctest bubble. The test fails if a key ran twice at once, if
// no successful run saw the last state of a key that is not parked, or if the
// final state differs from the recording's. Do not call Play within a bubble.
func Play(t *testing.T, r *record.Recording, o Options) *Result {
	t.Helper()
	if o.Work == nil {
		panic("recordtest: Options.Work is missing")
	}
	if err := streamOf(r, o.Stream); err != nil {
		t.Fatal(err)
	}
	result := &Result{}
	synctest.Test(t, func(t *testing.T) {
		t.Helper()
		p := newPlaying(r, o)
		p.run(t)
		p.check(t, result)
	})
	return result
}

// streamOf returns an error if the recording has no such stream.
func streamOf(r *record.Recording, stream int) error {
	if stream < 0 || stream >= len(r.Streams) {
		return fmt.Errorf("recordtest: there is no stream %d: the recording has %d, counted from 0", stream, len(r.Streams))
	}
	return nil
}

// playing is one Play.
type playing struct {
	options   Options
	recording *record.Recording
	probe     *Probe
	informer  *informer.Informer
	queue     *workqueue.Queue[watch.Key]
	pool      *workqueue.Pool[watch.Key]
	player    *record.Player
	streamed  map[watch.Key]bool // keys of the stream; written by the player's goroutine, read at the end

	mu   sync.Mutex
	seen map[watch.Key]*watch.Object // the objects of the last successful runs
}

func newPlaying(r *record.Recording, o Options) *playing {
	if o.Settle == 0 {
		o.Settle = time.Hour
	}
	p := &playing{
		options: o, recording: r, probe: NewProbe(o.Seed, o.Delay), streamed: map[watch.Key]bool{}, seen: map[watch.Key]*watch.Object{},
		queue: workqueue.New(workqueue.Options[watch.Key]{}),
	}
	p.player = record.NewPlayer(r, record.PlayerOptions{Speed: o.Speed, OnEvents: p.note})
	// A recording has no faults, so retries need no pause.
	tuning := watch.ReflectorOptions{MinBackoff: time.Millisecond, MaxBackoff: time.Millisecond}
	p.informer = informer.New(p.player.Source(o.Stream), informer.Options{Reflector: tuning})
	p.pool = workqueue.NewPool(p.queue, p.work, workqueue.PoolOptions[watch.Key]{Workers: o.Workers})
	return p
}

// note remembers the keys of the recording.
func (p *playing) note(events []record.Event) {
	for _, e := range events {
		if e.Stream == p.options.Stream {
			p.streamed[e.Key] = true
		}
	}
}

// work is one run.
func (p *playing) work(ctx context.Context, k watch.Key) (workqueue.Result, error) {
	var result workqueue.Result
	var object *watch.Object
	err := p.probe.Run(ctx, k, func() error {
		var err error
		object = p.get(k)
		result, err = p.options.Work(ctx, k, object, p.get)
		return err
	})
	if err == nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.seen[k] = object
	}
	return result, err
}

// lost reports whether no run has read the last state of a key. An object that was deleted before
// the handler got its first event needs no run.
func (p *playing) lost(k watch.Key, end *watch.Object) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	seen, ran := p.seen[k]
	switch {
	case !ran:
		return end != nil || len(p.probe.Runs()[k]) > 0
	case end == nil || seen == nil:
		return end != seen
	}
	return !seen.Equal(end)
}

// get returns the newest version of an object, or nil.
func (p *playing) get(k watch.Key) *watch.Object {
	object, _ := p.informer.Store().Get(k)
	return object
}

// run plays the recording to its end and waits for the runs that follow.
func (p *playing) run(t *testing.T) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := p.informer.Handle(func(e informer.Event) { p.queue.Add(e.Key) }, informer.HandlerOptions{}); err != nil {
		t.Fatal(err)
	}
	p.note(p.recording.Initial)
	var running sync.WaitGroup
	defer running.Wait()
	defer cancel()
	running.Go(func() { _ = p.informer.Run(ctx) }) // the error is the end of ctx
	if err := p.informer.WaitSync(ctx); err != nil {
		t.Fatal(err)
	}
	running.Go(func() { _ = p.pool.Run(ctx) }) // the error is the end of ctx; check finds unfinished keys
	if err := p.player.Run(ctx); err != nil {
		t.Fatal(err)
	}
	p.settle()
}

// settle waits until no key is queued, delayed or running.
func (p *playing) settle() {
	end := time.Now().Add(p.options.Settle)
	for time.Now().Before(end) {
		time.Sleep(time.Second) // virtual time; a relist also ends within it
		synctest.Wait()
		if s := p.queue.Stats(); s.Queued+s.Delayed+s.Processing == 0 {
			return
		}
	}
}

// check reports violations of what Play checks, and fills in the result.
func (p *playing) check(t testing.TB, result *Result) {
	t.Helper()
	for _, parked := range p.pool.Parked() {
		result.Parked = append(result.Parked, parked.Item)
		delete(p.streamed, parked.Item)
	}
	result.Runs, result.Final = p.probe.Runs(), contentOf(p.informer.Store())
	for _, k := range p.probe.Overlaps() {
		t.Errorf("recordtest: seed %d: two runs of %s overlapped", p.options.Seed, k)
	}
	want := p.recording.Final()[p.options.Stream]
	for k := range p.streamed {
		if p.lost(k, want[k]) {
			t.Errorf("recordtest: seed %d: no successful run of %s saw its last state, %v: %v", p.options.Seed, k, want[k], result.Runs[k])
		}
	}
	for k, object := range want {
		if got := result.Final[k]; got == nil || !got.Equal(object) {
			t.Errorf("recordtest: seed %d: at the end %s is %v; the recording ends with %v", p.options.Seed, k, got, object)
		}
	}
	for k, object := range result.Final {
		if want[k] == nil {
			t.Errorf("recordtest: seed %d: at the end there is %v, which the recording does not have", p.options.Seed, object)
		}
	}
}

func contentOf(s *informer.Store) map[watch.Key]*watch.Object {
	content := map[watch.Key]*watch.Object{}
	for object := range s.All() {
		content[object.Key()] = object
	}
	return content
}
