package conformance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/version"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/suites/real/cluster"
)

const defaultRolesFile = "../../../harktest/internal/rbac/defaults.jsonl"

func TestDefaultRoles_areThoseOfTheRealServer(t *testing.T) {
	config := realConfig(t)
	actual := version.MustParse(must.Get(kubernetes.NewForConfigOrDie(config).ServerVersion()).GitVersion)
	if pinned := version.MustParse(cluster.BuiltVersions().Kubernetes); actual.Minor() != pinned.Minor() && !*rewrite {
		t.Skipf("the roles are those of Kubernetes %s, and the server has %s", pinned, actual)
	}

	var want strings.Builder
	for _, resource := range []string{"clusterroles", "roles", "clusterrolebindings"} {
		list, err := dynamic.NewForConfigOrDie(config).Resource(rbacv1.SchemeGroupVersion.WithResource(resource)).
			List(t.Context(), metav1.ListOptions{LabelSelector: "kubernetes.io/bootstrapping=rbac-defaults"})
		rig.Must(t, err)
		for _, item := range list.Items {
			line := string(must.Get(json.Marshal(essenceOf(item))))
			isForAll := strings.Contains(line, `"system:authenticated"`) ||
				strings.Contains(line, `"system:serviceaccounts"`)
			if resource != "clusterrolebindings" || isForAll {
				want.WriteString(line + "\n")
			}
		}
	}

	if *rewrite {
		rig.Must(t, os.WriteFile(defaultRolesFile, []byte(want.String()), 0o600))
	}
	got := string(must.Get(os.ReadFile(defaultRolesFile)))
	if diff := diffLines(strings.Split(want.String(), "\n"), strings.Split(got, "\n")); diff != "" {
		t.Errorf("the roles differ (- real server, + harktest); run this test with -rewrite:\n%s", diff)
	}
}

// essenceOf returns a role or a binding without what differs between clusters.
func essenceOf(object unstructured.Unstructured) map[string]any {
	metadata := object.Object["metadata"].(map[string]any)
	for _, name := range []string{"annotations", "creationTimestamp", "managedFields", "resourceVersion", "uid"} {
		delete(metadata, name)
	}
	if object.Object["aggregationRule"] != nil {
		delete(object.Object, "rules")
	}
	return object.Object
}

// A permissionCase is an operator that writes some objects. In its texts, ID stands for a
// name that is unique to the case, and is also that of its namespace and of its user.
type permissionCase struct {
	// holds has the operator's rules, besides those for its writes themselves.
	holds string
	// boundTo names a default ClusterRole that the operator has too.
	boundTo string
	// exists is an object that the administrator has created.
	exists string
	// writes has objects, each after the verb "create", "try" for a dry run of that, "apply",
	// or the name of a subresource to patch.
	writes []string
	// goesOn says that the operator sends the other writes after one has failed.
	goesOn bool
	// forbidden is the start of the alarm, or "" if the operator gets its work done.
	forbidden string
	// since is the first minor version of Kubernetes for the case, or 0.
	since uint
}

const (
	rbacVersion = "apiVersion: rbac.authorization.k8s.io/v1, "
	getPods     = `{apiGroups: [""], resources: [pods], verbs: [get]}`
	writeRules  = `{apiGroups: ["*"], verbs: [create, patch], resources: [roles, clusterroles, rolebindings, ` +
		`configmaps, certificatesigningrequests/approval, certificatesigningrequests/status, clustertrustbundles, ` +
		`resourceclaims/status, validatingadmissionpolicies, validatingadmissionpolicybindings, ` +
		`mutatingadmissionpolicies, mutatingadmissionpolicybindings]}`
)

func role(rules string) string {
	return "{" + rbacVersion + "kind: Role, metadata: {namespace: ID, name: team}, rules: [" + rules + "]}"
}

func clusterRole(fields string) string {
	return "{" + rbacVersion + "kind: ClusterRole, metadata: {name: ID-team}, " + fields + "}"
}

func bindingTo(kind, name string) string {
	return "{" + rbacVersion + "kind: RoleBinding, metadata: {namespace: ID, name: team}, " +
		"roleRef: {apiGroup: rbac.authorization.k8s.io, kind: " + kind + ", name: '" + name + "'}}"
}

func mayGrant(verb, names string) string {
	return "{apiGroups: [rbac.authorization.k8s.io], resources: [roles, clusterroles], verbs: [" + verb + "], " +
		"resourceNames: [" + names + "]}"
}

