package rbac

import (
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/component-helpers/auth/rbac/validation"
)

// This file has the rules by which the server keeps a user from granting more than it
// holds. See
// https://kubernetes.io/docs/reference/access-authn-authz/rbac/#privilege-escalation-prevention-and-bootstrapping.

// everything holds the rules of the ClusterRole cluster-admin.
var everything = []rbacv1.PolicyRule{
	{Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{"*"}},
	{Verbs: []string{"*"}, NonResourceURLs: []string{"*"}},
}

// NeededToGrant returns the permissions that a role or a binding grants, and that a user
// lacks. override is the permission, escalate or bind, that lets the user write the object
// all the same. old is nil for a creation. An object of another kind grants nothing, and
// neither does the binding of a role that does not exist; see MissingRoleOf.
func (p *Policy) NeededToGrant(user string, old, object runtime.Object) (lacking []Permission, override Permission) {
	if r, rules, ok := roleOf(object); ok {
		// An aggregation rule can collect any permission.
		if hasAggregationRule(old) || hasAggregationRule(object) {
			rules = everything
		}
		escalate := Permission{
			Verb: "escalate", Group: rbacv1.GroupName, Resource: r.resource(),
			Namespace: r.namespace, Name: r.name,
		}
		return permissionsOf(p.lacking(user, r.namespace, rules), r.namespace), escalate
	}

	b, ok := bindingOf(object)
	if !ok {
		return nil, Permission{}
	}
	bind := Permission{
		Verb: "bind", Group: rbacv1.GroupName, Resource: b.role.resource(),
		Namespace: b.namespace, Name: b.role.name,
	}
	return permissionsOf(p.lacking(user, b.namespace, p.rulesOf(b.role)), b.namespace), bind
}

// permissionsOf takes a result of Policy.lacking.
func permissionsOf(rules []rbacv1.PolicyRule, namespace string) (permissions []Permission) {
	for _, rule := range rules {
		only := func(values []string) string { return strings.Join(values, "") }
		permissions = append(permissions, Permission{
			Verb: only(rule.Verbs), Group: only(rule.APIGroups), Resource: only(rule.Resources),
			Namespace: namespace, Name: only(rule.ResourceNames), URL: only(rule.NonResourceURLs),
		})
	}
	return permissions
}

// escalations are the permissions whose purpose is to go beyond one's own.
var escalations = []rbacv1.PolicyRule{
	{Verbs: []string{"escalate", "bind"}, APIGroups: []string{rbacv1.GroupName}, Resources: []string{"roles", "clusterroles"}},
	{Verbs: []string{"impersonate"}, APIGroups: []string{""}, Resources: []string{"users", "groups", "serviceaccounts"}},
	{Verbs: []string{"create"}, APIGroups: []string{""}, Resources: []string{"serviceaccounts/token"}},
}

// IsEscalation reports whether p includes escalate, bind, or acting as another user, group or
// service account, for any name. Its holder may then be able to get all other permissions.
func (p Permission) IsEscalation() bool {
	p.Name = ""
	for _, rule := range escalations {
		for _, part := range validation.BreakdownRule(rule) {
			if includes, _ := validation.Covers([]rbacv1.PolicyRule{p.rule()}, []rbacv1.PolicyRule{part}); includes {
				return true
			}
		}
	}
	return false
}

// MissingRoleOf describes the role of a binding if that role does not exist, and
// otherwise returns "". The server accepts such a binding only from a user with bind.
func (p *Policy) MissingRoleOf(object runtime.Object) string {
	if b, ok := bindingOf(object); ok && !p.has(b.role) {
		return b.role.String()
	}
	return ""
}

func hasAggregationRule(object runtime.Object) bool {
	r, ok := object.(*rbacv1.ClusterRole)
	return ok && r.AggregationRule != nil && len(r.AggregationRule.ClusterRoleSelectors) > 0
}

func (r role) resource() string {
	if r.namespace == "" {
		return "clusterroles"
	}
	return "roles"
}
