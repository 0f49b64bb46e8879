package election

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark/internal/election/lease"
	"github.com/gocampus/hark/internal/election/membership"
)

// notSynced is the message to which Status appends the problem of a member.
const notSynced = "the caches of this process are not synced"

// Status returns the current state.
func (e *Elector) Status() membership.Status {
	e.mu.Lock()
	status := membership.Status{Identity: e.options.Identity}
	for _, s := range e.shards {
		s.updateTerm(time.Now())
		status.Leases = append(status.Leases, s.lastStatus)
	}
	status.Moves = slices.Clone(e.moves)
	problem := e.notReadyReason()
	e.mu.Unlock()

	// The Error method is foreign code, so it is called outside the lock.
	for i, l := range status.Leases {
		if l.Message == notSynced {
			status.Leases[i].Message += ": " + problem.Error()
		}
	}
	return status
}

// StatusChanged returns a channel that is closed at the next change of Status. Get
// the channel before the status, so that no change is missed. Another problem of a
// controller that is already not ready does not count as a change.
func (e *Elector) StatusChanged() <-chan struct{} {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.changed
}

// status computes the current status of the Lease. The caller holds mu.
func (s *shard) status(now time.Time) membership.LeaseStatus {
	record := s.machine.Record()
	status := membership.LeaseStatus{Lease: s.String(), Working: s.term != nil}
	status.Reason, status.Message = s.statusReason(now)
	if !record.Missing && record.Holder != "" {
		status.Holder = record.Holder
		status.Since = s.history.since
	}

	namesAnother := status.Holder != "" && !s.machine.IsRecordedHolder()
	anotherRenews := namesAnother && !s.machine.Expired(now)
	status.Vacant = !status.Working && !anotherRenews

	status.Changed = s.lastStatus.Changed
	if status.Working != s.lastStatus.Working || status.Vacant != s.lastStatus.Vacant {
		status.Changed = now
	}
	return status
}

// statusReason returns LeaseStatus.Reason and Message. If several reasons apply,
// the first case below wins. The caller holds mu.
func (s *shard) statusReason(now time.Time) (reason, message string) {
	first := s.shards[0].machine.Record()
	firstInUse := first.Layout != "" || first.Holder != ""
	record := s.machine.Record()
	if record.Missing {
		record.Holder = ""
	}

	switch {
	case s.election == nil:
		return membership.ReasonNotStarted, "Elector.Run has not been called"
	case apierrors.IsForbidden(s.err), apierrors.IsUnauthorized(s.err):
		return membership.ReasonForbidden, s.err.Error()
	case s.err != nil:
		return membership.ReasonRequestFailed, s.err.Error()
	case s.machine.Draining() && s.stopping:
		return membership.ReasonStopping, "this process is stopping"
	case first.Layout == lease.Changing:
		return membership.ReasonShardsDiffer,
			"the number of shards changes: work begins when all processes with another number have stopped"
	case s.layoutDiffers() && firstInUse:
		return membership.ReasonShardsDiffer, fmt.Sprintf("the number of shards is %s in other processes and %s in this one, which waits until they have stopped",
			cmp.Or(first.Layout, "1"), cmp.Or(s.options.shardLayout(), "1"))
	case s.machine.Draining() && record.Wanted != "":
		return membership.ReasonMoving,
			"the lease is given to " + record.Wanted + " when the last run has ended"
	case len(s.members) == 0:
		return membership.ReasonNotStarted, errNoMember.Error()
	case s.notReadyReason() != nil:
		return membership.ReasonNotSynced, notSynced
	case s.term != nil:
		return "", ""
	case record.Holder == s.options.Identity && !s.machine.IsRecordedHolder():
		return membership.ReasonNoHolder,
			"another client wrote this process into the lease; work begins when the lease has expired"
	case s.mayWork(now):
		return membership.ReasonNotRenewed,
			"the lease was lost for a while; work continues when the interrupted runs have ended"
	case s.machine.IsRecordedHolder():
		return membership.ReasonNotRenewed, "this process has not renewed the lease in time"
	case record.Holder != "" && s.machine.Expired(now):
		return membership.ReasonNotRenewed, "the holder has not renewed the lease in time"
	case record.Holder != "" && record.State == lease.NotReady:
		return membership.ReasonNotSynced, "the caches of the holder are not synced"
	case record.Holder != "":
		return "", ""
	case record == lease.Record{}:
		return membership.ReasonNoHolder, "waiting for the server to return the lease"
	}
	return membership.ReasonNoHolder, "nobody holds the lease"
}

