package run

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/election/membership"
)

// ReplicaFlags are the flags of "hark run" for several processes with one
// command. They have the names of component-base.
type ReplicaFlags struct {
	Elect   bool
	Options election.Options
}

func (f *ReplicaFlags) add(env *cmdutil.Env, cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.Elect, "leader-elect", false, env.Pick(
		"Use leader election: only one replica of this command runs CMD, and the others stand by",
		"运行此命令的多个进程中只有一个工作，其余待命"))
	flags.IntVar(&f.Options.Shards, "shards", 0, env.Pick(
		"Divide the objects into `N` shards, which the replicas share; use at least twice the number of replicas",
		"把对象分成 `N` 份，由运行此命令的所有进程分担；N 至少取进程数的两倍"))
	flags.BoolVar(&f.Options.DivideCache, "divide-cache", false, env.Pick(
		"Assign whole namespaces to the --shards, so that each replica caches only the objects of its own shards",
		"按命名空间划分 --shards；每个进程只在内存中保留自己分片的对象"))

	flags.DurationVar(&f.Options.LeaseDuration, "leader-elect-lease-duration", 15*time.Second, env.Pick(
		"Time without a renewal after which another process may take the Lease",
		"Lease 多久没有续期后，其他进程才可接管"))
	flags.DurationVar(&f.Options.RenewDeadline, "leader-elect-renew-deadline", 10*time.Second, env.Pick(
		"Time after the last renewal at which a process ends its runs",
		"最后一次续期后多久，进程结束自己的运行"))
	flags.DurationVar(&f.Options.RetryPeriod, "leader-elect-retry-period", 2*time.Second, env.Pick(
		"Time between two tries to take or renew the Lease",
		"两次尝试续期或获取 Lease 之间的间隔"))

	flags.StringVar(&f.Options.Name, "leader-elect-resource-name", "", env.Pick(
		"`Name` of the Lease; by default it depends on types, selectors and CMD",
		"Lease 的`名字`；默认由资源类型、选择器和 CMD 得出"))
	flags.StringVar(&f.Options.Namespace, "leader-elect-resource-namespace", "", env.Pick(
		"`Namespace` of the Lease; by default that of the pod, of --namespace or of the context",
		"Lease 所在的`命名空间`；默认用 Pod 自己的，其次是 --namespace 或 context 中的"))
}

// conflictsWithElection lists the flags that cannot be combined with
// --leader-elect, and why.
var conflictsWithElection = map[string]text.Message{
	"once":    text.NotElectedOnce,
	"state":   text.NotElectedState,
	"dry-run": text.NotElectedDryRun,
}

// maxShards is the limit of election.Options.Shards.
const maxShards = 100

// check rejects flags that are invalid or cannot be combined. It also sets the
// options that other flags imply.
func (f *ReplicaFlags) check(env *cmdutil.Env, cmd *cobra.Command) error {
	f.Elect = f.Elect || f.Options.Shards != 0
	if f.Options.DivideCache && f.Options.Shards < 2 {
		return cmdutil.UsageError(env.Say(text.DivideNeedsShards), env.TryHelp(cmd))
	}
	f.Options.ByNamespace = f.Options.DivideCache

	var refused error
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		why, conflicts := conflictsWithElection[flag.Name]
		if conflicts && f.Elect && flag.Value.String() != "false" {
			refused = cmdutil.UsageError(env.Say(why), env.TryHelp(cmd))
		}
		if strings.HasPrefix(flag.Name, "leader-elect-") && !f.Elect {
			refused = cmdutil.UsageError(env.Say(text.OnlyElected, "flag", flag.Name),
				env.TryHelp(cmd))
		}
	})
	if refused != nil || !f.Elect {
		return refused
	}

	if f.Options.Shards < 0 || f.Options.Shards > maxShards {
		message := fmt.Sprintf("--shards must be from 1 to %d, not %d", maxShards, f.Options.Shards)
		return cmdutil.UsageError(message, env.TryHelp(cmd))
	}
	if err := checkLeaseTimes(f.Options); err != nil {
		return cmdutil.UsageError(err.Error(), env.TryHelp(cmd))
	}

	wrong := validation.IsDNS1123Subdomain(f.Options.Name)
	if f.Options.Name != "" && len(wrong) > 0 {
		message := fmt.Sprintf("--leader-elect-resource-name %q: %s",
			f.Options.Name, strings.Join(wrong, ", "))
		return cmdutil.UsageError(message, env.TryHelp(cmd))
	}
	wrong = validation.IsDNS1123Label(f.Options.Namespace)
	if f.Options.Namespace != "" && len(wrong) > 0 {
		message := fmt.Sprintf("--leader-elect-resource-namespace %q: %s",
			f.Options.Namespace, strings.Join(wrong, ", "))
		return cmdutil.UsageError(message, env.TryHelp(cmd))
	}
	return nil
}

