package dash

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/election/membership"
)

// This file shows leader election and shards: who holds each Lease, whether one
// has been without a working holder for too long, and how they have moved
// between replicas.

const (
	// noWorker is the state of a controller, and the code of a problem, if no
	// process is known to work.
	noWorker = "no-worker"
	// takingOver replaces noWorker for as long as a failover may take.
	takingOver = "taking-over"
	// leaseUnusable is the code of a problem if another process holds a Lease
	// that this one lacks the permission to use.
	leaseUnusable = "lease-unusable"
	// standby is the state while another process works, or while the election
	// is not Hark's and this process has not won it.
	standby = "standby"
)

const (
	// failoverLimit is how long a failover may take before it is a problem. The
	// new holder may have to list again.
	failoverLimit = 2 * time.Minute
	// maxMoves limits the changes of holders that the overview lists.
	maxMoves = 5
)

// addReplicas adds the Leases to the document of a controller. It sets the
// State if this process works with none of them.
func addReplicas(c *dashapi.Controller, s membership.Status, now time.Time) {
	c.Identity = s.Identity

	// Without Leases there is no election, and the process always works.
	worksHere := len(s.Leases) == 0
	for _, l := range s.Leases {
		c.Leases = append(c.Leases, dashapi.Lease{
			Lease:   l.Lease,
			Holder:  l.Holder,
			Since:   l.Since,
			Working: l.Working,
			Vacant:  l.Vacant,
			Changed: l.Changed,
			Reason:  l.Reason,
			Message: l.Message,
		})
		worksHere = worksHere || l.Working
		isHeldByOther := !l.Working && !l.Vacant
		if isHeldByOther && !slices.Contains(c.Others, l.Holder) {
			c.Others = append(c.Others, l.Holder)
		}
	}

	switch {
	case worksHere || c.State != "":
		// A State that is set already, such as notStarted, takes precedence.
	case len(c.Others) > 0:
		c.State = standby
	default:
		c.State = leaseCode(c.Leases[0], now)
	}
}

// leaseCode returns the code of the problem or notice that a Lease has, or "".
// The Reason is that of this process, so it says nothing about another one that
// holds the Lease.
func leaseCode(l dashapi.Lease, now time.Time) string {
	// A Lease is vacant for a while in every failover. That is a problem only if
	// something has failed, or if it lasts too long.
	hasFailed := l.Reason == membership.ReasonForbidden ||
		l.Reason == membership.ReasonRequestFailed || l.Reason == membership.ReasonNotRenewed
	switch {
	case l.Working:
		return ""
	case l.Vacant && (hasFailed || now.Sub(l.Changed) >= failoverLimit):
		return noWorker
	case l.Vacant:
		return takingOver
	case l.Reason == membership.ReasonForbidden:
		return leaseUnusable
	}
	return ""
}

// leaseFindings returns one problem or notice for each reason that the Leases
// report. It leaves out Leases that only wait for caches, if those are reported
// already.
func leaseFindings(
	controllers []dashapi.Controller, hasFailingInformer bool, now time.Time,
) (list []dashapi.Attention) {
	for _, c := range controllers {
		for _, l := range c.Leases {
			code := leaseCode(l, now)
			waitsForCaches := l.Reason == membership.ReasonNotSynced ||
				l.Reason == membership.ReasonNotStarted || l.Reason == membership.ReasonCatchingUp
			followsFromCaches := waitsForCaches && (c.State == notStarted || hasFailingInformer)
			if code == "" || c.State == stopped || followsFromCaches {
				continue
			}
			list = mergeLeaseFinding(list, code, c.Name, l)
		}
	}
	return list
}

// mergeLeaseFinding adds a Lease and its controller to the entry with the same
// code and reason, which it appends if necessary.
func mergeLeaseFinding(
	list []dashapi.Attention, code, controller string, l dashapi.Lease,
) []dashapi.Attention {
	i := slices.IndexFunc(list, func(a dashapi.Attention) bool {
		return a.Code == code && a.Reason == l.Reason
	})
	if i < 0 {
		i = len(list)
		list = append(list, dashapi.Attention{
			Code:   code,
			Reason: l.Reason,
			Error:  l.Message,
		})
	}

	isOldest := list[i].Since.IsZero() || l.Changed.Before(list[i].Since)
	// If the Lease has a leader, Changed does not say when the requests
	// began to fail.
	if l.Vacant && isOldest {
		list[i].Since = l.Changed
	}
	list[i].Controllers = appendNew(list[i].Controllers, controller)
	list[i].Leases = appendNew(list[i].Leases, l.Lease)
	return list
}

// appendNew appends the names that a list lacks.
func appendNew(list []string, names ...string) []string {
	for _, name := range names {
		if !slices.Contains(list, name) {
			list = append(list, name)
		}
	}
	return list
}

// lastMoves returns the last changes of holders, the newest first. Each appears
// once, even if several controllers share the Lease.
func lastMoves(controllers []*recorder) (moves []dashapi.Move) {
	for _, r := range controllers {
		for _, m := range slices.Backward(r.snapshot().moves) {
			move := dashapi.Move{
				Time:   m.Time,
				Lease:  m.Lease,
				From:   m.From,
				To:     m.To,
				Reason: string(m.Reason),
			}
			if !slices.Contains(moves, move) {
				moves = append(moves, move)
			}
		}
	}

	slices.SortStableFunc(moves, func(a, b dashapi.Move) int { return b.Time.Compare(a.Time) })
	return trimMoves(moves)
}

// trimMoves shortens a list that has the newest move first. It first drops the
// oldest of those that only create or balance shards: many of them follow a
// failover, and would hide it.
func trimMoves(moves []dashapi.Move) []dashapi.Move {
	for i := len(moves) - 1; i >= 0 && len(moves) > maxMoves; i-- {
		isFirstHolder := moves[i].Reason == string(membership.MoveCreated) && moves[i].From == ""
		if isFirstHolder || moves[i].Reason == string(membership.MoveBalanced) {
			moves = slices.Delete(moves, i, i+1)
		}
	}
	return moves[:min(len(moves), maxMoves)]
}
