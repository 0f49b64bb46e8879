package pods

import (
	"crypto/rand"
	"flag"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"
)

var (
	kubeconfig = flag.String("kubeconfig", "", "the absolute path of the cluster's kubeconfig")
	image      = flag.String("image", "", "an image with hark and a shell, which the cluster can run")
)

// patience is how long one step of a test may take.
const patience = 2 * time.Minute

// namespace runs programs for one test, which fails if one of them does.
type namespace struct {
	t    *testing.T
	name string
	dir  string // the working directory of the programs
}

func newNamespace(t *testing.T) *namespace {
	t.Helper()
	if !filepath.IsAbs(*kubeconfig) || *image == "" {
		t.Fatal("this test changes a real cluster, so it needs: -args -kubeconfig ABSOLUTE_PATH -image IMAGE")
	}

	n := &namespace{t: t, name: "hark-test-" + strings.ToLower(rand.Text()[:8]), dir: t.TempDir()}
	n.kubectl("create", "namespace", n.name)
	t.Cleanup(func() { n.kubectl("delete", "namespace", n.name, "--wait=false") })

	// No pod is admitted before its ServiceAccount exists.
	n.await("default", func() string { return n.kubectl("get", "serviceaccounts") })
	return n
}

func (n *namespace) check(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// build compiles a program of this repository, and returns its path.
func (n *namespace) build(folder string) string {
	n.t.Helper()
	root, err := filepath.Abs("../../..")
	n.check(err)

	program := filepath.Join(n.dir, filepath.Base(folder))
	n.run("go", "-C", root, "build", "-ldflags=-s -w", "-o", program, "./"+folder)
	return program
}

func (n *namespace) command(program string, args ...string) *exec.Cmd {
	cmd := exec.Command(program, args...)
	cmd.Dir = n.dir
	cmd.Env = append(cmd.Environ(), "KUBECONFIG="+*kubeconfig)
	return cmd
}

// run runs a program to its end, and returns its standard output.
func (n *namespace) run(program string, args ...string) string {
	n.t.Helper()
	var stderr strings.Builder
	cmd := n.command(program, args...)
	cmd.Stderr = &stderr

	stdout, err := cmd.Output()
	if err != nil {
		n.t.Fatalf("%s: %v\n%s%s", cmd, err, stdout, &stderr)
	}
	return string(stdout)
}

func (n *namespace) kubectl(args ...string) string {
	n.t.Helper()
	return n.run("kubectl", append([]string{"-n", n.name}, args...)...)
}

// start runs a program until the test ends. output returns what it has printed.
func (n *namespace) start(program string, args ...string) (output func() string) {
	n.t.Helper()
	log, err := os.CreateTemp(n.dir, "log")
	n.check(err)
	defer log.Close()

	cmd := n.command(program, args...)
	cmd.Stdout = log
	cmd.Stderr = log
	n.check(cmd.Start())
	n.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})

	return func() string {
		text, err := os.ReadFile(log.Name())
		n.check(err)
		return string(text)
	}
}

// await calls read until its result matches a regular expression.
func (n *namespace) await(pattern string, read func() string) {
	n.t.Helper()
	want := regexp.MustCompile(pattern)
	deadline := time.Now().Add(patience)
	for got := read(); !want.MatchString(got); got = read() {
		if time.Now().After(deadline) {
			n.t.Fatalf("no %q in:\n%s\n%s", pattern, got, n.kubectl("get", "pods,events"))
		}
		time.Sleep(time.Second)
	}
}
