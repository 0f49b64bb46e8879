package main

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark/cmd/hark-apiserver/internal/etcd"
)

// post creates an object from YAML, as a user or, for "", as the administrator.
func post(t *testing.T, api kubernetes.Interface, user, path, object string) error {
	request := api.CoreV1().RESTClient().Post().AbsPath(path).Body([]byte(object)).SetHeader("Content-Type", "application/yaml")
	if user != "" {
		request.SetHeader("Impersonate-User", user)
	}
	return request.Do(t.Context()).Error()
}

func mustPost(t *testing.T, api kubernetes.Interface, path, object string) {
	t.Helper()
	if err := post(t, api, "", path, object); err != nil {
		t.Fatal(err)
	}
}

const inDefault = "/api/v1/namespaces/default/"

// The rules are Kubernetes' own. This test shows that each layer is connected.
func TestAPIServer_hasTheRulesAndObjectsOfKubernetes(t *testing.T) {
	_, ready := serves(t)
	api := clientOf(t, ready.Kubeconfig)
	mustPost(t, api, inDefault+"limitranges", `{metadata: {name: a}, spec: {limits: [{type: Container, max: {cpu: 1}}]}}`)
	mustPost(t, api, inDefault+"services", `{metadata: {name: a}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30011}]}}`)
	for _, tc := range []struct{ user, resource, object, want string }{
		{"", "pods", `{metadata: {name: a}, spec: {dnsPolicy: None, containers: [{name: c, image: i}]}}`, "must provide `dnsConfig`"},
		{"", "pods", `{metadata: {name: a}, spec: {containers: [{name: c, image: i, resources: {limits: {cpu: 2}}}]}}`, "maximum cpu usage"},
		{"", "services", `{metadata: {name: b}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30011}]}}`, "already allocated"},
		{"", "podtemplates", `{metadata: {name: a}, template: {spec: {containers: [{name: c, image: i, args: [` + strings.Repeat("x", 1600_000) + `]}]}}}`, "request is too large"},
		{"nobody", "configmaps", `{metadata: {name: a}}`, "forbidden"},
	} {
		if err := post(t, api, tc.user, inDefault+tc.resource, tc.object); err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%.100s: %v; want %q", tc.object, err, tc.want)
		}
	}
	mustPost(t, api, "/apis/rbac.authorization.k8s.io/v1/namespaces/default/rolebindings", `{metadata: {name: a}, roleRef: {kind: ClusterRole, name: cluster-admin}, subjects: [{kind: User, name: nobody}]}`)
	eventually(t, "a default role applies", func() bool { return post(t, api, "nobody", inDefault+"configmaps", `{metadata: {name: a}}`) == nil })
	for _, path := range []string{inDefault + "services/kubernetes", "/apis/scheduling.k8s.io/v1/priorityclasses/system-node-critical", "/api/v1/namespaces/kube-system"} {
		if err := api.CoreV1().RESTClient().Get().AbsPath(path).Do(t.Context()).Error(); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
	if version, err := api.Discovery().ServerVersion(); err != nil || !strings.HasPrefix(version.GitVersion, "v1.") || !strings.HasSuffix(version.GitVersion, "+hark") {
		t.Errorf("version %v, %v", version, err)
	}
}

func TestAPIServer_expiresOldVersionsOfOneResource(t *testing.T) {
	var objects strings.Builder
	objects.WriteString(rules + "---\n" + strings.NewReplacer("widget", "gadget", "Widget", "Gadget").Replace(definition))
	for i := range etcd.History + 1 {
		fmt.Fprintf(&objects, "---\n{apiVersion: v1, kind: Secret, metadata: {name: s%d}}\n---\n{apiVersion: example.com/v1, kind: Widget, metadata: {name: w%[1]d}}\n", i)
	}
	path := filepath.Join(t.TempDir(), "objects.yaml")
	write(t, path, objects.String())
	_, ready := serves(t, "--load", path)
	api := clientOf(t, ready.Kubeconfig).CoreV1()
	old := metav1.ListOptions{ResourceVersion: "2", ResourceVersionMatch: metav1.ResourceVersionMatchExact}
	if _, err := api.Secrets("").List(t.Context(), old); !apierrors.IsResourceExpired(err) {
		t.Errorf("an old list of the busy resource: %v", err)
	}
	for path, expired := range map[string]bool{"/api/v1/pods": false, "/apis/example.com/v1/gadgets": false, "/apis/example.com/v1/widgets": true} {
		if err := api.RESTClient().Get().AbsPath(path).VersionedParams(&old, metav1.ParameterCodec).Do(t.Context()).Error(); (err != nil) != expired {
			t.Errorf("an old list of %s: %v; want it expired: %t", path, err, expired)
		}
	}
	watching, err := api.Secrets("").Watch(t.Context(), metav1.ListOptions{ResourceVersion: "2"})
	if err != nil {
		t.Fatal(err)
	}
	defer watching.Stop()
	if event := <-watching.ResultChan(); !apierrors.IsResourceExpired(apierrors.FromObject(event.Object)) {
		t.Errorf("an old watch: %v", event)
	}
	page, err := api.Secrets("").List(t.Context(), metav1.ListOptions{Limit: 1})
	if err != nil || len(page.Items) != 1 || *page.RemainingItemCount != etcd.History {
		t.Errorf("a page: %v, %v", page, err)
	}
}

