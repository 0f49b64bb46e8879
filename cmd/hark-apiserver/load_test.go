package main

import (
	"path/filepath"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	twoInYAML = `# Comments and empty documents do not count.
---
apiVersion: v1
kind: ConfigMap
metadata: {name: one, namespace: shop}
---
---
apiVersion: v1
kind: Secret
metadata: {name: two}
data: {a: Yg==}
`
	twoInJSON = `{"apiVersion":"v1","kind":"Pod","metadata":{"name":"three"},"spec":{"containers":[{"name":"c","image":"i"}]},
"status":{"phase":"Running"}} {"apiVersion":"v1","kind":"List","items":[
{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"four"}},
{"apiVersion":"v1","kind":"Service","metadata":{"name":"kubernetes","resourceVersion":"7"},"spec":{"clusterIP":"10.96.0.1"}}]}`
	definition = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  names: {plural: widgets, kind: Widget}
  scope: Namespaced
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
apiVersion: example.com/v1
kind: Widget
metadata: {name: five}
`
)

func TestLoad_readsFilesOfAllFormats(t *testing.T) {
	dir := tempDir(t)
	var args []string
	for name, content := range map[string]string{"a,b.yaml": twoInYAML, "c.json": twoInJSON, "definition.yaml": definition} {
		path := filepath.Join(dir, name)
		write(t, path, content)
		args = append(args, "--load", path)
	}
	hark, ready := serves(t, args...)
	if ready.Loaded != 7 {
		t.Errorf("%d objects were loaded; want 7", ready.Loaded)
	}
	api := clientOf(t, ready.Kubeconfig)
	if pod, err := api.CoreV1().Pods("default").Get(t.Context(), "three", metav1.GetOptions{}); err != nil || pod.Status.Phase != "Running" {
		t.Errorf("the pod: %v, %v", pod, err)
	}
	if _, err := api.CoreV1().Namespaces().Get(t.Context(), "shop", metav1.GetOptions{}); err != nil {
		t.Errorf("the namespace of a loaded object: %v", err)
	}
	widgets, err := api.CoreV1().RESTClient().Get().AbsPath("/apis/example.com/v1/namespaces/default/widgets").DoRaw(t.Context())
	if err != nil || !strings.Contains(string(widgets), `"name":"five"`) {
		t.Errorf("widgets: %s, %v", widgets, err)
	}
	hark.interrupt()
}

func TestLoad_readsStandardInput(t *testing.T) {
	hark := startWithInput(t, strings.NewReader(twoInYAML), "--load", "-", "-o", "json")
	hark.prints(`"loaded":2}`)
	if code := hark.interrupt(); code != exitDone || hark.err.String() != "" {
		t.Errorf("exit %d: %s", code, hark.err)
	}
}

func TestLoad_namesAnInvalidObjectByFileAndNumber(t *testing.T) {
	const good = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n---\n"
	dir := tempDir(t)
	for content, want := range map[string]string{
		good + "kind: Nope\napiVersion: nope/v1\nmetadata: {name: b}\n":                  `Nope b: no matches for kind "Nope" in version "nope/v1"`,
		good + "kind: ConfigMap\napiVersion: v1\n":                                       "metadata.name is required",
		good + "kind: ConfigMap\napiVersion: v1\nmetadata: {name: a}\n":                  "already exists",
		good + "kind: Pod\napiVersion: v1\nmetadata: {name: b}\nspec: {containers: 7}\n": "Pod b: json: cannot unmarshal number into Go struct field PodSpec.spec.containers",
		good + "[1, 2]\n": "cannot unmarshal array",
		good + "kind: ConfigMap\napiVersion: v1\nmetadata: {name: a/b}\n":   "may not contain '/'",
		good + strings.Replace(definition, "type: object", "type: nope", 1): "Invalid value",
		good + "a: b: c\n":    "mapping values are not allowed",
		good + "\x00\x01\n":   "control characters are not allowed",
		good + `{"kind": 1`:   "",
		good + "just words\n": "cannot unmarshal string",
	} {
		path := filepath.Join(dir, "objects")
		write(t, path, content)
		kubeconfig := filepath.Join(dir, "config")
		got := run(t.Context(), "--load", path, "--kubeconfig-out", kubeconfig)
		if got.code != exitError || !strings.HasPrefix(got.err, "error: "+path+": object 2: ") ||
			!strings.Contains(got.err, want) || !strings.Contains(got.err, "\ntry: ") || got.out != "" {
			t.Errorf("%q:\n%s", content, got)
		}
		if exists(t, kubeconfig) {
			t.Errorf("%q: a kubeconfig is left", content)
		}
	}
}

func TestLoad_keepsTheUIDsOfADumpAndReplacesWhatTheServerCreates(t *testing.T) {
	path := filepath.Join(tempDir(t), "dump.yaml")
	write(t, path, strings.Replace(definition, "{name: widgets.example.com}", "{name: widgets.example.com, uid: kept}", 1)+`---
{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.example.com}, spec: {group: example.com, version: v1, groupPriorityMinimum: 1000, versionPriority: 100}}
`)
	_, ready := serves(t, "--load", path)
	crd, err := clientOf(t, ready.Kubeconfig).CoreV1().RESTClient().Get().AbsPath("/apis/apiextensions.k8s.io/v1/customresourcedefinitions").DoRaw(t.Context())
	if err != nil || !strings.Contains(string(crd), `"uid":"kept"`) {
		t.Errorf("%s, %v", crd, err)
	}
}
