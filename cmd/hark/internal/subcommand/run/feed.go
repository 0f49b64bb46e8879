package run

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"sync/atomic"

	"github.com/gocampus/hark/cmd/hark/internal/connect"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/runner"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Feed implements runner.Source. It runs the informers of the primary and the
// related targets, and attaches each to the engine. It returns when ctx ends or
// a target fails for good.
func (c *clusterSource) Feed(ctx context.Context, eng *engine.Engine) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	targets := c.cluster.FollowTargets(c.primary, c.reportMissing)
	options := c.followOptions()
	if source, i, ok := options.Scopes.Namespaces(); ok {
		eng.AddNamespaces(source, i)
	}
	options.Attach = c.primaryAttacher(eng)

	// The engine adds its own handlers to the informers. This one only notes
	// which kinds have objects, for warnOfEmptySelections.
	var seenKinds sync.Map // a set of kube.Kind
	options.Handle = func(kind kube.Kind, _ informer.Event) { seenKinds.Store(kind, true) }

	// unready counts the targets whose existing objects have not all arrived.
	// The last one to become ready calls Sync.
	var unready atomic.Int64
	unready.Store(int64(len(targets) + c.countRelatedTargets()))
	options.Ready = func() {
		if unready.Add(-1) == 0 {
			c.warnOfEmptySelections(&seenKinds)

			// If an informer has stopped, its Follower reports why.
			if err := eng.Sync(ctx); err != nil && !errors.Is(err, informer.ErrStopped) {
				cancel(err)
			}
		}
		if c.env.Hooks.Ready != nil {
			c.env.Hooks.Ready()
		}
	}

	// The first follower to end stops all others.
	var following sync.WaitGroup
	following.Go(func() { cancel(options.Scopes.Run(ctx)) })
	for r := range c.related {
		following.Go(func() { cancel(c.followRelated(ctx, eng, r, options)) })
	}
	err := follow.New(options).Run(ctx, targets)
	cancel(err)
	following.Wait()

	return c.explainUnavailable(err)
}

// followOptions returns the options that result from the flags.
func (c *clusterSource) followOptions() follow.Options {
	options := c.cluster.FollowOptions()
	options.Say = func(line string) {
		c.health.recordConnectionNotice(line)
		c.env.Log(line)
	}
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

	// Ask for JSON. Protobuf would lose the fields that hark's client-go does
	// not know, and a program may write its input back.
	options.JSON = true
	return options
}

// primaryAttacher returns a function that adds the informer of a primary target
// to the engine and the dashboard.
func (c *clusterSource) primaryAttacher(
	eng *engine.Engine,
) func(*listwatch.Source, *informer.Informer) error {
	// A resource may have several sources, but appears on the dashboard once.
	var shown sync.Map
	return func(source *listwatch.Source, i *informer.Informer) error {
		resource := source.Kind().String()
		if _, known := shown.LoadOrStore(resource, true); !known && c.board.Dashboard != nil {
			eng.Attach(c.board.Dashboard, resource)
		}
		return eng.AddPrimary(source, i)
	}
}

// countRelatedTargets returns the number of targets in all related lists.
func (c *clusterSource) countRelatedTargets() int {
	count := 0
	for _, targets := range c.related {
		count += len(c.cluster.FollowTargets(targets, nil))
	}
	return count
}

// explainUnavailable converts the error for an unavailable server to one that
// names the server. It returns other errors unchanged.
func (c *clusterSource) explainUnavailable(err error) error {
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
		c.env.Warn(c.env.Say(text.CacheStaleAllowed, "kind", kind), text.TryFixWatch)
	case !c.flags.Program.Once:
		// With --once, runs do not wait, but fail with the reason.
		c.env.Warn(c.env.Say(text.CacheStale, "kind", kind), text.TryFixWatch)
	}
}

// warnOfEmptySelections names the types for which a selector matches nothing.
// The selector may be meant for another type. It adds the kinds that it checks
// to seenKinds, so that each is named only once.
func (c *clusterSource) warnOfEmptySelections(seenKinds *sync.Map) {
	selector := cmp.Or(c.flags.Selection.Selector, c.flags.Selection.FieldSelector)
	if selector == "" || len(c.cluster.Targets) < 2 {
		return
	}

	for _, found := range c.primary {
		if selector != cmp.Or(found.LabelSelector, found.FieldSelector) {
			// The flag does not apply to this target, which has a name or a selector
			// of its own.
			continue
		}
		_, seen := seenKinds.LoadOrStore(found.Kind, true)
		if !seen && found.Missing == nil {
			kind := found.Kind.GVK.Kind
			warning := c.env.Say(text.SelectorMatchesNothing, "kind", kind, "selector", selector)
			c.env.Log(warning + "\ntry: " + c.env.Say(text.TrySelectorPerType))
		}
	}
}