func grantCases() map[string]permissionCase {
	const (
		aggregating = "aggregationRule: {clusterRoleSelectors: [{matchLabels: {into: ID}}]}"
		reviews     = "{apiGroups: [authentication.k8s.io], resources: [tokenreviews], verbs: [create]}, " +
			"{apiGroups: [authorization.k8s.io], resources: [subjectaccessreviews], verbs: [create]}"
	)
	create := func(objects ...string) (writes []string) {
		for _, object := range objects {
			writes = append(writes, "create "+object)
		}
		return writes
	}
	team, bindTeam := role(getPods), bindingTo("Role", "team")
	delegate := create(bindingTo("ClusterRole", "system:auth-delegator"))
	return map[string]permissionCase{
		"a missing role":           {writes: create(bindTeam), forbidden: "bind roles"},
		"a missing role with bind": {writes: create(bindTeam), holds: mayGrant("bind", "team")},
		"an existing role":         {writes: create(bindTeam), holds: getPods, exists: team},
		"the role first":           {writes: create(team, bindTeam), holds: getPods},
		"the role first, going on": {writes: create(team, bindTeam), holds: getPods, goesOn: true},
		"the role last":            {writes: create(bindTeam, team), holds: getPods, forbidden: "bind roles"},
		"the role last, going on":  {writes: create(bindTeam, team), holds: getPods, goesOn: true},

		"a default role":              {writes: delegate, forbidden: "bind clusterroles"},
		"a default role by its rules": {writes: delegate, holds: reviews},
		"a default role that is held": {writes: delegate, boundTo: "system:auth-delegator"},
		"a default role with bind":    {writes: delegate, holds: mayGrant("bind", "'system:auth-delegator'")},
		"view with edit":              {writes: create(bindingTo("ClusterRole", "view")), boundTo: "edit"},
		"admin with view": {
			writes: create(bindingTo("ClusterRole", "admin")), boundTo: "view", forbidden: "bind clusterroles",
		},
		"what everybody holds": {writes: create(clusterRole("rules: [{nonResourceURLs: [/version], verbs: [get]}]"))},

		"aggregation":               {writes: create(clusterRole(aggregating)), forbidden: "escalate clusterroles"},
		"aggregation with escalate": {writes: create(clusterRole(aggregating)), holds: mayGrant("escalate", "")},
		"aggregation by an admin":   {writes: create(clusterRole(aggregating)), boundTo: "cluster-admin"},
		"a change of an aggregated role": {
			exists: clusterRole(aggregating), writes: []string{"apply " + clusterRole("rules: ["+getPods+"]")},
			holds: getPods, forbidden: "escalate clusterroles",
		},

		"a dry run":                 {writes: []string{"try " + team}, forbidden: "escalate roles"},
		"a dry run of what is held": {writes: []string{"try " + team}, holds: getPods},
		"a dry run of a binding":    {writes: []string{"try " + bindTeam}, exists: team, forbidden: "bind roles"},
		"a role from a dry run":     {writes: []string{"try " + team, "create " + bindTeam}, holds: getPods, forbidden: "bind roles"},
		"a role that exists":        {writes: create(team), exists: team, forbidden: "escalate roles"},

		"escalate in a create":         {writes: create(team), holds: mayGrant("escalate", "")},
		"escalate by name in a create": {writes: create(team), holds: mayGrant("escalate", "team"), forbidden: "escalate roles"},
		"escalate by name in an apply": {writes: []string{"apply " + team}, holds: mayGrant("escalate", "team")},
		"escalate by name in a change": {writes: []string{"apply " + team}, holds: mayGrant("escalate", "team"), exists: role("")},
	}
}

func ownerCases() map[string]permissionCase {
	child := func(more string) string {
		return "{apiVersion: v1, kind: ConfigMap, metadata: {namespace: ID, name: child, " + more + "}}"
	}
	const (
		owner       = "ownerReferences: [{apiVersion: v1, kind: Namespace, name: ID, uid: UID"
		owned       = owner + "}]"
		blocking    = owner + ", blockOwnerDeletion: true}]"
		mayDelete   = `{apiGroups: [""], resources: [configmaps], verbs: [delete]}`
		mayFinalize = `{apiGroups: [""], resources: [namespaces/finalizers], verbs: [update]}`
	)
	adopt := []string{"apply " + child(owned)}
	return map[string]permissionCase{
		"a new child":                  {writes: adopt},
		"adoption":                     {writes: adopt, exists: child(""), forbidden: "delete configmaps"},
		"adoption with delete":         {writes: adopt, exists: child(""), holds: mayDelete},
		"a change beside the owner":    {writes: []string{"apply " + child("labels: {a: b}")}, exists: child(blocking)},
		"blocking":                     {writes: []string{"create " + child(blocking)}, forbidden: "update namespaces/finalizers"},
		"blocking in a dry run":        {writes: []string{"try " + child(blocking)}, forbidden: "update namespaces/finalizers"},
		"blocking with the permission": {writes: []string{"create " + child(blocking)}, holds: mayFinalize},
	}
}

