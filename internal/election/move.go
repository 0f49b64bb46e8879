package election

import (
	"log/slog"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/election/lease"
	"github.com/gocampus/hark/internal/election/membership"
)

// This file works out when and why a Lease moved to another holder, for the log
// and the status. The election itself does not depend on it. A Lease does not
// store the reason, so it is inferred from successive records:
//
//	held by A → released → held by B                A stopped
//	held by A, wanted by B → released → held by B   balancing, or A was not ready
//	held by A → held by B, a LeaseDuration later    the Lease expired

// holderHistory is what a process remembers about the holders of a Lease, to
// explain its next move.
type holderHistory struct {
	record lease.Record // the newest one that recordMove has seen
	holder string       // the last holder that a record named
	since  time.Time    // when that holder took the Lease

	// lastSuccess is the value of shard.lastSuccess at the last call of
	// recordMove. The server had no newer record than the one above at that time,
	// so any later move happened after it.
	lastSuccess time.Time

	// askedWhileNotReady is set if another process is asking for the Lease, and
	// the holder has been lease.NotReady at some time since the request. The
	// holder may recover before it releases the Lease, so the release alone does
	// not show this reason.
	askedWhileNotReady bool

	// release is why the Lease was last released.
	release membership.MoveReason
}

// recordMove compares the newest record with the one before. If the Lease has a
// new holder, it adds the move to Elector.moves. The caller holds mu.
func (s *shard) recordMove(now time.Time) {
	h := &s.history
	next := s.machine.Record()
	old := h.record
	lastSuccess := h.lastSuccess
	h.lastSuccess = s.lastSuccess
	if next == old {
		return
	}

	// A hand-over takes two records: the release, and then the new holder. Only
	// the first shows the reason, so remember it for the second.
	h.record = next
	wasNotReady := next.State == lease.NotReady || old.State == lease.NotReady
	h.askedWhileNotReady = next.Wanted != "" && (h.askedWhileNotReady || wasNotReady)
	if next.Released() && !old.Released() {
		h.release = s.releaseReason(next)
	}

	isSame := next.Holder == old.Holder && next.Acquired.Equal(old.Acquired)
	isFree := next.Missing || next.Holder == ""
	if isFree || isSame {
		return
	}

	move := membership.Move{
		Time:   moveTime(old, next, lastSuccess, now),
		Lease:  s.String(),
		From:   h.holder,
		To:     next.Holder,
		Reason: s.moveReason(old, next),
	}
	h.holder = next.Holder
	if isFirstSight := old == (lease.Record{}); isFirstSight {
		// The holder was there before this process looked, which is not a move.
		h.since = next.Acquired
		return
	}

	h.since = move.Time
	s.addMove(move)
}

// moveTime returns when the holder of next took the Lease. lastSuccess is when
// a request was sent whose response did not show next yet, or zero.
//
// The time in next comes from the clock of another process, which may be wrong.
// So the result is kept between the last time at which old is known to have
// been current, and now. The arrival of a watch event says nothing about that
// time, because a watch that resumes delivers old events.
func moveTime(old, next lease.Record, lastSuccess, now time.Time) time.Time {
	// Acquired is useless if somebody has edited only the name of the holder, and
	// left the old time. An unchanged time is believed only after a release,
	// which sets Acquired too, perhaps to the same value as the new holder does.
	followsRelease := old.Holder == "" && !next.Renewed.Equal(old.Renewed)
	keptOldTime := next.Acquired.Equal(old.Acquired) && !followsRelease
	if next.Acquired.IsZero() || keptOldTime {
		return now
	}

	notBefore := []time.Time{next.Acquired, old.Renewed, lastSuccess}
	return earliest(slices.MaxFunc(notBefore, time.Time.Compare), now)
}

// addMove appends a move and drops the oldest ones. It keeps enough for a
// failover of all shards, and the balancing that follows. It logs the move unless
// no former holder is known, as for a new Lease. The caller holds mu.
func (s *shard) addMove(move membership.Move) {
	maxMoves := max(20, 2*len(s.shards))
	excess := max(0, len(s.moves)+1-maxMoves)
	s.moves = append(s.moves[excess:], move)

	if move.From != "" {
		s.log(slog.LevelInfo, "lease has moved", "from", move.From, "to", move.To,
			"at", move.Time, "reason", move.Reason.Message())
	}
}

// releaseReason infers why a holder gave the Lease up. released is the record
// of the release or, if this process has missed that, the last record before
// it.
func (s *shard) releaseReason(released lease.Record) membership.MoveReason {
	isSharded := len(s.shards) > 1
	switch {
	case isSharded && released.State == lease.NotReady:
		// A holder that is not ready gives up all its Leases when it is asked for
		// one, so this one need not have been asked for.
		return membership.MoveNotReady
	case released.Wanted == "":
		return membership.MoveReleased
	case s.history.askedWhileNotReady, !isSharded:
		// A single Lease is asked for only if its holder is not ready.
		return membership.MoveNotReady
	}
	return membership.MoveBalanced
}

// moveReason explains the step from one record to another, which has a new holder.
func (s *shard) moveReason(old, next lease.Record) membership.MoveReason {
	// If this process is the new holder, old is the very record that it has
	// replaced. Otherwise it may have missed a release between old and next, and
	// has to judge by the times.
	//
	// They fit an expiry if the Lease was idle for its duration, plus at most the
	// time for which a process leaves a free Lease to others. The times come from
	// two clocks, so they may also fall short by a second.
	idle := next.Acquired.Sub(old.Renewed)
	fitsExpiry := idle > old.Duration-time.Second &&
		idle < old.Duration+unreadyDelay+s.times.Retry
	wasOwn := old.Holder == s.options.Identity

	switch {
	case old.Missing:
		return membership.MoveCreated
	case old.Released():
		return s.history.release
	case old.Holder == "":
		// The name of the holder was removed without a release, so by an edit.
		return membership.MoveUnknown
	case s.machine.IsRecordedHolder(), fitsExpiry:
		return membership.MoveExpired
	case idle >= 0 && idle < old.Duration:
		// The Lease cannot have expired, so this process has missed its release.
		return s.releaseReason(old)
	case wasOwn && idle >= old.Duration:
		// This process was the holder, so it would know of a release.
		return membership.MoveExpired
	}
	return membership.MoveUnknown
}
