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
	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
)

// Feed implements runner.Source. It runs the informers, and attaches each to
// the engine, which turns their events into runs of the program. There are
// informers for the primary targets, for which the program runs, and for the
// related targets, which are further input; see Related.
//
// Feed returns when ctx ends, or when a target fails in a way that a retry
// cannot mend.
func (c *clusterSource) Feed(ctx context.Context, eng *engine.Engine) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)

	targets := c.cluster.FollowTargets(c.primary, c.reportMissing)
	options := c.followOptions()

	// With --namespace-selector, there is also an informer for Namespaces.
	if source, i, ok := options.Scopes.Namespaces(); ok {
		eng.AddNamespaces(source, i)
	}
	options.Attach = c.primaryAttacher(eng)

	// The engine adds its own handlers to the informers. This one only notes
	// which kinds have objects, for warnOfEmptySelections.
	var seenKinds sync.Map // a set of kube.Kind
	options.Handle = func(kind kube.Kind, _ informer.Event) { seenKinds.Store(kind, true) }

	// unready counts the targets, primary and related, whose existing objects
	// have not all arrived. Engine.Sync must be called once, after the last
	// informer was attached, so the last target to become ready calls it.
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

	// The watch of Namespaces, each list of related targets and the primary
	// targets run side by side. The first of them to end stops all others.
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

// followOptions returns the options for package follow, which runs the
// informers. The primary and the related targets share them.
func (c *clusterSource) followOptions() follow.Options {
	options := c.cluster.FollowOptions()
	options.Say = func(line string) {
		c.health.recordConnectionNotice(line)
		c.env.Log(line)
	}
	if c.flags.Program.Once {
		options.Tries = runner.FiniteTries

		// A single pass needs no permission to watch, except with a finalizer: the
		// engine then waits for the events of its own patches.
		options.ListsSuffice = c.runner.Options.Finalizer == ""
	}
	options.AllowStale = c.flags.allowStale
	options.OnStale = c.printStale
	options.OnSkipped = func() { c.hasSkippedObject.Store(true) }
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
	// A resource may have several informers, for example with different
	// selectors, but must appear on the dashboard only once.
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
	if ok && refused.Err.Type == watcherr.Unavailable {
		return &connect.ServerError{Host: c.cluster.Client.Config().Host, Err: refused.Err}
	}
	return err
}

// printStale warns that the cache of a kind may be far behind the server, and
// says whether the program still runs. The cause may be a failure or a slow relist.
func (c *clusterSource) printStale(kind string) {
	switch {
	case c.flags.allowStale:
		c.env.Warn(c.env.Say(text.CacheStaleAllowed, "kind", kind), text.TryFixWatch)
	case c.flags.Program.Once:
		// No warning is needed. The runs do not wait for the cache, but fail
		// with the reason.
	default:
		c.env.Warn(c.env.Say(text.CacheStale, "kind", kind), text.TryFixWatch)
	}
}

// warnOfEmptySelections warns of each primary kind for which --selector or
// --field-selector matches nothing, if the user has given several targets.
// These flags apply to all types, but the user may have meant them for only
// one.
//
// seenKinds holds the kinds that have objects. The kinds that are checked are
// added to it, so that a kind with several namespaces gets only one warning.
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
