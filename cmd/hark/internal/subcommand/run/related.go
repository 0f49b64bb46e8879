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

// Related names one list of related objects in the input of the program. In
//
//	hark run deployments --related owned=replicasets -- ./sync.sh
//
// the Deployments are the primary targets, for which the program runs. Its input
// also lists the ReplicaSets that a Deployment owns, and it runs again when one
// of them changes.
type Related struct {
	Relation engine.Relation

	// Optional is "" for the list that all --related flags with this Relation
	// share. Each type of --related-optional has a list of its own, because the
	// server may lack it. Optional is then that type, as the user wrote it.
	Optional string
}

// addRelatedFlags adds --related and --related-optional to a command.
func (f *Options) addRelatedFlags(env *cmdutil.Env, cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&f.relatedArgs, "related", nil, env.Pick(
		"Give CMD further objects, and run it when they change: `RELATION=TYPE`; RELATION is owned, referenced, namespace or all; can be repeated",
		"把关联对象一并传给 CMD，它们变化时也会运行：`RELATION=TYPE`；RELATION 为 owned、referenced、namespace 或 all；可重复指定"))
	cmd.Flags().StringArrayVar(&f.optionalArgs, "related-optional", nil, env.Pick(
		"Like --related for a type that the server may lack: `RELATION=PLURAL.GROUP`; its list is then null; can be repeated",
		"同 --related，但 API server 可以没有该类型：`RELATION=PLURAL.GROUP`；没有时其列表为 null；可重复指定"))

	relations := cobra.FixedCompletions([]string{"owned=", "referenced=", "namespace=", "all="},
		cobra.ShellCompDirectiveNoSpace|cobra.ShellCompDirectiveNoFileComp)
	cmdutil.CompleteFlag(cmd, "related", relations)
	cmdutil.CompleteFlag(cmd, "related-optional", relations)
}

// parseRelated sets f.related from --related and --related-optional, or returns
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
				message := env.Say(text.OptionalNeedsGroup, "type", t.Kind)
				return cmdutil.UsageError(message, env.TryHelp(cmd))
			}
			list := Related{Relation: relation, Optional: t.Kind}
			f.related[list] = append(f.related[list], t)
		}
	}
	return nil
}

// parseRelation parses RELATION=TYPE, the value of the named flag. It returns a
// usage error if the value is invalid, or if the program's filters would keep
// it from seeing changes of the related objects.
func (f *Options) parseRelation(
	env *cmdutil.Env, cmd *cobra.Command, flag, value string,
) (engine.Relation, []selection.Target, error) {
	on, _ := cmd.Flags().GetStringSlice("on") // the flag exists
	word, arg, _ := strings.Cut(value, "=")
	relation := engine.Relation(word)
	known := []engine.Relation{engine.Owned, engine.Namespace, engine.Referenced, engine.All}
	isRelation := slices.Contains(known, relation)
	targets, err := selection.ParseTargets([]string{arg})

	var problem string
	switch {
	case arg == "" || !isRelation:
		problem = env.Say(text.BadRelated, "flag", flag, "value", value)
	case err != nil:
		problem = "--" + flag + ": " + err.Error()
	case !slices.Contains(on, "add"):
		// When a related object changes, the filters see the primary object as
		// added. Without "add" in --on, they would drop every such change.
		problem = env.Say(text.RelatedNeedsAdd)
	case relation == engine.Referenced && f.Program.SkipsUpdates():
		// A skipped update could add a reference that no run would ever follow.
		problem = env.Say(text.ReferencedNeedsUpdates, "flag", flag)
	default:
		return relation, targets, nil
	}
	return "", nil, cmdutil.UsageError(problem, env.TryHelp(cmd))
}

// Related returns the lists of related objects, sorted. Call it after ParseArgs.
func (f *Options) Related() []Related {
	return slices.SortedFunc(maps.Keys(f.related), func(a, b Related) int {
		return cmp.Or(cmp.Compare(a.Relation, b.Relation), cmp.Compare(a.Optional, b.Optional))
	})
}

// relations returns the relations of all lists, sorted and without duplicates.
func (f *Options) relations() []engine.Relation {
	var all []engine.Relation
	for _, list := range f.Related() {
		all = append(all, list.Relation)
	}
	return slices.Compact(all)
}

