package root

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
)

// manifest runs "hark manifest" on the cluster.
func (c *cluster) manifest(args string) invocation {
	command := []string{"hark", "manifest", "--kubeconfig", c.kubeconfig, "--image", "i"}
	return run(c.t.Context(), nil, append(command, strings.Fields(args)...)...)
}

// objectsIn decodes the documents of a manifest whose kind ends with suffix.
func objectsIn[T any](t *testing.T, got invocation, suffix string) (objects []T) {
	t.Helper()
	if got.code != cmdutil.ExitDone {
		t.Fatal(got)
	}
	for _, document := range strings.Split(got.out, "\n---\n")[1:] {
		var meta metav1.TypeMeta
		var object T
		if yaml.Unmarshal([]byte(document+"\n"), &meta) != nil || !strings.HasSuffix(meta.Kind, suffix) {
			continue
		}
		if err := yaml.Unmarshal([]byte(document+"\n"), &object); err != nil {
			t.Fatal(err)
		}
		objects = append(objects, object)
	}
	return objects
}

func TestManifest_bindsOnlyTheSelectedNamespaces(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for name, team := range map[string]string{"a": "web", "b": "web", "leaving": "web", "other": "db"} {
		namespace := &corev1.Namespace{
			Name: name, Labels: map[string]string{"team": team}, Finalizers: []string{"example.com/keep"},
		}
		c.do(c.Create(t.Context(), namespace))
		if name == "leaving" {
			c.do(c.Delete(t.Context(), namespace))
		}
	}

	for flags, tc := range map[string]struct {
		bindings []string
		advice   string
	}{
		"team=web":  {[]string{"RoleBinding a", "RoleBinding b"}, "kubectl create rolebinding hark:ops:job:selected"},
		"team=none": {nil, "in the 0 namespaces"},

		"team=web --grant-all-namespaces": {[]string{"ClusterRoleBinding "}, "in ALL namespaces"},
	} {
		got := c.manifest("cm -n ops --name job --allow list=secrets --namespace-selector " + flags + " -- /bin/x")
		var bindings []string
		for _, b := range objectsIn[rbacv1.RoleBinding](t, got, "RoleBinding") {
			if b.RoleRef.Kind == "ClusterRole" && b.RoleRef.Name == "hark:ops:job:selected" {
				bindings = append(bindings, b.Kind+" "+b.Namespace)
			}
		}
		isAdvised := strings.Contains(got.err, tc.advice) && strings.Contains(got.out, tc.advice)
		if !slices.Equal(bindings, tc.bindings) || !isAdvised || strings.Contains(got.out, "- --grant") {
			t.Errorf("%s: bindings %q; want %q and %q\n%s", flags, bindings, tc.bindings, tc.advice, got)
		}
	}

	c.Inject(harktest.Fault{Verb: "list", Resource: "namespaces", Code: 403})
	got := c.manifest("cm --namespace-selector team=web -- /bin/x")
	if got.code != cmdutil.ExitError || got.out != "" || !strings.Contains(got.err, "--grant-all-namespaces") {
		t.Errorf("without the permission to list namespaces: %s", got)
	}
}

func TestManifest_hasNoBudgetThatCouldBlockADrain(t *testing.T) {
	for version, want := range map[string]int{"v1.25.3": 0, "v1.26.15-eks-1": 0, "v1.27.0-gke.1": 1, "": 1} {
		got := newCluster(t, harktest.Options{Version: version}).manifest("cm -- /bin/x")
		budgets := strings.Count(got.out, "kind: PodDisruptionBudget")
		policies := strings.Count(got.out, "unhealthyPodEvictionPolicy: AlwaysAllow")
		if got.code != cmdutil.ExitDone || budgets != want || policies != want {
			t.Errorf("%s: want %d budgets with the policy: %s", version, want, got)
		}
	}
}

func TestManifest_grantsResourcesThatOnlyRBACKnows(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := c.manifest("cm --allow approve,sign=signers/example.com/x --allow impersonate=users/system:ann " +
		"--allow impersonate=groups,nodes --allow impersonate=userextras.authentication.k8s.io:sub=example.com/scope " +
		"-- /bin/x")

	rule := func(verbs, group, resource string, names ...string) rbacv1.PolicyRule {
		return rbacv1.PolicyRule{
			Verbs: strings.Fields(verbs), APIGroups: []string{group}, Resources: []string{resource}, ResourceNames: names,
		}
	}
	want := []rbacv1.PolicyRule{
		rule("approve sign", "certificates.k8s.io", "signers", "example.com/x"),
		rule("impersonate", "", "users", "system:ann"),
		rule("impersonate", "", "groups"),
		rule("impersonate", "", "nodes"),
		rule("impersonate", "authentication.k8s.io", "userextras/example.com/scope"),
	}
	if d := cmp.Diff(want, objectsIn[rbacv1.ClusterRole](t, got, "ClusterRole")[0].Rules); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}

func TestManifest_refusesWhatWouldFailOrGrantTooMuch(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	config := must.Get(clientcmd.LoadFromFile(c.kubeconfig))
	config.Contexts["odd"] = config.Contexts[config.CurrentContext].DeepCopy()
	config.Contexts["odd"].Namespace = "a;id"
	c.do(clientcmd.WriteToFile(*config, c.kubeconfig))

	t.Chdir(t.TempDir())
	write(t, "data.xml", strings.Repeat("<a></a>", 17_000))
	write(t, "huge", "")
	c.do(os.Truncate("huge", 64<<20))

	for flags, want := range map[string]string{
		"-n a;id":                             `invalid namespace "a;id"`,
		"-n a,b;id":                           `invalid namespace "b;id"`,
		"--context odd":                       `invalid namespace "a;id"`,
		"--grant-all-namespaces":              "needs --namespace-selector",
		"--allow impersonate=users:n=a":       "--allow must be",
		"--allow impersonate=users/ann:n=a":   "--allow must be",
		"--script data.xml":                   "kubectl apply can store at most 256 KiB",
		"--script huge":                       "at most 128 KiB",
		"--env A=" + strings.Repeat("<", 5e4): "the Deployment takes",

		"--field-manager " + strings.Repeat("m", 129): "at most 128 bytes",
		"--field-manager a\x01":                       "printable",
	} {
		got := c.manifest("cm " + flags + " -- /bin/x")
		if got.code != cmdutil.ExitUsage || got.out != "" || !strings.Contains(got.err, want) {
			t.Errorf("%.50s: exit %d; want 2 and %q\n%s", flags, got.code, want, got.err)
		}
	}
}

func TestManifest_shipsAScriptExactly(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	t.Chdir(t.TempDir())
	for _, content := range []string{
		strings.Repeat("x", 128<<10), "\ufeffa\r\n b \r\n", "a\u0085b\u0080\u2028\n", "\x7f\x00\ufffe", "<<",
	} {
		write(t, "data", content)
		got := objectsIn[corev1.ConfigMap](t, c.manifest("cm --script data -- /bin/x"), "ConfigMap")
		if len(got) != 1 || got[0].Data["data"] != content {
			t.Errorf("%.50q became %.50q", content, got[0].Data["data"])
		}
	}
}