// log queues a line about the Lease. The caller holds mu.
func (s *shard) log(level slog.Level, message string, args ...any) {
	line := slog.NewRecord(time.Now(), level, message, 0)
	line.Add("lease", s.String())
	line.Add(args...)

	// Drop the line if the buffer is full. A blocked Logger must not delay a
	// renewal.
	select {
	case s.logs <- line:
	default:
	}
}

// logMove queues a line about a move from one process to another. The caller
// holds mu.
func (s *shard) logMove(move *membership.Move) {
	if move.From != "" {
		s.log(slog.LevelInfo, "lease has moved", "from", move.From, "to", move.To,
			"at", move.Time, "reason", move.Reason.Message())
	}
}

// logStatusChange queues a line about the change since the last status. The
// caller holds mu.
func (s *shard) logStatusChange(status membership.LeaseStatus) {
	log := s.log

	// A problem is logged once, and again only if it has gone away in between.
	if status.Reason == "" {
		s.logged = ""
	}
	if s.notReadyReason() == nil || !status.Working {
		s.loggedOffer = false
	}

	before := s.lastStatus
	stoppedWorking := before.Working && !status.Working
	handedOver := s.machine.Draining() && s.machine.ActiveWork() == 0
	newHolder := status.Holder != before.Holder && status.Holder != ""
	switch {
	case status.Working && !before.Working:
		log(slog.LevelInfo, "lease acquired, working", "identity", status.Holder)
	case stoppedWorking && handedOver:
		log(slog.LevelInfo, "lease released",
			"reason", s.releaseReason(s.machine.Record()).Message())
	case stoppedWorking:
		log(slog.LevelWarn, "lease lost, runs are suspended",
			"holder", status.Holder, "reason", status.Message,
			"hint",
			"they resume with the Lease; if this recurs, check the latency of the API server and the CPU limit of the pod")
	case s.err != nil && status.Message != s.logged:
		// Compare with the last line and not with the last status, because reads
		// may succeed between writes that fail.
		s.logged = status.Message
		log(slog.LevelWarn, "lease cannot be used, retrying", "reason", status.Message,
			"hint", "a single timeout is harmless; RBAC must allow get, create and update on leases")
	case status.Working && status.Message == notSynced && !s.loggedOffer:
		s.loggedOffer = true
		log(slog.LevelWarn, "caches are not synced, offering the lease to other replicas",
			"reason", s.notReadyReason(),
			"hint", "fix the watch that fails")
	case newHolder && !status.Working:
		log(slog.LevelInfo, "standing by", "holder", status.Holder)
	}
}

// maxWaitingLogs bounds the lines that wait for a slow Logger.
const maxWaitingLogs = 1000

// startLogging starts a goroutine that passes the queued lines to logger. stop
// waits until the last line is written, but for a second at most. The caller
// must hold mu for startLogging, and must not hold it for stop.
func (e *Elector) startLogging(logger *slog.Logger) (stop func()) {
	lines := e.logs
	done := make(chan struct{})
	go func() {
		defer close(done)
		ctx := context.Background()
		handler := logger.Handler()
		for line := range lines {
			if handler.Enabled(ctx, line.Level) {
				_ = handler.Handle(ctx, line) // as slog.Logger does
			}
		}
	}()

	return func() {
		// Take the channel away before closing it, so that nothing sends on it.
		e.mu.Lock()
		e.logs = nil
		e.mu.Unlock()
		close(lines)
		select {
		case <-done:
		case <-time.After(time.Second):
		}
	}
}
