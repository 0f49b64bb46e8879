//go:build linux

package conformance

import (
	"bufio"
	"bytes"
	"encoding/json"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/suites/real/cluster"
)

// auditPolicy logs the requests of the manifest's account.
const auditPolicy = `{"apiVersion": "audit.k8s.io/v1", "kind": "Policy",
"omitStages": ["RequestReceived", "ResponseStarted"],
"rules": [{"level": "Metadata", "users": ["system:serviceaccount:default:sync"]}, {"level": "None"}]}`

// right is a permitted or observed request.
type right struct{ verb, resource, name string }

// Both servers accept the manifest. Its command runs with the rights of its
// account. It uses all of them, and no request is rejected.
func TestManifest_hasTheLeastRights(t *testing.T) {
	dir, hark := t.TempDir(), buildHark(t)
	rig.Must(t, linkKubectl(dir))
	kubectl := filepath.Join(dir, "kubectl")
	c, audit := startAuditedCluster(t)

	inMemory := filepath.Join(dir, "harktest")
	rig.Must(t, harktest.Start(t).WriteKubeconfig(inMemory))
	applyManifest(t, inMemory, hark, kubectl)
	manifest := applyManifest(t, c.KubeconfigPath(), hark, kubectl)

	args, granted := parseManifest(t, manifest)
	if len(granted) < 12 {
		t.Fatalf("the manifest grants %d rights; want at least 12: %v", len(granted), granted)
	}
	if program := args[len(args)-2:]; !slices.Equal(program, []string{"./sync.sh", "$$(HOME)"}) {
		t.Errorf("the program is %q", program)
	}

	pod := startSyncPod(t, c, hark, args)
	pod.await("ready", pod.isReady)

	client, err := kubernetes.NewForConfig(c.Config())
	rig.Must(t, err)
	pod.awaitLeases("the holder of both leases", client, time.Time{})
	t.Logf("%s", runWithKubeconfig(t, c.KubeconfigPath(), kubectl, nil, "get", "lease"))

	added := &corev1.ConfigMap{Name: "new"}
	_, err = client.CoreV1().ConfigMaps("default").Create(t.Context(), added, metav1.CreateOptions{})
	rig.Must(t, err)
	pod.awaitLeases("renewing both leases", client, time.Now())

	leases := client.CoordinationV1().Leases("default")
	rig.Must(t, leases.Delete(t.Context(), "sync", metav1.DeleteOptions{}))
	pod.awaitLeases("the holder of a deleted lease again", client, time.Now())

	stdout, stderr := pod.stop()
	if !strings.Contains(stdout, "configmaps/default/new") || strings.Contains(stderr, "forbidden") {
		t.Errorf("stdout:\n%s\nstderr:\n%s", stdout, stderr)
	}

	used := usedRights(t, audit)
	for r := range granted {
		if !used[r] {
			t.Errorf("%v is granted and not used", r)
		}
	}
	for r := range used {
		if !granted[r] {
			t.Errorf("%v is used and not granted", r)
		}
	}
}

// startAuditedCluster starts a cluster with auditPolicy, and also returns the
// path of its audit log.
func startAuditedCluster(t *testing.T) (*cluster.Cluster, string) {
	t.Helper()
	dir := t.TempDir()
	policy, audit := filepath.Join(dir, "policy"), filepath.Join(dir, "audit")
	rig.Must(t, os.WriteFile(policy, []byte(auditPolicy), 0o600))
	o := cluster.Options{}
	o.APIServerArgs = []string{"--audit-policy-file=" + policy, "--audit-log-path=" + audit}

	// With streaming lists, the command would never use its permission to list.
	// From Kubernetes 1.38 on, they cannot be turned off.
	o.APIServerArgs = append(o.APIServerArgs, "--emulated-version=1.37", "--feature-gates=WatchList=false")
	return cluster.Start(t, o), audit
}

// runWithKubeconfig runs a program to its end, and returns its standard output.
func runWithKubeconfig(t *testing.T, kubeconfig, name string, in []byte, args ...string) []byte {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig)
	cmd.Stdin = bytes.NewReader(in)
	cmd.Stderr = new(bytes.Buffer)

	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %v: %v\n%s%s", name, args, err, out, cmd.Stderr)
	}
	return out
}

// applyManifest generates the manifest for a server, applies it, and returns it.
func applyManifest(t *testing.T, kubeconfig, hark, kubectl string) []byte {
	t.Helper()
	manifest := runWithKubeconfig(t, kubeconfig, hark, nil, "manifest",
		"configmaps,nodes", "--image", "example.com/sync:1",
		"--name", "sync", "--replicas", "3", "--shards", "2", "--workers", "3",
		"--on", "add,update", "--", "./sync.sh", "$(HOME)")

	runWithKubeconfig(t, kubeconfig, kubectl, manifest, "apply", "--server-side", "--dry-run=server", "-f", "-")
	runWithKubeconfig(t, kubeconfig, kubectl, manifest, "apply", "-f", "-")

	// The manifest must also apply to objects that already exist.
	runWithKubeconfig(t, kubeconfig, kubectl, manifest, "apply", "--server-side", "--force-conflicts", "-f", "-")
	return manifest
}

