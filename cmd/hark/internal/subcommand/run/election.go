package run

import (
	"context"
	"log/slog"
	"slices"
	"sync"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
)

// This file runs the leader election of --leader-elect and --shards. There is
// one Lease for each shard, or a single one without --shards. A process "works"
// under a Lease while it may run the program for the objects of that Lease.

// createElector sets c.elector and passes it to the runner. Without
// --leader-elect it does nothing.
func (c *clusterSource) createElector() error {
	f := &c.flags.Replicas
	if !f.Elect {
		return nil
	}

	o := f.Options
	o.Logger = slog.New(slog.DiscardHandler) // logLeases prints the state instead
	if o.Name == "" {
		o.Name, o.Identity = c.defaultLease()
	}

	// In a pod, the elector defaults to the namespace of the pod.
	if o.Namespace == "" && !c.flags.Selection.Connection.InPod() {
		o.Namespace = c.cluster.DefaultNamespace
	}

	elector, err := election.New(c.cluster.Client, o)
	if err != nil {
		return cmdutil.UsageError(err.Error(), "")
	}
	c.elector = elector
	c.runner.Options.Replicas = elector
	return nil
}

// joinElection takes part in the leader election until ctx ends or stop is
// called. stop waits for the release of the Leases, and returns its error.
func (c *clusterSource) joinElection(ctx context.Context) (stop func() error) {
	if c.elector == nil {
		return func() error { return nil }
	}

	// Each Lease counts as leaderless until a process is seen to work under it.
	c.leaderless = map[string]string{}
	for _, l := range c.elector.Status().Leases {
		c.leaderless[l.Lease] = l.Reason
	}

	electionCtx, leave := context.WithCancel(ctx)
	ended := make(chan struct{})
	var releaseErr error
	var running sync.WaitGroup

	// Take the channel before the elector runs, so that no change is missed.
	changed := c.elector.StatusChanged()
	running.Go(func() {
		defer close(ended)
		releaseErr = c.elector.Run(electionCtx)
	})
	running.Go(func() { c.logLeases(electionCtx, changed, ended) })

	// If this process is frozen, its programs must die before another process
	// may take over. The watchdog outlives ctx, because the last runs do.
	watchdogCtx, stopWatchdog := context.WithCancel(context.WithoutCancel(ctx))
	running.Go(func() { process.Watchdog(watchdogCtx, c.flags.Replicas.freezeLimit()) })

	return func() error {
		defer c.env.SayIfSlow(text.WaitingForRelease, "lease", c.leaseNames())()
		stopWatchdog()
		leave()
		running.Wait()
		return releaseErr
	}
}

// updateLeaderless takes the Leases under which some process works out of
// c.leaderless, and notes the current reason for the others.
func (c *clusterSource) updateLeaderless(status membership.Status) {
	for _, l := range status.Leases {
		hasHealthyHolder := l.Reason == "" && l.Holder != ""
		if l.Working || hasHealthyHolder {
			delete(c.leaderless, l.Lease)
		} else if _, ok := c.leaderless[l.Lease]; ok {
			c.leaderless[l.Lease] = l.Reason
		}
	}
}

// checkLeasesWereHeld keeps a replica from ending successfully although nobody
// did the work. It returns an error if no process was seen to work at all, or
// if a Lease never had a leader and its requests were failing. A shard without
// a leader for any other reason may only have waited for its turn.
//
// runs is the number of runs of this process. The election must have ended.
func (c *clusterSource) checkLeasesWereHeld(runs int) error {
	leases := c.elector.Status().Leases
	nobodyWorked := runs == 0 && len(c.leaderless) == len(leases)
	for _, l := range leases {
		reason := c.leaderless[l.Lease]
		wasUnusable := reason == membership.ReasonForbidden || reason == membership.ReasonRequestFailed
		if nobodyWorked || wasUnusable {
			return cmdutil.NewFailure(c.env.Say(text.NoLeaderSeen, "lease", l.Lease),
				c.env.Say(text.TryEarlierLeaseLines), nil)
		}
	}
	return nil
}

// holdsLease reports whether a Lease names this process.
func (c *clusterSource) holdsLease() bool {
	status := c.elector.Status()
	return slices.ContainsFunc(status.Leases, func(l membership.LeaseStatus) bool {
		return l.Holder == status.Identity
	})
}
