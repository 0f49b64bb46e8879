//go:build linux

package conformance

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	"github.com/gocampus/hark/e2e/cluster"
	"github.com/gocampus/hark/internal/testing/randtest"
)

// jobs runs the example scripts from their manifests. A process stands in for each pod.
type jobs struct {
	*testing.T
	cluster *cluster.Cluster
	hark    string
}

// startJobs starts a cluster, and makes it that of kubectl.
func startJobs(t *testing.T) jobs {
	bin, c := t.TempDir(), cluster.Start(t, cluster.Options{})
	must(t, linkKubectl(bin))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("KUBECONFIG", c.KubeconfigPath())
	return jobs{T: t, cluster: c}
}

func TestJobs_workUnderTheirManifests(t *testing.T) {
	hark, j := buildHark(t), startJobs(t)
	c := j.cluster
	j.kubectl("create namespace ops")
	j.kubectl("label namespace ops pod-security.kubernetes.io/enforce=restricted pod-security.kubernetes.io/warn=restricted")
	t.Run("copy", func(t *testing.T) { jobs{t, c, hark}.testCopy() })
	t.Run("restart", func(t *testing.T) { jobs{t, c, hark}.testRestart() })
	t.Run("cleanup", func(t *testing.T) { jobs{t, c, hark}.testCleanup() })
}

func (j jobs) testCopy() {
	awaitCopies := func(value string) {
		want := strings.Repeat(value, len(strings.Fields(j.kubectl("get namespaces -o name"))))
		j.await("copies of "+value, func() bool { return j.kubectl("get secrets -A -o jsonpath={range.items[*]}{.data.v}{end}") == want })
	}
	j.kubectl("-n ops create secret generic pull --from-literal v=one")
	j.install("copy-secret.sh")()
	awaitCopies("b25l")
	j.kubectl("create namespace new")
	j.kubectl("-n default delete secret pull --wait=false")
	awaitCopies("b25l")
	j.kubectl(`-n ops patch secret pull -p {"stringData":{"v":"two"}}`)
	awaitCopies("dHdv")
	j.kubectl("-n ops delete secret pull")
	awaitCopies("")
}

func (j jobs) testRestart() {
	j.kubectl("create configmap settings --from-literal V=one")
	j.kubectl("create deployment other --image web")
	j.kubectl("create deployment web --image web")
	j.kubectl("set env deployment/web --from configmap/settings")
	generations := func() string { return j.kubectl("get deployments -o jsonpath={.items[*].metadata.generation}") }
	j.install("restart-on-change.sh")()
	j.await("the first checksum", func() bool { return generations() == "1 3" })
	j.kubectl(`patch configmap settings -p {"data":{"V":"two"}}`)
	j.await("one restart", func() bool { return generations() == "1 4" })
}

// testCleanup deletes 200 objects while it kills replicas. For the first ones both are down.
func (j jobs) testCleanup() {
	dir := j.TempDir()
	j.Setenv("BUCKETS", dir)
	buckets := func() int {
		entries, err := os.ReadDir(dir)
		must(j.T, err)
		return len(entries)
	}
	var objects strings.Builder
	for i := range 201 {
		fmt.Fprintf(&objects, `{"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"b%d","labels":{"bucket":"%d"}}}`, i, i/40)
	}
	j.output(objects.String(), "kubectl", "create", "-f", "-")
	start := j.install("buckets.sh", "--leader-elect-lease-duration=3s", "--leader-elect-renew-deadline=2s", "--leader-elect-retry-period=200ms")
	kill := []func(){start(), start()}
	j.await("all buckets", func() bool { return buckets() == 201 })
	kill[0]()
	kill[1]()
	rng := randtest.New(j)
	for batch := range 5 {
		before := buckets()
		j.kubectl(fmt.Sprint("delete --raw /api/v1/namespaces/default/configmaps?labelSelector=bucket%3D", batch))
		if batch == 0 {
			kill = []func(){start(), start()}
		}
		j.await("a clean-up", func() bool { return buckets() < before })
		i := rng.IntN(2)
		j.Logf("killing replica %d with %d buckets left", i, buckets())
		kill[i]()
		kill[i] = start()
	}
	j.await("the end of all deletions", func() bool { return j.kubectl("get configmaps -l bucket -o name") == "configmap/b200\n" })
	if _, err := os.Stat(filepath.Join(dir, "default.b200")); err != nil || buckets() != 1 {
		j.Errorf("%d buckets, %v; want only that of the living object", buckets(), err)
	}
}

// install applies the manifest that the comment of a script describes. start starts a replica.
func (j jobs) install(name string, flags ...string) (start func() (kill func())) {
	script, err := os.ReadFile(filepath.Join("../../examples", name))
	must(j.T, err)
	if n := bytes.Count(script, []byte("\n")); n > 12 {
		j.Errorf("%s has %d lines; want at most 12", name, n)
	}
	command := regexp.MustCompile(`# hark (manifest .*)`).FindStringSubmatch(strings.ReplaceAll(string(script), "\\\n#", ""))[1]
	manifest := j.output("", j.hark, slices.Insert(strings.Fields(command), 1, flags...)...)
	j.output(manifest, "kubectl", "apply", "--warnings-as-errors", "-f", "-") // Pod Security warns of a Deployment

	var deployment appsv1.Deployment
	must(j.T, yaml.Unmarshal([]byte(manifest[strings.LastIndex(manifest, "---\n"):]), &deployment))
	pod, dir := deployment.Spec.Template.Spec, j.TempDir()
	var scripts corev1.ConfigMap
	volume := pod.Volumes[0].ConfigMap
	must(j.T, yaml.Unmarshal([]byte(j.kubectl("-n ops get configmap -o yaml "+volume.Name)), &scripts))
	for file, content := range scripts.Data {
		must(j.T, os.WriteFile(filepath.Join(dir, file), []byte(content), os.FileMode(*volume.DefaultMode)))
	}
	credentials, err := j.cluster.Kubeconfig("system:serviceaccount:ops:"+pod.ServiceAccountName, "system:serviceaccounts")
	must(j.T, err)
	account := filepath.Join(dir, "account")
	must(j.T, os.WriteFile(account, credentials, 0o600))
	j.output("", "kubectl", "--kubeconfig", account, "config", "set-context", "--current", "--namespace=ops")
	args := pod.Containers[0].Args
	args[slices.Index(args, "--health=:8080")] = "--health=127.0.0.1:0"
	return func() func() {
		run := exec.CommandContext(j.Context(), j.hark, args...)
		run.Dir, run.Env, run.Stderr = dir, append(os.Environ(), "KUBECONFIG="+account), j.Output()
		must(j.T, run.Start())
		kill := sync.OnceFunc(func() { _, _ = run.Process.Kill(), run.Wait() })
		j.Cleanup(kill)
		return kill
	}
}

func (j jobs) kubectl(args string) string {
	j.Helper()
	return j.output("", "kubectl", strings.Fields(args)...)
}

// output runs a program in the directory of the examples, as the administrator.
func (j jobs) output(input, program string, args ...string) string {
	j.Helper()
	cmd := exec.CommandContext(j.Context(), program, args...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = "../../examples", strings.NewReader(input), j.Output()
	out, err := cmd.Output()
	if err != nil {
		j.Fatalf("%s %v: %v", program, args, err)
	}
	return string(out)
}

func (j jobs) await(what string, met func() bool) {
	j.Helper()
	for limit := time.Now().Add(time.Minute); !met(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(limit) {
			j.Fatalf("timed out waiting for %s", what)
		}
	}
}
