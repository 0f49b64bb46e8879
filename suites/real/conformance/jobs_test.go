//go:build linux

package conformance

import (
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/suites/real/cluster"
)

// jobs runs the example scripts from their manifests. A process stands in for
// each pod.
type jobs struct {
	*testing.T
	cluster *cluster.Cluster
	hark    string
}

// startJobs starts a cluster, and points kubectl at it.
func startJobs(t *testing.T) jobs {
	bin, c := t.TempDir(), cluster.Start(t, cluster.Options{})
	rig.Must(t, linkKubectl(bin))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	t.Setenv("KUBECONFIG", c.KubeconfigPath())
	return jobs{T: t, cluster: c}
}

// startExample is like startJobs, but also builds hark and creates the
// namespace ops.
func startExample(t *testing.T) jobs {
	hark, j := buildHark(t), startJobs(t)
	j.hark = hark
	j.kubectl("create namespace ops")
	j.kubectl("label namespace ops pod-security.kubernetes.io/enforce=restricted " +
		"pod-security.kubernetes.io/warn=restricted")
	return j
}

func (j jobs) readExample(name string) string {
	content, err := os.ReadFile(filepath.Join("../../../examples", name))
	rig.Must(j.T, err)
	return string(content)
}

// install applies the manifest that the comment of a script describes, with
// short Leases. It returns a function that starts one of the manifest's pods.
func (j jobs) install(script string, replacements ...string) (start func() *jobPod) {
	joinedLines := strings.ReplaceAll(j.readExample(script), "\\\n#", "")
	command := regexp.MustCompile(`# hark (manifest .*)`).FindStringSubmatch(joinedLines)[1]
	args := slices.Insert(strings.Fields(strings.NewReplacer(replacements...).Replace(command)), 1,
		"--leader-elect-lease-duration=4s", "--leader-elect-renew-deadline=2s",
		"--leader-elect-retry-period=200ms")

	// Pod Security only warns about a Deployment, so warnings must count as
	// errors.
	j.output(j.output("", j.hark, args...), "kubectl", "apply", "--warnings-as-errors", "-f", "-")
	return j.podsOf(j.kubectl("-n ops get deployments -o jsonpath={.items[0].metadata.name}"))
}

// jobPod is a process that stands in for a pod.
type jobPod struct {
	name, health, dash string
	log                string // the file with its output
	// end sends a signal and waits. Further calls do nothing.
	end func(syscall.Signal)
}

// podsOf returns a function that starts a pod of a Deployment in ops, as a
// kubelet would. The pod has only its ServiceAccount's token, its variables and
// scripts, and the programs of the image.
func (j jobs) podsOf(name string) (start func() *jobPod) {
	var deployment appsv1.Deployment
	j.get("-n ops deployment "+name, &deployment)
	spec, dir := deployment.Spec.Template.Spec, j.TempDir()

	var scripts corev1.ConfigMap
	volume := spec.Volumes[len(spec.Volumes)-1].ConfigMap
	j.get("-n ops configmap "+volume.Name, &scripts)
	for file, content := range scripts.Data {
		rig.Must(j.T, os.WriteFile(filepath.Join(dir, file),
			[]byte(content), os.FileMode(*volume.DefaultMode)))
	}

	env := append(j.variablesOf(&spec.Containers[0]),
		"KUBECONFIG="+j.kubeconfigOf(spec.ServiceAccountName), "PATH="+j.imagePath(),
		"HOME="+j.TempDir())
	started := 0
	return func() *jobPod {
		started++
		p := &jobPod{
			name:   fmt.Sprint(name, "-", started),
			health: j.freeAddress(),
			dash:   j.freeAddress(),
			log:    filepath.Join(j.TempDir(), "log"),
		}
		args := slices.Clone(spec.Containers[0].Args)
		args[slices.Index(args, "--health=:8080")] = "--health=" + p.health
		args[slices.Index(args, "--dash=127.0.0.1:8088")] = "--dash=" + p.dash

		log, err := os.Create(p.log)
		rig.Must(j.T, err)
		defer log.Close()
		run := exec.Command(j.hark, args...)
		run.Dir = dir
		run.Env = append(slices.Clone(env), "POD_NAME="+p.name)
		run.Stdout = log
		run.Stderr = log
		rig.Must(j.T, run.Start())

		var once sync.Once
		p.end = func(signal syscall.Signal) {
			once.Do(func() {
				_ = run.Process.Signal(signal)
				_ = run.Wait()
			})
		}
		j.Cleanup(func() {
			p.end(syscall.SIGKILL)
			said := j.logs(p)
			if strings.Contains(said, "orbidden") || strings.Contains(said, "command not found") {
				j.Errorf("%s lacks a permission or a program", p.name)
			}
			j.Logf("%s:\n%s", p.name, said)
		})
		return p
	}
}

// variablesOf returns the variables of a container, from plain values and
// Secrets.
func (j jobs) variablesOf(container *corev1.Container) (env []string) {
	for _, source := range container.EnvFrom {
		var secret corev1.Secret
		j.get("-n ops secret "+source.SecretRef.Name, &secret)
		for name, value := range secret.Data {
			env = append(env, name+"="+string(value))
		}
	}

	for _, v := range container.Env {
		env = append(env, v.Name+"="+v.Value)
	}
	return env
}

