package harktest_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark/harktest"
)

const (
	readRule  = `{apiGroups: [""], resources: [configmaps, secrets], verbs: [list, watch]}`
	writeRule = `{apiGroups: [""], resources: [configmaps, secrets], verbs: [create, update]}`
)

// clusterRBAC returns a ClusterRole, and its binding to a ServiceAccount in "ops".
func clusterRBAC(account string, rules ...string) string {
	return fmt.Sprintf(`---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: %[1]s}
rules: [%[2]s]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: %[1]s}
subjects: [{kind: ServiceAccount, namespace: ops, name: %[1]s}]
`, account, strings.Join(rules, ", "))
}

func operatorRBAC(rules ...string) string { return clusterRBAC("operator", rules...) }

// withRBAC returns the first step of a scenario, on a server with some manifests.
func withRBAC(s harktest.Scenario, manifests string) harktest.Scenario {
	s.Steps = s.Steps[:1]
	s.Setup = func(s *harktest.Server) error {
		_, err := s.Load(strings.NewReader(manifests))
		return err
	}
	return s
}

func creatingKey(j job) error {
	if err := j.create("key", nil); err != nil {
		return err
	}
	return copySize(j)
}

func applyingKey(j job) error {
	if j.has("key") {
		return nil
	}
	_, err := j.api.Secrets("default").
		Apply(j.ctx, applycore.Secret("key", "default"), metav1.ApplyOptions{FieldManager: "test"})
	return err
}

// readingAfterConflict needs the permission get only after a fault.
func readingAfterConflict(j job) error {
	err := copySize(j)
	if apierrors.IsConflict(err) {
		_, _ = j.api.ConfigMaps("default").Get(j.ctx, "app", metav1.GetOptions{})
	}
	return err
}

// granting returns a scenario whose controller creates Roles and RoleBindings in the given
// order, and stops at the first error. Their owner references get the UID of its ConfigMap.
func granting(objects ...harktest.Object) harktest.Scenario {
	s := living(nil)
	s.Controller = func(ctx context.Context, config *rest.Config) error {
		api := kubernetes.NewForConfigOrDie(config).RbacV1()
		create := func(object runtime.Object, owner types.UID) (err error) {
			switch object := object.DeepCopyObject().(type) {
			case *rbacv1.Role:
				for i := range object.OwnerReferences {
					object.OwnerReferences[i].UID = owner
				}
				_, err = api.Roles("default").Create(ctx, object, metav1.CreateOptions{})
			case *rbacv1.RoleBinding:
				_, err = api.RoleBindings("default").Create(ctx, object, metav1.CreateOptions{})
			}
			return err
		}

		return onClientGo(func(j job) error {
			for _, object := range objects {
				if err := create(object, j.app.UID); err != nil && !apierrors.IsAlreadyExists(err) {
					return err
				}
			}
			return nil
		})(ctx, config)
	}
	return s
}

func TestCheck_reportsForbiddenRequests(t *testing.T) {
	const (
		patchRule = `{apiGroups: [""], resources: [secrets], verbs: [patch]}`
		podRule   = `{apiGroups: [""], resources: [pods], verbs: [get]}`
		grantRule = `{apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [create]}`
	)

	named := withRBAC(living(copySize), operatorRBAC(readRule)+clusterRBAC("backup", readRule, writeRule))
	named.User = "system:serviceaccount:ops:operator"

	role := &rbacv1.Role{Name: "team"}
	binding := &rbacv1.RoleBinding{Name: "team", RoleRef: rbacv1.RoleRef{Kind: "Role", Name: "team"}}
	edit := &rbacv1.RoleBinding{Name: "team", RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: "edit"}}
	owned := &rbacv1.Role{Name: "team"}
	owned.OwnerReferences = []metav1.OwnerReference{
		{APIVersion: "v1", Kind: "ConfigMap", Name: "app", BlockOwnerDeletion: new(true)},
	}
	enforced := withRBAC(granting(owned), operatorRBAC(readRule, grantRule))
	enforced.EnforceOwnerReferences = true

	grantedLater := withRBAC(living(copySize), operatorRBAC(readRule))
	grantedLater.Steps = append(grantedLater.Steps, harktest.ChangeStep("grant",
		&rbacv1.ClusterRole{Name: "operator"},
		func(r *rbacv1.ClusterRole) { r.Rules[0].Verbs = []string{"update"} }))

	for name, c := range map[string]struct {
		scenario harktest.Scenario
		alarms   []string
		text     string // in the first alarm, or else in the notes
	}{
		"all are allowed": {withRBAC(living(creatingKey), operatorRBAC(readRule, writeRule)), nil, ""},
		"no writes": {
			withRBAC(living(creatingKey), operatorRBAC(readRule)),
			[]string{"forbidden create secrets", "forbidden update configmaps"},
			"namespace default, or in all\n" + `    - {apiGroups: [""], resources: [secrets], verbs: [create]}`,
		},
		"an apply that creates": {
			withRBAC(living(applyingKey), operatorRBAC(readRule, patchRule)),
			[]string{"forbidden create secrets"}, "",
		},
		"only after a fault": {
			withRBAC(living(readingAfterConflict), operatorRBAC(readRule, writeRule)),
			[]string{"forbidden get configmaps"}, "only after a fault, as in step-1-",
		},
		"a binding that grants more": {
			withRBAC(granting(edit), operatorRBAC(readRule, grantRule)),
			[]string{"forbidden bind clusterroles.rbac.authorization.k8s.io"},
			`bind on clusterroles named "edit" lets it give that role to anybody`,
		},
		"a binding before its role": {
			withRBAC(granting(binding, role), operatorRBAC(readRule, grantRule)),
			[]string{"forbidden bind roles.rbac.authorization.k8s.io"},
			"or load them in Setup:\n    Role default/team",
		},
		"a binding after its role": {withRBAC(granting(role, binding), operatorRBAC(readRule, grantRule)), nil, ""},
		"owners that are not enforced": {
			withRBAC(granting(owned), operatorRBAC(readRule, grantRule)), nil, "[configmaps/finalizers], verbs: [update]",
		},
		"owners that are enforced": {enforced, []string{"forbidden update configmaps/finalizers"}, ""},
		"a second account does not fill the gap": {
			withRBAC(living(creatingKey), operatorRBAC(readRule, strings.Replace(writeRule, ", update", "", 1))+
				clusterRBAC("backup", strings.Replace(writeRule, "create, ", "", 1))),
			[]string{"forbidden update configmaps"}, "ops:operator to:",
		},
		"a named user":           {named, []string{"forbidden update configmaps"}, "ops:operator to:"},
		"a step grants the rest": {grantedLater, nil, ""},
		"only the bindings of others": {
			withRBAC(living(copySize), clusterRBAC("app", podRule)), nil, "permissions are not checked",
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.scenario.Accept = []string{"forbidden *"}
			report := harktest.Check(t, c.scenario)

			hasName := func(a harktest.Alarm, want string) bool { return a.Name == want }
			if !slices.EqualFunc(report.Alarms, c.alarms, hasName) {
				t.Fatalf("want %q", c.alarms) // the log has the alarms
			}

			text := strings.Join(report.Notes, "\n")
			if len(report.Alarms) > 0 {
				text = report.Alarms[0].Text
			}
			if !strings.Contains(text, c.text) {
				t.Errorf("want %q in:\n%s", c.text, text)
			}
		})
	}
}

