package informer

import (
	"sync/atomic"

	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/scope/placement"
)

// A namespace or shard may leave the scope while a reconcile is reading it. If
// its objects vanished then, the reconcile would take them for deleted. So each
// read and reconcile pins the parts that it uses, and a part that is leaving
// stays in the Store until its last pin is gone.

// pins counts the reads and reconciles that use a part.
type pins struct {
	count atomic.Int64 // grows only under partSet.mu

	// isAwaited is set when the part is leaving. The last call of unpin then
	// wakes partSet.run.
	isAwaited atomic.Bool

	// unpin removes one pin. All pins share it, so that a read allocates no
	// closure.
	unpin func()
}

// newPins returns a count of zero. wake is what partSet.run waits for.
func newPins(wake *scope.Changes) *pins {
	p := new(pins)
	p.unpin = func() {
		if left := p.count.Add(-1); left != 0 {
			return
		}
		if wasAwaited := p.isAwaited.Swap(false); wasAwaited {
			wake.Signal()
		}
	}
	return p
}

// add adds one pin. The caller holds partSet.mu, at least for reading.
func (p *pins) add() (unpin func()) {
	p.count.Add(1)
	return p.unpin
}

// wakeAtZero arranges for the last unpin to wake partSet.run. It returns true
// if there is no pin to wait for.
func (p *pins) wakeAtZero() (isZero bool) {
	// Set the flag first. Otherwise the last unpin could fall between the two
	// statements, and nobody would release the part.
	p.isAwaited.Store(true)
	return p.count.Load() == 0
}

// pin keeps some readable parts until unpin is called. The caller holds mu.
func (s *partSet) pin(names []string) (unpin func()) {
	if len(names) == 1 {
		return s.pins[names[0]].add()
	}

	unpins := make([]func(), len(names))
	for at, name := range names {
		unpins[at] = s.pins[name].add()
	}
	return func() {
		for _, unpin := range unpins {
			unpin()
		}
	}
}

// Pin keeps a namespace readable until unpin is called once, even if it leaves
// the scope. Pin fails if the namespace has left already, or is not readable.
func (i *Informer) Pin(namespace string) (unpin func(), ok bool) {
	s := i.parts
	s.mu.RLock()
	defer s.mu.RUnlock()

	// The state of a part follows the scope with a delay, so a namespace that has
	// just left may still be Ready.
	name := s.partOf(namespace)
	if s.machine.Part(name).State != placement.Ready || !s.inScope(namespace) {
		return nil, false
	}
	return s.pins[name].add(), true
}

// releaseUnpinned drops the parts that are Leaving and that nobody reads any
// more. Pass it to partSet.step, whose lock keeps readers from adding a pin
// between the check and the release.
func (s *partSet) releaseUnpinned() (effects []placement.Effect) {
	for _, name := range s.machine.Leaving() {
		if isZero := s.pins[name].wakeAtZero(); isZero {
			effects = append(effects, s.machine.Release(name)...)
		}
	}
	return effects
}
