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
