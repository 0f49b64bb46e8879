package harktest

import (
	"fmt"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/harktest/internal/rbac"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file finds the permissions that a controller under Check needs because it writes
// roles and bindings.

// A grantedBinding identifies a binding that the controller has written.
type grantedBinding struct {
	name string
	bind rbac.Permission
}

// earlyBindings finds the bindings that the controller writes while their role does not
// exist. A real server refuses those. That is harmless if the controller goes on, creates
// the role and tries again. It shows this in the run in which the binding is refused.
type earlyBindings struct {
	// missingRole describes the role that a binding lacked in a run without a fault.
	missingRole map[grantedBinding]string
	// hasFoundRole holds the bindings that some run has created after their role.
	hasFoundRole map[grantedBinding]bool
}

// replayGrants adds the roles and bindings that were written during a run to the policy.
// It returns the permissions that the controller has needed for its own.
func (c *permissionCheck) replayGrants(run *trial, policy *rbac.Policy) (needed []rbac.Permission) {
	// What others write counts for the whole run. A controller may well be refused until a
	// step has granted it access, and then try again.
	for _, change := range run.history.Changes {
		isRBAC := strings.HasSuffix(change.Resource, "."+rbacv1.GroupName)
		if isRBAC && change.New != nil && change.Author != service.Controller {
			policy.Add(change.New.Object())
		}
	}

	for _, write := range run.writes {
		if write.New.Kind().GVK.Group != rbacv1.GroupName {
			continue
		}
		if write.ChangesContent() {
			needed = append(needed, c.neededToGrant(run, policy, write)...)
		}
		if write.isStored {
			policy.Add(write.New.Object())
		}
	}
	return needed
}

// neededToGrant returns bind or escalate if a write of the controller grants more than it
// holds, and records what that is. It also records whether a binding has found its role.
func (c *permissionCheck) neededToGrant(run *trial, policy *rbac.Policy, write recordedWrite) []rbac.Permission {
	var old runtime.Object
	if write.Old != nil {
		old = write.Old.Object()
	}
	lacking, p := policy.NeededToGrant(c.user, old, write.New.Object())

	if p.Verb == "bind" {
		binding := grantedBinding{name: write.New.Meta().GetName(), bind: p}
		switch role := policy.MissingRoleOf(write.New.Object()); {
		case role == "" && old == nil && write.isStored:
			c.early.hasFoundRole[binding] = true
		case role != "" && run.plan.fault == noFault && !policy.Allows(c.user, p):
			c.early.missingRole[binding] = role
		}
	}

	// The server takes the name for escalate from the URL. That of an apply has one, but
	// that of a POST does not, so resourceNames cannot allow it.
	if p.Verb == "escalate" && write.Verb == "create" {
		p.Name = ""
	}

	if len(lacking) == 0 {
		return nil
	}
	if c.notHeld[p] == nil {
		c.notHeld[p] = sets.New[rbac.Permission]()
	}
	c.notHeld[p].Insert(lacking...)
	return []rbac.Permission{p}
}

// forbidEarlyBindings adds bind to the forbidden permissions for each binding that has
// come before its role in all runs. It returns the descriptions of these roles.
func (c *permissionCheck) forbidEarlyBindings() (roles []string) {
	for binding, role := range c.early.missingRole {
		if !c.early.hasFoundRole[binding] {
			c.forbidden[binding.bind] = ""
			roles = append(roles, role)
		}
	}
	slices.Sort(roles)
	return slices.Compact(roles)
}

// An advice says how a controller can get some missing permissions. Each list of texts is
// sorted, and has no duplicates.
type advice struct {
	// requested and granted are to be added to its roles. It needs the former for its own
	// requests, and the latter in order to grant them.
	requested, granted []rbac.Permission
	// escalations describes what it grants, but had better not hold.
	escalations []string
	// overrides describes what bind and escalate would allow.
	overrides []string
}

// names returns the resourceNames of the granted rules.
func (a advice) names() []string {
	names := sets.New[string]()
	for _, p := range a.granted {
		names.Insert(p.Name)
	}
	return sets.List(names.Delete(""))
}

// adviceFor puts what the controller grants and does not hold in the place of bind and escalate.
// People paste what a test prints, and those two verbs can make the controller cluster-admin.
func (c *permissionCheck) adviceFor(missing []rbac.Permission) (a advice) {
	for _, p := range missing {
		if !isOverride(p) {
			a.requested = append(a.requested, p)
			continue
		}
		a.overrides = append(a.overrides, describeOverride(p))

		// For a binding to cluster-admin, the granted rules are no better.
		granted := c.notHeld[p].UnsortedList()
		if !slices.ContainsFunc(granted, rbac.Permission.IsEscalation) {
			a.granted = append(a.granted, granted...)
			continue
		}
		for _, g := range granted {
			if g.IsEscalation() {
				a.escalations = append(a.escalations, g.Action())
			}
		}
	}

	a.escalations = sets.List(sets.New(a.escalations...))
	a.overrides = sets.List(sets.New(a.overrides...))
	return a
}

// isOverride reports whether a missing permission stands for a role or a binding that grants
// more than the controller holds.
func isOverride(p rbac.Permission) bool {
	return p.Group == rbacv1.GroupName && (p.Verb == "bind" || p.Verb == "escalate")
}

func describeOverride(p rbac.Permission) string {
	switch {
	case p.Verb == "bind":
		return fmt.Sprintf("bind on %s named %q lets it give that role to anybody, including itself", p.Resource, p.Name)
	case p.Namespace == "":
		return "escalate on clusterroles lets it write any rule into a role, and so make itself cluster-admin"
	}
	return "escalate on roles lets it write any rule into a role, and so give itself all permissions in the namespace"
}

// describeRequest returns what the controller may not do for lack of a permission.
func describeRequest(p rbac.Permission) string {
	switch {
	case !isOverride(p):
		return p.Action()
	case p.Verb == "bind":
		return "bind " + p.Resource + " without holding their permissions"
	}
	return "write " + p.Resource + " without holding their permissions"
}