// killAfter returns the time between asking a program to end and killing it.
// With --leader-elect the program is killed before another process may take
// over.
func (f *ReplicaFlags) killAfter(usual time.Duration) time.Duration {
	if !f.Elect {
		return usual
	}
	return min(cmp.Or(usual, process.DefaultKillAfter), f.safetyMargin()*3/5)
}

// safetyMargin is the time from the last moment at which this process may work
// without a renewal to the first moment at which another process may.
func (f *ReplicaFlags) safetyMargin() time.Duration {
	return f.Options.LeaseDuration - f.Options.RenewDeadline
}

// createElector prepares the leader election.
func (c *clusterSource) createElector() error {
	f := &c.flags.Replicas
	if !f.Elect {
		return nil
	}

	o := f.Options

	// logLeases prints the state of the election instead.
	o.Logger = slog.New(slog.DiscardHandler)
	if o.Name == "" {
		o.Name, o.Identity = c.defaultLease()
	}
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

// invalidInName matches characters that the name of a Lease cannot contain.
var invalidInName = regexp.MustCompile(`[^a-z0-9]+`)

// Slug converts a text to a valid part of an object's name.
func Slug(words string) string {
	slug := strings.Trim(invalidInName.ReplaceAllString(strings.ToLower(words), "-"), "-")
	return strings.TrimSuffix(slug[:min(len(slug), 40)], "-")
}

// joinElection takes part in the leader election until ctx ends or stop is
// called. stop waits for the release of the Leases, and returns its error.
func (c *clusterSource) joinElection(ctx context.Context) (stop func() error) {
	if c.elector == nil {
		return func() error { return nil }
	}

	c.unworked = map[string]string{}
	for _, l := range c.elector.Status().Leases {
		c.unworked[l.Lease] = l.Reason
	}

	electionCtx, leave := context.WithCancel(ctx)
	ended := make(chan struct{})
	var unreleased error
	var running sync.WaitGroup
	changed := c.elector.StatusChanged()
	running.Go(func() {
		defer close(ended)
		unreleased = c.elector.Run(electionCtx)
	})
	running.Go(func() { c.logLeases(electionCtx, changed, ended) })

	// If this process is frozen, its programs must die before another process
	// may take over. The watchdog outlives ctx, because the last runs do.
	working, finish := context.WithCancel(context.WithoutCancel(ctx))
	running.Go(func() { process.Watchdog(working, c.flags.Replicas.safetyMargin()*4/5) })

	return func() error {
		defer c.env.SayIfSlow(text.WaitingForRelease, "lease", c.leaseNames())()
		finish()
		leave()
		running.Wait()
		return unreleased
	}
}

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

// updateUnworkedLeases takes the Leases under which some process works out of
// c.unworked, and notes the current reason for the others.
func (c *clusterSource) updateUnworkedLeases(status membership.Status) {
	for _, l := range status.Leases {
		hasHealthyHolder := l.Reason == "" && l.Holder != ""
		if l.Working || hasHealthyHolder {
			delete(c.unworked, l.Lease)
		} else if _, ok := c.unworked[l.Lease]; ok {
			c.unworked[l.Lease] = l.Reason
		}
	}
}

// checkLeasesWereHeld returns an error if no process was seen to work at all,
// or if the Lease of a shard was never usable. Other shards may only have
// waited for their turn.
func (c *clusterSource) checkLeasesWereHeld(runs int) error {
	leases := c.elector.Status().Leases
	nobodyWorked := runs == 0 && len(c.unworked) == len(leases)
	for _, l := range leases {
		reason := c.unworked[l.Lease]
		wasUnusable := reason == membership.ReasonForbidden || reason == membership.ReasonRequestFailed
		if nobodyWorked || wasUnusable {
			return cmdutil.NewFailure(c.env.Say(text.NoWorker, "lease", l.Lease),
				c.env.Say(text.TryLease), nil)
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

// leaseTimeFlags replaces the names of the times in election.Options with the
// names of their flags.
var leaseTimeFlags = strings.NewReplacer(
	"replicas: Options: ", "",
	"LeaseDuration", "--leader-elect-lease-duration",
	"RenewDeadline", "--leader-elect-renew-deadline",
	"RetryPeriod", "--leader-elect-retry-period",
)

// checkLeaseTimes returns an error unless the three times fit together. The
// error names the flags.
func checkLeaseTimes(o election.Options) error {
	var problem string
	times := election.Options{
		Name:          "any",
		LeaseDuration: o.LeaseDuration,
		RenewDeadline: o.RenewDeadline,
		RetryPeriod:   o.RetryPeriod,
	}

	// Validate accepts a zero, which the library would replace with its default.
	switch err := times.Validate(); {
	case o.RetryPeriod == 0:
		problem = "RetryPeriod must be positive, not 0s"
	case o.RenewDeadline == 0:
		problem = "RenewDeadline must be positive, not 0s"
	case o.LeaseDuration == 0:
		problem = "LeaseDuration must be positive, not 0s"
	case err != nil:
		problem = err.Error()
	default:
		return nil
	}
	return errors.New(leaseTimeFlags.Replace(problem))
}