func TestCheck_advisesTheRulesThatARoleGrants(t *testing.T) {
	const grantRule = `{apiGroups: [rbac.authorization.k8s.io], resources: [roles, rolebindings], verbs: [create]}`
	roleWith := func(verb, group string, resources ...string) harktest.Object {
		rule := rbacv1.PolicyRule{Verbs: []string{verb}, APIGroups: []string{group}, Resources: resources}
		return &rbacv1.Role{Name: "team", Rules: []rbacv1.PolicyRule{rule}}
	}
	bindingTo := func(name string) harktest.Object {
		return &rbacv1.RoleBinding{Name: "team", RoleRef: rbacv1.RoleRef{Kind: "ClusterRole", Name: name}}
	}

	for name, c := range map[string]struct {
		written harktest.Object
		advised []string
		text    string
	}{
		"a role": {
			roleWith("list", "", "secrets", "pods"),
			[]string{`{apiGroups: [""], resources: [pods], verbs: [list]}`}, "escalate on roles lets it",
		},
		"all verbs": {
			roleWith("*", "apps", "*"), []string{`{apiGroups: ["apps"], resources: ["*"], verbs: ["*"]}`}, "",
		},
		"a binding": {
			bindingTo("system:auth-delegator"),
			[]string{
				`{apiGroups: ["authentication.k8s.io"], resources: [tokenreviews], verbs: [create]}`,
				`{apiGroups: ["authorization.k8s.io"], resources: [subjectaccessreviews], verbs: [create]}`,
			},
			`bind on clusterroles named "system:auth-delegator" lets it`,
		},
		"a named object": {
			&rbacv1.Role{Name: "team", Rules: []rbacv1.PolicyRule{
				{Verbs: []string{"delete"}, APIGroups: []string{""}, Resources: []string{"secrets"}, ResourceNames: []string{"pull"}},
			}},
			[]string{`{apiGroups: [""], resources: [secrets], verbs: [delete], resourceNames: ["pull"]}`},
			"Leave out those that depend on the object",
		},
		"impersonating an account":    {roleWith("impersonate", "", "serviceaccounts"), nil, "Grant less"},
		"the tokens of accounts":      {roleWith("create", "", "serviceaccounts/token"), nil, "Grant less"},
		"a role that grants escalate": {roleWith("escalate", rbacv1.GroupName, "roles"), nil, "Grant less"},
		"a binding to cluster-admin":  {bindingTo("cluster-admin"), nil, "Grant less"},
	} {
		t.Run(name, func(t *testing.T) {
			s := withRBAC(granting(c.written), operatorRBAC(readRule, grantRule))
			s.Accept = []string{"forbidden *"}
			alarms := harktest.Check(t, s).Alarms
			if len(alarms) != 1 || !strings.Contains(alarms[0].Text, c.text) {
				t.Fatalf("want one alarm, with %q", c.text) // the log has the alarms
			}

			var advised []string
			for line := range strings.Lines(alarms[0].Text) {
				if rule, isRule := strings.CutPrefix(strings.TrimSpace(line), "- "); isRule {
					advised = append(advised, rule)
				}
			}
			if !slices.Equal(advised, c.advised) {
				t.Fatalf("the advice is %q; want %q", advised, c.advised)
			}

			if len(advised) > 0 {
				harktest.Check(t, withRBAC(granting(c.written), operatorRBAC(append(advised, readRule, grantRule)...)))
			}
		})
	}
}