// parseManifest returns the arguments of a manifest's container, and what its
// Roles and ClusterRoles permit.
func parseManifest(t *testing.T, manifest []byte) (args []string, granted map[right]bool) {
	t.Helper()
	var deployment appsv1.Deployment
	granted = map[right]bool{}
	for document := range bytes.SplitSeq(manifest, []byte("---\n")) {
		var role rbacv1.Role
		rig.Must(t, yaml.Unmarshal(document, &role))
		switch role.Kind {
		case "Deployment":
			rig.Must(t, yaml.Unmarshal(document, &deployment))
		case "Role", "ClusterRole":
			for _, rule := range role.Rules {
				addRights(granted, rule)
			}
		}
	}
	return deployment.Spec.Template.Spec.Containers[0].Args, granted
}

// addRights adds what a rule permits to granted. A rule without resourceNames
// counts once for each verb, with an empty name.
func addRights(granted map[right]bool, rule rbacv1.PolicyRule) {
	names := rule.ResourceNames
	if len(names) == 0 {
		names = []string{""}
	}

	for _, verb := range rule.Verbs {
		for _, name := range names {
			granted[right{verb, rule.Resources[0], name}] = true
		}
	}
}

// syncPod is a process that stands in for the manifest's pod sync-0.
type syncPod struct {
	t      *testing.T
	cmd    *exec.Cmd
	health string // the address of the probes

	// The buffers may be read only after the process has ended.
	stdout, stderr bytes.Buffer
}

// startSyncPod runs hark as the manifest's ServiceAccount, with the container's
// arguments. It replaces the script by a command that prints each key.
func startSyncPod(t *testing.T, c *cluster.Cluster, hark string, args []string) *syncPod {
	t.Helper()
	script := []string{"sh", "-c", `echo "$HARK_KEY"`}
	args = slices.Concat(args[:len(args)-2], script)

	// The command runs on this machine instead of in a pod, so it needs free
	// ports.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Must(t, err)
	health := listener.Addr().String()
	rig.Must(t, listener.Close())
	args[slices.Index(args, "--health=:8080")] = "--health=" + health
	args[slices.Index(args, "--dash=127.0.0.1:8088")] = "--dash=127.0.0.1:0"

	account := filepath.Join(t.TempDir(), "account")
	groups := []string{"system:serviceaccounts", "system:serviceaccounts:default"}
	credentials, err := c.Kubeconfig("system:serviceaccount:default:sync", groups...)
	rig.Must(t, err)
	rig.Must(t, os.WriteFile(account, credentials, 0o600))

	p := &syncPod{t: t, cmd: exec.CommandContext(t.Context(), hark, args...), health: health}
	p.cmd.Env = append(os.Environ(), "KUBECONFIG="+account, "POD_NAME=sync-0")
	p.cmd.Stdout = &p.stdout
	p.cmd.Stderr = &p.stderr
	rig.Must(t, p.cmd.Start())
	return p
}

// await waits until met returns true. After a minute it kills the process, and
// fails the test with its output.
func (p *syncPod) await(what string, met func() bool) {
	p.t.Helper()
	limit := time.Now().Add(time.Minute)
	for !met() {
		if time.Now().After(limit) {
			_ = p.cmd.Process.Kill()
			_ = p.cmd.Wait()
			p.t.Fatalf("not %s\n%s%s", what, &p.stdout, &p.stderr)
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func (p *syncPod) isReady() bool {
	response, err := http.Get("http://" + p.health + "/readyz")
	if err != nil {
		return false
	}
	_ = response.Body.Close()
	return response.StatusCode == http.StatusOK
}

// awaitLeases waits until the pod holds the Leases of both shards, and has
// renewed them since the given time.
func (p *syncPod) awaitLeases(what string, client kubernetes.Interface, since time.Time) {
	p.t.Helper()
	isPending := func(l coordinationv1.Lease) bool {
		holder := l.Spec.HolderIdentity
		isHeld := holder != nil && strings.HasPrefix(*holder, "sync-0_")
		return !isHeld || l.Spec.RenewTime.Time.Before(since)
	}

	leases := client.CoordinationV1().Leases("default")
	p.await(what, func() bool {
		list, err := leases.List(p.t.Context(), metav1.ListOptions{})
		rig.Must(p.t, err)
		return len(list.Items) == 2 && !slices.ContainsFunc(list.Items, isPending)
	})
}

// stop ends the process gracefully, and returns its output.
func (p *syncPod) stop() (stdout, stderr string) {
	p.t.Helper()
	rig.Must(p.t, p.cmd.Process.Signal(syscall.SIGTERM))
	if err := p.cmd.Wait(); err != nil {
		p.t.Errorf("after TERM: %v", err)
	}
	return p.stdout.String(), p.stderr.String()
}

// usedRights reads the audit log. It ignores requests that name no resource,
// such as discovery. Any denied request fails the test.
func usedRights(t *testing.T, path string) map[right]bool {
	t.Helper()
	file, err := os.Open(path)
	rig.Must(t, err)
	defer file.Close()

	used := map[right]bool{}
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<20)
	for lines.Scan() {
		var event struct {
			Verb, RequestURI string
			ObjectRef        *struct{ Resource, Name string }
			Annotations      map[string]string
		}
		rig.Must(t, json.Unmarshal(lines.Bytes(), &event))

		if decision := event.Annotations["authorization.k8s.io/decision"]; decision != "allow" {
			t.Errorf("%s %s: %q", event.Verb, event.RequestURI, decision)
		}
		if event.ObjectRef != nil {
			if event.Verb == "create" {
				event.ObjectRef.Name = "" // it is in the body, which RBAC does not see
			}
			used[right{event.Verb, event.ObjectRef.Resource, event.ObjectRef.Name}] = true
		}
	}

	if len(used) == 0 {
		t.Fatalf("%s has no requests for resources", path)
	}
	return used
}
