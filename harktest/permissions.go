package harktest

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/gocampus/hark/harktest/internal/rbac"
	"github.com/gocampus/hark/internal/apiserver/object"
	"github.com/gocampus/hark/internal/apiserver/service"
)

// This file compares the requests of a controller under Check with the roles and
// bindings of the test. The server refuses nothing, so one test finds all missing
// permissions, and also those that only the handling of a fault needs.

// permissionCheck collects the forbidden requests of all runs.
type permissionCheck struct {
	// user is the controller's name in bindings. It is set after the first run, and
	// stays empty if permissions are not checked.
	user string
	// forbidden maps each missing permission to the first subtest that needed it, or
	// to "" if that was a run without a fault.
	forbidden map[rbac.Permission]string
	// missingRoles are bound to the user in the first run, but do not exist.
	missingRoles []string
	// forbiddenIfEnforced holds what the user lacks for its owner references, unless
	// Scenario.EnforceOwnerReferences puts that into forbidden.
	forbiddenIfEnforced map[rbac.Permission]bool

	// notHeld maps bind or escalate to the permissions that the user has granted without
	// holding them, in the writes that would have needed it.
	notHeld map[rbac.Permission]sets.Set[rbac.Permission]

	early earlyBindings
	// earlyRoles are the roles that the controller binds before they exist. They are
	// known after the last run.
	earlyRoles []string
}

// listRBAC returns all roles and bindings of a server.
func listRBAC(s *Server) (objects []runtime.Object, err error) {
	err = errors.Join(
		s.appendAll[*rbacv1.ClusterRole](&objects),
		s.appendAll[*rbacv1.Role](&objects),
		s.appendAll[*rbacv1.ClusterRoleBinding](&objects),
		s.appendAll[*rbacv1.RoleBinding](&objects),
	)
	return objects, err
}

func (s *Server) appendAll[T Object](objects *[]runtime.Object) error {
	all, err := List[T](s, "")
	for _, o := range all {
		*objects = append(*objects, o)
	}
	return err
}

// recordPermissions records what a request has needed, unless the run is over.
func (r *trial) recordPermissions(request *http.Request, code int) {
	needed := rbac.NeededFor(request, code)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.isOver {
		return
	}
	for _, p := range needed {
		r.permissions[p] = true
	}
}

// A recordedWrite is a write of the controller, whose content may need more permissions
// than its request.
type recordedWrite struct {
	rbac.Write
	isStored bool
	// needs is the result of rbac.NeededForContent at the time of the write.
	needs []rbac.AnyOf
}

// recordWrite records a creation or an update by the controller, unless the run is over.
// It ignores any other write, and those of Events and Leases.
func (r *trial) recordWrite(t service.Target, old, next *object.Version, isStored bool) {
	isDeletion := next == nil || strings.HasPrefix(t.Verb, "delete")
	if t.Author != service.Controller || isDeletion || isBookkeeping(t.Kind.StorageName()) {
		return
	}
	write := rbac.Write{Verb: t.Verb, Subresource: t.Subresource, Old: old, New: next}
	needs := rbac.NeededForContent(r.server.service, write)

	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.isOver {
		r.writes = append(r.writes, recordedWrite{Write: write, isStored: isStored, needs: needs})
	}
}

// loadedPolicy returns the roles and bindings of Scenario.Setup.
func (r *trial) loadedPolicy() *rbac.Policy {
	policy := &rbac.Policy{}
	for _, o := range r.loadedRBAC {
		policy.Add(o)
	}
	return policy
}

// chooseUser decides whose permissions the controller has, after a first run.
//
// Setup may also load bindings for others, or as input for the controller. So without
// Scenario.User it takes the user who may send most of the requests, and nobody if no
// user may send any. If the controller's own bindings are among them and are complete,
// that choice cannot cause an alarm.
func (c *checker) chooseUser(run *trial) {
	policy := run.loadedPolicy()
	c.permissions = permissionCheck{
		user:                c.scenario.User,
		forbidden:           map[rbac.Permission]string{},
		forbiddenIfEnforced: map[rbac.Permission]bool{},
		notHeld:             map[rbac.Permission]sets.Set[rbac.Permission]{},
		early:               earlyBindings{missingRole: map[grantedBinding]string{}, hasFoundRole: map[grantedBinding]bool{}},
	}
	if c.permissions.user == "" {
		c.permissions.user = mostPermitted(policy, run.permissions)
	}

	switch {
	case c.permissions.user != "":
		policy.AddDefaults()
		c.permissions.missingRoles = policy.MissingRoles(c.permissions.user)
	case len(run.loadedRBAC) > 0:
		c.note("permissions are not checked, because no loaded binding allows any request of the controller: " +
			"load its roles and bindings, or set Scenario.User")
	}
}

// mostPermitted returns the user who has most of the permissions, or "" if none has any.
func mostPermitted(policy *rbac.Policy, permissions map[rbac.Permission]bool) (best string) {
	most := 0
	for _, user := range policy.Users() {
		allowed := 0
		for p := range permissions {
			if policy.Allows(user, p) {
				allowed++
			}
		}
		if allowed > most {
			best = user
			most = allowed
		}
	}
	return best
}

