package harktest

import (
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/gocampus/hark/harktest/internal/history"
	"github.com/gocampus/hark/harktest/internal/rbac"
	"github.com/gocampus/hark/internal/testserver/service"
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
	var own []history.Change
	for _, change := range run.history.Changes {
		switch {
		case change.New == nil || !strings.HasSuffix(change.Resource, "."+rbacv1.GroupName):
		case change.Author == service.Controller:
			own = append(own, change)
		default:
			policy.Add(change.New.Object())
		}
	}

	for _, change := range own {
		if isCheckedForEscalation(change) {
			needed = append(needed, c.neededToGrant(run, policy, change)...)
		}
		policy.Add(change.New.Object())
	}
	return needed
}

// neededToGrant returns bind or escalate if a write of the controller needs it, and
// records whether a binding has found its role.
func (c *permissionCheck) neededToGrant(run *trial, policy *rbac.Policy, change history.Change) []rbac.Permission {
	var old runtime.Object
	if change.Old != nil {
		old = change.Old.Object()
	}
	p, isNeeded := policy.NeededToGrant(c.user, old, change.New.Object())

	if p.Verb == "bind" {
		binding := grantedBinding{name: change.Key.Name, bind: p}
		switch role := policy.MissingRoleOf(change.New.Object()); {
		case role == "" && old == nil:
			c.early.hasFoundRole[binding] = true
		case role != "" && run.plan.fault == noFault && !policy.Allows(c.user, p):
			c.early.missingRole[binding] = role
		}
	}

	// The server takes the name for escalate from the URL. That of an apply has one, but
	// that of a POST does not, so resourceNames cannot allow it.
	namedCreation := p
	namedCreation.Verb = "create"
	if p.Verb == "escalate" && old == nil && !run.permissions[namedCreation] {
		p.Name = ""
	}

	if !isNeeded {
		return nil
	}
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

// isCheckedForEscalation reports whether the server checks a change of a role or a binding
// for an escalation of privileges. It does not check a change of only the finalizers or
// the owners.
func isCheckedForEscalation(change history.Change) bool {
	if change.Old == nil {
		return true
	}

	before, after := change.Old.Copy().(Object), change.New.Copy().(Object)
	for _, object := range []Object{before, after} {
		object.SetFinalizers(nil)
		object.SetOwnerReferences(nil)
		object.SetManagedFields(nil)
		object.SetResourceVersion("")
	}
	return after.GetDeletionTimestamp() == nil && !equality.Semantic.DeepEqual(before, after)
}
