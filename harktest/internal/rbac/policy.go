// Package rbac decides whether roles and bindings allow a request, as the RBAC
// authorizer of kube-apiserver does.
package rbac

import (
	"cmp"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/component-helpers/auth/rbac/validation"
)

// A Policy holds roles and bindings. It only grows: a new version of an object
// takes away nothing that an earlier one has granted. The zero value is empty.
type Policy struct {
	rules        map[role][]rbacv1.PolicyRule
	clusterRoles []*rbacv1.ClusterRole // for their labels and aggregation rules
	bindings     []binding

	// extensible holds those of view, edit and admin that stem from AddDefaults. In a
	// cluster, the operators of other API groups aggregate their rules into these. A test
	// does not load those, so the roles are taken to allow everything in such groups.
	extensible []role
}

// role identifies a Role, or a ClusterRole if the namespace is empty.
type role struct{ namespace, name string }

func (r role) String() string {
	if r.namespace == "" {
		return "ClusterRole " + r.name
	}
	return "Role " + r.namespace + "/" + r.name
}

// binding is a RoleBinding, or a ClusterRoleBinding if the namespace is empty.
type binding struct {
	namespace     string
	role          role
	users, groups []string
}

const serviceAccountPrefix = "system:serviceaccount:"

// bindingOf returns the content of an object, if it is a binding.
func bindingOf(object runtime.Object) (b binding, ok bool) {
	var subjects []rbacv1.Subject
	switch object := object.(type) {
	case *rbacv1.ClusterRoleBinding:
		b.role.name = object.RoleRef.Name
		subjects = object.Subjects
	case *rbacv1.RoleBinding:
		b.namespace = object.Namespace
		b.role.name = object.RoleRef.Name
		if object.RoleRef.Kind == "Role" {
			b.role.namespace = object.Namespace
		}
		subjects = object.Subjects
	default:
		return b, false
	}

	for _, s := range subjects {
		switch s.Kind {
		case rbacv1.ServiceAccountKind:
			b.users = append(b.users, serviceAccountPrefix+cmp.Or(s.Namespace, b.namespace)+":"+s.Name)
		case rbacv1.UserKind:
			b.users = append(b.users, s.Name)
		case rbacv1.GroupKind:
			b.groups = append(b.groups, s.Name)
		}
	}
	return b, true
}

// includes reports whether a binding names a user, or a group that the user is in
// because of its name.
func (b binding) includes(user string) bool {
	groups := []string{"system:authenticated"}
	if account, ok := strings.CutPrefix(user, serviceAccountPrefix); ok {
		namespace, _, _ := strings.Cut(account, ":")
		groups = append(groups, "system:serviceaccounts", "system:serviceaccounts:"+namespace)
	}
	isBound := func(group string) bool { return slices.Contains(b.groups, group) }
	return slices.Contains(b.users, user) || slices.ContainsFunc(groups, isBound)
}

// Add adds a role or a binding, and ignores any other object.
func (p *Policy) Add(object runtime.Object) {
	if b, ok := bindingOf(object); ok {
		p.bindings = append(p.bindings, b)
	}

	if r, rules, ok := roleOf(object); ok {
		if p.rules == nil {
			p.rules = map[role][]rbacv1.PolicyRule{}
		}
		p.rules[r] = append(p.rules[r], rules...)
	}
	if clusterRole, ok := object.(*rbacv1.ClusterRole); ok {
		p.clusterRoles = append(p.clusterRoles, clusterRole)
	}
}

// roleOf returns the content of an object, if it is a role.
func roleOf(object runtime.Object) (_ role, _ []rbacv1.PolicyRule, ok bool) {
	switch object := object.(type) {
	case *rbacv1.ClusterRole:
		return role{name: object.Name}, object.Rules, true
	case *rbacv1.Role:
		return role{namespace: object.Namespace, name: object.Name}, object.Rules, true
	}
	return role{}, nil, false
}

// Users returns the users and ServiceAccounts that the bindings name, sorted.
func (p *Policy) Users() []string {
	var users []string
	for _, b := range p.bindings {
		users = append(users, b.users...)
	}
	slices.Sort(users)
	return slices.Compact(users)
}

// MissingRoles describes the roles that are bound to a user, but were not added.
func (p *Policy) MissingRoles(user string) []string {
	var missing []string
	for _, b := range p.bindings {
		if !p.has(b.role) && b.includes(user) {
			missing = append(missing, b.role.String())
		}
	}
	slices.Sort(missing)
	return slices.Compact(missing)
}

// has reports whether a role exists.
func (p *Policy) has(r role) bool {
	_, exists := p.rules[r]
	return exists
}

// Allows reports whether the bindings give a user a permission.
func (p *Policy) Allows(user string, wanted Permission) bool {
	return len(p.lacking(user, wanted.Namespace, []rbacv1.PolicyRule{wanted.rule()})) == 0
}

// lacking returns those parts of some rules that a user does not hold in a namespace, or
// in the whole cluster if the namespace is empty. Each has one verb and one target.
func (p *Policy) lacking(user, namespace string, wanted []rbacv1.PolicyRule) []rbacv1.PolicyRule {
	var held []rbacv1.PolicyRule
	holdsExtensions := false
	for _, b := range p.bindings {
		applies := b.namespace == "" || b.namespace == namespace
		if applies && b.includes(user) {
			held = append(held, p.rulesOf(b.role)...)
			holdsExtensions = holdsExtensions || slices.Contains(p.extensible, b.role)
		}
	}

	_, lacking := validation.Covers(held, wanted)
	if holdsExtensions {
		lacking = slices.DeleteFunc(lacking, concernsOnlyExtensions)
	}
	return lacking
}

// rulesOf returns the rules of a role, with those that are aggregated into it.
func (p *Policy) rulesOf(r role) (rules []rbacv1.PolicyRule) {
	// The list grows during the loop, because aggregation may be nested.
	included := []role{r}
	for i := 0; i < len(included); i++ {
		rules = append(rules, p.rules[included[i]]...)
		for _, part := range p.partsOf(included[i]) {
			if !slices.Contains(included, part) {
				included = append(included, part)
			}
		}
	}
	return rules
}

// partsOf returns the ClusterRoles that the aggregation rule of a role selects.
func (p *Policy) partsOf(r role) (parts []role) {
	var selectors []metav1.LabelSelector
	for _, c := range p.clusterRoles {
		if r == (role{name: c.Name}) && c.AggregationRule != nil {
			selectors = append(selectors, c.AggregationRule.ClusterRoleSelectors...)
		}
	}

	for _, s := range selectors {
		selector, err := metav1.LabelSelectorAsSelector(&s)
		for _, c := range p.clusterRoles {
			if err == nil && selector.Matches(labels.Set(c.Labels)) {
				parts = append(parts, role{name: c.Name})
			}
		}
	}
	return parts
}
