package manifest

import (
	"context"
	"maps"
	"path"
	"slices"

	coordinationv1 "k8s.io/api/coordination/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/selection"
	"github.com/gocampus/hark/cmd/hark/internal/subcommand/run"
	"github.com/gocampus/hark/internal/informer/listwatch"
)

// This file works out which permissions the pods of "hark manifest" need, and
// builds the roles and bindings that give them to the pods' ServiceAccount.

// grant is a permission that the manifest gives to the pods, because the user
// asked for it with --allow or because hark needs it.
//
// For example, parseGrant turns "get,patch=deploy" into a grant. resolveGrants
// learns from the server that this means deployments in the group apps.
// rbacRules converts it to a rule, and rbacObjects puts that into a Role.
type grant struct {
	verbs       []string // such as "get" and "patch"
	subresource string   // "" for the resource itself

	// targets are the types and names as the user wrote them in --allow. They
	// are nil in the grants that resolveGrants adds for hark itself.
	targets []selection.Target
	// resolved holds the resources and namespaces to which the grant applies.
	// parseGrant adds the virtual resources, and resolveGrants those of targets.
	resolved []selection.ResolvedTarget
}

// resolveGrants looks up the targets of --allow, and adds the grants that hark
// needs for its watches and its finalizer. primary holds the types for whose
// objects the program runs.
func (b *manifestBuilder) resolveGrants(
	ctx context.Context, env *cmdutil.Env, cluster *selection.Cluster,
	primary []selection.ResolvedTarget,
) error {
	watched, err := b.resolveWatched(ctx, env, cluster, primary)
	if err != nil {
		return err
	}

	// The program may use kinds that cannot be watched, so accept those from
	// here on. cluster sees the change, because it points to the same flags.
	// This must come after resolveWatched, whose kinds have to be watchable.
	b.run.Selection.ListOnly = true
	for i, g := range b.grants {
		resolved, err := cluster.WithTargets(g.targets).ResolveTargets(ctx)
		if err != nil {
			return err
		}
		b.grants[i].resolved = slices.Concat(g.resolved, resolved)
	}

	forInformers := grant{verbs: []string{"list", "watch"}, resolved: watched}
	b.grants = slices.Insert(b.grants, 0, forInformers)

	// With --finalizer, hark patches the objects to add and remove it.
	if b.run.Finalizer != "" {
		b.grants = append(b.grants, grant{verbs: []string{"patch"}, resolved: primary})
	}
	return nil
}

// resolveWatched returns everything that hark watches in the pod: the primary
// types, those of --related, and the Namespaces for --namespace-selector.
func (b *manifestBuilder) resolveWatched(
	ctx context.Context, env *cmdutil.Env, cluster *selection.Cluster,
	primary []selection.ResolvedTarget,
) ([]selection.ResolvedTarget, error) {
	watched := slices.Clone(primary)
	for _, r := range b.run.Related() {
		related, err := b.run.RelatedCluster(cluster, r, primary).ResolveTargets(ctx)
		if err != nil {
			return nil, err
		}
		if err := run.CheckScopes(env, r.Relation, primary, related); err != nil {
			return nil, err
		}
		watched = append(watched, related...)
	}

	if err := cluster.CheckSelectorIsUsed(watched); err != nil {
		return nil, err
	}
	if cluster.Scope.BySelector {
		watched = append(watched, selection.ResolvedTarget{Kind: listwatch.NamespaceKind})
	}
	return watched, nil
}

// ruleSet holds RBAC rules, grouped by where they apply.
type ruleSet struct {
	// byNamespace holds the rules for single namespaces, by their names.
	byNamespace map[string][]rbacv1.PolicyRule
	// clusterWide holds the rules for all namespaces, and for the kinds that have
	// none.
	clusterWide []rbacv1.PolicyRule
	// selected holds the rules for the namespaces that match
	// --namespace-selector, which can change while the pods run.
	selected []rbacv1.PolicyRule
}

// rbacRules returns the rules for leader election and for the resolved grants.
func (b *manifestBuilder) rbacRules() ruleSet {
	rules := ruleSet{byNamespace: map[string][]rbacv1.PolicyRule{}}
	rules.add(b.namespace, b.leaseRules()...)

	for _, g := range b.grants {
		for _, target := range g.resolved {
			if target.Scope.BySelector {
				rules.selected = append(rules.selected, g.ruleFor(target))
			} else {
				rules.add(target.Namespace, g.ruleFor(target))
			}
		}
	}
	return rules
}

// add adds rules for one namespace or, if that is "", for the whole cluster.
func (s *ruleSet) add(namespace string, rules ...rbacv1.PolicyRule) {
	if namespace == metav1.NamespaceAll {
		s.clusterWide = append(s.clusterWide, rules...)
		return
	}
	s.byNamespace[namespace] = append(s.byNamespace[namespace], rules...)
}

