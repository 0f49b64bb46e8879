package root

import (
	"net/http"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/testenv"
)

// labelRecipe returns the arguments of "hark run" in the command with which the
// reference labels Deployments, as a shell would pass them.
func labelRecipe(t *testing.T) []string {
	t.Helper()
	testenv.NeedsPrograms(t, "sh", "kubectl")

	command := regexp.MustCompile(`(?m)^    hark run (.*'\s*kubectl label [^']*')$`)
	match := command.FindStringSubmatch(read(t, "../../../../docs/cli/run.md"))
	if match == nil {
		t.Fatal("run.md has no command that runs kubectl label")
	}

	out, err := exec.CommandContext(t.Context(), "sh", "-c", `printf '%s\0' `+match[1]).Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(out), "\x00"), "\x00")
}

func TestLabelRecipe_isIdempotent(t *testing.T) {
	args := append([]string{"--once", "--max-tries", "1"}, labelRecipe(t)...)
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	deployment := web()
	deployment.Labels = map[string]string{"app": "web", "checked": "false"}
	c.do(c.Create(t.Context(), deployment))

	var versions [2]string
	for i := range versions {
		hark := c.run(args...)
		if code := hark.exit(); code != cmdutil.ExitDone {
			t.Fatalf("exit %d; want 0\n%s", code, hark.err)
		}
		c.do(c.Get(t.Context(), deployment))
		versions[i] = deployment.ResourceVersion
	}

	if deployment.Labels["checked"] != "true" {
		t.Errorf("labels %v; want checked=true", deployment.Labels)
	}
	if versions[0] != versions[1] {
		t.Error("the second run has changed the Deployment")
	}
}

func TestLabelRecipe_forgetsADeletedObject(t *testing.T) {
	args := append([]string{"--workers", "1"}, labelRecipe(t)...)
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	deleted := web()
	deleted.Labels = map[string]string{"app": "web"}
	next := deleted.DeepCopy()
	next.Name = "next"
	next.Labels["checked"] = "true" // so that it needs only one run

	// The hardest case is a deletion while a retry is pending.
	c.Inject(harktest.Fault{Verb: "patch", Name: deleted.Name, Code: http.StatusForbidden})
	c.do(c.Create(t.Context(), deleted))
	hark := c.run(args...)
	hark.says("default/web ADDED: failed")
	c.do(c.Delete(t.Context(), deleted))

	// Events arrive in order, so this run shows that hark has seen the deletion.
	c.do(c.Create(t.Context(), next))
	hark.prints("default/next ADDED | ")
	if code := hark.interrupt(); code != cmdutil.ExitDone {
		t.Errorf("exit %d; want 0\n%s", code, hark.err)
	}
}
