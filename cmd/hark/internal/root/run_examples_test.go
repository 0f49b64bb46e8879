package root

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

// example returns the path of a file in examples/.
func example(t *testing.T, name string) string {
	t.Helper()
	path, err := filepath.Abs(filepath.Join("..", "..", "..", "..", "examples", name))
	if err != nil {
		t.Fatal(err)
	}
	return path
}

func TestBashExample_keepsALabelOnEveryNamespace(t *testing.T) {
	needs(t, "bash", "grep", "kubectl")
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	hark := c.run("namespaces", "--", example(t, "label-namespaces.sh")).listens(1)
	labelled := func(name string) func(string) bool {
		return func(string) bool {
			ns := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
			return c.Get(t.Context(), ns) == nil && ns.Labels["team"] == "unknown"
		}
	}
	// Each label causes one more run, which prints nothing. A change during a run could be in its input and
	// still wait for a run of its own. So the test goes on only when the key is idle.
	awaitIdle := func(name string, labels int) {
		t.Helper()
		line := "namespaces/" + name + " MODIFIED: done in "
		hark.until(hark.err, "run for the label of "+name, func(said string) bool { return strings.Count(said, line) == labels })
	}
	for _, name := range []string{"default", "kube-node-lease", "kube-public", "kube-system"} {
		hark.prints("namespaces/" + name + " ADDED | namespace/" + name + " labeled\n")
		hark.until(hark.out, "label on "+name, labelled(name))
		awaitIdle(name, 1)
	}
	shop := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}}
	c.do(c.Create(t.Context(), shop))
	hark.prints("namespaces/shop ADDED | namespace/shop labeled\n")
	awaitIdle("shop", 1)
	c.do(c.Change(t.Context(), shop, func() { delete(shop.Labels, "team") }))
	hark.until(hark.out, "the label again", func(out string) bool { return strings.Count(out, "| namespace/shop labeled\n") == 2 })
	awaitIdle("shop", 2)
	if code := hark.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}
}

// The README shows this script, so it must stay short and correct.
func TestBashExample_hasAtMostSixLines(t *testing.T) {
	script, err := os.ReadFile(example(t, "label-namespaces.sh"))
	if err != nil {
		t.Fatal(err)
	}
	if n := strings.Count(string(script), "\n"); n > 6 {
		t.Errorf("%d lines; want 6", n)
	}
}

func TestPythonExample_answersAStream(t *testing.T) {
	needs(t, "python3")
	c := newCluster(t, harktest.Options{})
	good, bad := web(), web()
	bad.Name, bad.Spec.Template.Spec.Containers[0].Image = "bad", "registry.example.com:5000/nginx"
	c.do(c.Create(t.Context(), good))
	c.do(c.Create(t.Context(), bad))
	hark := c.run("deployments", "--stream", "--workers", "1", "--", "python3", example(t, "image_tags.py"))
	hark.says("deployments.apps/default/web ADDED | 1 images checked\n")
	hark.says("deployments.apps/default/bad ADDED: parked until the object changes: no fixed tag: nginx\n")
	outlastOwnWrites()
	c.do(c.Change(t.Context(), bad, func() { bad.Spec.Template.Spec.Containers[0].Image = "nginx:1.27" }))
	hark.says("deployments.apps/default/bad MODIFIED | 1 images checked\n")
	if code := hark.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}
}

func TestGoExample_deletesWhenTheTimeIsUp(t *testing.T) {
	binary := filepath.Join(t.TempDir(), "expire.exe")
	if out, err := exec.CommandContext(t.Context(), "go", "build", "-o", binary, example(t, "expire")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	c := newCluster(t, harktest.Options{})
	create := func(name, expires string) *corev1.ConfigMap {
		m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name, Annotations: map[string]string{"expires": expires}}}
		c.do(c.Create(t.Context(), m))
		return m
	}
	past := create("past", "2020-01-02T15:04:05Z")
	soon := create("soon", time.Now().Add(1500*time.Millisecond).UTC().Format(time.RFC3339))
	later := create("later", time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	create("wrong", "tomorrow")
	hark := c.run("configmaps", "--on", "add,update", "--", binary)
	hark.says("configmaps/default/past ADDED | deleted\n")
	hark.says("configmaps/default/soon MODIFIED | deleted\n")
	hark.says("configmaps/default/wrong ADDED | parsing time")
	hark.says("configmaps/default/wrong ADDED: parked until the object changes: exit code 100\n")
	for _, m := range []*corev1.ConfigMap{past, soon} {
		if err := c.Get(t.Context(), m); !apierrors.IsNotFound(err) {
			t.Errorf("%s: %v; want that it is gone", m.Name, err)
		}
	}
	c.do(c.Get(t.Context(), later))
	if code := hark.interrupt(); code != cmdutil.ExitError { // because one object is parked
		t.Errorf("exit %d; want 1\n%s", code, hark.err)
	}
}