// ruleFor returns the rule for one of the grant's resolved targets.
func (g grant) ruleFor(t selection.ResolvedTarget) rbacv1.PolicyRule {
	rule := rbacv1.PolicyRule{
		APIGroups: []string{t.Kind.GVR.Group},
		Resources: []string{path.Join(t.Kind.GVR.Resource, g.subresource)},
		Verbs:     g.verbs,
	}
	if t.Target.Name != "" {
		rule.ResourceNames = []string{t.Target.Name}
	}
	return rule
}

// leaseRules returns the rules that leader election needs.
func (b *manifestBuilder) leaseRules() []rbacv1.PolicyRule {
	return []rbacv1.PolicyRule{{
		APIGroups:     []string{coordinationv1.GroupName},
		Resources:     []string{"leases"},
		ResourceNames: b.leaseNames(),
		Verbs:         []string{"get", "list", "watch", "update"},
	}, {
		// The manifest contains the Leases, but hark must be able to create one
		// again if it is deleted. RBAC cannot limit a create request to a name.
		APIGroups: []string{coordinationv1.GroupName},
		Resources: []string{"leases"},
		Verbs:     []string{"create"},
	}}
}

// rbacObjects returns the roles for rules, each followed by its binding.
func (b *manifestBuilder) rbacObjects(rules ruleSet) (objects []runtime.Object) {
	for _, namespace := range slices.Sorted(maps.Keys(rules.byNamespace)) {
		objects = append(objects, b.boundRole(namespace, rules.byNamespace[namespace])...)
	}
	if len(rules.clusterWide) > 0 {
		objects = append(objects, b.boundClusterRole(b.qualifiedName(), rules.clusterWide)...)
	}

	// RBAC cannot select namespaces by label. So these rules get a ClusterRole of
	// their own, which the user can bind in the namespaces that match later.
	switch name := b.selectedRoleName(); {
	case b.grantsEverywhere:
		objects = append(objects, b.boundClusterRole(name, rules.selected)...)
	case b.bindsByNamespace():
		objects = append(objects, b.clusterRole(name, rules.selected))
		for _, namespace := range b.selectedNamespaces {
			meta := metav1.ObjectMeta{Namespace: namespace, Name: name, Labels: b.labels()}
			objects = append(objects, b.roleBinding(meta, "ClusterRole"))
		}
	}
	return objects
}

// bindsByNamespace reports whether each namespace that matches --namespace-selector
// gets a RoleBinding.
func (o *options) bindsByNamespace() bool {
	return o.run.Selection.NamespaceSelector() != "" && !o.grantsEverywhere
}

const rbacAPIVersion = "rbac.authorization.k8s.io/v1"

// boundRole returns a Role, and its binding to the pods' ServiceAccount.
func (b *manifestBuilder) boundRole(namespace string, rules []rbacv1.PolicyRule) []runtime.Object {
	meta := b.objectMeta()
	if namespace != b.namespace {
		meta.Namespace = namespace
		meta.Name = b.qualifiedName()
	}

	role := &rbacv1.Role{
		TypeMeta:   typeMeta(rbacAPIVersion, "Role"),
		ObjectMeta: meta,
		Rules:      rules,
	}
	return []runtime.Object{role, b.roleBinding(meta, role.Kind)}
}

// roleBinding binds the Role or ClusterRole that has the name in meta.
func (b *manifestBuilder) roleBinding(meta metav1.ObjectMeta, roleKind string) *rbacv1.RoleBinding {
	return &rbacv1.RoleBinding{
		TypeMeta:   typeMeta(rbacAPIVersion, "RoleBinding"),
		ObjectMeta: meta,
		Subjects:   b.subjects(),
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: roleKind, Name: meta.Name},
	}
}

func (b *manifestBuilder) clusterRole(name string, rules []rbacv1.PolicyRule) *rbacv1.ClusterRole {
	return &rbacv1.ClusterRole{
		TypeMeta: typeMeta(rbacAPIVersion, "ClusterRole"),
		Name:     name, Labels: b.labels(),
		Rules: rules,
	}
}

// boundClusterRole is like boundRole for a ClusterRole.
func (b *manifestBuilder) boundClusterRole(
	name string, rules []rbacv1.PolicyRule,
) []runtime.Object {
	role := b.clusterRole(name, rules)
	binding := &rbacv1.ClusterRoleBinding{
		TypeMeta:   typeMeta(rbacAPIVersion, "ClusterRoleBinding"),
		ObjectMeta: role.ObjectMeta,
		Subjects:   b.subjects(),
		RoleRef:    rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: role.Kind, Name: role.Name},
	}
	return []runtime.Object{role, binding}
}

// subjects returns the subjects of every binding: the pods' ServiceAccount.
func (b *manifestBuilder) subjects() []rbacv1.Subject {
	return []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: b.namespace, Name: b.name}}
}

// qualifiedName returns the name for roles and bindings outside the pods'
// namespace. It includes that namespace, because two manifests with the same
// --name in different namespaces would otherwise overwrite each other's roles.
func (b *manifestBuilder) qualifiedName() string { return "hark:" + b.namespace + ":" + b.name }

// selectedRoleName returns the name of the ClusterRole for ruleSet.selected.
func (b *manifestBuilder) selectedRoleName() string { return b.qualifiedName() + ":selected" }
