//go:build unix

package cluster

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// These tests start a real control plane. If its binaries are not in the cache,
// they are built first.

func TestCluster_behavesLikeARealControlPlane(t *testing.T) {
	skipShort(t)
	c := Start(t, Options{
		Nodes: 2, APIServerArgs: []string{"--feature-gates=ShardedListAndWatch=true"},
	})
	client := clientFor(t, c.Config())

	for _, test := range []struct {
		name string
		run  func(*testing.T, *Cluster, *kubernetes.Clientset)
	}{
		{"the nodes are there", nodesAreThere},
		{"a pod runs and is deleted", podRunsAndIsDeleted},
		{"a deployment is rolled out and collected", deploymentIsRolledOut},
		{"a namespace is deleted", namespaceIsDeleted},
		{"a user has the rights that are granted", userHasGrantedRights},
		{"the kubeconfig leads to the same server", kubeconfigLeadsToTheServer},
		{"the server has the pinned version", serverHasPinnedVersion},
		{"feature gates are on", featureGatesAreOn},
		{"a restart keeps data and rights", restartKeepsDataAndRights},
		{"the controllers work after a restart", podRunsAndIsDeleted},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, c, client) })
	}
}

func nodesAreThere(t *testing.T, _ *Cluster, client *kubernetes.Clientset) {
	nodes, err := client.CoreV1().Nodes().List(t.Context(), metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}

	if got := len(nodes.Items); got != 2 {
		t.Errorf("got %d nodes; want 2", got)
	}
	for i := range nodes.Items {
		if err := checkNodeSchedulable(&nodes.Items[i]); err != nil {
			t.Error(err)
		}
	}
}

