package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	ctrlwebhook "sigs.k8s.io/controller-runtime/pkg/webhook"

	examplev1 "github.com/gocampus/hark/controllerruntime/example/internal/api/v1"
)

// The subtests build on each other.
func TestOperator(t *testing.T) {
	c, o := startOperator(t)
	pool := &examplev1.Pool{ObjectMeta: named("mail")}
	awaitNewPods := func(t *testing.T) {
		before := pool.Status.Revision
		eventually(t, func() error {
			var pods corev1.PodList
			check(t, c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool))
			check(t, c.List(t.Context(), &pods))
			if pool.Status.Revision == before || len(pods.Items) != 3 {
				return fmt.Errorf("the status is %+v, with %d pods; want 3 of another revision than %q", pool.Status, len(pods.Items), before)
			}
			return nil
		})
	}

	t.Run("a Pool gets its pods", func(t *testing.T) {
		create(t, c, "../config/samples/pool.yaml")
		awaitNewPods(t)
	})
	t.Run("a new token replaces them", func(t *testing.T) {
		secret := &corev1.Secret{ObjectMeta: named("mail-account"), StringData: map[string]string{examplev1.TokenKey: "new"}}
		check(t, c.Update(t.Context(), secret))
		awaitNewPods(t)
	})
	t.Run("an Event reports them", func(t *testing.T) {
		eventually(t, func() error {
			var events eventsv1.EventList
			check(t, c.List(t.Context(), &events, client.InNamespace("default")))
			if !slices.ContainsFunc(events.Items, func(e eventsv1.Event) bool { return e.Reason == "PodCreated" && e.Regarding.UID == pool.UID }) {
				return errors.New("the Pool has no Event PodCreated")
			}
			return nil
		})
	})
	t.Run("the webhook rejects a Secret without a token", func(t *testing.T) {
		check(t, c.Create(t.Context(), &corev1.Secret{ObjectMeta: named("empty")}))
		invalid := &examplev1.Pool{ObjectMeta: named("invalid"), Spec: pool.Spec}
		invalid.Spec.SecretName = "empty"
		eventually(t, func() error { // the operator's watch may not have the Secret yet
			if err := c.Create(t.Context(), invalid.DeepCopy(), client.DryRunAll); !strings.Contains(fmt.Sprint(err), `has no key "token"`) {
				return fmt.Errorf("the creation has returned %v", err)
			}
			return nil
		})
	})
	t.Run("the metrics have all series", func(t *testing.T) {
		eventually(t, func() error {
			return pageHas("http://"+o.metrics+"/metrics",
				`controller_runtime_reconcile_total{controller="pool",result="success"}`,
				`leader_election_master_status{name="pool-operator"} 1`,
				`workqueue_adds_total{controller="pool",name="pool"}`,
				`hark_informer_objects{informer="pools`,
				"\npool_pods_created_total 6\n", // three for each token, and none too many
			)
		})
	})
	t.Run("the dashboard is served", func(t *testing.T) {
		check(t, pageHas("http://"+o.dashboard, "<html"))
	})
}

// startOperator starts an API server with the manifests of config, and runs the operator with the permissions of config/rbac.
// It returns an administrator's client.
func startOperator(t *testing.T) (client.Client, options) {
	if os.Getenv("KUBEBUILDER_ASSETS") == "" || testing.Short() {
		t.Skip("needs kube-apiserver and etcd: run make example-envtest, or set KUBEBUILDER_ASSETS and omit -short")
	}
	ctrl.SetLogger(klog.Background())
	env := &envtest.Environment{
		UseExistingCluster:    new(false), // whatever USE_EXISTING_CLUSTER says
		CRDDirectoryPaths:     []string{"../config/crd"},
		ErrorIfCRDPathMissing: true,
		WebhookInstallOptions: envtest.WebhookInstallOptions{Paths: []string{"../config/webhook"}},
	}
	config, err := env.Start()
	check(t, err)
	t.Cleanup(func() { check(t, env.Stop()) })
	c, err := client.New(config, client.Options{Scheme: newScheme()})
	check(t, err)
	create(t, c, "../config/rbac/rbac.yaml")

	config = rest.CopyConfig(config)
	config.Impersonate.UserName = "system:serviceaccount:" + operatorName + ":" + operatorName
	hooks := env.WebhookInstallOptions
	o := options{
		metrics: freeAddress(t), probes: freeAddress(t), dashboard: freeAddress(t),
		webhook: ctrlwebhook.Options{Host: hooks.LocalServingHost, Port: hooks.LocalServingPort, CertDir: hooks.LocalServingCertDir},
	}
	ended := make(chan error, 1)
	go func() { ended <- run(t.Context(), config, o) }()
	t.Cleanup(func() { check(t, <-ended) })
	eventually(t, func() error { return pageHas("http://"+o.probes+"/readyz", "ok") })
	return c, o
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// eventually repeats a check until it returns nil, for at most a minute.
func eventually(t *testing.T, try func() error) {
	t.Helper()
	deadline := time.Now().Add(time.Minute)
	for err := try(); err != nil; err = try() {
		if time.Now().After(deadline) {
			t.Fatal(err)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Namespace: "default", Name: name} }

// create creates the objects of a YAML file.
func create(t *testing.T, c client.Client, path string) {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	for document := range strings.SplitSeq(string(text), "\n---\n") {
		var object unstructured.Unstructured
		check(t, yaml.Unmarshal([]byte(document), &object))
		check(t, c.Create(t.Context(), &object))
	}
}

func freeAddress(t *testing.T) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	defer listener.Close()
	return listener.Addr().String()
}

// pageHas returns an error unless a page is served and contains all texts.
func pageHas(url string, texts ...string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	for _, text := range texts {
		if response.StatusCode != http.StatusOK || !strings.Contains(string(page), text) {
			return fmt.Errorf("%s (%s) lacks %q", url, response.Status, text)
		}
	}
	return nil
}
