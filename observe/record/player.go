package record

import (
	"context"
	"math"
	"time"

	"github.com/gocampus/hark/internal/sleep"
)

// PlayerOptions configures a Player.
type PlayerOptions struct {
	// Speed is the factor by which to play faster than recorded; 0 means 1. With
	// math.Inf(1) or a negative value there are no pauses.
	Speed float64
	// OnEvents is called by Run with the events of one moment. It is required.
	OnEvents func([]Event)
}

// Player delivers the changes of a recording at their times. It starts after the
// initial state. It is not safe for concurrent use.
type Player struct {
	options  PlayerOptions
	rest     []Event
	position time.Time // in the recording
}

// NewPlayer returns a player for a recording.
func NewPlayer(r *Recording, o PlayerOptions) *Player {
	return &Player{options: o, rest: r.Events, position: r.Start()}
}

// Run plays the rest of the recording. Its only error is the cause of ctx. The clock
// of the recording stops between two calls of Run.
func (p *Player) Run(ctx context.Context) error {
	began, from := time.Now(), p.position
	for len(p.rest) > 0 {
		at, n := p.rest[0].Time, 1
		for n < len(p.rest) && p.rest[n].Time.Equal(at) {
			n++
		}
		if err := sleep.For(ctx, time.Until(began.Add(Scaled(at.Sub(from), p.options.Speed)))); err != nil {
			return err
		}
		p.options.OnEvents(p.rest[:n:n])
		p.rest, p.position = p.rest[n:], at
	}
	return nil
}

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
