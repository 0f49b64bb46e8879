package record

import (
	"context"
	"math"
	"strconv"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/sleep"
	"github.com/gocampus/hark/watch"
)

// PlayerOptions configures a Player. The zero value plays at the recorded speed.
type PlayerOptions struct {
	// Speed is the factor by which to play faster than recorded; 0 means 1. With
	// math.Inf(1) or a negative value there are no pauses.
	Speed float64
	// OnEvents is called after each step with its events: one event of a watch, or
	// all events of a list. It runs in the goroutine that called Run or Step.
	OnEvents func([]Event)
}

// Player replays a recording and provides a watch.Source for each of its streams.
// It starts after the initial state. Its methods are safe for concurrent use,
// except that Run and Step must not run at the same time.
type Player struct {
	recording *Recording
	options   PlayerOptions
	steps     []step
	tracks    []*track

	mu      sync.Mutex
	played  int           // steps
	changed chan struct{} // closed and replaced at each step
}

// track is one stream of a player.
type track struct {
	player *Player
	base   uint64
	steps  []*step

	// Guarded by player.mu.
	played  int // of steps
	version uint64
	state   *State
}

// NewPlayer returns a player for a recording.
func NewPlayer(r *Recording, o PlayerOptions) *Player {
	p := &Player{recording: r, options: o, changed: make(chan struct{})}
	steps, base := stepsOf(r)
	p.steps = steps
	for stream := range r.Streams {
		p.tracks = append(p.tracks, &track{player: p, base: base[stream], version: base[stream], state: NewState()})
	}
	for _, e := range r.Initial {
		p.tracks[e.Stream].state.Apply(e)
	}
	for i := range steps {
		t := p.tracks[steps[i].stream]
		t.steps = append(t.steps, &steps[i])
	}
	return p
}

// Source returns the source of the stream with the given index. It lists the
// current state and watches what follows. Selectors are ignored, because they were
// applied while recording. For changes that a list found in the recording, the
// watch ends as expired (410), so that a list finds them again.
func (p *Player) Source(stream int) watch.Source { return p.tracks[stream] }

// Run plays the rest of the recording and returns nil, or the cause of ctx if that
// ends first. The clock of the recording stops between two calls of Run.
func (p *Player) Run(ctx context.Context) error {
	began := time.Now()
	clock := p.position()
	for {
		at, ok := p.next()
		if !ok {
			return nil
		}
		if err := sleep.For(ctx, time.Until(began.Add(p.scaled(at.Sub(clock))))); err != nil {
			return err
		}
		p.Step()
	}
}

// position returns the time in the recording that the player has reached.
func (p *Player) position() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.played == 0 {
		return p.recording.Start()
	}
	return p.steps[p.played-1].at
}

// next returns the time of the next step, and false after the last one.
func (p *Player) next() (time.Time, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.played == len(p.steps) {
		return time.Time{}, false
	}
	return p.steps[p.played].at, true
}

// scaled converts a time of the recording to the player's speed.
func (p *Player) scaled(d time.Duration) time.Duration { return Scaled(d, p.options.Speed) }

// Scaled returns the length of a recorded pause at a speed; see
// PlayerOptions.Speed.
func Scaled(d time.Duration, speed float64) time.Duration {
	switch {
	case speed == 0 || speed == 1:
		return d
	case speed < 0 || math.IsInf(speed, 1) || d <= 0:
		return 0
	}
	if scaled := float64(d) / speed; scaled < math.MaxInt64 {
		return time.Duration(scaled)
	}
	return math.MaxInt64
}

// Step plays the next step and reports whether there was one. A step is one event
// of a watch, or all events that one list found.
func (p *Player) Step() bool {
	events := p.step()
	if len(events) > 0 && p.options.OnEvents != nil {
		p.options.OnEvents(events)
	}
	return len(events) > 0
}

func (p *Player) step() []Event {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.played == len(p.steps) {
		return nil
	}
	s := &p.steps[p.played]
	p.played++
	t := p.tracks[s.stream]
	t.played++
	t.version = s.version
	for _, e := range s.events {
		t.state.Apply(e)
	}
	close(p.changed)
	p.changed = make(chan struct{})
	return s.events
}

// versionText formats a list version as the API does.
func versionText(version uint64) string { return strconv.FormatUint(version, 10) }
