package manifest

import (
	"cmp"
	"context"
	"errors"
	"path"
	"slices"
	"strings"

	coordinationv1 "k8s.io/api/coordination/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/run"
	"github.com/gocampus/hark/cmd/hark/internal/text"
	"github.com/gocampus/hark/internal/informer/listwatch"
)

// grant is a permission that the manifest gives to the pods.
type grant struct {
	verbs       []string
	subresource string
	targets     []selection.Target
	// found holds the resolved targets. It is set by resolveGrants.
	found []selection.ResolvedTarget
}

var knownVerbs = strings.Fields(
	"get list watch create update patch delete deletecollection bind escalate impersonate use")

// commonSubresources are refused as names, because RBAC rules write them in the
// same way: pods/log.
var commonSubresources = strings.Fields("status scale finalizers log exec eviction portforward")

// parseGrant reads VERB,…=TYPE[/NAME][:n=NS,…][:sub=SUBRESOURCE].
func parseGrant(env *cmdutil.Env, value string) (g grant, err error) {
	verbs, arg, _ := strings.Cut(value, "=")
	arg, subresource, hasSubresource := strings.Cut(arg, ":sub=")
	g.verbs = strings.Split(verbs, ",")
	g.subresource = subresource
	g.targets, err = selection.ParseTargets([]string{arg})

	// An RBAC rule cannot have a selector.
	hasSelector := strings.Contains(arg, ":l=") || strings.Contains(arg, ":f=")
	hasBadSubresource := hasSubresource && len(validation.IsDNS1123Label(subresource)) > 0
	hasUnknownVerb := slices.ContainsFunc(g.verbs, func(verb string) bool {
		return !slices.Contains(knownVerbs, verb)
	})
	isInvalid := hasSelector || hasBadSubresource || hasUnknownVerb
	if err != nil || isInvalid {
		return g, errors.New(env.Say(text.BadAllow,
			"value", value, "verbs", strings.Join(knownVerbs, ",")))
	}

	for _, t := range g.targets {
		if !hasSubresource && slices.Contains(commonSubresources, t.Name) {
			return g, errors.New(env.Say(text.SubresourceAsName, "value", value, "name", t.Name))
		}
	}
	return g, nil
}

// resolveGrants looks up the targets of --allow, and adds a grant for all that
// hark watches.
func (b *manifestBuilder) resolveGrants(
	ctx context.Context, env *cmdutil.Env, cluster *selection.Cluster,
	primary []selection.ResolvedTarget,
) (err error) {
	watched := slices.Clone(primary)
	for _, r := range b.run.Related() {
		related, err := b.run.RelatedCluster(cluster, r, primary).ResolveTargets(ctx)
		err = cmp.Or(err, run.CheckScopes(env, r.Relation, primary, related))
		if err != nil {
			return err
		}
		watched = append(watched, related...)
	}

	if err := cluster.CheckSelectorIsUsed(watched); err != nil {
		return err
	}
	if cluster.Scope.BySelector {
		watched = append(watched, selection.ResolvedTarget{Kind: listwatch.NamespaceKind})
	}

	// The program may use kinds that cannot be watched.
	b.run.Selection.ListOnly = true
	for i, g := range b.grants {
		b.grants[i].found, err = cluster.WithTargets(g.targets).ResolveTargets(ctx)
		if err != nil {
			return err
		}
	}

	b.grants = slices.Insert(b.grants, 0, grant{verbs: []string{"list", "watch"}, found: watched})
	if b.run.Finalizer != "" {
		b.grants = append(b.grants, grant{verbs: []string{"patch"}, found: primary})
	}
	return nil
}

// selectedNamespaces stands for the namespaces of --namespace-selector in the
// result of rbacRules. It is no valid name.
const selectedNamespaces = "*"

// rbacRules returns the smallest set of RBAC rules by namespace; "" is the cluster.
func (b *manifestBuilder) rbacRules() map[string][]rbacv1.PolicyRule {
	rules := map[string][]rbacv1.PolicyRule{}
	rules[b.namespace] = []rbacv1.PolicyRule{{
		APIGroups:     []string{coordinationv1.GroupName},
		Resources:     []string{"leases"},
		ResourceNames: b.leaseNames(),
		Verbs:         []string{"get", "list", "watch", "update"},
	}, {
		// A deleted Lease must be created again. RBAC cannot limit that request
		// to a name.
		APIGroups: []string{coordinationv1.GroupName},
		Resources: []string{"leases"},
		Verbs:     []string{"create"},
	}}

	for _, g := range b.grants {
		for _, f := range g.found {
			rule := rbacv1.PolicyRule{
				APIGroups: []string{f.Kind.GVR.Group},
				Resources: []string{path.Join(f.Kind.GVR.Resource, g.subresource)},
				Verbs:     g.verbs,
			}
			if f.Target.Name != "" {
				rule.ResourceNames = []string{f.Target.Name}
			}
			namespace := f.Namespace
			if f.Scope.BySelector {
				namespace = selectedNamespaces
			}
			rules[namespace] = append(rules[namespace], rule)
		}
	}
	return rules
}
