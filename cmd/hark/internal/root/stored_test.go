package root

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// The names that hark derives are stored in users' clusters, so none may change.
// With another field manager, server-side apply would conflict with the job's own
// fields. With other names in a manifest, an upgrade would start a second job.

func TestRun_keepsItsDefaultFieldManagers(t *testing.T) {
	testenv.NeedsPrograms(t, "sh")
	c := newCluster(t, harktest.Options{})
	m := c.createConfigMap("a", "1")
	c.do(c.Change(t.Context(), m, func() { m.Labels = map[string]string{"app": "web"} }))
	namespace := &corev1.Namespace{Name: "default"}
	c.do(c.Change(t.Context(), namespace, func() { namespace.Labels = map[string]string{"team": "web"} }))

	const filters = "-l app=web --field-selector metadata.name=a --on add,delete --when true"
	for args, want := range map[string]string{
		"configmaps":                               "hark-sh-de9e24d3",
		"cm,secrets -A " + filters:                 "hark-sh-51f8e4d3",
		"configmaps --namespace-selector team=web": "hark-sh-b5c5a084",
		"configmaps --leader-elect --leader-elect-resource-name job": "hark-job-d2e57f2b",
	} {
		hark := c.run(append(strings.Fields(args), "--", "sh", "-c", `echo "<$HARK_FIELD_MANAGER>"`)...)
		hark.prints(">")
		hark.interrupt()
		if !strings.Contains(hark.out.String(), "<"+want+">") {
			t.Errorf("%s: %s; want %s", args, hark.out, want)
		}
	}
}

func TestManifest_keepsItsNames(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	t.Chdir(t.TempDir())
	write(t, "Sync_v2.sh", "#!/bin/sh\necho synced\n")
	got := c.manifest("cm -n ops --namespace-selector team=web --shards 2 --script Sync_v2.sh -- ./Sync_v2.sh")

	for _, name := range []string{
		"sync-v2-configmaps",
		"sync-v2-configmaps-1",
		"sync-v2-configmaps-scripts-5f0c790242",
		"hark:ops:sync-v2-configmaps",
		"hark:ops:sync-v2-configmaps:selected",
	} {
		if !strings.Contains(got.out, "\n  name: "+name+"\n") {
			t.Errorf("no object is named %s: %s", name, got)
		}
	}
}

func TestRun_refusesAStateFileThatIsNewerOrTooLarge(t *testing.T) {
	const newer = `{"keys":{"a":1},"schema":"hark.run.state/v2"}`
	path := filepath.Join(t.TempDir(), "state")
	expectRefusal := func(lang, want string) {
		got := run(t.Context(), nil, "hark", "run", "cm", "--lang", lang, "--state", path, "--", os.Args[0])
		if got.code != cmdutil.ExitError || !strings.Contains(got.err, want) {
			t.Errorf("want %q: %s", want, got)
		}
	}

	write(t, path, newer)
	expectRefusal("en", "try: upgrade hark")
	expectRefusal("zh", "升级 hark")
	if read(t, path) != newer {
		t.Error("the file was changed")
	}

	if err := os.Truncate(path, 128<<20+1); err != nil {
		t.Fatal(err)
	}
	expectRefusal("en", "limit of 128 MiB")
}

func TestRun_refusesAnEmptyStateFile(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	path := filepath.Join(t.TempDir(), "state")
	for _, content := range []string{"", "\r\n", "\ufeff", "\xff\xfe"} {
		write(t, path, content)
		got := run(t.Context(), nil, "hark", "run", "cm", "--kubeconfig", c.kubeconfig,
			"--once", "--state", path, "--", os.Args[0])

		isExplained := strings.Contains(got.err, "is empty") && strings.Contains(got.err, "or rm ")
		if got.code != cmdutil.ExitError || !isExplained || read(t, path) != content {
			t.Errorf("%q: want a refusal with a remedy, and the file as it was: %s", content, got)
		}
	}
}

func TestRun_opensAStateFileUnderEachSpellingOfItsObjects(t *testing.T) {
	c := threeNamespaces(t)
	for _, tc := range []struct {
		first, second string
		isSame        bool
	}{
		{"configmaps", "cm", true},
		{"cm", "ConfigMap", true},
		{"cm,configmaps", "configmap", true},
		{"deploy", "deployments.v1.apps", true},
		{"cm,deploy", "Deployment.apps,configmaps", true},
		{"cm:n=a,b secrets:l=x,y", "configmaps:n=b,a secret:l=x,y", true},
		{"cm:n=a cm:n=b", "configmaps:n=b configmaps:n=a", true},
		{"cm -l x=1,y", "cm -l y,x==1", true},
		{"cm --field-selector metadata.name=a", "cm --field-selector metadata.name==a", true},
		{"cm", "secrets", false},
		{"cm,secrets", "configmaps", false},
		{"cm", "configmaps,secrets", false},
		{"cm:n=a,b", "configmaps:n=a", false},
		{"cm:n=a", "configmaps", false},
		{"cm -l x=1", "cm -l x!=1", false},
	} {
		path := filepath.Join(t.TempDir(), "state")
		runOn := func(args string) *live {
			return c.run(append(strings.Fields(args), "--once", "--state", path, "--", program(t, "echo"))...)
		}

		if first := runOn(tc.first); first.exit() != cmdutil.ExitDone {
			t.Fatalf("%s:\n%s", tc.first, first.err)
		}
		second := runOn(tc.second)
		code := second.exit()
		isRefused := strings.Contains(second.err.String(), "belongs to a command for other objects")
		if isRefused == tc.isSame || (code == cmdutil.ExitDone) != tc.isSame {
			t.Errorf("%+v: exit %d\n%s", tc, code, second.err)
		}
	}
}
