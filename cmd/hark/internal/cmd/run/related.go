package run

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/cli/follow"
	"github.com/gocampus/hark/cmd/hark/internal/cli/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/listwatch"
	"github.com/gocampus/hark/internal/untyped"
	"github.com/gocampus/hark/kube"
)

// parseRelated reads the values of --related, or returns a usage error.
func (f *Options) parseRelated(env *cmdutil.Env, cmd *cobra.Command) error {
	f.related = map[engine.Relation][]selection.Target{}
	on, _ := cmd.Flags().GetStringSlice("on") // the flag exists
	for _, value := range f.relatedArgs {
		word, arg, _ := strings.Cut(value, "=")
		relation := engine.Relation(word)
		targets, err := selection.ParseTargets([]string{arg})
		switch {
		case arg == "" || relation != engine.Owned && relation != engine.Namespace && relation != engine.All:
			return cmdutil.UsageError(env.Say(text.BadRelated, "value", value), env.TryHelp(cmd))
		case err != nil:
			return cmdutil.UsageError("--related: "+err.Error(), env.TryHelp(cmd))
		case !slices.Contains(on, "add"):
			return cmdutil.UsageError(env.Say(text.RelatedNeedsAdd), env.TryHelp(cmd))
		}
		f.related[relation] = append(f.related[relation], targets...)
	}
	return nil
}

// Relations returns the relations of --related, sorted. Call it after ParseArgs.
func (f *Options) Relations() []engine.Relation { return slices.Sorted(maps.Keys(f.related)) }

// RelatedCluster returns the targets of a relation. Unless it is engine.All, their default
// namespaces are those in which the primary targets can have related objects.
func (f *Options) RelatedCluster(c *selection.Cluster, r engine.Relation, primary []selection.ResolvedTarget) *selection.Cluster {
	related := c.WithTargets(f.related[r])
	if r != engine.All {
		namespaces := map[string]bool{}
		for _, p := range primary {
			namespaces[p.Namespace] = true
			related.Scope.BySelector = related.Scope.BySelector && p.Scope.BySelector
		}
		if related.Namespaces = strings.Join(slices.Sorted(maps.Keys(namespaces)), ","); namespaces[""] {
			related.Namespaces = ""
		}
	}
	return related
}

// CheckScopes returns a usage error if two kinds can never have the relation.
func CheckScopes(env *cmdutil.Env, r engine.Relation, primary, related []selection.ResolvedTarget) error {
	for _, p := range primary {
		for _, s := range related {
			hasNamespace := p.Kind.Namespaced || p.Kind.String() == "namespaces"
			if r == engine.Namespace && !(hasNamespace && s.Kind.Namespaced) || r == engine.Owned && p.Kind.Namespaced && !s.Kind.Namespaced {
				return cmdutil.UsageError(env.Say(text.RelatedScope, "relation", string(r), "kind", p.Kind.String(), "other", s.Kind.String()),
					"--related all="+s.Kind.String())
			}
		}
	}
	return nil
}

// resolveTargets looks up the primary and the related targets. With --related or --finalizer it waits for all
// kinds, because their scopes decide what is watched and checked.
func (c *clusterSource) resolveTargets(ctx context.Context) (err error) {
	forever := !c.flags.Program.Once
	if len(c.flags.related) == 0 && c.flags.Finalizer == "" {
		c.found, err = c.cluster.AwaitTargets(ctx, forever)
		return err
	}
	if c.found, err = c.cluster.AwaitKinds(ctx, forever, c.reportMissing); err != nil {
		return err
	}
	c.related = map[engine.Relation][]selection.ResolvedTarget{}
	for _, r := range c.flags.Relations() {
		if c.related[r], err = c.flags.RelatedCluster(c.cluster, r, c.found).AwaitKinds(ctx, forever, c.reportMissing); err != nil {
			return err
		}
		if err := CheckScopes(c.env, r, c.found, c.related[r]); err != nil {
			return err
		}
	}
	return nil
}

// followRelated runs the informers of a relation. It takes the options of the primary targets.
func (c *clusterSource) followRelated(ctx context.Context, runs *engine.Engine, r engine.Relation, o follow.Options) error {
	o.OptionalNames, o.Handle = true, func(kube.Kind, untyped.Event) {}
	o.Attach = func(source *listwatch.Source, i *untyped.Informer) error { return runs.AddRelated(r, source, i) }
	return follow.New(o).Run(ctx, c.cluster.FollowTargets(c.related[r], nil))
}