// collectForbidden records the requests of a run that the user may not send.
func (c *checker) collectForbidden(t *testing.T, run *trial) {
	check := &c.permissions
	if check.user == "" {
		return
	}
	policy := run.loadedPolicy()
	policy.AddDefaults()
	needed := slices.AppendSeq(check.replayGrants(run, policy), maps.Keys(run.permissions))
	needed = append(needed, run.lackingForContent(policy, check.user)...)

	forOwners := run.neededForOwners()
	if c.scenario.EnforceOwnerReferences {
		needed = append(needed, forOwners...)
	}
	for _, p := range forOwners {
		if !c.scenario.EnforceOwnerReferences && !policy.Allows(check.user, p) {
			check.forbiddenIfEnforced[p] = true
		}
	}

	subtest := ""
	if run.plan.fault != noFault {
		subtest = path.Base(t.Name())
	}
	for _, p := range needed {
		if _, isKnown := check.forbidden[p]; !isKnown && !policy.Allows(check.user, p) {
			check.forbidden[p] = subtest
		}
	}
}

// lackingForContent returns what a user lacks for the content of the controller's writes.
func (r *trial) lackingForContent(policy *rbac.Policy, user string) (lacking []rbac.Permission) {
	isAllowed := func(p rbac.Permission) bool { return policy.Allows(user, p) }
	for _, write := range r.writes {
		for _, choices := range write.needs {
			if !slices.ContainsFunc(choices, isAllowed) {
				lacking = append(lacking, choices[0])
			}
		}
	}
	return lacking
}

// neededForOwners returns what the controller's writes have needed if the cluster enforces
// permissions for owner references.
func (r *trial) neededForOwners() (needed []rbac.Permission) {
	for _, write := range r.writes {
		needed = append(needed, rbac.NeededForOwners(r.server.kinds, write.Old, write.New)...)
	}
	return needed
}

// reportPermissions adds an alarm for each verb and resource that is forbidden. It
// fails t with one message for all those that are not accepted.
func (c *checker) reportPermissions(t *testing.T) {
	t.Helper()
	check := &c.permissions
	if check.user == "" {
		return
	}
	c.report.Evidence = append(c.report.Evidence, "its requests were compared with the permissions of "+check.user)
	for _, role := range check.missingRoles {
		c.note("the %s is bound to the controller, but not loaded, so its rules are unknown", role)
	}
	if lacking := slices.Collect(maps.Keys(check.forbiddenIfEnforced)); len(lacking) > 0 {
		c.note("%s", "the controller's owner references are refused on OpenShift, and wherever else they are "+
			"enforced; set Scenario.EnforceOwnerReferences if it must run there"+
			section("It then needs these rules:", rbac.FormatRules(lacking)...))
	}

	check.earlyRoles = check.forbidEarlyBindings()
	byName := bySymptom(slices.Collect(maps.Keys(check.forbidden)))
	var unaccepted []rbac.Permission
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		alarm := Alarm{
			Name:     name,
			Symptoms: []string{name},
			Plan:     check.firstPlan(byName[name]),
			Text:     check.describe(byName[name]),
		}
		c.addAlarm(alarm)
		c.shownBy[name] = map[faultType]string{noFault: cmp.Or(alarm.Plan, path.Base(t.Name()))}

		if c.accepts(name) {
			t.Logf("accepted: %s", alarm.Text)
		} else {
			unaccepted = append(unaccepted, byName[name]...)
		}
	}
	if len(unaccepted) > 0 {
		t.Error(check.describe(unaccepted))
	}
}

// bySymptom groups missing permissions by the name that Scenario.Accept lists.
func bySymptom(permissions []rbac.Permission) map[string][]rbac.Permission {
	groups := map[string][]rbac.Permission{}
	for _, p := range permissions {
		name := "forbidden " + p.Action()
		groups[name] = append(groups[name], p)
	}
	return groups
}

// firstPlan returns a subtest that needs one of the permissions, or "" if a run
// without a fault does.
func (c *permissionCheck) firstPlan(permissions []rbac.Permission) string {
	var plans []string
	for _, p := range permissions {
		plans = append(plans, c.forbidden[p])
	}
	return slices.Min(plans)
}

// describe returns the text of an alarm for some missing permissions.
func (c *permissionCheck) describe(permissions []rbac.Permission) string {
	byName := bySymptom(permissions)
	names := slices.Sorted(maps.Keys(byName))

	var requests []string
	for _, name := range names {
		line := describeRequest(byName[name][0])
		if plan := c.firstPlan(byName[name]); plan != "" {
			line += ", only after a fault, as in " + plan
		}
		requests = append(requests, line)
	}

	var earlyRoles []string
	if slices.ContainsFunc(permissions, func(p rbac.Permission) bool { return p.Verb == "bind" }) {
		earlyRoles = c.earlyRoles
	}

	advice := c.adviceFor(permissions)
	return "forbidden requests" +
		section("The loaded RBAC does not allow "+c.user+" to:", requests...) +
		section("These roles are bound to it, but not loaded:", c.missingRoles...) +
		section("It binds these roles before they exist. Create them first, or load them in Setup:", earlyRoles...) +
		section("Add these rules:", rbac.FormatRules(advice.requested, advice.granted...)...) +
		section("These resourceNames are from the test's roles. Leave out those that depend on the object:", advice.names()...) +
		section("It grants these permissions, which can make their holder cluster-admin. An aggregationRule grants all. "+
			"Grant less, or install these roles and bindings with your manifests:", advice.escalations...) +
		section("The broad alternative to holding what it grants allows much more:", advice.overrides...) +
		section("If the controller works without them, add to the Scenario:", fmt.Sprintf("Accept: %#v", names))
}
