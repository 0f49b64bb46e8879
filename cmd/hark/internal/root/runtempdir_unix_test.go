//go:build unix

package root

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
)

func init() {
	roles["check-kubeconfig"] = func() { // works with and without --stream
		// The program of --stream opens its pipe once, so it survives the pipe's removal.
		results := must.Get(os.OpenFile(os.Getenv("HARK_RESULT"), os.O_WRONLY|os.O_CREATE, 0o600))
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			var request struct{ Key struct{ Name string } }
			_ = json.Unmarshal(in.Bytes(), &request)

			path := os.Getenv("KUBECONFIG")
			content, _ := os.ReadFile(path)
			fmt.Printf("%s has server: %t <%s>\n", request.Key.Name, bytes.Contains(content, []byte("server:")), path)
			fmt.Fprintln(results, doneAnswer(in.Bytes()))
		}
	}
}

// runInTempDir starts "hark run" with a TMPDIR of its own, and returns after the first
// run has printed the path of its kubeconfig. Only a run can restore that file,
// because hark polls once an hour.
func (c *cluster) runInTempDir(env environment, flags ...string) (hark *live, tempDir, path string) {
	c.t.Helper()
	tempDir = c.t.TempDir()
	c.t.Setenv("TMPDIR", tempDir)
	c.createConfigMap("first", "1")

	hooks := hurried
	hooks.Poll = time.Hour
	args := []string{"hark", "run", "configmaps", "--kubeconfig", c.kubeconfig, "--workers=1", "--backoff=10ms..50ms"}
	hark = startWith(c.t, hooks, env, append(append(args, flags...), "--", program(c.t, "check-kubeconfig"))...)
	return hark, tempDir, programConfigPath(c.t, hark)
}

func TestRun_restoresTheKubeconfigBeforeTheNextRun(t *testing.T) {
	for _, flag := range []string{"--stream=false", "--stream"} {
		t.Run(flag, func(t *testing.T) {
			c := newCluster(t, harktest.Options{})
			hark, tempDir, _ := c.runInTempDir(nil, flag)

			c.do(os.RemoveAll(tempDir))
			c.do(os.Mkdir(tempDir, 0o700))
			c.createConfigMap("next", "1")
			hark.prints("next has server")

			code := hark.interrupt()
			if code != cmdutil.ExitDone || !strings.Contains(hark.out.String(), "next has server: true") {
				t.Errorf("exit %d; want 0, and a kubeconfig for the next run:\n%s%s", code, hark.out, hark.err)
			}
			if left := must.Get(os.ReadDir(tempDir)); len(left) > 0 {
				t.Errorf("left: %v", left)
			}
		})
	}
}

// A link stands in for another user's directory, which only root could create.
func TestRun_failsARunWhileTheNameOfItsDirectoryIsTaken(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	hark, _, path := c.runInTempDir(nil)

	foreign := t.TempDir()
	planted := filepath.Join(foreign, filepath.Base(path))
	write(t, planted, "planted")
	c.do(os.RemoveAll(filepath.Dir(path)))
	c.do(os.Symlink(foreign, filepath.Dir(path)))

	c.createConfigMap("next", "1")
	hark.says("default/next")
	if strings.Contains(hark.out.String(), "default/next") || !strings.Contains(hark.err.String(), "is a link") {
		t.Fatalf("want a failure without the program:\n%s%s", hark.out, hark.err)
	}

	c.do(os.Remove(filepath.Dir(path)))
	hark.prints("next has server: true")
	if read(t, planted) != "planted" || len(must.Get(os.ReadDir(foreign))) != 1 {
		t.Error("hark has written into the other directory")
	}
}

func TestRun_streamOutlivesTMPDIRExceptInAPod(t *testing.T) {
	for host, want := range map[string]string{"": "next has server: false", "10.0.0.1": "cannot be renewed"} {
		c := newCluster(t, harktest.Options{})
		hark, tempDir, _ := c.runInTempDir(environment{"KUBERNETES_SERVICE_HOST": host}, "--stream")

		c.do(os.RemoveAll(tempDir))
		c.createConfigMap("next", "1")
		waitUntil(t, want, func() bool { return strings.Contains(hark.out.String()+hark.err.String(), want) })
		hark.interrupt()
	}
}
