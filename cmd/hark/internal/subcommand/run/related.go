package run

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/engine"
	"github.com/gocampus/hark/cmd/hark/internal/follow"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/kube"
)

// Related names one list of related objects in the input of the program.
type Related struct {
	Relation engine.Relation

	// Optional is the type of --related-optional as the user wrote it, or ""
	// for all types of --related.
	Optional string
}

// parseRelated reads the values of --related and --related-optional, or returns
// a usage error.
func (f *Options) parseRelated(env *cmdutil.Env, cmd *cobra.Command) error {
	f.related = map[Related][]selection.Target{}
	for _, value := range f.relatedArgs {
		relation, targets, err := f.parseRelation(env, cmd, "related", value)
		if err != nil {
			return err
		}
		list := Related{Relation: relation}
		f.related[list] = append(f.related[list], targets...)
	}

	for _, value := range f.optionalArgs {
		relation, targets, err := f.parseRelation(env, cmd, "related-optional", value)
		if err != nil {
			return err
		}
		for _, t := range targets {
			// Require the full name, because a mistyped short name would look
			// like a type that is missing forever.
			if _, ok := t.Resource(); !ok {
				return cmdutil.UsageError(env.Say(text.OptionalNeedsGroup, "type", t.Kind),
					env.TryHelp(cmd))
			}
			list := Related{Relation: relation, Optional: t.Kind}
			f.related[list] = append(f.related[list], t)
		}
	}
	return nil
}

// parseRelation reads RELATION=TYPE, the value of a flag.
func (f *Options) parseRelation(
	env *cmdutil.Env, cmd *cobra.Command, flag, value string,
) (engine.Relation, []selection.Target, error) {
	on, _ := cmd.Flags().GetStringSlice("on") // the flag exists
	word, arg, _ := strings.Cut(value, "=")
	relation := engine.Relation(word)
	known := []engine.Relation{engine.Owned, engine.Namespace, engine.Referenced, engine.All}
	isRelation := slices.Contains(known, relation)
	targets, err := selection.ParseTargets([]string{arg})

	switch {
	case arg == "" || !isRelation:
		return "", nil, cmdutil.UsageError(env.Say(text.BadRelated, "flag", flag, "value", value),
			env.TryHelp(cmd))
	case err != nil:
		return "", nil, cmdutil.UsageError("--"+flag+": "+err.Error(), env.TryHelp(cmd))
	case !slices.Contains(on, "add"):
		return "", nil, cmdutil.UsageError(env.Say(text.RelatedNeedsAdd), env.TryHelp(cmd))
	case relation == engine.Referenced && f.Program.SkipsUpdates():
		return "", nil, cmdutil.UsageError(env.Say(text.ReferencedNeedsUpdates, "flag", flag),
			env.TryHelp(cmd))
	}
	return relation, targets, nil
}

// Related returns the lists of related objects, sorted. Call it after ParseArgs.
func (f *Options) Related() []Related {
	return slices.SortedFunc(maps.Keys(f.related), func(a, b Related) int {
		return cmp.Or(cmp.Compare(a.Relation, b.Relation), cmp.Compare(a.Optional, b.Optional))
	})
}

// relations returns the relations of all lists, sorted.
func (f *Options) relations() []engine.Relation {
	var all []engine.Relation
	for _, list := range f.Related() {
		all = append(all, list.Relation)
	}
	return slices.Compact(all)
}

// RelatedCluster returns the targets of a list. Unless its relation is
// engine.All, their default namespaces are those in which the primary targets
// can have related objects.
func (f *Options) RelatedCluster(
	c *selection.Cluster, list Related, primary []selection.ResolvedTarget,
) *selection.Cluster {
	related := c.WithTargets(f.related[list])
	related.Optional = list.Optional != ""
	if list.Relation == engine.All {
		related.Scope.ByShards = false
		return related
	}

	namespaces := map[string]bool{}
	for _, p := range primary {
		namespaces[p.Namespace] = true
		if !p.Scope.BySelector {
			related.Scope.BySelector = false
		}

		// A Namespace is in the same shard as the objects in it.
		sharesShard := list.Relation.IsByNamespace() && p.Kind.GVK == listwatch.NamespaceKind.GVK
		if !p.Scope.ByShards && !sharesShard {
			related.Scope.ByShards = false
		}
	}

	// The empty name stands for all namespaces, which include the others.
	related.Namespaces = strings.Join(slices.Sorted(maps.Keys(namespaces)), ",")
	if namespaces[""] {
		related.Namespaces = ""
	}
	return related
}

// CheckScopes returns a usage error if two kinds can never have the relation.
func CheckScopes(
	env *cmdutil.Env, r engine.Relation, primary, related []selection.ResolvedTarget,
) error {
	for _, p := range primary {
		for _, s := range related {
			hasNamespace := p.Kind.Namespaced || p.Kind.String() == "namespaces"
			lacksNamespace := r.IsByNamespace() && !(hasNamespace && s.Kind.Namespaced)
			cannotOwn := r == engine.Owned && p.Kind.Namespaced && !s.Kind.Namespaced
			if lacksNamespace || cannotOwn {
				return cmdutil.UsageError(env.Say(text.RelatedScope,
					"relation", string(r), "kind", p.Kind.String(), "other", s.Kind.String()),
					"--related all="+s.Kind.String())
			}
		}
	}
	return nil
}

// resolveTargets looks up the primary and the related targets. With --related
// or --finalizer it waits for all kinds, because their scopes decide what is
// watched and checked.
func (c *clusterSource) resolveTargets(ctx context.Context) (err error) {
	forever := !c.flags.Program.Once
	if len(c.flags.related) == 0 && c.flags.Finalizer == "" {
		c.found, err = c.cluster.AwaitTargets(ctx, forever)
		return err
	}

	c.found, err = c.cluster.AwaitKinds(ctx, forever, c.reportMissing)
	if err != nil {
		return err
	}

	c.related = map[Related][]selection.ResolvedTarget{}
	for _, r := range c.flags.Related() {
		cluster := c.flags.RelatedCluster(c.cluster, r, c.found)
		c.related[r], err = cluster.AwaitKinds(ctx, forever, c.reportMissing)
		if err != nil {
			return err
		}
		if err := CheckScopes(c.env, r.Relation, c.found, c.related[r]); err != nil {
			return err
		}
	}
	return nil
}

// followRelated runs the informers of a list. It takes the options of the
// primary targets.
func (c *clusterSource) followRelated(
	ctx context.Context, runs *engine.Engine, r Related, o follow.Options,
) error {
	o.OptionalNames = true
	o.Handle = func(kube.Kind, informer.Event) {}
	o.Attach = func(source *listwatch.Source, i *informer.Informer) error {
		if r.Optional != "" {
			return runs.AddOptional(r.Relation, r.Optional, source, i)
		}
		return runs.AddRelated(r.Relation, source, i)
	}
	return follow.New(o).Run(ctx, c.cluster.FollowTargets(c.related[r], nil))
}
