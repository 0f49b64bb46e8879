package root

import (
	"encoding/json"
	"fmt"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

func TestManifest_passesFlagsOn(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"-n", "team", "configmaps,deploy", "--image", "i:1", "--grace", "1m",
		"--on", "add,delete", "-A", "--shards", "2", "--", "./Sync_All.sh", "a  b", "$(date) $$")
	if got.code != cmdutil.ExitDone {
		t.Fatalf("exit %d; want 0\n%s", got.code, got.err)
	}

	for _, want := range []string{
		`
        - run
        - configmaps,deploy
        - --all-namespaces=true
        - --grace=1m0s
        - --on=add,delete
        - --shards=2
        - --dash=127.0.0.1:8088
        - --leader-elect
        - --leader-elect-resource-name=sync-all-configmaps
        - --health=:8080
        - --
        - ./Sync_All.sh
        - a  b
        - $$(date) $$$$
`,
		"      terminationGracePeriodSeconds: 75\n",
		`
  name: hark:team:sync-all-configmaps
rules:
- apiGroups:
  - ""
  resources:
  - configmaps
  verbs:
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - deployments
  verbs:
  - list
  - watch
`,
	} {
		if !strings.Contains(got.out, want) {
			t.Errorf("no %s in\n%s", want, got.out)
		}
	}

	// The manifest has no empty fields, except for emptyDir, which needs to be.
	out := strings.Replace(got.out, "emptyDir: {}", "", 1)
	for _, noise := range []string{"null", "{}", "status"} {
		if strings.Contains(out, noise) {
			t.Errorf("%q in\n%s", noise, got.out)
		}
	}
}

// manifestPod returns the pod of a manifest for ConfigMaps in the namespace ops, and all output.
func (c *cluster) manifestPod(flags string) (pod corev1.PodSpec, out, said string) {
	c.t.Helper()
	args := append([]string{
		"hark", "manifest", "--kubeconfig", c.kubeconfig,
		"cm", "-n", "ops", "--image", "i", "--name", "job",
	}, strings.Fields(flags)...)
	got := run(c.t.Context(), nil, append(args, "--", "/bin/x")...)
	if got.code != cmdutil.ExitDone {
		c.t.Fatalf("exit %d; want 0\n%s", got.code, got.err)
	}

	// The Deployment is the last document.
	var deployment appsv1.Deployment
	c.do(yaml.UnmarshalStrict([]byte(got.out[strings.LastIndex(got.out, "---\n"):]), &deployment))
	return deployment.Spec.Template.Spec, got.out, got.err
}

var scriptsName = regexp.MustCompile(`job-scripts-\w+`)

func TestManifest_givesEachVersionOfTheScriptsItsOwnConfigMap(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	nameFor := func(file string) string {
		_, out, _ := c.manifestPod("--script " + file)
		return scriptsName.FindString(out)
	}

	first := nameFor("doc.go")
	if again := nameFor("doc.go"); again != first {
		t.Errorf("the same script is in %q and in %q", first, again)
	}
	if nameFor("manifest_test.go") == first {
		t.Errorf("different scripts are both in %q", first)
	}
}

func TestManifest_labelsEachObjectForTheUninstall(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	_, out, _ := c.manifestPod("--script doc.go --shards 2 --allow get=nodes --allow get=pods:n=other")
	selector, err := labels.Parse(regexp.MustCompile(`-A -l (\S+)`).FindStringSubmatch(out)[1])
	c.do(err)

	for _, document := range strings.Split(out, "---\n")[1:] {
		var object metav1.PartialObjectMetadata
		c.do(yaml.Unmarshal([]byte(document), &object))
		if !selector.Matches(labels.Set(object.Labels)) {
			t.Errorf("%s %s does not match %s", object.Kind, object.Name, selector)
		}
	}
}

