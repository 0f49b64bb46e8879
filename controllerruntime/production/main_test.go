//go:build unix

package main

import (
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	batchv1 "k8s.io/api/batch/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/transport"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// isOperator is the variable that makes the test program run main. Signals and exit codes
// need a process of their own.
const isOperator = "BACKUP_TEST_IS_OPERATOR"

func TestMain(m *testing.M) {
	if os.Getenv(isOperator) != "" {
		main()
		return
	}
	m.Run()
}

// The subtests build on each other.
func TestOperator(t *testing.T) {
	c := startCluster(t)
	operator := c.startOperator(t)

	t.Run("a Backup gets its CronJob", func(t *testing.T) {
		rig.Must(t, c.Create(t.Context(), newBackup("good", "postgres://db", "@daily")))
		await(t, "the CronJob", func() bool {
			return c.Get(t.Context(), client.ObjectKey{Namespace: "default", Name: "good"}, &batchv1.CronJob{}) == nil
		})
	})
	t.Run("the webhook rejects a password", func(t *testing.T) {
		err := c.Create(t.Context(), newBackup("leaky", "postgres://admin:secret@db", "@daily"))
		if !strings.Contains(fmt.Sprint(err), "must not contain a password") {
			t.Errorf("the creation has returned %v", err)
		}
	})
	t.Run("an Event reports a failure", func(t *testing.T) {
		rig.Must(t, c.Create(t.Context(), newBackup("bad", "postgres://db", "sometimes")))
		await(t, "the Event", func() bool {
			var events eventsv1.EventList
			rig.Must(t, c.List(t.Context(), &events))
			return slices.ContainsFunc(events.Items, func(e eventsv1.Event) bool {
				return e.Regarding.Name == "bad" && strings.Contains(e.Note, "spec.schedule")
			})
		})
	})
	t.Run("the metrics need a token with the role", func(t *testing.T) { c.checkMetrics(t) })

	t.Run("SIGTERM releases the Lease", func(t *testing.T) {
		rig.Must(t, operator.Process.Signal(syscall.SIGTERM))
		rig.Must(t, operator.Wait())
		rig.WantEqual(t, c.leader(t), "")
	})
	t.Run("a leader that loses its Lease fails", func(t *testing.T) {
		operator := c.startOperator(t)
		await(t, "a reconcile", c.hasReconciled)

		patch := client.RawPatch(types.MergePatchType, []byte(`{"spec": {"holderIdentity": "other"}}`))
		rig.Must(t, c.Patch(t.Context(), &coordinationv1.Lease{Namespace: operatorName, Name: operatorName}, patch))
		rig.WantEqual(t, fmt.Sprint(operator.Wait()), "exit status 1")
	})
}

func (c *cluster) checkMetrics(t *testing.T) {
	status, _ := get("https://"+c.metrics+"/metrics", "")
	rig.WantEqual(t, status, http.StatusUnauthorized)
	status, _ = get("https://"+c.metrics+"/metrics", c.newToken(t, "stranger"))
	rig.WantEqual(t, status, http.StatusForbidden)

	await(t, "the metrics", c.hasReconciled)
	_, page := get("https://"+c.metrics+"/metrics", c.prometheus)
	for _, series := range []string{
		`leader_election_master_status{name="backup-operator"} 1`,
		`workqueue_adds_total{controller="backup"`,
		`controller_runtime_webhook_requests_total{code="200"`,
	} {
		if !strings.Contains(page, "\n"+series) {
			t.Errorf("the metrics lack %s", series)
		}
	}
}

// cluster is a real API server with the manifests of config, and an administrator's client.
type cluster struct {
	client.Client
	operatorArgs    []string
	metrics, probes string // the operator's addresses
	prometheus      string // a token that may read the metrics
}

func startCluster(t *testing.T) *cluster {
	if os.Getenv("KUBEBUILDER_ASSETS") == "" || testing.Short() {
		t.Skip("needs kube-apiserver and etcd: run make example-envtest")
	}
	env := &envtest.Environment{
		UseExistingCluster:    new(false),
		CRDDirectoryPaths:     []string{"config/crd.yaml"},
		WebhookInstallOptions: envtest.WebhookInstallOptions{Paths: []string{"config/webhook.yaml"}},
	}
	config := must.Get(env.Start())
	t.Cleanup(func() { rig.Must(t, env.Stop()) })

	c := &cluster{metrics: freeAddress(), probes: freeAddress()}
	c.Client = must.Get(client.New(config, client.Options{Scheme: scheme}))
	for manifest := range strings.SplitSeq(string(must.Get(os.ReadFile("config/rbac.yaml"))), "\n---\n") {
		object := new(unstructured.Unstructured)
		rig.Must(t, yaml.Unmarshal([]byte(manifest), object))
		rig.Must(t, c.Create(t.Context(), object))
	}
	rig.Must(t, c.Create(t.Context(), &rbacv1.ClusterRoleBinding{
		Name:     "prometheus",
		RoleRef:  rbacv1.RoleRef{Kind: "ClusterRole", Name: operatorName + "-metrics"},
		Subjects: []rbacv1.Subject{{Kind: "ServiceAccount", Namespace: operatorName, Name: "prometheus"}},
	}))
	c.prometheus = c.newToken(t, "prometheus")

	// The operator has only the permissions of its ServiceAccount.
	account := must.Get(env.AddUser(envtest.User{Name: "system:serviceaccount:" + operatorName + ":" + operatorName}, nil))
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	rig.Must(t, os.WriteFile(kubeconfig, must.Get(account.KubeConfig()), 0o600))

	hooks := env.WebhookInstallOptions
	c.operatorArgs = []string{
		"-kubeconfig", kubeconfig, "-metrics", c.metrics, "-probes", c.probes,
		"-webhook-port", fmt.Sprint(hooks.LocalServingPort), "-webhook-certs", hooks.LocalServingCertDir,
	}
	return c
}

// startOperator returns once the operator is ready.
func (c *cluster) startOperator(t *testing.T) *exec.Cmd {
	operator := exec.CommandContext(t.Context(), must.Get(os.Executable()), c.operatorArgs...)
	operator.Env = append(os.Environ(), isOperator+"=1")
	operator.Stderr = t.Output()
	rig.Must(t, operator.Start())
	t.Cleanup(func() { _ = operator.Wait() }) // it may have been waited for

	await(t, "readiness", func() bool {
		status, _ := get("http://"+c.probes+"/readyz", "")
		return status == http.StatusOK
	})
	return operator
}

// newToken creates a ServiceAccount, and returns a token for it.
func (c *cluster) newToken(t *testing.T, name string) string {
	account := &corev1.ServiceAccount{Namespace: operatorName, Name: name}
	rig.Must(t, c.Create(t.Context(), account))

	var request authenticationv1.TokenRequest
	rig.Must(t, c.SubResource("token").Create(t.Context(), account, &request))
	return request.Status.Token
}

func (c *cluster) leader(t *testing.T) string {
	var lease coordinationv1.Lease
	rig.Must(t, c.Get(t.Context(), client.ObjectKey{Namespace: operatorName, Name: operatorName}, &lease))
	return ptr.Deref(lease.Spec.HolderIdentity, "")
}

// hasReconciled reports whether the metrics count a successful reconcile.
func (c *cluster) hasReconciled() bool {
	_, page := get("https://"+c.metrics+"/metrics", c.prometheus)
	_, count, found := strings.Cut(page, "\n"+`controller_runtime_reconcile_total{controller="backup",result="success"} `)
	return found && !strings.HasPrefix(count, "0")
}

func newBackup(name, database, schedule string) *Backup {
	return &Backup{Namespace: "default", Name: name, Spec: BackupSpec{Database: database, Image: "dump", Schedule: schedule}}
}

func freeAddress() string {
	server := httptest.NewServer(nil)
	defer server.Close()
	return server.Listener.Addr().String()
}

// get returns the status 0 if there is no answer.
func get(url, token string) (status int, page string) {
	// The metrics server has signed its own certificate.
	var sender http.RoundTripper = &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true}
	if token != "" {
		sender = transport.NewBearerAuthRoundTripper(token, sender)
	}

	response, err := (&http.Client{Transport: sender}).Get(url)
	if err != nil {
		return 0, ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(body)
}

func await(t *testing.T, what string, isDone func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !isDone(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("waited a minute for %s", what)
		}
	}
}