func TestAPIServer_followsAChangedDefinition(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rules.yaml")
	write(t, path, rules)
	_, ready := serves(t, "--load", path)
	client := clientOf(t, ready.Kubeconfig).CoreV1().RESTClient()
	describes := func(document, text string) bool {
		body, err := client.Get().AbsPath(document).SetHeader("Accept", "application/json").DoRaw(t.Context())
		return err == nil && strings.Contains(string(body), text)
	}
	for document, text := range map[string]string{
		"/openapi/v2": `"maximum":5`, "/openapi/v3/apis/example.com/v1": `"maximum":5`, "/openapi/v3": "apis/example.com/v1", "/openapi/v3/apis/apps/v1": `"enum":`,
	} {
		if !describes(document, text) {
			t.Errorf("%s lacks %s", document, text)
		}
	}
	stream, err := client.Get().AbsPath("/apis/example.com/v1/widgets").Param("watch", "true").Timeout(patience).Stream(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Close()
	patch := `[{"op": "replace", "path": "/spec/versions/0/schema/openAPIV3Schema/properties/spec/properties/size/maximum", "value": 7}]`
	if err := client.Patch(types.JSONPatchType).AbsPath("/apis/apiextensions.k8s.io/v1/customresourcedefinitions/widgets.example.com").Body([]byte(patch)).Do(t.Context()).Error(); err != nil {
		t.Fatal(err)
	}
	if !describes("/openapi/v3/apis/example.com/v1", `"maximum":7`) {
		t.Error("the document has the old schema")
	}
	if err := json.NewDecoder(stream).Decode(new(any)); err != io.EOF {
		t.Errorf("the watch with the old schema: %v; want its end", err)
	}
}

func TestStory_collectsGarbageAndEmptiesNamespaces(t *testing.T) {
	path := filepath.Join(t.TempDir(), "rules.yaml")
	write(t, path, rules+`---
{apiVersion: example.com/v1, kind: Widget, metadata: {name: owner, uid: u}}
---
{apiVersion: v1, kind: Service, metadata: {name: owned, ownerReferences: [{apiVersion: example.com/v1, kind: Widget, name: owner, uid: u}]}}
---
{apiVersion: example.com/v1, kind: Widget, metadata: {name: inside, namespace: shop}}
`)
	_, ready := serves(t, "--load", path, "--story")
	api := clientOf(t, ready.Kubeconfig)
	mustPost(t, api, "/api/v1/namespaces/shop/pods", `{metadata: {name: a}, spec: {containers: [{name: c, image: i}]}}`)
	mustPost(t, api, "/apis/batch/v1/namespaces/shop/jobs", `{metadata: {name: a}, spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}`)
	eventually(t, "the pod runs", func() bool {
		pod, err := api.CoreV1().Pods("shop").Get(t.Context(), "a", metav1.GetOptions{})
		return err == nil && pod.Status.Phase == corev1.PodRunning
	})
	if err := api.CoreV1().Pods("shop").GetLogs("a", &corev1.PodLogOptions{}).Do(t.Context()).Error(); err == nil || !strings.Contains(err.Error(), "runs no containers") {
		t.Errorf("logs: %v", err)
	}
	client := api.CoreV1().RESTClient()
	for deleted, follows := range map[string]string{
		"/apis/example.com/v1/namespaces/default/widgets/owner": inDefault + "services/owned",
		"/api/v1/namespaces/shop":                               "/apis/example.com/v1/namespaces/shop/widgets/inside",
	} {
		if err := errors.Join(client.Get().AbsPath(follows).Do(t.Context()).Error(), client.Delete().AbsPath(deleted).Do(t.Context()).Error()); err != nil {
			t.Fatal(err)
		}
		for _, path := range []string{deleted, follows} {
			eventually(t, path+" is gone", func() bool { return apierrors.IsNotFound(client.Get().AbsPath(path).Do(t.Context()).Error()) })
		}
	}
}

func TestStory_runsStatefulSetsAndJobs(t *testing.T) {
	_, ready := serves(t, "--story")
	api := clientOf(t, ready.Kubeconfig)
	mustPost(t, api, "/apis/apps/v1/namespaces/default/statefulsets", `{metadata: {name: a}, spec: {selector: {matchLabels: {app: a}},
  template: {metadata: {labels: {app: a}}, spec: {containers: [{name: c, image: i}]}},
  volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}`)
	mustPost(t, api, "/apis/batch/v1/namespaces/default/jobs", `{metadata: {name: b}, spec: {completionMode: Indexed, completions: 1,
  template: {spec: {restartPolicy: Never, containers: [{name: c, image: i}]}}}}`)
	eventually(t, "the set is ready", func() bool {
		set, err := api.AppsV1().StatefulSets("default").Get(t.Context(), "a", metav1.GetOptions{})
		return err == nil && set.Status.ReadyReplicas == 1
	})
	eventually(t, "the claim is bound", func() bool {
		claim, err := api.CoreV1().PersistentVolumeClaims("default").Get(t.Context(), "data-a-0", metav1.GetOptions{})
		return err == nil && claim.Status.Phase == corev1.ClaimBound
	})
	eventually(t, "the job is complete", func() bool {
		job, err := api.BatchV1().Jobs("default").Get(t.Context(), "b", metav1.GetOptions{})
		return err == nil && job.Status.CompletionTime != nil
	})
}

func TestStory_retriesWritesThatAdmissionHasRejected(t *testing.T) {
	_, ready := serves(t, "--story")
	api := clientOf(t, ready.Kubeconfig)
	client := api.CoreV1().RESTClient()
	var calls atomic.Int32
	broken := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { calls.Add(1) }))
	defer broken.Close()
	ca := base64.StdEncoding.EncodeToString(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: broken.Certificate().Raw}))
	const webhooks = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
	mustPost(t, api, "/api/v1/namespaces", `{metadata: {name: shop}}`)
	mustPost(t, api, "/api/v1/namespaces/shop/configmaps", `{metadata: {name: a}}`)
	mustPost(t, api, webhooks, `{metadata: {name: a}, webhooks: [{name: a.b.test, sideEffects: None, admissionReviewVersions: [v1],
  clientConfig: {url: "`+broken.URL+`", caBundle: `+ca+`}, rules: [{apiGroups: [""], apiVersions: [v1], operations: [DELETE, UPDATE], resources: [configmaps, pods/status]}]}]}`)
	eventually(t, "the webhook is called", func() bool {
		return client.Delete().AbsPath("/api/v1/namespaces/shop/configmaps/a").Param("dryRun", "All").Do(t.Context()).Error() != nil
	})
	for _, start := range []func() error{
		func() error {
			return post(t, api, "", inDefault+"pods", `{metadata: {name: a}, spec: {containers: [{name: c, image: i}]}}`)
		},
		func() error { return api.CoreV1().Namespaces().Delete(t.Context(), "shop", metav1.DeleteOptions{}) },
	} {
		before := calls.Load()
		if err := start(); err != nil {
			t.Fatal(err)
		}
		eventually(t, "the story has tried", func() bool { return calls.Load() > before })
	}
	if err := client.Delete().AbsPath(webhooks + "/a").Do(t.Context()).Error(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the pod runs and the namespace is gone", func() bool {
		pod, _ := api.CoreV1().Pods("default").Get(t.Context(), "a", metav1.GetOptions{})
		_, err := api.CoreV1().Namespaces().Get(t.Context(), "shop", metav1.GetOptions{})
		return pod.Status.Phase == corev1.PodRunning && apierrors.IsNotFound(err)
	})
}

func TestStory_followsADefinitionWithOtherVersions(t *testing.T) {
	_, ready := serves(t, "--story")
	api := clientOf(t, ready.Kubeconfig)
	const definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	crd, _, _ := strings.Cut(definition, "---")
	for _, version := range []string{"v1alpha1", "v2"} {
		mustPost(t, api, definitions, strings.Replace(crd, "name: v1", "name: "+version, 1))
		mustPost(t, api, "/api/v1/namespaces", `{metadata: {name: shop}}`)
		eventually(t, "an object is created", func() bool {
			return post(t, api, "", "/apis/example.com/"+version+"/namespaces/shop/widgets", `{apiVersion: example.com/`+version+`, kind: Widget, metadata: {name: a}}`) == nil
		})
		for _, path := range []string{"/api/v1/namespaces/shop", definitions + "/widgets.example.com"} {
			eventually(t, path+" is gone", func() bool {
				return apierrors.IsNotFound(api.CoreV1().RESTClient().Delete().AbsPath(path).Do(t.Context()).Error())
			})
		}
	}
}