// kubeconfigOf returns a file with the token of a ServiceAccount in ops.
func (j jobs) kubeconfigOf(account string) string {
	config, err := clientcmd.LoadFromFile(j.cluster.KubeconfigPath())
	rig.Must(j.T, err)
	current := config.Contexts[config.CurrentContext]
	current.Namespace = "ops"
	config.AuthInfos[current.AuthInfo] = &clientcmdapi.AuthInfo{
		Token: strings.TrimSpace(j.kubectl("-n ops create token " + account)),
	}

	file := filepath.Join(j.TempDir(), "account")
	rig.Must(j.T, clientcmd.WriteToFile(*config, file))
	return file
}

// imagePath returns a directory with the packages of examples/Dockerfile, and
// those programs of BusyBox that the scripts call.
func (j jobs) imagePath() string {
	dockerfile := j.readExample("Dockerfile")
	packages := regexp.MustCompile(`apk add --no-cache (.*)`).FindStringSubmatch(dockerfile)[1]
	dir := j.TempDir()
	for program := range strings.FieldsSeq(packages + " cat mktemp rm sha256sum") {
		path, err := exec.LookPath(program)
		rig.Must(j.T, err)
		rig.Must(j.T, os.Symlink(path, filepath.Join(dir, program)))
	}
	return dir
}

func (j jobs) freeAddress() string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	rig.Must(j.T, err)
	defer listener.Close()
	return listener.Addr().String()
}

func (j jobs) logs(pods ...*jobPod) (all string) {
	for _, p := range pods {
		content, err := os.ReadFile(p.log)
		rig.Must(j.T, err)
		all += string(content)
	}
	return all
}

// awaitLog waits until one of the pods has printed a text.
func (j jobs) awaitLog(pods []*jobPod, text string) {
	j.Helper()
	j.await(text, func() bool { return strings.Contains(j.logs(pods...), text) })
}

// stopPods stops the pods gracefully, so that their current runs finish.
func stopPods(pods []*jobPod) {
	for _, p := range pods {
		p.end(syscall.SIGTERM)
	}
}

// runOnce runs "hark run ARGS" with --once as the administrator, and returns
// all output, whatever the result is.
func (j jobs) runOnce(args string) string {
	cmd := exec.CommandContext(j.Context(), j.hark,
		append([]string{"run", "--once", "--max-tries=1"}, strings.Fields(args)...)...)
	cmd.Dir = "../../../examples"
	out, _ := cmd.CombinedOutput()
	return string(out)
}

// wantOutput checks the output of runOnce.
func (j jobs) wantOutput(args, want string) {
	j.Helper()
	if out := j.runOnce(args); !strings.Contains(out, want) {
		j.Errorf("hark run %s: no %q in\n%s", args, want, out)
	}
}

// wantConflict runs a script for one object, and calls change after hark has
// made the input. The script's write must fail.
func (j jobs) wantConflict(flags, script string, change func()) {
	j.Helper()
	dir := j.TempDir()
	const pausedScript = `#!/bin/sh
touch %[1]s/paused
until [ -e %[1]s/changed ]; do sleep 0.05; done
exec ./%s
`
	paused := fmt.Sprintf(pausedScript, dir, script)
	rig.Must(j.T, os.WriteFile(dir+"/script", []byte(paused), 0o700))

	output := make(chan string, 1)
	go func() { output <- j.runOnce(flags + " -- " + dir + "/script") }()
	j.await("the run", func() bool { _, err := os.Stat(dir + "/paused"); return err == nil })

	change()
	rig.Must(j.T, os.WriteFile(dir+"/changed", nil, 0o600))
	out := <-output
	if !strings.Contains(out, "(Conflict)") && !strings.Contains(out, "(AlreadyExists)") {
		j.Errorf("hark run %s: no conflict in\n%s", flags, out)
	}
}

// versions returns the resourceVersions of all objects that a script could
// harm, by KIND/NAMESPACE/NAME.
func (j jobs) versions() map[string]string {
	var list metav1.PartialObjectMetadataList
	j.get("-A namespaces,secrets,configmaps,deployments", &list)
	versions := map[string]string{}
	for _, o := range list.Items {
		versions[path.Join(o.Kind, o.Namespace, o.Name)] = o.ResourceVersion
	}
	return versions
}

// wantChanged checks that exactly these objects were created, changed or
// deleted since a call of versions.
func (j jobs) wantChanged(before map[string]string, want ...string) {
	j.Helper()
	var changed []string
	now := j.versions()
	all := maps.Clone(before)
	maps.Copy(all, now)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if before[name] != now[name] {
			changed = append(changed, name)
		}
	}

	if !slices.Equal(changed, want) {
		j.Errorf("changed: %v; want %v", changed, want)
	}
}

func (j jobs) get(args string, into any) {
	j.Helper()
	rig.Must(j.T, json.Unmarshal([]byte(j.kubectl("get -o json "+args)), into))
}

func (j jobs) kubectl(args string) string {
	j.Helper()
	return j.output("", "kubectl", strings.Fields(args)...)
}

// output runs a program in the directory of the examples, as the administrator.
func (j jobs) output(input, program string, args ...string) string {
	j.Helper()
	cmd := exec.CommandContext(j.Context(), program, args...)
	cmd.Dir, cmd.Stdin, cmd.Stderr = "../../../examples", strings.NewReader(input), j.Output()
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
