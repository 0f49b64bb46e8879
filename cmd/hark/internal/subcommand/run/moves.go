package run

import (
	"slices"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/election/membership"
)

// moveLog prints why the Leases of the leader election moved from one process
// to another. With --shards there are many Leases, and a process that stops
// gives up all of its own at once. So moves are collected by add and printed by
// flush, and those that differ only in their Lease share a line.
type moveLog struct {
	env     *cmdutil.Env
	known   []membership.Move // the history that add was last called with
	pending []moveGroup       // not printed yet
}

// moveGroup stands for the moves between two processes that have the same
// reason and fall into the same second.
type moveGroup struct {
	first membership.Move // its Lease and time are the ones that are printed
	count int             // the number of moves, including first
}

// includes reports whether a move belongs to the group.
func (g moveGroup) includes(m membership.Move) bool {
	isSameSecond := g.first.Time.Truncate(time.Second).Equal(m.Time.Truncate(time.Second))
	return isSameSecond && g.first.From == m.From && g.first.To == m.To && g.first.Reason == m.Reason
}

// add notes the new moves for the next flush. moves is membership.Status.Moves,
// a history that repeats the entries of earlier calls.
//
// Two kinds of move are routine, and are not printed: taking a Lease that had
// no holder, and handing one over to spread the Leases evenly among the
// processes.
func (l *moveLog) add(moves []membership.Move) {
	for _, m := range moves {
		isRoutine := m.From == "" || m.Reason == membership.MoveBalanced
		if isRoutine || slices.Contains(l.known, m) {
			continue
		}

		if i := slices.IndexFunc(l.pending, func(g moveGroup) bool { return g.includes(m) }); i >= 0 {
			l.pending[i].count++
		} else {
			l.pending = append(l.pending, moveGroup{first: m, count: 1})
		}
	}
	l.known = moves
}

// flush prints the moves that have been added since its last call.
func (l *moveLog) flush() {
	for _, g := range l.pending {
		m := g.first
		leases := nameLeases(l.env, m.Lease, g.count)
		at := m.Time.Local().Format(cmdutil.ClockFormat)

		// The dashboard has a text for each reason, under this key.
		why, _ := text.DashState("move." + string(m.Reason))
		l.env.Log(text.Printable(l.env.Say(text.LeaseMoved,
			"lease", leases, "from", m.From, "to", m.To, "time", at, "why", l.env.Say(why))))
	}
	l.pending = nil
}