func TestManifest_givesVariablesAndFiles(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.do(c.Create(t.Context(), &corev1.Namespace{Name: "ops"}))
	c.createSecret("ops", "token")

	got, out, said := c.manifestPod(`-e A=1 --env B=a,b=$(A) -e A= -e HOME=/tmp/home --from secret/token --from cm/settings
		--mount secrets/token=/etc/token/ --mount configmap/ca.crt=/etc/ca --script doc.go`)

	var want corev1.PodSpec
	c.do(yaml.UnmarshalStrict([]byte(`
containers:
- env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: B, value: "a,b=$$(A)"}
  - {name: A}
  - {name: HOME, value: /tmp/home}
  envFrom: [{secretRef: {name: token}}, {configMapRef: {name: settings}}]
  volumeMounts:
  - {name: mount-0, mountPath: /etc/token, readOnly: true}
  - {name: mount-1, mountPath: /etc/ca, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  - {name: scripts, mountPath: /scripts}
  args: [run, cm, "--dash=127.0.0.1:8088", --leader-elect, --leader-elect-resource-name=job, "--health=:8080", --, /bin/x]
volumes:
- {name: mount-0, secret: {secretName: token}}
- {name: mount-1, configMap: {name: ca.crt}}
- {name: tmp, emptyDir: {}}
- {name: scripts, configMap: {name: `+scriptsName.FindString(out)+`, defaultMode: 0555}}`), &want))

	container := got.Containers[0]
	got = corev1.PodSpec{Volumes: got.Volumes, Containers: []corev1.Container{
		{
			Env:          container.Env,
			EnvFrom:      container.EnvFrom,
			VolumeMounts: container.VolumeMounts,
			Args:         container.Args,
		},
	}}
	if d := cmp.Diff(want, got); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}

	// The output has neither the Secret's value, plain or in base64, nor a
	// permission for Secrets.
	for _, leak := range []string{"opensesame12", "b3BlbnNlc2FtZTEy", "- secrets\n"} {
		if strings.Contains(out+said, leak) {
			t.Errorf("%q in\n%s%s", leak, out, said)
		}
	}
}

func TestManifest_makesTheRootReadOnly(t *testing.T) {
	_, out, _ := newCluster(t, harktest.Options{}).manifestPod("")
	for _, want := range []string{"readOnlyRootFilesystem: true", "mountPath: /tmp", "emptyDir: {}"} {
		if !strings.Contains(out, want) {
			t.Errorf("no %q in\n%s", want, out)
		}
	}
}

func TestManifest_setsResources(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for flags, want := range map[string]string{
		"":                           `{"requests":{"cpu":"100m","memory":"128Mi"}}`,
		"--requests memory=1Gi":      `{"requests":{"cpu":"100m","memory":"1Gi"}}`,
		"--limits cpu=2,memory=64Mi": `{"limits":{"cpu":"2","memory":"64Mi"},"requests":{"cpu":"100m","memory":"64Mi"}}`,
		"--requests cpu=1 --requests memory=0 --limits cpu=1000m": `{"limits":{"cpu":"1"},"requests":{"cpu":"1","memory":"0"}}`,
	} {
		pod, _, _ := c.manifestPod(flags)
		got, err := json.Marshal(pod.Containers[0].Resources)
		if err != nil || string(got) != want {
			t.Errorf("%s: %s, %v; want %s", flags, got, err, want)
		}
	}
}

func TestManifest_namesTheSameRequestAboveItsLimitEveryTime(t *testing.T) {
	args := strings.Fields("hark manifest -s 127.0.0.1:1 cm --image i " +
		"--requests memory=2Gi,cpu=2 --limits memory=1Gi,cpu=1 -- ./x")

	// An order that depends on a map would differ in some of these runs.
	for range 100 {
		got := run(t.Context(), nil, args...)
		if want := "more cpu than --limits"; !strings.Contains(got.err, want) {
			t.Fatalf("no %q in\n%s", want, got.err)
		}
	}
}

