//go:build linux

package conformance

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/gocampus/hark/internal/testing/rig"
)

func TestOperator_worksWithOnlyItsRoles(t *testing.T) {
	j, dir, zone := startJobs(t), t.TempDir(), t.TempDir()
	program, account := filepath.Join(dir, "operator"), filepath.Join(dir, "account")
	j.output("", "go", "build", "-o", program, "./operator")
	j.kubectl("apply -f operator/crd.yaml -f operator/rbac.yaml")
	j.kubectl("wait --for condition=Established -f operator/crd.yaml")

	credentials, err := j.cluster.Kubeconfig("system:serviceaccount:site-operator:site-operator")
	rig.Must(t, err)
	rig.Must(t, os.WriteFile(account, credentials, 0o600))

	runUntil := func(what string, met func() bool) {
		var log strings.Builder
		run := exec.CommandContext(t.Context(), program, "-zone",
			zone, "-listen", "127.0.0.1:0", "-admin", "127.0.0.1:0")
		run.Env, run.Stderr = append(os.Environ(), "KUBECONFIG="+account), &log
		rig.Must(t, run.Start())
		defer func() {
			_ = run.Process.Signal(os.Interrupt)
			err := run.Wait()
			wasForbidden := strings.Contains(log.String(), "forbidden: User")
			if err != nil || t.Failed() || wasForbidden {
				t.Errorf("the operator ended with %v:\n%s", err, &log)
			}
		}()
		j.await(what, met)
	}

	j.kubectl("apply -n shop -f operator/site.yaml")
	j.kubectl("apply -n blog -f operator/site.yaml")
	runUntil("conditions and Events", func() bool {
		return strings.Count(j.kubectl("get sites,events -A"), "Progressing") >= 4
	})
	j.kubectl("get -n shop deployment/web service/web")

	j.kubectl("delete -n shop site/web --wait=false")
	runUntil("the deletion", func() bool { return j.kubectl("get -n shop sites -o name") == "" })
	if records, err := os.ReadDir(zone); len(records) != 1 || records[0].Name() != "web.blog" {
		t.Errorf("records = %v, %v; want only web.blog", records, err)
	}

	docs, err := os.ReadFile("../../docs/guide/finalizers.md")
	rig.Must(t, err)
	j.output("", "sh", "-c", string(regexp.MustCompile("(?s)```sh\n(.*?)```").FindSubmatch(docs)[1]))
	if left := j.kubectl("get -n blog site/web -o jsonpath={.metadata.finalizers}"); left != "" {
		t.Errorf("the command for uninstalling has left %s", left)
	}
}
