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

	"github.com/gocampus/hark/e2e/cluster"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// auditPolicy logs the requests of the manifest's account.
const auditPolicy = `{"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived", "ResponseStarted"],
"rules": [{"level": "Metadata", "users": ["system:serviceaccount:default:sync"]}, {"level": "None"}]}`

// right is a permitted or observed request.
type right struct{ verb, resource, name string }

// Both servers accept the manifest. Its command runs with the rights of its
// account. It uses all of them, and no request is rejected.
func TestManifest_hasTheLeastRights(t *testing.T) {
	dir, hark := t.TempDir(), buildHark(t)
	rig.Must(t, linkKubectl(dir))

	policy, audit := filepath.Join(dir, "policy"), filepath.Join(dir, "audit")
	rig.Must(t, os.WriteFile(policy, []byte(auditPolicy), 0o600))
	o := cluster.Options{}
	o.APIServerArgs = []string{"--audit-policy-file=" + policy, "--audit-log-path=" + audit}

	// With streaming lists, the command would never use its permission to list.
	o.APIServerArgs = append(o.APIServerArgs, "--feature-gates=WatchList=false")
	c := cluster.Start(t, o)

	call := func(kubeconfig, name string, in []byte, args ...string) []byte {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig)
		cmd.Stdin = bytes.NewReader(in)
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %v: %v\n%s%s", name, args, err, out, cmd.Stderr)
		}
		return out
	}

	kubectl := filepath.Join(dir, "kubectl")
	inMemory := filepath.Join(dir, "harktest")
	rig.Must(t, harktest.Start(t).WriteKubeconfig(inMemory))
	var manifest []byte
	for _, kubeconfig := range []string{inMemory, c.KubeconfigPath()} {
		manifest = call(kubeconfig, hark, nil, "manifest",
			"configmaps,nodes", "--image", "example.com/sync:1",
			"--name", "sync", "--replicas", "3", "--shards", "2", "--workers", "3",
			"--on", "add,update", "--", "./sync.sh", "$(HOME)")
		call(kubeconfig, kubectl, manifest, "apply", "--server-side", "--dry-run=server", "-f", "-")
		call(kubeconfig, kubectl, manifest, "apply", "-f", "-")

		// The manifest must also apply to objects that already exist.
		call(kubeconfig, kubectl, manifest, "apply", "--server-side", "--force-conflicts", "-f", "-")
	}

	var deployment appsv1.Deployment
	granted := map[right]bool{}
	for document := range bytes.SplitSeq(manifest, []byte("---\n")) {
		var role rbacv1.Role
		rig.Must(t, yaml.Unmarshal(document, &role))
		switch role.Kind {
		case "Deployment":
			rig.Must(t, yaml.Unmarshal(document, &deployment))
		case "Role", "ClusterRole":
			for _, rule := range role.Rules {
				for _, verb := range rule.Verbs {
					// A rule without resourceNames counts once, with an empty
					// name.
					for _, name := range append(rule.ResourceNames, "")[:max(1, len(rule.ResourceNames))] {
						granted[right{verb, rule.Resources[0], name}] = true
					}
				}
			}
		}
	}
	if len(granted) < 12 {
		t.Fatalf("the manifest grants %d rights; want at least 12: %v", len(granted), granted)
	}

	args := deployment.Spec.Template.Spec.Containers[0].Args
	if program := args[len(args)-2:]; !slices.Equal(program, []string{"./sync.sh", "$$(HOME)"}) {
		t.Errorf("the program is %q", program)
	}

	// The command runs on this machine instead of in a pod, so it needs free
	// ports.
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Must(t, err)
	health := listener.Addr().String()
	rig.Must(t, listener.Close())
	args = append(args[:len(args)-2], "sh", "-c", `echo "$HARK_KEY"`)
	args[slices.Index(args, "--health=:8080")] = "--health=" + health
	args[slices.Index(args, "--dash=127.0.0.1:8088")] = "--dash=127.0.0.1:0"

	account := filepath.Join(dir, "account")
	groups := []string{"system:serviceaccounts", "system:serviceaccounts:default"}
	credentials, err := c.Kubeconfig("system:serviceaccount:default:sync", groups...)
	rig.Must(t, err)
	rig.Must(t, os.WriteFile(account, credentials, 0o600))

	run := exec.CommandContext(t.Context(), hark, args...)
	run.Env = append(os.Environ(), "KUBECONFIG="+account, "POD_NAME=sync-0")
	var out, said bytes.Buffer
	run.Stdout, run.Stderr = &out, &said
	rig.Must(t, run.Start())

	eventually := func(what string, met func() bool) {
		t.Helper()
		for limit := time.Now().Add(time.Minute); !met(); time.Sleep(50 * time.Millisecond) {
			if time.Now().After(limit) {
				_ = run.Process.Kill()
				_ = run.Wait()
				t.Fatalf("not %s\n%s%s", what, &out, &said)
			}
		}
	}
	eventually("ready", func() bool {
		response, err := http.Get("http://" + health + "/readyz")
		if err != nil {
			return false
		}
		_ = response.Body.Close()
		return response.StatusCode == http.StatusOK
	})

	client, err := kubernetes.NewForConfig(c.Config())
	rig.Must(t, err)
	holdsSince := func(begin time.Time) func() bool {
		return func() bool {
			leases, err := client.CoordinationV1().Leases("default").
				List(t.Context(), metav1.ListOptions{})
			rig.Must(t, err)
			return len(leases.Items) == 2 &&
				!slices.ContainsFunc(leases.Items, func(l coordinationv1.Lease) bool {
					return l.Spec.HolderIdentity == nil ||
						!strings.HasPrefix(*l.Spec.HolderIdentity, "sync-0_") ||
						l.Spec.RenewTime.Time.Before(begin)
				})
		}
	}
	eventually("the holder of both leases", holdsSince(time.Time{}))
	t.Logf("%s", call(c.KubeconfigPath(), kubectl, nil, "get", "lease"))

	_, err = client.CoreV1().ConfigMaps("default").Create(t.Context(),
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "new"}}, metav1.CreateOptions{})
	rig.Must(t, err)
	eventually("renewing both leases", holdsSince(time.Now()))

	rig.Must(t, client.CoordinationV1().Leases("default").
		Delete(t.Context(), "sync", metav1.DeleteOptions{}))
	eventually("the holder of a deleted lease again", holdsSince(time.Now()))

	rig.Must(t, run.Process.Signal(syscall.SIGTERM))
	if err := run.Wait(); err != nil {
		t.Errorf("after TERM: %v", err)
	}
	if !strings.Contains(out.String(), "configmaps/default/new") ||
		strings.Contains(said.String(), "forbidden") {
		t.Errorf("stdout:\n%s\nstderr:\n%s", &out, &said)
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

// usedRights reads the audit log. It ignores requests that every account may
// send, such as discovery.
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
