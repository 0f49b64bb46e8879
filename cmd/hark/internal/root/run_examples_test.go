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

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/testenv"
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

func tenant(name string) *corev1.Namespace {
	return &corev1.Namespace{
		Name:   name,
		Labels: map[string]string{"example.com/tenant": ""},
	}
}

// keepsVersions returns a check that no object has changed since this call.
func (c *cluster) keepsVersions(objects ...*corev1.Namespace) (check func()) {
	c.t.Helper()
	for _, o := range objects {
		c.do(c.Get(c.t.Context(), o))
	}

	return func() {
		c.t.Helper()
		for _, before := range objects {
			now := before.DeepCopy()
			c.do(c.Get(c.t.Context(), now))
			if now.ResourceVersion != before.ResourceVersion {
				c.t.Errorf("the namespace %s has changed: %v", now.Name, now.Labels)
			}
		}
	}
}

func TestBashExample_labelsOnlyTenantsWithoutATeam(t *testing.T) {
	testenv.NeedsPrograms(t, "bash", "jq", "kubectl")
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	shop, blog := tenant("shop"), tenant("blog")
	shop.Annotations = map[string]string{"team": "no label"}
	blog.Labels["team"] = "writers"
	c.do(c.Create(t.Context(), blog))
	defer c.keepsVersions(blog, &corev1.Namespace{Name: "kube-system"})()

	hark := c.run("namespaces", "--", "bash", example(t, "label-namespaces.sh")).listens(1)

	// Each label that the script sets causes one more run, which prints nothing.
	// A change made during a run could be in that run's input and still be queued
	// for a run of its own, so the test goes on only when the key is idle.
	awaitIdle := func(labels int) {
		t.Helper()
		hark.until(hark.err, "run for the label", func(said string) bool {
			return strings.Count(said, "namespaces/shop MODIFIED: done in ") == labels
		})
	}

	hark.says("namespaces/blog ADDED: done in ")
	hark.says("namespaces/kube-system ADDED: done in ")

	c.do(c.Create(t.Context(), shop))
	hark.prints("namespaces/shop ADDED | namespace/shop labeled\n")
	awaitIdle(1)

	c.do(c.Change(t.Context(), shop, func() { delete(shop.Labels, "team") }))
	hark.until(hark.out, "the label again", func(out string) bool {
		return strings.Count(out, "| namespace/shop labeled\n") == 2
	})
	awaitIdle(2)
	c.do(c.Get(t.Context(), shop))
	if shop.Labels["team"] != "unknown" {
		t.Errorf("labels %v; want team=unknown", shop.Labels)
	}

	c.do(c.Delete(t.Context(), shop))
	if code := hark.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}
}

func TestBashExample_ignoresAnotherObjectOfTheSameName(t *testing.T) {
	testenv.NeedsPrograms(t, "bash", "jq", "kubectl")
	c := newCluster(t, harktest.Options{})
	shop := tenant("shop")
	c.do(c.Create(t.Context(), shop))

	// Record the input of a run while the namespace is still a tenant. The script
	// gets this outdated input at the end of the test.
	outdated := c.run("namespace/shop", "--once", "--", "cat")
	outdated.exit()
	_, input, _ := strings.Cut(outdated.out.String(), " | ")
	c.do(c.Change(t.Context(), shop, func() { shop.Labels = nil }))
	defer c.keepsVersions(shop)()

	namesake := &corev1.ConfigMap{ObjectMeta: tenant("shop").ObjectMeta}
	namesake.Namespace = "default"
	c.do(c.Create(t.Context(), namesake))
	hark := c.run("configmaps", "--once", "--", "bash", example(t, "label-namespaces.sh"))
	if code := hark.exit(); code != cmdutil.ExitDone {
		t.Errorf("for a ConfigMap: exit %d; want 0\n%s", code, hark.err)
	}

	late := exec.CommandContext(t.Context(), "bash", example(t, "label-namespaces.sh"))
	late.Stdin = strings.NewReader(input)
	late.Env = append(os.Environ(), "KUBECONFIG="+c.kubeconfig, "HARK_NAME=shop", "HARK_FIELD_MANAGER=test")
	if out, _ := late.CombinedOutput(); !strings.Contains(string(out), "Conflict") {
		t.Errorf("for a namespace that has just opted out: %q; want a conflict", out)
	}
}

// Users copy this example, so it must stay short and correct.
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
	testenv.NeedsPrograms(t, "python3")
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

	c.do(c.Delete(t.Context(), bad))
	hark.says("deployments.apps/default/bad DELETED: done in ")

	if code := hark.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}
}

func TestPythonExample_explainsOtherFlags(t *testing.T) {
	testenv.NeedsPrograms(t, "python3")
	c := newCluster(t, harktest.Options{})
	c.do(c.Create(t.Context(), web()))
	c.createPod("web")
	c.run("pods", "--stream", "--", "python3", example(t, "image_tags.py")).
		says("parked until the object changes: not a Deployment\n")
	c.run("deployments", "--", "python3", example(t, "image_tags.py")).
		says("| run this program with --stream\n")
}

func TestGoExample_deletesWhenTheTimeIsUp(t *testing.T) {
	if testing.Short() {
		t.Skip("compiles the example")
	}
	binary := filepath.Join(t.TempDir(), "expire.exe")
	if out, err := exec.CommandContext(t.Context(),
		"go", "build", "-o", binary, example(t, "expire")).CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}

	c := newCluster(t, harktest.Options{})
	create := func(name, expires string) *corev1.ConfigMap {
		m := &corev1.ConfigMap{
			Namespace:   "default",
			Name:        name,
			Annotations: map[string]string{"example.com/expires": expires},
		}
		c.do(c.Create(t.Context(), m))
		return m
	}

	past := create("past", "2020-01-02T15:04:05Z")
	soon := create("soon", time.Now().Add(1500*time.Millisecond).UTC().Format(time.RFC3339))
	later := create("later", time.Now().Add(time.Hour).UTC().Format(time.RFC3339))
	create("wrong", "tomorrow")
	foreign := create("foreign", "")
	c.do(c.Change(t.Context(), foreign, func() {
		foreign.Annotations = map[string]string{"expires": "2020-01-02T15:04:05Z"}
	}))
	namesake := &corev1.Secret{
		Namespace:   "default",
		Name:        "foreign",
		Annotations: past.Annotations,
	}
	c.do(c.Create(t.Context(), namesake))

	// These are not the flags that the example's comment recommends.
	hark := c.run("configmaps,secrets", "--", binary)
	hark.says("configmaps/default/foreign ADDED: done in ")
	hark.says("secrets/default/foreign ADDED: done in ")
	hark.says("configmaps/default/past DELETED: done in ")
	hark.says("configmaps/default/past ADDED | deleted\n")
	hark.says("configmaps/default/wrong ADDED | parsing time")
	hark.says("configmaps/default/wrong ADDED: parked until the object changes: exit code 100\n")

	// Usually the second run deletes "soon", but after a slow start the first does.
	hark.says(", runs again in ")
	hark.says("configmaps/default/soon DELETED: done in ")

	for _, m := range []*corev1.ConfigMap{past, soon} {
		if err := c.Get(t.Context(), m); !apierrors.IsNotFound(err) {
			t.Errorf("%s: %v; want that it is gone", m.Name, err)
		}
	}
	c.do(c.Get(t.Context(), later))
	c.do(c.Get(t.Context(), foreign))

	if code := hark.interrupt(); code != cmdutil.ExitError { // because one object is parked
		t.Errorf("exit %d; want 1\n%s", code, hark.err)
	}
}