func podRunsAndIsDeleted(t *testing.T, _ *Cluster, client *kubernetes.Clientset) {
	pods := client.CoreV1().Pods("default")
	events := watched(t, func(ctx context.Context) (watch.Interface, error) {
		return pods.Watch(ctx, metav1.ListOptions{FieldSelector: "metadata.name=tmp"})
	})

	if _, err := pods.Create(t.Context(), newPod("tmp"), metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	await(t, events, func(e watch.Event) bool {
		pod := e.Object.(*corev1.Pod)
		return pod.Status.Phase == corev1.PodRunning && pod.Spec.NodeName != "" &&
			pod.Status.PodIP != ""
	})

	if err := pods.Delete(t.Context(), "tmp", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	await(t, events, func(e watch.Event) bool { return e.Type == watch.Deleted })
	if _, err := pods.Get(t.Context(), "tmp", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
		t.Errorf("after the deletion: got %v; want not found", err)
	}
}

func deploymentIsRolledOut(t *testing.T, _ *Cluster, client *kubernetes.Clientset) {
	const replicas = 5
	deployments := client.AppsV1().Deployments("default")
	pods := watched(t, func(ctx context.Context) (watch.Interface, error) {
		return client.CoreV1().Pods("default").
			Watch(ctx, metav1.ListOptions{LabelSelector: "app=web"})
	})

	web := newDeployment("web", replicas)
	if _, err := deployments.Create(t.Context(), web, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	running := map[string]bool{}
	await(t, pods, func(e watch.Event) bool {
		pod := e.Object.(*corev1.Pod)
		if pod.Status.Phase == corev1.PodRunning {
			running[pod.Name] = true
		}
		return len(running) == replicas
	})

	if err := deployments.Delete(t.Context(), "web", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	await(t, pods, func(e watch.Event) bool {
		if e.Type == watch.Deleted {
			delete(running, e.Object.(*corev1.Pod).Name)
		}
		return len(running) == 0
	})
}

func namespaceIsDeleted(t *testing.T, _ *Cluster, client *kubernetes.Clientset) {
	namespaces := client.CoreV1().Namespaces()
	events := watched(t, func(ctx context.Context) (watch.Interface, error) {
		return namespaces.Watch(ctx, metav1.ListOptions{FieldSelector: "metadata.name=short"})
	})

	short := &corev1.Namespace{Name: "short"}
	if _, err := namespaces.Create(t.Context(), short, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	inside := &corev1.ConfigMap{Name: "inside"}
	_, err := client.CoreV1().ConfigMaps("short").Create(t.Context(), inside, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}

	if err := namespaces.Delete(t.Context(), "short", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	await(t, events, func(e watch.Event) bool { return e.Type == watch.Deleted })
}

func userHasGrantedRights(t *testing.T, c *Cluster, client *kubernetes.Clientset) {
	for _, who := range []struct {
		config  *rest.Config
		subject rbacv1.Subject
	}{
		{
			configFor(t, c, "jane"),
			rbacv1.Subject{Kind: "User", Name: "jane", APIGroup: rbacv1.GroupName},
		},
		{
			configFor(t, c, "joe", "devs"),
			rbacv1.Subject{Kind: "Group", Name: "devs", APIGroup: rbacv1.GroupName},
		},
	} {
		user := clientFor(t, who.config)
		pods := user.CoreV1().Pods("default")
		if _, err := pods.List(t.Context(), metav1.ListOptions{}); !apierrors.IsForbidden(err) {
			t.Errorf("%s without rights: got %v; want forbidden", who.subject.Name, err)
		}
		if _, err := user.Discovery().ServerVersion(); err != nil {
			t.Errorf("%s: discovery: %v", who.subject.Name, err)
		}

		grantView(t, client, who.subject)
		eventually(t, func() error {
			_, err := pods.List(t.Context(), metav1.ListOptions{})
			return err
		})

		_, err := pods.Create(t.Context(), newPod("x"), metav1.CreateOptions{})
		if !apierrors.IsForbidden(err) {
			t.Errorf("%s creates a pod: got %v; want forbidden", who.subject.Name, err)
		}
	}
}

func grantView(t *testing.T, client *kubernetes.Clientset, subject rbacv1.Subject) {
	t.Helper()
	binding := &rbacv1.ClusterRoleBinding{
		Name:     "view-" + subject.Name,
		RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "ClusterRole", Name: "view"},
		Subjects: []rbacv1.Subject{subject},
	}
	_, err := client.RbacV1().ClusterRoleBindings().Create(t.Context(), binding, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
}

func kubeconfigLeadsToTheServer(t *testing.T, c *Cluster, _ *kubernetes.Clientset) {
	config, err := clientcmd.BuildConfigFromFlags("", c.KubeconfigPath())
	if err != nil {
		t.Fatal(err)
	}
	secrets := clientFor(t, config).CoreV1().Secrets("kube-system")
	if _, err := secrets.List(t.Context(), metav1.ListOptions{}); err != nil {
		t.Errorf("the administrator: %v", err)
	}
}

func serverHasPinnedVersion(t *testing.T, _ *Cluster, client *kubernetes.Clientset) {
	got, err := client.Discovery().ServerVersion()
	if err != nil {
		t.Fatal(err)
	}
	want := BuiltVersions().Kubernetes
	if got.GitVersion != want || got.Major+"."+got.Minor != "1.38" {
		t.Errorf("got %s (%s.%s); want %s (1.38)", got.GitVersion, got.Major, got.Minor, want)
	}
}

func featureGatesAreOn(t *testing.T, c *Cluster, _ *kubernetes.Clientset) {
	const want = `kubernetes_feature_enabled{name="ShardedListAndWatch",stage="ALPHA"} 1`
	if metrics := get(t, c.Config(), c.Config().Host+"/metrics"); !strings.Contains(metrics, want) {
		t.Errorf("the server's metrics do not have %s", want)
	}
}

func restartKeepsDataAndRights(t *testing.T, c *Cluster, client *kubernetes.Clientset) {
	grantView(t, client, rbacv1.Subject{Kind: "User", Name: "kim", APIGroup: rbacv1.GroupName})
	note := &corev1.ConfigMap{
		Name: "note", Data: map[string]string{"a": "1"},
	}
	written, err := client.CoreV1().ConfigMaps("default").
		Create(t.Context(), note, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}

	user := clientFor(t, configFor(t, c, "kim"))
	for range 2 {
		if err := c.RestartAPIServer(t.Context()); err != nil {
			t.Fatal(err)
		}

		// RBAC must work at once, also for users that are not administrators.
		got, err := user.CoreV1().ConfigMaps("default").Get(t.Context(), "note", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got.UID != written.UID || got.ResourceVersion != written.ResourceVersion ||
			got.Data["a"] != "1" {
			t.Errorf("got %v; want %v", got, written)
		}
	}
}

func TestCluster_expiresOldWatchesAfterARestart(t *testing.T) {
	skipShort(t)
	c := Start(t, Options{})
	maps := clientFor(t, c.Config()).CoreV1().ConfigMaps("default")
	create := func(name string) {
		t.Helper()
		m := &corev1.ConfigMap{Name: name}
		if _, err := maps.Create(t.Context(), m, metav1.CreateOptions{}); err != nil {
			t.Fatal(err)
		}
	}

	for i := range 3 {
		create(fmt.Sprintf("before-%d", i))
	}
	page, err := maps.List(t.Context(), metav1.ListOptions{Limit: 1})
	if err != nil || page.Continue == "" {
		t.Fatalf("got token %q, %v; want a list to be continued", page.Continue, err)
	}

	// This write makes the list's resourceVersion older than the one at which
	// the restarted server's cache begins.
	create("after")
	if err := c.RestartAPIServer(t.Context()); err != nil {
		t.Fatal(err)
	}

	w, err := maps.Watch(t.Context(), metav1.ListOptions{ResourceVersion: page.ResourceVersion})
	if err != nil {
		t.Fatal(err)
	}
	defer w.Stop()
	event := <-w.ResultChan()
	if !apierrors.IsResourceExpired(apierrors.FromObject(event.Object)) {
		t.Errorf("a watch from before the restart: got %v; want expired", event)
	}
}

func skipShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("this test starts a control plane")
	}
}

func clientFor(t *testing.T, config *rest.Config) *kubernetes.Clientset {
	t.Helper()
	transport, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(transport.CloseIdleConnections)

	client, err := kubernetes.NewForConfigAndClient(config, transport)
	if err != nil {
		t.Fatal(err)
	}
	return client
}

func get(t *testing.T, config *rest.Config, url string) string {
	t.Helper()
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		t.Fatal(err)
	}
	response, err := client.Get(url)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()

	body, err := io.ReadAll(response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v", url, response.Status, err)
	}
	return string(body)
}

// watched opens a watch until the test ends.
func watched(t *testing.T, open func(context.Context) (watch.Interface, error)) <-chan watch.Event {
	t.Helper()
	w, err := open(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Stop)
	return w.ResultChan()
}

// await reads events until wanted returns true.
func await(t *testing.T, events <-chan watch.Event, wanted func(watch.Event) bool) {
	t.Helper()
	for event := range events {
		if event.Type == watch.Error {
			t.Fatal(apierrors.FromObject(event.Object))
		}
		if wanted(event) {
			return
		}
	}
	t.Fatal("the watch ended before the expected event")
}

// eventually calls ask until it returns no error.
func eventually(t *testing.T, ask func() error) {
	t.Helper()
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	deadline := time.After(5 * time.Minute)
	for ask() != nil {
		select {
		case <-tick.C:
		case <-deadline:
			t.Fatal(ask())
		}
	}
}

func newPod(name string) *corev1.Pod {
	return &corev1.Pod{Name: name, Spec: podSpec()}
}

func podSpec() corev1.PodSpec {
	return corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Image: "nginx:1.27"}}}
}

func newDeployment(name string, replicas int32) *appsv1.Deployment {
	labels := map[string]string{"app": name}
	return &appsv1.Deployment{
		Name: name,
		Spec: appsv1.DeploymentSpec{
			Replicas: &replicas,
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: podSpec(),
			},
		},
	}
}

func TestNew_showsTheLogAndLeavesNothingAfterAFailure(t *testing.T) {
	skipShort(t)
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)

	_, err := New(t.Context(), Options{APIServerArgs: []string{"--no-such-flag=1"}})
	if err == nil || !strings.Contains(err.Error(), "unknown flag: --no-such-flag") {
		t.Errorf("got %v; want the API server's log", err)
	}
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v are left", left)
	}
}

func configFor(t *testing.T, c *Cluster, user string, groups ...string) *rest.Config {
	t.Helper()
	kubeconfig, err := c.Kubeconfig(user, groups...)
	if err != nil {
		t.Fatal(err)
	}
	config, err := clientcmd.RESTConfigFromKubeConfig(kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	return config
}
