package run

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/election/membership"
)

// logLeases prints which process works, or why none does, until ended is
// closed. It prints problems only if they last for a second, and the shares and
// moves of several shards once a second at most.
func (c *clusterSource) logLeases(electionCtx context.Context, changed, ended <-chan struct{}) {
	printed := ""
	worked := false
	warned := false
	var pause <-chan time.Time
	moves := moveLog{env: c.env}

	for {
		pauseIsOver := false
		select {
		case <-changed:
		case <-pause:
			pauseIsOver = true
			pause = nil
		case <-ended:
			moves.flush()
			if worked && !c.holdsLease() {
				c.env.LogMessage(text.LeaseReleased, "lease", c.leaseNames())
			}
			return
		}

		// Take the channel before reading the status, so that no change is missed.
		changed = c.elector.StatusChanged()
		if electionCtx.Err() != nil {
			continue
		}

		status := c.elector.Status()
		c.updateUnworkedLeases(status)
		moves.add(status.Moves)
		if pauseIsOver || len(status.Leases) == 1 {
			moves.flush()
		}

		warned = warned || c.warnOfOtherCommand(status)
		worked = slices.ContainsFunc(status.Leases, func(l membership.LeaseStatus) bool {
			return l.Working
		})

		// Only a single Lease without a problem is printed at once.
		if !pauseIsOver && (len(status.Leases) > 1 || status.Leases[0].Reason != "") {
			if pause == nil {
				pause = time.After(time.Second)
			}
			continue
		}
		if line := c.describeOwnedWork(status); line != "" && line != printed {
			printed = line
			c.printOwnedWork(line, status)
		}
	}
}

// describeOwnedWork describes what this process works on.
func (c *clusterSource) describeOwnedWork(status membership.Status) string {
	if len(status.Leases) == 1 {
		return c.leaseLine(status.Identity, status.Leases[0])
	}

	working := 0
	var failing *membership.LeaseStatus
	for i, l := range status.Leases {
		if l.Working {
			working++
		}
		if l.Reason != "" && failing == nil {
			failing = &status.Leases[i]
		}
	}

	count := strconv.Itoa(working)
	all := strconv.Itoa(len(status.Leases))
	if failing != nil {
		return c.env.Say(text.ShardsFailing,
			"lease", failing.Lease, "reason", failing.Message, "count", count, "all", all)
	}
	return c.env.Say(text.ShardsWorking,
		"lease", c.leaseNames(), "identity", status.Identity, "count", count, "all", all)
}

// leaseLine describes the state of a Lease for this process.
func (c *clusterSource) leaseLine(identity string, l membership.LeaseStatus) string {
	say := c.env.Say
	since := l.Since.Local().Format(time.DateTime)
	switch {
	case l.Working && l.Reason == "":
		return say(text.LeaseWorking, "lease", l.Lease, "identity", identity, "since", since)
	case l.Working:
		return say(text.LeaseFailing, "lease", l.Lease, "reason", l.Message)
	case l.Reason != "":
		return say(text.LeaseUnused, "lease", l.Lease, "reason", l.Message)
	case l.Holder != "":
		return say(text.LeaseStandby, "lease", l.Lease, "holder", l.Holder, "since", since)
	}
	return ""
}

// printOwnedWork prints a line of describeOwnedWork, with a hint for the first
// Lease that has a problem.
func (c *clusterSource) printOwnedWork(line string, status membership.Status) {
	for _, l := range status.Leases {
		if l.Reason != "" {
			c.env.Warn(line, leaseHint(l.Reason))
			return
		}
	}
	c.env.Log(text.Printable(cmdutil.OneLine(line)))
}

// leaseHint says what to do about the Reason of a membership.LeaseStatus.
func leaseHint(reason string) text.Message {
	switch reason {
	case membership.ReasonForbidden:
		return text.TryLeaseRights
	case membership.ReasonRequestFailed:
		return text.TryServerHealth
	case membership.ReasonNotRenewed:
		return text.TryLeaseTimes
	case membership.ReasonShardsDiffer:
		return text.TrySameShards
	}
	return text.TryReplicaLogs
}

// leaseNames names the Leases of all shards.
func (c *clusterSource) leaseNames() string {
	all := c.elector.Status().Leases
	return nameLeases(c.env, all[0].Lease, len(all))
}

// nameLeases names a number of Leases by the first one.
func nameLeases(env *cmdutil.Env, first string, count int) string {
	if count == 1 {
		return first
	}
	return env.Say(text.SeveralLeases, "lease", first, "more", strconv.Itoa(count-1))
}
