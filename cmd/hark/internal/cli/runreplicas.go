package cli

import (
	"cmp"
	"context"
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

	"github.com/gocampus/hark/cmd/hark/internal/cli/process"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/lease"
	"github.com/gocampus/hark/replicas"
)

// replicaFlags are the flags of "hark run" for several processes with one command. They
// have the names of component-base.
type replicaFlags struct {
	elect   bool
	options replicas.Options
}

func (f *replicaFlags) add(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.BoolVar(&f.elect, "leader-elect", false, "")
	flags.IntVar(&f.options.Shards, "shards", 0, "")
	flags.DurationVar(&f.options.LeaseDuration, "leader-elect-lease-duration", 15*time.Second, "")
	flags.DurationVar(&f.options.RenewDeadline, "leader-elect-renew-deadline", 10*time.Second, "")
	flags.DurationVar(&f.options.RetryPeriod, "leader-elect-retry-period", 2*time.Second, "")
	flags.StringVar(&f.options.Name, "leader-elect-resource-name", "", "")
	flags.StringVar(&f.options.Namespace, "leader-elect-resource-namespace", "", "")
}

// alone lists the flags that cannot be combined with --leader-elect, and why.
var alone = map[string]text.Message{
	"once":    text.NotElectedOnce,
	"state":   text.NotElectedState,
	"dry-run": text.NotElectedDryRun,
}

// maxShards is the limit of replicas.Options.Shards.
const maxShards = 100

// check rejects flags that cannot be combined.
func (f *replicaFlags) check(s *session, cmd *cobra.Command) error {
	f.elect = f.elect || f.options.Shards != 0
	var refused error
	cmd.Flags().Visit(func(flag *pflag.Flag) {
		if why, ok := alone[flag.Name]; ok && f.elect && flag.Value.String() != "false" {
			refused = usageError(s.say(why), s.tryHelp(cmd))
		}
		if strings.HasPrefix(flag.Name, "leader-elect-") && !f.elect {
			refused = usageError(s.say(text.OnlyElected, "flag", flag.Name), s.tryHelp(cmd))
		}
	})
	if refused != nil || !f.elect {
		return refused
	}
	if f.options.Shards < 0 || f.options.Shards > maxShards {
		return usageError(fmt.Sprintf("--shards must be from 1 to %d, not %d", maxShards, f.options.Shards), s.tryHelp(cmd))
	}
	times := lease.Times{Duration: f.options.LeaseDuration, Deadline: f.options.RenewDeadline, Retry: f.options.RetryPeriod}
	if err := times.Check("--leader-elect-lease-duration", "--leader-elect-renew-deadline", "--leader-elect-retry-period"); err != nil {
		return usageError(err.Error(), s.tryHelp(cmd))
	}
	if wrong := validation.IsDNS1123Subdomain(f.options.Name); f.options.Name != "" && len(wrong) > 0 {
		return usageError(fmt.Sprintf("--leader-elect-resource-name %q: %s", f.options.Name, strings.Join(wrong, ", ")), s.tryHelp(cmd))
	}
	if wrong := validation.IsDNS1123Label(f.options.Namespace); f.options.Namespace != "" && len(wrong) > 0 {
		return usageError(fmt.Sprintf("--leader-elect-resource-namespace %q: %s", f.options.Namespace, strings.Join(wrong, ", ")), s.tryHelp(cmd))
	}
	return nil
}

// killAfter returns the time between asking a program to end and killing it. With
// --leader-elect the program is killed before another process may take over.
func (f *replicaFlags) killAfter(usual time.Duration) time.Duration {
	if !f.elect {
		return usual
	}
	return min(cmp.Or(usual, process.DefaultKillAfter), f.spare()*3/5)
}

// spare is the time from the last moment at which this process may work without a
// renewal to the first moment at which another process may.
func (f *replicaFlags) spare() time.Duration {
	return f.options.LeaseDuration - f.options.RenewDeadline
}

// electing prepares the leader election.
func (p *runPlan) electing() error {
	f := &p.run.replicas
	if !f.elect {
		return nil
	}
	o := f.options
	o.Logger = slog.New(slog.DiscardHandler) // sayReplicas says it
	if o.Name == "" {
		o.Name, o.Identity = p.defaultLease()
	}
	if o.Namespace == "" && !p.flags.connection.inPod() {
		o.Namespace = p.home
	}
	elector, err := replicas.New(p.client, o)
	if err != nil {
		return usageError(err.Error(), "")
	}
	p.elector, p.options.Replicas = elector, elector
	return nil
}

