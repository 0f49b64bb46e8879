// Package hotloop detects keys whose reconciles keep causing each other. It guesses the author of a change
// from managedFields and from the time of the change.
package hotloop

import (
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/observe"
)

// Limit defines a hot loop: more than Runs reconciles within Window, each caused by the one before.
// With Runs 0 none is detected.
type Limit struct {
	Runs   int
	Window time.Duration
}

// Author says who made a change.
type Author uint8

// The authors of a change.
const (
	Unknown Author = iota
	Foreign
	Own
)

// Manager is the field manager under which a controller writes. It is safe for concurrent use.
type Manager struct {
	name string
	// confirmed is set once the controller is known to write under name. Until then a change of another
	// manager may be its own.
	confirmed atomic.Bool
}

// NewManager returns a Manager. If confirmed is false, the first write under the name confirms it.
func NewManager(name string, confirmed bool) *Manager {
	m := &Manager{name: name}
	m.confirmed.Store(confirmed)
	return m
}

// AuthorOf returns the author of a cause. It decodes the metadata of a change.
func (m *Manager) AuthorOf(cause *observe.Cause) Author {
	if !cause.IsChange() {
		return Foreign
	}
	writers, certain := cause.Writers()
	own := 0
	for _, w := range writers {
		if w.Manager == m.name {
			own++
		}
	}
	switch {
	case len(writers) == 0:
		return Unknown
	case own == len(writers):
		m.confirmed.Store(true)
		return Own
	case !m.confirmed.Load(), own > 0 && !certain:
		return Unknown
	}
	return Foreign
}

// ownWriteWindow is how long after a reconcile its own changes may arrive.
const ownWriteWindow = time.Second

// Span is the time of a reconcile. Ended is zero while it runs.
type Span struct{ Started, Ended time.Time }

// MayHaveCaused reports whether a change came during the reconcile, or shortly after it.
func (s Span) MayHaveCaused(cause *observe.Cause) bool {
	if !cause.IsChange() || s.Started.IsZero() {
		return false
	}
	if cause.Received.Before(s.Started) {
		return false
	}
	return s.Ended.IsZero() || cause.Received.Before(s.Ended.Add(ownWriteWindow))
}

// Trigger says what has caused a reconcile.
type Trigger uint8

// The triggers of a reconcile.
const (
	Retry        Trigger = iota // a failure or RequeueAfter
	Others                      // something else than the previous reconcile
	ProbablySelf                // changes of unknown authors at the time of the previous reconcile
	Self                        // only changes of the Manager
)

// TriggerOf classifies the causes of a reconcile that follows the previous one.
func (m *Manager) TriggerOf(causes []observe.Cause, previous Span) Trigger {
	trigger := Retry
	for i := range causes {
		cause := &causes[i]
		if cause.Tried || cause.Reason == observe.ReasonRequeue {
			continue
		}
		switch author := m.AuthorOf(cause); {
		case author == Unknown && previous.MayHaveCaused(cause):
			trigger = ProbablySelf
		case author != Own:
			return Others
		case trigger == Retry:
			trigger = Self
		}
	}
	return trigger
}

// Detector follows the reconciles of one key. The zero value is ready to use.
type Detector struct {
	// Loop is nil unless the key is in a hot loop. Its value is replaced, never modified.
	Loop   *Loop
	starts []time.Time // of the last reconciles that have caused each other, until Loop is set
}

// Record counts a reconcile that starts now.
func (d *Detector) Record(limit Limit, trigger Trigger, now time.Time) {
	switch {
	case limit.Runs == 0, trigger == Retry:
	case trigger == Others:
		*d = Detector{}
	case d.Loop != nil:
		d.Loop = &Loop{Runs: d.Loop.Runs + 1, Since: d.Loop.Since, Certain: trigger == Self, Delay: d.Loop.Delay}
	default:
		d.starts = append(d.starts[max(0, len(d.starts)-limit.Runs):], now)
		if len(d.starts) > limit.Runs && now.Sub(d.starts[0]) <= limit.Window {
			*d = Detector{Loop: &Loop{Runs: len(d.starts), Since: d.starts[0], Certain: trigger == Self}}
		}
	}
}

// Loop is a hot loop.
type Loop struct {
	Runs    int
	Since   time.Time
	Certain bool
	Delay   time.Duration
}
