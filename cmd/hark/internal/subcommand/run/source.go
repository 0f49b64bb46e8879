package run

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/dashserver"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/runner"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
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

// Feed implements runner.Source.
func (c *clusterSource) Feed(ctx context.Context, runs *engine.Engine) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	// left counts the targets whose existing objects have not all arrived. The
	// last one to become ready calls Sync.
	var left atomic.Int64
	targets := c.cluster.FollowTargets(c.found, c.reportMissing)
	left.Store(int64(len(targets)))
	for _, found := range c.related {
		left.Add(int64(len(c.cluster.FollowTargets(found, nil))))
	}

	// kinds has the kinds of which an object has been seen.
	var kinds sync.Map
	options := c.cluster.FollowOptions()
	options.Say = func(line string) { c.health.recordConnectionNotice(line); c.env.Log(line) }
	if c.flags.Program.Once {
		options.Tries = runner.FiniteTries

		// The finalizer needs a watch, because it waits for the events of its
		// patches.
		options.ListsSuffice = c.runner.Options.Finalizer == ""
	}
	options.AllowStale = c.flags.allowStale
	options.OnStale = c.printStale
	options.SkipForbiddenNamespaces = c.skipsForbiddenNamespaces

	options.Scopes = follow.NewScopes(options, follow.ScopeOptions{
		Selector: c.flags.Selection.NamespaceSelector(),
		Once:     c.flags.Program.Once,
		Shards:   controller.ShardsOf(c.elector),
	})
	if source, i, ok := options.Scopes.Namespaces(); ok {
		runs.AddNamespaces(source, i)
	}

	// Ask for JSON. Protobuf would lose the fields that hark's client-go does
	// not know, and a program may write its input back.
	options.JSON = true

	options.Handle = func(kind kube.Kind, _ informer.Event) { kinds.Store(kind, true) }
	options.Ready = func() {
		if left.Add(-1) == 0 {
			c.warnOfEmptySelections(&kinds)
			err := runs.Sync(ctx)

			// If an informer has stopped, its Follower reports why.
			if err != nil && !errors.Is(err, informer.ErrStopped) {
				cancel(err)
			}
		}
		if c.env.Hooks.Ready != nil {
			c.env.Hooks.Ready()
		}
	}

	// A resource may have several sources, but appears on the dashboard once.
	var shown sync.Map
	options.Attach = func(source *listwatch.Source, i *informer.Informer) error {
		resource := source.Kind().String()
		if _, known := shown.LoadOrStore(resource, true); !known && c.board.Dashboard != nil {
			runs.Attach(c.board.Dashboard, resource)
		}
		return runs.AddPrimary(source, i)
	}

	// The first follower to end stops all others.
	var following sync.WaitGroup
	following.Go(func() { cancel(options.Scopes.Run(ctx)) })
	for r := range c.related {
		following.Go(func() { cancel(c.followRelated(ctx, runs, r, options)) })
	}
	err := follow.New(options).Run(ctx, targets)
	cancel(err)
	following.Wait()

	refused, ok := errors.AsType[*follow.RefusedError](err)
	if ok && refused.Err.Type == watch.ErrorUnavailable {
		return &connect.ServerError{Host: c.cluster.Client.Config().Host, Err: refused.Err}
	}
	return err
}

// printStale says what a stale cache means for the runs.
func (c *clusterSource) printStale(kind string) {
	switch {
	case c.flags.allowStale:
		c.env.Warn(c.env.Say(text.CacheStaleAllowed, "kind", kind), text.TryMendWatch)
	case !c.flags.Program.Once:
		// With --once, runs do not wait, but fail with the reason.
		c.env.Warn(c.env.Say(text.CacheStale, "kind", kind), text.TryMendWatch)
	}
}

// warnOfEmptySelections names the types for which a selector matches nothing.
// The selector may be meant for another type.
func (c *clusterSource) warnOfEmptySelections(kinds *sync.Map) {
	selector := cmp.Or(c.flags.Selection.Selector, c.flags.Selection.FieldSelector)
	if selector == "" || len(c.cluster.Targets) < 2 {
		return
	}

	for _, found := range c.found {
		if selector != cmp.Or(found.LabelSelector, found.FieldSelector) {
			continue
		}
		if _, has := kinds.LoadOrStore(found.Kind, true); !has && found.Missing == nil {
			c.env.Log(c.env.Say(text.NoneSelected, "kind", found.Kind.GVK.Kind,
				"selector", selector) + "\ntry: " + c.env.Say(text.TryOneType))
		}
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
