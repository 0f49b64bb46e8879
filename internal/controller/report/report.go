// Package report tells the observers and the log of a controller what it does: why
// each key runs, how its reconciles end, and which keys loop or fight with another
// writer. No decision of the controller depends on it.
package report

import (
	"context"
	"sync"

	"github.com/gocampus/hark/internal/controller/expiring"
	"github.com/gocampus/hark/internal/support/resourcekey"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Key identifies an object of any kind.
type Key = resourcekey.Key

// Options configure a Reporter. All of them are required.
type Options struct {
	// Burst is the Pace.Burst of the controller's queue.
	Burst int
	// OnLoop and OnFight are those of controller.Options.
	OnLoop  func(Key, workqueue.Loop, telemetry.Cause)
	OnFight func(Key, Fight)
}

// A Reporter reports for one controller. It is safe for concurrent use.
//
// Queued and Forget take only locks under which nothing else is called, so their
// caller may hold a lock of its own. The other methods may call hooks.
type Reporter struct {
	options Options

	notes  notes
	fights fights

	// loopCauses holds the keys that are one reconcile short of a hot loop. The value
	// is the key's newest own change, or the zero cause if it has made none since.
	loopCauses expiring.Map[Key, telemetry.Cause]
	// slowed holds the keys whose last reconcile was slowed down, for AddStatus.
	slowed ongoing[Key, struct{}]

	goroutines sync.WaitGroup // those of Hooks.Run

	// mu guards the fields below. Under it, no other lock is taken and no hook is called.
	mu     sync.Mutex
	hooks  []telemetry.Hooks           // of the dashboard, metrics and traces; only appended to
	launch func(func(context.Context)) // starts a Hooks.Run; nil before Start and after Wait
}

// New returns a Reporter without observers.
func New(o Options) *Reporter {
	return &Reporter{options: o, notes: notes{byKey: map[Key]*note{}}}
}

// Queued records why a key has been queued. It ignores the zero cause.
func (r *Reporter) Queued(k Key, cause telemetry.Cause, author workqueue.Author) {
	if cause.Reason == "" {
		return
	}
	if len(r.allHooks()) > 0 {
		r.notes.addCause(k, cause)
	}
	if author != workqueue.Other {
		r.noteCause(k, cause)
	}
}

// AddStatus counts the keys whose own writes keep triggering them, and names the
// objects that another writer keeps changing back.
func (r *Reporter) AddStatus(s *telemetry.Status) {
	s.Looping = len(r.slowed.pruneAndList())
	s.Fights = r.fights.status()
}
