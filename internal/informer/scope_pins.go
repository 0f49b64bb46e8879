package informer

import (
	"sync/atomic"

	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/internal/scope/placement"
)

// A namespace may leave the informer's scope while a reconcile is reading it.
// If its objects vanished then, the reconcile would conclude that they were
// deleted. So reads and reconciles pin the parts that they use, where a part is
// a namespace, a shard, or all objects (see scope_parts.go). A part that is
// leaving stays in the Store until its last pin is gone.

// pins counts the reads and reconciles that use a part.
type pins struct {
	// count is the number of pins. It grows only while partSet.mu is held for
	// reading, so it cannot grow during releaseUnpinned. It shrinks without a
	// lock.
	count atomic.Int64

	// isAwaited is set when the part is leaving. The last call of unpin then
	// wakes partSet.run.
	isAwaited atomic.Bool

	// unpin removes one pin. All pins share it, so that a read allocates no
	// closure.
	unpin func()
}

// newPins returns the counter for a part that nobody uses yet. When the last
// pin of a leaving part is removed, it signals wake, on which partSet.run
// waits.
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

// pin keeps some parts in the Store until unpin is called. The parts must be
// readable, because only those have an entry in s.pins. The caller holds mu.
func (s *partSet) pin(names []string) (unpin func()) {
	// Most reads need one part, and can do without an allocation.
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

// Pin keeps a namespace readable, even if it leaves the scope, until unpin is
// called. unpin must be called exactly once. ok is false if the namespace is
// not in the scope, is leaving, or is not listed yet.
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

// releaseUnpinned drops the parts that are leaving and have no pins. For the
// other leaving parts, it arranges for partSet.run to wake up at their last
// unpin. Pass it to partSet.step, whose lock keeps readers from adding a pin
// between the check and the release.
func (s *partSet) releaseUnpinned() (effects []placement.Effect) {
	for _, name := range s.machine.Leaving() {
		if isZero := s.pins[name].wakeAtZero(); isZero {
			effects = append(effects, s.machine.Release(name)...)
		}
	}
	return effects
}
