package election

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/election/lease"
)

// A process leaves a free Lease to others for delayPerLease times the number of
// Leases that it has. So processes with fewer Leases come first.
const (
	delayPerLease = 10 * time.Millisecond
	maxDelay      = 50 * time.Millisecond
)

// unreadyDelay is how long a process leaves a free Lease to others if only some
// of its members are ready.
const unreadyDelay = 5 * time.Second

// balance asks other processes for Leases, and gives some away, so that all
// processes have the same number. A process that is not ready gives all away when
// one is wanted. The caller holds mu.
func (e *Elector) balance(now time.Time) {
	if e.stopping {
		return
	}

	claims := make([]lease.Claim, len(e.shards))
	held := 0
	wanted := false // another process asks for a Lease of this one
	for i, s := range e.shards {
		claims[i] = s.claim(now)
		if claims[i].Holder == e.options.Identity {
			held++
		}
		if s.machine.IsRecordedHolder() && claims[i].Wanted != "" {
			wanted = true
		}
	}

	ready := e.notReadyReason() == nil
	giveAll := wanted && !ready
	give, ask := lease.Balance(e.options.Identity, claims)
	delay := min(time.Duration(held)*delayPerLease, maxDelay)

	// With another layout this process can use only the first Lease, so there is
	// nothing to balance.
	differs := e.layoutDiffers()
	if differs {
		give = nil
		ask = -1
		if !e.shards[0].machine.Record().Acquired.IsZero() {
			// Leave the Lease first to the processes that agree with its layout.
			delay = e.times.Retry
		}
	}
	if !ready {
		delay += unreadyDelay
	}

	// Pass the decisions to the machines, and wake only the shards that they
	// change.
	for i, s := range e.shards {
		before := s.machine
		s.machine.SetAcquireDelay(delay)
		s.machine.SetWanted(i == ask)

		surplus := slices.Contains(give, i)
		awaitsLayout := differs && i > 0
		yields := giveAll && s.machine.IsRecordedHolder()
		switch {
		case surplus, awaitsLayout, yields:
			s.machine.Drain()
		case s.machine.Drained():
			s.machine.Resume()
		}
		if s.machine != before {
			s.updateTerm(now)
			s.wakeUp()
		}
	}
}

// layoutDiffers reports whether the first Lease says that the keys are divided in
// another way. Then this process may take only the first Lease. The caller holds
// mu.
func (e *Elector) layoutDiffers() bool {
	return e.shards[0].machine.Record().Layout != e.options.shardLayout()
}

// claim returns the holder of the shard, for balancing. The caller holds mu.
func (s *shard) claim(now time.Time) lease.Claim {
	record := s.machine.Record()
	mine := s.machine.IsRecordedHolder()
	// If a Lease names this process but is not its own, another client has
	// written the name.
	nobodyRenews := record.Holder == s.options.Identity || s.machine.Expired(now)

	c := lease.Claim{Holder: record.Holder, Wanted: record.Wanted}
	switch {
	case record.Missing, !mine && nobodyRenews:
		c.Holder = ""
	case mine && s.machine.Draining():
		// Count the Lease for the process that is about to get it.
		c.Holder = record.Wanted
	}
	return c
}
