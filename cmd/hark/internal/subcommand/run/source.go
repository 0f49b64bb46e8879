package run

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/dashserver"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/runner"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/election"
)

// clusterSource is the runner.Source of a cluster.
type clusterSource struct {
	env     *cmdutil.Env
	flags   *Options
	runner  *runner.Runner
	cluster *selection.Cluster
	found   []selection.ResolvedTarget
	related map[Related][]selection.ResolvedTarget
	board   *dashserver.Server
	health  *health           // nil without --health
	elector *election.Elector // nil without --leader-elect

	// skipsForbiddenNamespaces is set unless the user has given --no-wait. The
	// --no-wait that --once implies does not count.
	skipsForbiddenNamespaces bool

	// unworked has the Leases under which no process was seen to work, each
	// with its last reason. logLeases owns it until the election ends.
	unworked map[string]string
}

// run looks up the targets, prints what is run, and runs it.
func (c *clusterSource) run(ctx context.Context) error {
	stopSharing, err := c.runner.ShareConnection(c.flags.Selection.Connection,
		c.cluster.DefaultNamespace)
	if err != nil {
		return err
	}
	defer stopSharing()
	if err := c.runner.ClaimState(c.stateScope()); err != nil {
		return err
	}

	if err := c.resolveTargets(ctx); err != nil {
		if c.flags.Program.Once && cmdutil.IgnoreEnd(ctx, err) == nil {
			return c.runner.UndoneError(c.env.Say(text.RunIncomplete))
		}
		return err
	}

	watched := slices.Concat(c.found, slices.Concat(slices.Collect(maps.Values(c.related))...))
	if err := c.cluster.CheckSelectorIsUsed(watched); err != nil {
		return err
	}
	if err := cmp.Or(c.checkFinalizerRights(ctx), c.createElector()); err != nil {
		return err
	}

	c.runner.Options.FieldManager = cmp.Or(c.runner.Options.FieldManager, c.defaultFieldManager())
	c.health.recordConnectionNotice(c.env.Say(text.ListingObjects))
	c.printBanner()
	c.board.Announce(ctx, c.env, c.cluster.Client)
	return c.runner.Run(ctx, c)
}

// Start implements runner.Source.
func (c *clusterSource) Start(ctx context.Context, runs *engine.Engine) (stop func() error) {
	c.health.setEngine(runs)
	return c.joinElection(ctx)
}

// CheckSummary implements runner.Source. With replicas, unfinished work is only
// an error if the next process may not see it.
func (c *clusterSource) CheckSummary(s *engine.Summary) error {
	try := ""
	switch {
	case len(s.UnlistedNamespaces) > 0:
		return c.unlistedError(s.UnlistedNamespaces)
	case !s.Complete:
		return c.runner.UndoneError(c.env.Say(text.RunIncomplete))
	case c.elector != nil && (c.runner.LeftChanges() || s.ParkedRemovals > 0):
		return cmdutil.NewFailure(c.env.Say(text.HandOverFailed), c.env.Say(text.TryLongerGrace), nil)
	case c.elector != nil:
		return c.checkLeasesWereHeld(s.Runs)
	case len(s.WaitingCleanups) > 0, s.NotRun > 0 && c.runner.LeftChanges():
		try = c.env.Say(text.TryMoreGrace)
	case s.NotRun > 0:
		try = c.env.Say(text.TryMoreTime)
	case len(s.ParkedKeys) > 0 && c.flags.Program.State != "":
		try = c.env.Say(text.TryRetryParked)
	case s.HasFailures():
		try = c.env.Say(text.TryMend)
	case s.Interrupted > 0:
		try = c.env.Say(text.TryMoreGrace)
	}
	return c.runner.RequireAllDone(s, try)
}

// maxNamed bounds the namespaces that an error names.
const maxNamed = 20

func (c *clusterSource) unlistedError(namespaces []string) error {
	names := c.env.Lang.List(namespaces[:min(len(namespaces), maxNamed)])
	failure := c.runner.UndoneError(c.env.Say(text.NamespacesUnlisted,
		"number", strconv.Itoa(len(namespaces)), "namespaces", names))
	failure.Try = c.env.Say(text.TryNamespaceRights)
	return failure
}

// reportMissing shows on the readiness probe and the dashboard that the server
// lacks a type.
func (c *clusterSource) reportMissing(ctx context.Context, resource, namespace string, reason error) {
	c.health.recordConnectionNotice(c.env.Say(text.WaitingForKind,
		"kind", resource, "reason", reason.Error()))
	c.board.ShowMissing(ctx, resource, namespace, reason)
}

// printBanner prints the program and its targets.
func (c *clusterSource) printBanner() {
	kinds, namespaced := c.cluster.Describe(c.found)
	command := filepath.Base(c.runner.Command.Path)
	switch {
	case !namespaced:
		c.env.LogMessage(text.RunningCluster, "command", command, "kinds", kinds)
	case c.cluster.Scope.BySelector:
		c.env.LogMessage(text.RunningSelected,
			"command", command, "kinds", kinds, "selector", c.flags.Selection.NamespaceSelector())
	case c.cluster.Namespaces == "":
		c.env.LogMessage(text.RunningAll, "command", command, "kinds", kinds)
	default:
		c.env.LogMessage(text.RunningNamespace,
			"command", command, "kinds", kinds, "namespace", c.cluster.Namespaces)
	}
}

// stateScope returns the objects that the state covers. It uses the types as
// the user wrote them, because the server may not have them yet.
func (c *clusterSource) stateScope() engine.Scope {
	var types []string
	for _, t := range c.cluster.Targets {
		types = append(types, t.String())
	}
	slices.Sort(types)

	return engine.Scope{
		Cluster:           c.cluster.Client.Config().Host,
		Types:             strings.Join(types, ","),
		Namespace:         c.cluster.Namespaces,
		NamespaceSelector: c.flags.Selection.NamespaceSelector(),
		Selector:          c.flags.Selection.Selector,
		FieldSelector:     c.flags.Selection.FieldSelector,
	}
}