// Check must raise an alarm for exactly those operators that a real server keeps from their work.
func TestCheck_forbidsWhatTheRealServerForbids(t *testing.T) {
	admin := configOf(t, realServer(t, "--enable-admission-plugins=OwnerReferencesPermissionEnforcement"))
	aggregateDefaultRoles(t, admin)
	server := version.MustParse(must.Get(kubernetes.NewForConfigOrDie(admin).ServerVersion()).GitVersion)

	compare := func(t *testing.T, cases map[string]permissionCase) {
		for name, c := range cases {
			t.Run(name, func(t *testing.T) {
				if server.Minor() < c.since {
					t.Logf("only Check is tested, because the server has Kubernetes %s", server)
				} else if err := c.onRealServer(t, admin); (err != nil) != (c.forbidden != "") {
					t.Errorf("the real server answers %v, but the case expects the alarm %q", err, c.forbidden)
				}

				alarms := c.underCheck(t).Alarms
				isExpected := len(alarms) == 1 && strings.HasPrefix(alarms[0].Name, "forbidden "+c.forbidden)
				if c.forbidden == "" && len(alarms) > 0 || c.forbidden != "" && !isExpected {
					t.Errorf("got the alarms %v; want %q", alarms, c.forbidden)
				}
			})
		}
	}
	t.Run("grants", func(t *testing.T) { compare(t, grantCases()) })
	t.Run("signers", func(t *testing.T) { compare(t, signerCases()) })
	t.Run("claims", func(t *testing.T) { compare(t, claimCases()) })
	t.Run("policies", func(t *testing.T) { compare(t, policyCases()) })
	t.Run("owners", func(t *testing.T) {
		cases := ownerCases()
		if os.Getenv(kubeconfigVariable) != "" && cases["adoption"].onRealServer(t, admin) == nil {
			t.Skip("this server does not enforce permissions for owner references")
		}
		compare(t, cases)
	})
}

// aggregateDefaultRoles fills in view, edit and admin, as kube-controller-manager would.
func aggregateDefaultRoles(t *testing.T, config *rest.Config) {
	roles := kubernetes.NewForConfigOrDie(config).RbacV1().ClusterRoles()
	for _, name := range []string{"view", "edit", "admin"} {
		whole := must.Get(roles.Get(t.Context(), name, metav1.GetOptions{}))
		selector := metav1.FormatLabelSelector(&whole.AggregationRule.ClusterRoleSelectors[0])
		whole.Rules = nil
		for _, part := range must.Get(roles.List(t.Context(), metav1.ListOptions{LabelSelector: selector})).Items {
			whole.Rules = append(whole.Rules, part.Rules...)
		}
		must.Get(roles.Update(t.Context(), whole, metav1.UpdateOptions{}))
	}
}

// setUp creates the namespace, the operator's permissions and the existing object. It
// returns what replaces the variables in the texts of the case.
func (c permissionCase) setUp(id string, create func(*unstructured.Unstructured) error) (*strings.Replacer, error) {
	namespace := parseObject("{apiVersion: v1, kind: Namespace, metadata: {name: " + id + "}}")
	if err := create(namespace); err != nil {
		return nil, err
	}
	variables := strings.NewReplacer("UID", string(namespace.GetUID()), "ID", id)

	bind := func(name, role string) string {
		return "{" + rbacVersion + "kind: ClusterRoleBinding, metadata: {name: " + name + "}, " +
			"subjects: [{kind: User, name: ID}], roleRef: {kind: ClusterRole, name: '" + role + "'}}"
	}
	objects := []string{c.exists}
	if c.boundTo != "" {
		objects = append(objects, bind("ID-default", c.boundTo))
	}
	objects = append(objects,
		"{"+rbacVersion+"kind: ClusterRole, metadata: {name: ID}, rules: ["+writeRules+", "+c.holds+"]}",
		bind("ID", "ID"))

	for _, object := range slices.DeleteFunc(objects, func(text string) bool { return text == "" }) {
		if err := create(parseObject(variables.Replace(object))); err != nil {
			return nil, err
		}
	}
	return variables, nil
}

