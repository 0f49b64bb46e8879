package harktest

import (
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"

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

// neededToGrant returns bind or escalate if a write of the controller needs it, and
// records whether a binding has found its role.
func (c *permissionCheck) neededToGrant(run *trial, policy *rbac.Policy, write recordedWrite) []rbac.Permission {
	var old runtime.Object
	if write.Old != nil {
		old = write.Old.Object()
	}
	p, isNeeded := policy.NeededToGrant(c.user, old, write.New.Object())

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
