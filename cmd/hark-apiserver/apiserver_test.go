package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// serves starts "hark-apiserver -o json" and returns its output.
func serves(t *testing.T, args ...string) (*live, serverReadyJSON) {
	t.Helper()
	hark := start(t, append([]string{"-o", "json"}, args...)...)
	hark.prints("}\n")
	var ready serverReadyJSON
	if err := json.Unmarshal([]byte(hark.out.String()), &ready); err != nil {
		t.Fatalf("%v in %s", err, hark.out)
	}
	if ready.Schema != "hark.apiserver/v1" {
		t.Errorf("schema %q", ready.Schema)
	}
	return hark, ready
}

// clientOf returns a client for a kubeconfig.
func clientOf(t *testing.T, kubeconfig string) kubernetes.Interface {
	t.Helper()
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	config.QPS = -1
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.CloseIdleConnections)
	api, err := kubernetes.NewForConfigAndClient(config, client)
	if err != nil {
		t.Fatal(err)
	}
	return api
}

// eventually waits for a condition.
func eventually(t *testing.T, what string, met func() bool) {
	t.Helper()
	err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, patience, true, func(context.Context) (bool, error) { return met(), nil })
	if err != nil {
		t.Fatalf("waiting until %s: %v", what, err)
	}
}

// exists reports whether a file exists.
func exists(t *testing.T, path string) bool {
	t.Helper()
	_, err := os.Lstat(path)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		t.Fatal(err)
	}
	return err == nil
}

// read returns the content of a file.
func read(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func TestAPIServer_printsItsAddressAndExamples(t *testing.T) {
	for lang, pattern := range map[string]string{
		"en": `^API server (https://127\.0\.0\.1:\d+), kubeconfig (\S+\.kubeconfig); Ctrl\+C to quit\ntry: kubectl --kubeconfig (\S+) get namespaces\n$`,
		"zh": `^API server (https://127\.0\.0\.1:\d+)，kubeconfig (\S+\.kubeconfig)；Ctrl\+C 退出\ntry: kubectl --kubeconfig (\S+) get namespaces\n$`,
	} {
		t.Run(lang, func(t *testing.T) {
			hark := start(t, "--lang", lang)
			hark.prints("get namespaces\n")
			found := regexp.MustCompile(pattern).FindStringSubmatch(hark.out.String())
			if found == nil || found[2] != found[3] {
				t.Fatalf("stdout does not match %s:\n%s", pattern, hark.out)
			}
			if info, err := os.Stat(found[2]); err != nil || info.Mode().Perm()&0o077 != 0 {
				t.Errorf("kubeconfig: %v, %v", info, err)
			}
			if code := get(t, found[1]+"/readyz"); code != http.StatusOK {
				t.Errorf("/readyz without the token: %d", code)
			}
			if code := get(t, found[1]+"/api/v1/secrets"); code != http.StatusForbidden {
				t.Errorf("/api/v1/secrets without the token: %d; want %d", code, http.StatusForbidden)
			}
			if code := hark.interrupt(); code != exitDone || hark.err.String() != "" {
				t.Errorf("exit %d; stderr:\n%s", code, hark.err)
			}
			if exists(t, found[2]) {
				t.Error("the kubeconfig is left")
			}
		})
	}
}

// get requests a URL without credentials and returns the status code.
func get(t *testing.T, url string) int {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	answer, err := client.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	_ = answer.Body.Close()
	return answer.StatusCode
}

func TestAPIServer_isReachedWithItsKubeconfig(t *testing.T) {
	for _, addr := range []string{"127.0.0.1:0", "localhost:0", "0.0.0.0:0"} {
		_, ready := serves(t, "--unsafe-any-address", "--addr", addr)
		if !strings.HasPrefix(ready.URL, "https://127.0.0.1:") {
			t.Errorf("--addr %s is at %s", addr, ready.URL)
		}
		if _, err := clientOf(t, ready.Kubeconfig).CoreV1().Namespaces().Get(t.Context(), "default", metav1.GetOptions{}); err != nil {
			t.Errorf("--addr %s: %v", addr, err)
		}
	}
}

const rules = `apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  names: {plural: widgets, kind: Widget}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties: {spec: {type: object, properties: {size: {type: integer, maximum: 5}}}}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: keep}
spec:
  matchConstraints:
    resourceRules: [{apiGroups: [""], apiVersions: [v1], operations: [CREATE], resources: [configmaps]}]
  validations: [{expression: "object.metadata.name != 'bad'", message: the name is bad}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: keep}
spec: {policyName: keep, validationActions: [Deny]}
`

func TestAPIServer_enforcesLoadedSchemasAndPolicies(t *testing.T) {
	path := filepath.Join(tempDir(t), "rules.yaml")
	write(t, path, rules)
	_, ready := serves(t, "--load", path)
	api := clientOf(t, ready.Kubeconfig)
	create := func(path, object string) error {
		return api.CoreV1().RESTClient().Post().AbsPath(path).Body([]byte(object)).SetHeader("Content-Type", "application/json").Do(t.Context()).Error()
	}
	err := create("/apis/example.com/v1/namespaces/default/widgets", `{"apiVersion": "example.com/v1", "kind": "Widget", "metadata": {"name": "w"}, "spec": {"size": 99}}`)
	if err == nil || !strings.Contains(err.Error(), "should be less than or equal to 5") {
		t.Errorf("a custom resource that its schema forbids: %v", err)
	}
	eventually(t, "the policy rejects an object", func() bool { // the server reads policies once a second
		_, err := api.CoreV1().ConfigMaps("default").Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "bad"}}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return err != nil && strings.Contains(err.Error(), "the name is bad")
	})
	if err := create("/api/v1/namespaces/default/configmaps", `{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "good"}}`); err != nil {
		t.Error(err)
	}
}