// reconcile sends the operator's writes once.
func (c permissionCase) reconcile(ctx context.Context, config *rest.Config, variables *strings.Replacer) error {
	var errs []error
	for _, write := range c.writes {
		verb, text, _ := strings.Cut(variables.Replace(write), " ")
		err := writeObject(ctx, config, verb, parseObject(text))
		if err == nil || apierrors.IsAlreadyExists(err) {
			continue
		}
		if !c.goesOn {
			return err
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// onRealServer returns the error with which the operator is left after it has retried for
// a while. The server learns of new roles from a watch, so the first attempts may fail.
func (c permissionCase) onRealServer(t *testing.T, admin *rest.Config) (err error) {
	id := fmt.Sprintf("c%08x", rand.Uint32())
	variables, err := c.setUp(id, func(object *unstructured.Unstructured) error {
		return writeObject(t.Context(), admin, "create", object)
	})
	rig.Must(t, err)
	operator := rest.CopyConfig(admin)
	operator.Impersonate.UserName = id

	attempts := 5
	if c.forbidden == "" {
		attempts = 150
	}
	for range attempts {
		if err = c.reconcile(t.Context(), operator, variables); err == nil {
			return nil
		}
		time.Sleep(compactionPoll)
	}

	// A binding whose role is missing gets a 404, and some kinds ask as part of their validation.
	isRefusal := apierrors.IsForbidden(err) || apierrors.HasStatusCause(err, metav1.CauseTypeForbidden)
	if !isRefusal && !apierrors.IsNotFound(err) {
		t.Fatal(err)
	}
	return err
}

// underCheck returns what Check reports about the operator.
func (c permissionCase) underCheck(t *testing.T) harktest.Report {
	// Check fails for a controller that changes nothing, such as one with only a dry run.
	const change = "create {apiVersion: v1, kind: ConfigMap, metadata: {namespace: ID, name: started}}"
	c.writes = append([]string{change}, c.writes...)

	var variables *strings.Replacer
	return harktest.Check(t, harktest.Scenario{
		Setup: func(s *harktest.Server) (err error) {
			variables, err = c.setUp("operator", func(object *unstructured.Unstructured) error {
				return s.Create(context.Background(), object)
			})
			return err
		},
		Controller: func(ctx context.Context, config *rest.Config) error {
			for c.reconcile(ctx, config, variables) != nil && ctx.Err() == nil {
				time.Sleep(time.Second)
			}
			<-ctx.Done()
			return nil
		},
		Steps:                  []harktest.Step{{Name: "wait", Do: func(context.Context, *harktest.Server) error { return nil }}},
		User:                   "operator",
		EnforceOwnerReferences: true,
		Accept:                 []string{"forbidden *"},
	})
}

func parseObject(text string) *unstructured.Unstructured {
	object := &unstructured.Unstructured{}
	if err := yaml.Unmarshal([]byte(text), object); err != nil {
		panic(fmt.Sprintf("%s: %v", text, err))
	}
	return object
}

// writeObject sends one of permissionCase.writes, and replaces the object with the response.
func writeObject(ctx context.Context, config *rest.Config, verb string, object *unstructured.Unstructured) (err error) {
	objects := dynamic.NewForConfigOrDie(config).Resource(resourceOf(object.GroupVersionKind())).
		Namespace(object.GetNamespace())

	var written *unstructured.Unstructured
	switch verb {
	case "apply":
		written, err = objects.Apply(ctx, object.GetName(), object, metav1.ApplyOptions{FieldManager: "test", Force: true})
	case "create":
		written, err = objects.Create(ctx, object, metav1.CreateOptions{})
	case "try":
		written, err = objects.Create(ctx, object, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
	default:
		patch := must.Get(object.MarshalJSON())
		written, err = objects.Patch(ctx, object.GetName(), types.MergePatchType, patch, metav1.PatchOptions{}, verb)
	}
	if err == nil {
		*object = *written
	}
	return err
}

func resourceOf(gvk schema.GroupVersionKind) schema.GroupVersionResource {
	plural, _ := meta.UnsafeGuessKindToResource(gvk)
	return plural
}
