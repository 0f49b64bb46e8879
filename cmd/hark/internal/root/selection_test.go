package root

import (
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

// threeNamespaces has the ConfigMaps x and y in each of a, b and c.
func threeNamespaces(t *testing.T) *cluster {
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	for _, namespace := range []string{"a", "b", "c"} {
		c.do(c.Create(t.Context(), &corev1.Namespace{Name: namespace}))
		for _, name := range []string{"x", "y"} {
			c.do(c.Create(t.Context(), &corev1.ConfigMap{
				Namespace: namespace,
				Name:      name,
				Labels:    map[string]string{"e.io/is": name},
			}))
		}
	}
	return c
}

func TestSelection_printsAndRunsEachObjectOnce(t *testing.T) {
	c := threeNamespaces(t)
	for _, input := range []struct {
		args         string
		informers    int
		want, banner string
	}{
		{"cm -n b -n a", 1, "a/x a/y b/x b/y", "namespace=a,b,"},
		{"cm,configmaps x -n a,c,a", 1, "a/x c/x", "namespace=a,c,"},
		{"cm cm/y:n=b -n a -l e.io/is=x", 2, "a/x b/y", "ConfigMap/y:n=b"},
		{"cm:l=e.io/is=x:n=b,a cm:n=c:f=metadata.name=y", 2, "a/x b/x c/y", "ConfigMap:n=a,b:l=e.io/is=x"},
		{"cm/x:n=ALL cm/y secrets -n c", 3, "a/x b/x c/x c/y", "ConfigMap/x:n=ALL"},
	} {
		watched := c.watch(strings.Fields(input.args)...).listens(input.informers)
		ran := c.run(append(strings.Fields(input.args), "--once", "--", program(t, "echo"))...)
		if watched.interrupt() != cmdutil.ExitDone ||
			ran.exit() != cmdutil.ExitDone ||
			!strings.Contains(watched.err.String(), input.banner) {
			t.Errorf("%s:\n%s%s", input.args, watched.err, ran.err)
		}

		runs := strings.Join(regexp.MustCompile(".*hark.run/v1").FindAllString(ran.out.String(), -1), "\n")
		for _, out := range []string{watched.out.String(), runs} {
			got := regexp.MustCompile("[abc]/[xy]").FindAllString(out, -1)
			slices.Sort(got)
			if strings.Join(got, " ") != input.want {
				t.Errorf("%s: want %s in\n%s", input.args, input.want, out)
			}
		}
	}
}

func TestSelection_refusesOverlapsAndMistakes(t *testing.T) {
	c := threeNamespaces(t)
	for args, want := range map[string]string{
		"cm configmaps/x":            "the same configmaps/x",
		"cm:l=a=1 cm:l=b=2":          "the same configmaps",
		"cm:l=a!=1 cm:l=a!=2":        "the same configmaps",
		"cm/x cm:f=metadata.name!=y": "the same configmaps",
		"cm:l=a=1 cm:l=a":            "the same configmaps",
		"cm:n=ALL cm:n=a":            "the same configmaps",
		"ns:n=a ns/a:n=b":            "the same namespaces/a",
		"cm:n=":                      "once, with a value",
		"cm:l=a:l=b":                 "once, with a value",
		"cm:n=a/x":                   "invalid namespace",
		"cm:f=a":                     "invalid selector",
		"cm -n a,":                   "may not be empty",
		"cm -n a,b/c":                "invalid namespace",
		"cm -n a,missing":            "not found",
	} {
		if hark := c.watch(strings.Fields(args)...); hark.exit() == cmdutil.ExitDone ||
			!strings.Contains(hark.err.String(), want) {
			t.Errorf("%s: want %q in\n%s", args, want, hark.err)
		}
	}
}

func TestSelection_isTheScopeOfAStateFile(t *testing.T) {
	c, state := threeNamespaces(t), filepath.Join(t.TempDir(), "state")

	// The first two select the same objects, so only they may share the file.
	for i, args := range []string{"cm -n a,b", "cm -n b -n a", "cm -n a", "cm:l=x -n a,b"} {
		hark := c.run(append(strings.Fields(args), "--once", "--state", state, "--", program(t, "echo"))...)
		if same := i < 2; (hark.exit() == cmdutil.ExitDone) != same {
			t.Errorf("%s:\n%s", args, hark.err)
		}
	}
}

func TestRun_sharesItsLeaseInAnyOrderOfNamespaces(t *testing.T) {
	c := threeNamespaces(t)
	hark := c.run("cm", "-n", "b,a", "--leader-elect", "--leader-elect-resource-name", "job",
		"--", program(t, "echo"))
	hark.says("a/job")
	hark.interrupt()
}

func TestManifest_hasARoleInEachNamespace(t *testing.T) {
	c := threeNamespaces(t)
	got := run(t.Context(), nil, "hark", "manifest", "--kubeconfig", c.kubeconfig,
		"cm", "secrets/tls:n=c", "-n", "b,a", "--name", "x", "--image", "i:1", "--", "./x")
	for _, want := range []string{
		"name: x\n  namespace: a\nrules:",
		"name: hark:a:x\n  namespace: b\nrules:",
		"name: hark:a:x\n  namespace: c\nrules:",
		"- secrets/tls:n=c\n",
		"- --namespace=b,a\n",
	} {
		if !strings.Contains(got.out, want) || strings.Contains(got.out, "ClusterRole") {
			t.Errorf("want %q and no ClusterRole in\n%s", want, got)
		}
	}
}

func TestCompletion_offersListsOfNamespaces(t *testing.T) {
	c := threeNamespaces(t)
	for args, want := range map[string]string{
		"-n a,def":    "a,default",
		"cm:n=def":    "cm:n=default",
		"-n a,b cm/x": "cm/x",
		"cm/x secr":   "secrets",
	} {
		if got := c.complete(append([]string{
			"watch", "--kubeconfig", c.kubeconfig,
		}, strings.Fields(args)...)...); !slices.Equal(got, []string{want}) {
			t.Errorf("%s: %q; want %s", args, got, want)
		}
	}
}

func TestWatch_hidesManagedFieldsBesideADashboard(t *testing.T) {
	hark := threeNamespaces(t).watch("cm", "-n", "a", "-o", "json", "--dash", "127.0.0.1:0").listens(1)
	if out := hark.out.String(); out == "" || strings.Contains(out, "managedFields") {
		t.Error(out)
	}
}

func TestSelection_acceptsExclusiveSelectorsExceptForRun(t *testing.T) {
	c := threeNamespaces(t)
	for _, pair := range []string{
		"cm:l=e.io/is=x cm:l=e.io/is=y",
		"cm:l=e.io/is!=x cm:l=e.io/is=x",
		"cm:l=v cm:l=!v",
		"cm/x cm:f=metadata.name!=x",
	} {
		if out := c.watch(strings.Fields(pair + " -n a")...).listens(2).out.String(); strings.Count(out, "a/x") != 1 ||
			strings.Count(out, "a/y") != 1 {
			t.Errorf("%s: %s", pair, out)
		}

		ran := c.run(append(strings.Fields(pair), "--once", "--", program(t, "echo"))...)
		if ran.exit() != cmdutil.ExitUsage ||
			!strings.Contains(ran.err.String(), "differ only in their selectors") {
			t.Errorf("%s: %s", pair, ran.err)
		}
	}
}

func TestRun_showsManagedFieldsIfAsked(t *testing.T) {
	ran := threeNamespaces(t).run("cm", "-n", "a", "--once", "--show-managed-fields", "--", program(t, "echo"))
	if ran.exit() != cmdutil.ExitDone || !strings.Contains(ran.out.String(), "managedFields") {
		t.Error(ran.out, ran.err)
	}
}
