package dash

import (
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/election/membership"
)

// This file shows how the replicas of a program divide the work. With plain
// leader election there is one Lease, whose holder reconciles all objects. With
// shards, the objects are divided into subsets that each have their own Lease.
// The dashboard shows who holds each Lease, whether a Lease has had no working
// holder for too long, and how Leases have moved between replicas.

const (
	// noWorker is the code of a problem if no process is known to work under a
	// Lease. It is also the state of a controller if that is so for all its
	// Leases.
	noWorker = "no-worker"
	// takingOver replaces noWorker, as a notice, while the vacancy may still be a
	// normal failover: see leaseCode.
	takingOver = "taking-over"
	// leaseUnusable is the code of a problem if another process holds a Lease
	// that this one lacks the permission to use.
	leaseUnusable = "lease-unusable"
	// standby is the state of a controller while only other processes work. It is
	// also the state while this process has not won an election that another
	// library runs, such as controller-runtime.
	standby = "standby"
)

const (
	// failoverLimit is how long a failover may take before it is a problem. The
	// new holder may have to list again.
	failoverLimit = 2 * time.Minute
	// maxMoves limits the changes of holders that the overview lists.
	maxMoves = 5
)

// addReplicas adds the Leases to the document of a controller. If this process
// works under none of them, it also sets c.State, unless that is set already.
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
	case c.State != "":
		// A State that is set already, such as notStarted, takes precedence.
	case worksHere:
		// controllerDocument derives the State from the queue and the workers.
	case len(c.Others) > 0:
		c.State = standby
	default:
		// All Leases are vacant, and the first one stands for them all.
		c.State = leaseCode(c.Leases[0], now)
	}
}

// leaseCode returns the code of the problem or notice that a Lease has, or ""
// if it has none.
//
// l.Reason describes the attempts of this process only. So if another process
// holds the Lease, the work is being done whatever the Reason. The only problem
// then is a missing permission, because this process could never take over.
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

// leaseFindings returns the problems and notices about Leases, one for each
// combination of code and reason. It leaves out the Leases of controllers
// that are stopping or have stopped. hasFailingInformer is keyed by Controller.Host.
func leaseFindings(
	controllers []dashapi.Controller, hasFailingInformer map[string]bool, now time.Time,
) (list []dashapi.Attention) {
	for _, c := range controllers {
		for _, l := range c.Leases {
			code := leaseCode(l, now)

			// A process does not work under a Lease until its caches are current. If
			// the overview already says that they are not, the Lease adds nothing.
			waitsForCaches := l.Reason == membership.ReasonNotSynced ||
				l.Reason == membership.ReasonNotStarted || l.Reason == membership.ReasonCatchingUp
			followsFromCaches := waitsForCaches && (c.State == notStarted || hasFailingInformer[c.Host])
			isLeaving := c.State == stopping || c.State == stopped
			if code == "" || isLeaving || followsFromCaches {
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

	// Date the entry from the earliest vacancy. A Lease that has a holder gives no
	// date, because its Changed does not say when the requests of this process
	// began to fail.
	isOldest := list[i].Since.IsZero() || l.Changed.Before(list[i].Since)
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

// lastMoves returns up to maxMoves recent moves, the newest first. A move is a
// change of a Lease's holder. Each appears once, even if several controllers
// share the Lease.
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

// trimMoves shortens a list of moves, which has the newest first, to maxMoves.
// It drops routine moves first, starting with the oldest. A move is routine if
// it gives a new Lease its first holder, or evens out the shards among the
// replicas. Many such moves follow a failover, and would otherwise push the
// failover itself off the list.
func trimMoves(moves []dashapi.Move) []dashapi.Move {
	for i := len(moves) - 1; i >= 0 && len(moves) > maxMoves; i-- {
		isFirstHolder := moves[i].Reason == string(membership.MoveCreated) && moves[i].From == ""
		if isFirstHolder || moves[i].Reason == string(membership.MoveBalanced) {
			moves = slices.Delete(moves, i, i+1)
		}
	}
	return moves[:min(len(moves), maxMoves)]
}