func TestAPIServer_runsTheStoryOnlyOnRequest(t *testing.T) {
	for _, played := range []bool{false, true} {
		args := []string{"--story"}
		if !played {
			args = nil
		}
		_, ready := serves(t, args...)
		api := clientOf(t, ready.Kubeconfig)
		if _, err := api.CoreV1().Pods("default").Create(t.Context(), &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "tmp"}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "i"}}},
		}, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
		if !played {
			nodes, err := api.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
			if err != nil || len(nodes.Items) > 0 {
				t.Errorf("without a story: %v, %v", nodes, err)
			}
			continue
		}
		watching, err := api.CoreV1().Pods("default").Watch(t.Context(), metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer watching.Stop()
		for event := range watching.ResultChan() {
			if p, ok := event.Object.(*corev1.Pod); ok && p.Status.Phase == corev1.PodRunning {
				break
			}
		}
	}
}

func TestAPIServer_failsIfItsAddressIsInUse(t *testing.T) {
	dir := tempDir(t)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = listener.Close() }()
	path := filepath.Join(dir, "config")
	got := run(t.Context(), "--addr", listener.Addr().String(), "--kubeconfig-out", path)
	if got.code != exitError || !strings.HasPrefix(got.err, "error: listen tcp "+listener.Addr().String()) ||
		!strings.Contains(got.err, "try: hark-apiserver without --addr") || got.out != "" {
		t.Errorf("%s; want an error and a hint", got)
	}
	if exists(t, path) {
		t.Error("a kubeconfig is left")
	}
}

func TestAPIServer_endsAfterTheTimeOfFor(t *testing.T) {
	got := run(t.Context(), "--for", "1ms", "--story")
	if got.code != exitDone || got.err != "" || !strings.Contains(got.out, "try: kubectl") {
		t.Errorf("%s; want exit 0 and examples", got)
	}
}

func pipe(t *testing.T) (reader, writer *os.File) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = reader.Close(), writer.Close() })
	return reader, writer
}

func TestAPIServer_endsIfItCannotPrintItsAddress(t *testing.T) {
	var said strings.Builder
	reader, out := pipe(t)
	_ = reader.Close()
	cmd := command(t.Context())
	cmd.Stdout, cmd.Stderr = out, &said
	_ = cmd.Run()
	code := cmd.ProcessState.ExitCode()
	if code != exitDone || said.String() != "" {
		t.Errorf("exit %d: %s", code, said.String())
	}
}

func TestAPIServer_canBeInterruptedWhileItReadsItsInput(t *testing.T) {
	in, typing := pipe(t) // an input that stays open
	hark := startWithInput(t, in, "--load", "-")
	if _, err := typing.Write([]byte(strings.Repeat("# more than a pipe holds\n", 50_000))); err != nil { // returns when the server reads
		t.Fatal(err)
	}
	if code := hark.interrupt(); code != exitDone || hark.out.String() != "" || hark.err.String() != "" {
		t.Errorf("exit %d: %s%s", code, hark.out, hark.err)
	}
}