// RelatedCluster returns a copy of c whose targets are those of a list.
//
// It also decides in which namespaces they are watched, unless a target names
// its own. For engine.All these are the namespaces of the flags. For the other
// relations they are the namespaces of the primary targets, because related
// objects elsewhere would belong to no primary object.
func (f *Options) RelatedCluster(
	c *selection.Cluster, list Related, primary []selection.ResolvedTarget,
) *selection.Cluster {
	related := c.WithTargets(f.related[list])
	related.Optional = list.Optional != ""
	if list.Relation == engine.All {
		// With --divide-cache, a replica caches only its own share of the
		// namespaces, its shards. But every primary object needs this whole list.
		related.Scope.ByShards = false
		return related
	}

	// The namespace selector and the shards may narrow the related objects only
	// if they narrow every primary target too.
	namespaces := map[string]bool{}
	for _, p := range primary {
		namespaces[p.Namespace] = true
		if !p.Scope.BySelector {
			related.Scope.BySelector = false
		}

		// A Namespace is cluster-scoped, so the shards do not narrow its cache. But
		// it is in the same shard as the objects in it, so the replica that runs
		// the program for it has these objects.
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

// CheckScopes returns a usage error if a primary and a related kind can never
// have the relation, because one of them is cluster-scoped; see canRelate.
func CheckScopes(
	env *cmdutil.Env, r engine.Relation, primary, related []selection.ResolvedTarget,
) error {
	for _, p := range primary {
		for _, other := range related {
			if !canRelate(r, p.Kind, other.Kind) {
				message := env.Say(text.RelatedScopeMismatch,
					"relation", string(r), "kind", p.Kind.String(), "other", other.Kind.String())
				return cmdutil.UsageError(message, "--related all="+other.Kind.String())
			}
		}
	}
	return nil
}

// canRelate reports whether objects of two kinds can have a relation, given
// which of the kinds are namespaced.
func canRelate(r engine.Relation, primary, related kube.Kind) bool {
	switch {
	case r.IsByNamespace():
		// Both objects need a namespace. A Namespace counts as being in itself.
		hasNamespace := primary.Namespaced || primary.String() == "namespaces"
		return hasNamespace && related.Namespaced
	case r == engine.Owned && primary.Namespaced:
		// Kubernetes does not let a namespaced object own a cluster-scoped one.
		return related.Namespaced
	}
	return true
}

// resolveTargets looks up the targets on the server, and sets c.primary and
// c.related.
//
// Normally a kind that the server lacks does not hold up the others. With
// related objects or --finalizer, resolveTargets waits until all kinds exist,
// because it depends on the kinds which namespaces are watched and which
// permissions are checked.
func (c *clusterSource) resolveTargets(ctx context.Context) (err error) {
	policy := selection.WaitIfUnreachable
	if c.flags.Program.Once {
		policy = selection.FailIfUnreachable
	}

	if len(c.flags.related) == 0 && c.flags.Finalizer == "" {
		c.primary, err = c.cluster.AwaitTargets(ctx, policy)
		return err
	}

	c.primary, err = c.cluster.AwaitKinds(ctx, policy, c.reportMissing)
	if err != nil {
		return err
	}

	c.related = map[Related][]selection.ResolvedTarget{}
	for _, r := range c.flags.Related() {
		cluster := c.flags.RelatedCluster(c.cluster, r, c.primary)
		c.related[r], err = cluster.AwaitKinds(ctx, policy, c.reportMissing)
		if err != nil {
			return err
		}
		if err := CheckScopes(c.env, r.Relation, c.primary, c.related[r]); err != nil {
			return err
		}
	}
	return nil
}

// followRelated runs the informers of a list until ctx ends or one of them
// fails. o is a copy of the options of the primary targets, which it adapts.
func (c *clusterSource) followRelated(
	ctx context.Context, eng *engine.Engine, r Related, o follow.Options,
) error {
	// It is no mistake if a related object does not exist, even a named one.
	o.OptionalNames = true

	// The engine adds its own handler. With a nil Handle, the Follower would try
	// to print the events.
	o.Handle = func(kube.Kind, informer.Event) {}
	o.Attach = func(source *listwatch.Source, i *informer.Informer) error {
		if r.Optional != "" {
			return eng.AddOptional(r.Relation, r.Optional, source, i)
		}
		return eng.AddRelated(r.Relation, source, i)
	}
	return follow.New(o).Run(ctx, c.cluster.FollowTargets(c.related[r], nil))
}
