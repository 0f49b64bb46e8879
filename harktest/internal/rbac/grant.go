package rbac

import (
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// This file has the rules by which the server keeps a user from granting more than it
// holds. See
// https://kubernetes.io/docs/reference/access-authn-authz/rbac/#privilege-escalation-prevention-and-bootstrapping.

// everything holds the rules of the ClusterRole cluster-admin.
var everything = []rbacv1.PolicyRule{
	{Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{"*"}},
	{Verbs: []string{"*"}, NonResourceURLs: []string{"*"}},
}

// NeededToGrant returns the permission, bind or escalate, that lets a user write a
// binding or a role whatever it grants. old is nil for a creation. isNeeded is false if
// the user holds all that is granted, or if object is of another kind. A role that does
// not exist grants nothing here; see MissingRoleOf.
func (p *Policy) NeededToGrant(user string, old, object runtime.Object) (_ Permission, isNeeded bool) {
	if r, rules, ok := roleOf(object); ok {
		// An aggregation rule can collect any permission.
		if hasAggregationRule(old) || hasAggregationRule(object) {
			rules = everything
		}
		escalate := Permission{
			Verb: "escalate", Group: rbacv1.GroupName, Resource: r.resource(),
			Namespace: r.namespace, Name: r.name,
		}
		return escalate, !p.holds(user, r.namespace, rules)
	}

	b, ok := bindingOf(object)
	if !ok {
		return Permission{}, false
	}
	bind := Permission{
		Verb: "bind", Group: rbacv1.GroupName, Resource: b.role.resource(),
		Namespace: b.namespace, Name: b.role.name,
	}
	return bind, !p.holds(user, b.namespace, p.rulesOf(b.role))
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