// unnamable matches characters that the name of a Lease cannot contain.
var unnamable = regexp.MustCompile(`[^a-z0-9]+`)

// slug converts a text to a valid part of an object's name.
func slug(words string) string {
	slug := strings.Trim(unnamable.ReplaceAllString(strings.ToLower(words), "-"), "-")
	return strings.TrimSuffix(slug[:min(len(slug), 40)], "-")
}

// joinElection takes part in the leader election until ctx ends or stop is called. stop waits for the
// release of the Leases, and returns its error.
func (p *runPlan) joinElection(ctx context.Context) (stop func() error) {
	if p.elector == nil {
		return func() error { return nil }
	}
	taking, leave := context.WithCancel(ctx)
	ended := make(chan struct{})
	var unreleased error
	var running sync.WaitGroup
	changed := p.elector.StatusChanged()
	running.Go(func() {
		defer close(ended)
		unreleased = p.elector.Run(taking)
	})
	running.Go(func() { p.sayReplicas(taking, changed, ended) })
	working, finish := context.WithCancel(context.WithoutCancel(ctx))
	running.Go(func() { process.Watchdog(working, p.run.replicas.spare()*4/5) })
	return func() error {
		finish()
		leave()
		running.Wait()
		return unreleased
	}
}

// sayReplicas prints which process works, or why none does, until ended is closed. It
// prints problems only if they last for a second, and the shares of several shards once a
// second at most.
func (p *runPlan) sayReplicas(taking context.Context, changed, ended <-chan struct{}) {
	said, worked, warned := "", false, false
	var pause <-chan time.Time
	for {
		late := false
		select {
		case <-changed:
		case <-pause:
			late, pause = true, nil
		case <-ended:
			if worked && !p.holdsLease() {
				p.say(text.LeaseReleased, "lease", p.leases())
			}
			return
		}
		changed = p.elector.StatusChanged()
		if taking.Err() != nil {
			continue
		}
		status := p.elector.Status()
		warned = warned || p.warnOfOtherCommand(status)
		worked = slices.ContainsFunc(status.Leases, func(l replicas.LeaseStatus) bool { return l.Working })
		if !late && (len(status.Leases) > 1 || status.Leases[0].Reason != "") {
			if pause == nil {
				pause = time.After(time.Second)
			}
			continue
		}
		if line := p.replicasLine(status); line != "" && line != said {
			said = line
			p.line(text.Printable(oneLine(line)))
		}
	}
}

// holdsLease reports whether a Lease names this process.
func (p *runPlan) holdsLease() bool {
	status := p.elector.Status()
	return slices.ContainsFunc(status.Leases, func(l replicas.LeaseStatus) bool { return l.Holder == status.Identity })
}

// leases names the Leases of all shards.
func (p *runPlan) leases() string {
	all := p.elector.Status().Leases
	if len(all) == 1 {
		return all[0].Lease
	}
	return p.session.say(text.SeveralLeases, "lease", all[0].Lease, "more", strconv.Itoa(len(all)-1))
}

// replicasLine describes what this process works on.
func (p *runPlan) replicasLine(status replicas.Status) string {
	if len(status.Leases) == 1 {
		return p.leaseLine(status.Identity, status.Leases[0])
	}
	working := 0
	var failing *replicas.LeaseStatus
	for i, l := range status.Leases {
		if l.Working {
			working++
		}
		if l.Reason != "" && failing == nil {
			failing = &status.Leases[i]
		}
	}
	count, all := strconv.Itoa(working), strconv.Itoa(len(status.Leases))
	if failing != nil {
		return p.session.say(text.ShardsFailing, "lease", failing.Lease, "reason", failing.Message, "count", count, "all", all)
	}
	return p.session.say(text.ShardsWorking, "lease", p.leases(), "identity", status.Identity, "count", count, "all", all)
}

// leaseLine describes the state of a Lease for this process.
func (p *runPlan) leaseLine(identity string, l replicas.LeaseStatus) string {
	say, since := p.session.say, l.Since.Local().Format(time.DateTime)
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