func TestManifest_saysHowToReachMetricsAndDashboard(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	kubectl := "kubectl -n ops" + c.kubeconfigFlag()
	forward := "  " + kubectl + ` port-forward "$(` + kubectl +
		` get lease job -o jsonpath='{.spec.holderIdentity}' | cut -d_ -f1)" `
	for flags, want := range map[string]string{
		"": "8080 8088\nMetrics: http://localhost:8080/metrics\n" +
			"Dashboard: http://localhost:8088/\n",
		"--dash :8080": "8081 8080\nMetrics: http://localhost:8081/metrics\n" +
			"Dashboard: http://localhost:8080/\n",
		"--dash off": "8080\nMetrics: http://localhost:8080/metrics\n",
	} {
		_, out, said := c.manifestPod(flags)
		if !strings.HasSuffix(said, forward+want) ||
			!strings.Contains(strings.ReplaceAll(out, "\n# ", "\n"), said+"---\n") {
			t.Errorf("%s: want %s%s on stderr and as a comment:\n%s%s", flags, forward, want, said, out)
		}
	}
}

func TestManifest_doesNotRepeatAWrongVariable(t *testing.T) {
	got := run(t.Context(), nil, "hark", "manifest", "cm", "--image", "i", "--env", "opensesame12", "--", "./x")
	if got.code != cmdutil.ExitUsage ||
		!strings.Contains(got.err, "--from secret/NAME") ||
		strings.Contains(got.err, "opensesame12") {
		t.Errorf("exit %d\n%s", got.code, got.err)
	}
}

func TestManifest_givesProbesAndDashboardDifferentPorts(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"deploy", "--dash", ":8080", "--image", "i:1", "--", "./x")
	for _, want := range []string{"- --dash=:8080\n", "- --health=:8081\n", "- containerPort: 8081\n"} {
		if !strings.Contains(got.out, want) {
			t.Errorf("no %q in\n%s%s", want, got.out, got.err)
		}
	}
}

func TestManifest_grantsRightsOnlyForANamedObject(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"deploy/web", "--image", "i:1", "--", "./x")
	want := "  resourceNames:\n  - web\n  resources:\n  - deployments\n"
	if got.code != cmdutil.ExitDone ||
		!strings.Contains(got.out, want) ||
		strings.Contains(got.out, "ClusterRole") {
		t.Errorf("exit %d without %s:\n%s%s", got.code, want, got.out, got.err)
	}
}

func TestManifest_suggestsNoFlagOfOtherCommands(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"widgets", "--image", "i:1", "--", "./x")
	if got.code != cmdutil.ExitError || !strings.HasSuffix(got.err, "\ntry: kubectl api-resources"+c.kubeconfigFlag()+"\n") {
		t.Errorf("exit %d\n%s", got.code, got.err)
	}
}

func TestManifest_rejectsFlagsThatCannotWorkInAPod(t *testing.T) {
	for args, want := range map[string]string{
		"configmaps -- ./x":                                           "error: --image IMAGE is missing",
		"configmaps --image i --replicas 0 -- ./x":                    "error: --replicas must be at least 1, not 0",
		"cm --image i -- kubectl get cm":                              "--name NAME is missing",
		"cm --image i --allow pach=cm -- ./x":                         "--allow must be",
		"cm --image i --allow get=cm:l=a -- ./x":                      "--allow must be",
		"cm --image i --allow patch=deploy/status -- ./x":             "write :sub=status",
		"cm --image i --script doc.go -- ./x":                         "no --script ships ./x",
		"cm --image i --script doc.go -- ./doc.go":                    "has no interpreter",
		"cm --image i --script absent -- ./x":                         "--script: open absent",
		"cm --image i --script doc.go --script ../hook/doc.go -- ./x": "names must differ",
		"cm --image i --script ../hook/doc.go -- ../hook/doc.go":      "the script is ./doc.go",
		"cm --image i --env 1=a -- ./x":                               "--env must be",
		"cm --image i --from token -- ./x":                            "--from must be",
		"cm --image i --from pod/a -- ./x":                            "--from must be",
		"cm --image i --from secret/A -- ./x":                         "--from must be",
		"cm --image i --mount secret/a -- ./x":                        "--mount must be",
		"cm --image i --mount secret/a=etc -- ./x":                    "--mount must be",
		"cm --image i --mount secret/a=/tmp -- ./x":                   "overlaps /tmp",
		"cm --image i --mount secret/a=/ -- ./x":                      "overlaps",
		"cm --image i --mount secret/a=/scripts/a -- ./x":             "overlaps /scripts",
		"cm --image i --mount cm/a=/a --mount cm/b=/a/ -- ./x":        "overlaps /a",
		"cm --image i --requests mem=1Gi -- ./x":                      "--requests takes",
		"cm --image i --limits memory=1GB -- ./x":                     "--limits takes",
		"cm --image i --limits cpu=-1 -- ./x":                         "--limits takes",
		"cm --image i --requests cpu=2 --limits cpu=1 -- ./x":         "more cpu than --limits",
		"cm --image i --dash :0 -- ./x":                               "a fixed port",
		"cm --image i --dash 8088 -- ./x":                             "a fixed port",
		"configmaps --image i":                                        "error: a program to run is missing",
		"configmaps --image i --state s -- ./x":                       "error: unknown flag: --state",
		"configmaps --image i --workers 0 -- ./x":                     "error: --workers",
		"configmaps --image i --name A_b -- ./x":                      `error: --name "A_b"`,
		"configmaps --image i --shards 200 -- ./x":                    "200",
		"configmaps --image i -- sh -c echo${IFS}{name}":              "error: ",
	} {
		got := run(t.Context(), nil,
			append([]string{"hark", "manifest", "-s", "127.0.0.1:1"}, strings.Fields(args)...)...)
		if got.code != cmdutil.ExitUsage || !strings.Contains(got.err, want) {
			t.Errorf("%s: exit %d, want %d and %q\n%s", args, got.code, cmdutil.ExitUsage, want, got.err)
		}
	}
}

