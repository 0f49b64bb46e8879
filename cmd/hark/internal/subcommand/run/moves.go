package run

import (
	"slices"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/election/membership"
)

// moveLog prints why Leases moved from one process to another. A process that
// stops gives up all its shards at once, so moves that differ only in their
// Lease share a line.
type moveLog struct {
	env     *cmdutil.Env
	known   []membership.Move // those of the last call of add
	pending []moveGroup       // not printed yet
}

// moveGroup stands for the moves between two processes that have the same
// reason and fall into the same second.
type moveGroup struct {
	first membership.Move
	count int
}

// includes reports whether a move belongs to the group.
func (g moveGroup) includes(m membership.Move) bool {
	isSameSecond := g.first.Time.Truncate(time.Second).Equal(m.Time.Truncate(time.Second))
	return isSameSecond && g.first.From == m.From && g.first.To == m.To && g.first.Reason == m.Reason
}

// add notes moves for the next flush. moves is membership.Status.Moves, a
// history that repeats the entries of earlier calls, so only the new ones
// count. It leaves out Leases that had no holder, and moves that only balance
// the shards.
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
		why, _ := text.DashState("move." + string(m.Reason))
		l.env.Log(text.Printable(l.env.Say(text.LeaseMoved,
			"lease", leases, "from", m.From, "to", m.To, "time", at, "why", l.env.Say(why))))
	}
	l.pending = nil
}