func TestManifest_grantsSubresources(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"cm", "--allow", "patch=deploy/web:sub=scale", "--image", "i", "--", "./x")
	if want := "  - web\n  resources:\n  - deployments/scale\n  verbs:\n  - patch\n"; !strings.Contains(got.out, want) {
		t.Errorf("no %s in\n%s%s", want, got.out, got.err)
	}
}

func TestManifest_writesTheRightsForAScope(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"-n", "ops", "configmaps", "--image", "i:1", "--name", "job", selectWeb,
		"--related-optional", "owned=gadgetry.example.com", "--related", "all=secrets:n=infra",
		"--finalizer", "example.com/f", "--allow", "get=pods",
		"--shards", "2", "--divide-cache", "--", "./sync.sh")
	if got.code != cmdutil.ExitDone {
		t.Fatalf("exit %d; want 0\n%s", got.code, got.err)
	}

	var rights []string
	for document := range strings.SplitSeq(got.out, "---\n") {
		var role rbacv1.Role
		c.do(yaml.Unmarshal([]byte(document), &role))
		for _, rule := range role.Rules {
			rights = append(rights, fmt.Sprint(role.Kind, " ", path.Join(role.Namespace, role.Name), " ",
				rule.Verbs, rule.Resources, rule.APIGroups))
		}
	}

	want := []string{
		"Role infra/hark:ops:job [list watch] [secrets] []",
		"Role ops/job [get list watch update] [leases] [coordination.k8s.io]",
		"Role ops/job [create] [leases] [coordination.k8s.io]",
		"ClusterRole hark:ops:job [list watch] [namespaces] []",
		"ClusterRole hark:ops:job:selected [list watch] [configmaps] []",
		"ClusterRole hark:ops:job:selected [list watch] [gadgetry] [example.com]",
		"ClusterRole hark:ops:job:selected [get] [pods] []",
		"ClusterRole hark:ops:job:selected [patch] [configmaps] []",
	}
	if d := cmp.Diff(want, rights); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}

	for text, times := range map[string]int{
		"- --namespace-selector=team=web\n":                 1,
		"- --divide-cache=true\n":                           1,
		"- --related-optional=owned=gadgetry.example.com\n": 1,
		"- --namespace=":                                    0,
		"kind: ClusterRoleBinding\n":                        1,
		"--clusterrole=hark:ops:job:selected --serviceaccount=ops:job -n NAMESPACE --kubeconfig ": 1,
	} {
		if strings.Count(got.out, text) != times {
			t.Errorf("want %d times %q in\n%s", times, text, got.out)
		}
	}
}
