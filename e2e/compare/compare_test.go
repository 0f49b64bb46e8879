//go:build unix

package main

import (
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newComparison returns a comparison of testdata/operator, which lies below Hark's go.work,
// and the directory for its temporary files. The variable SCENARIO tells the tests there what to do.
func newComparison(t *testing.T, scenario string, out io.Writer) (*comparison, string) {
	temporary, real := t.TempDir(), t.TempDir()
	os.WriteFile(real+"/kube-apiserver", nil, 0o600)
	os.WriteFile(real+"/etcd", nil, 0o600)
	t.Setenv("TMPDIR", temporary)
	t.Setenv("SCENARIO", scenario)
	t.Setenv("TEST_ASSET_KUBE_APISERVER", "/of/the/user")
	return &comparison{dir: absolutePath("testdata/operator"), hark: "/hark", real: real, out: out}, temporary
}

func TestComparison_succeedsOnlyIfAllTestsRanAndAgree(t *testing.T) {
	for _, test := range []struct {
		packages, scenario string
		ok                 bool
		want               []string
	}{
		{"./suite ./specs ./plain", "", true, []string{"tests: 0 differ, 6 pass on both servers, 0 fail on both; packages with errors: 0", "plain\n  starts no server"}},
		{"./suite", "fail", true, []string{"0 differ, 2 pass on both servers, 1 fail on both", "fails on both: TestFirst/one\n"}},
		{"./suite", "hark:fail", false, []string{"tests: 1 differ, 2 pass", "TestFirst/one: fails on Hark, passes on the real server"}},
		{"./suite", "real:fail", false, []string{"tests: 1 differ, 2 pass", "TestFirst/one: passes on Hark, fails on the real server"}},
		{"./suite", "hark:outer", false, []string{"tests: 1 differ, 3 pass", "TestFirst: fails on Hark"}},
		{"./suite", "hark:crash", false, []string{"TestLast: has no result on Hark, passes", "on Hark: the tests crashed (exit status 3)"}},
		{"./suite", "crash", false, []string{"tests: 0 differ", "on the real server: the tests crashed"}},
		{"./suite", "hark:teardown", false, []string{"tests: 0 differ", "on Hark: the tests crashed"}},
		{"./suite ./specs", "all", false, []string{"no test passes on either server"}},
		{"./suite", "none", false, []string{"no test passes on either server"}},
		{"./suite", "download", false, []string{"0 pass", "DownloadBinaryAssets"}},
		{"./suite", "real:download", false, []string{"on the real server: the server was not started"}},
		{"./specs", "hark:fail", false, []string{"tests: 1 differ, 2 pass", `TestSpecs/"a pod starts"#2: fails on Hark`}},
		{"./specs", "hark:setup", false, []string{"tests: 2 differ, 1 pass", "on Hark: BeforeSuite failed"}},
		{"./specs", "setup", false, []string{"tests: 0 differ", "on the real server: BeforeSuite failed"}},
		{"./plain", "", false, []string{"no test ran with a server"}},
		{"./broken ./suite", "", false, []string{"undefined: missing", "3 pass"}},
	} {
		t.Run(test.packages+" "+test.scenario, func(t *testing.T) {
			var out strings.Builder
			c, temporary := newComparison(t, test.scenario, &out)
			err := c.run(t.Context(), strings.Fields(test.packages))
			fmt.Fprintln(&out, err)
			for _, want := range test.want {
				if !strings.Contains(out.String(), want) || (err == nil) != test.ok {
					t.Errorf("got\n%swant %q, and success %v", &out, want, test.ok)
				}
			}
			left, _ := filepath.Glob(temporary + "/*")
			logs, _ := filepath.Glob(temporary + "/*/*.hark.log")
			if err == nil && len(left) > 0 || err != nil && (len(left) != 1 || len(logs) == 0 || !strings.HasSuffix(err.Error(), left[0])) {
				t.Errorf("the error is %v, and %q is left; want only the logs of a failure, and their name", err, left)
			}
		})
	}
}

func TestComparison_rejectsWrongArgumentsBeforeItBuildsServers(t *testing.T) {
	for dir, want := range map[string]string{"": "DIR=", "absent": "DIR=", "testdata/operator/stubs/ginkgo": "found no tests", "testdata/operator": "ASSETS"} {
		c := comparison{dir: absolutePath(dir), real: "/absent"}
		if err := c.run(t.Context(), []string{"./..."}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("DIR=%s: got %v; want %q", dir, err, want)
		}
	}
}

func TestComparison_usesTheWorkspaceOfTheCheckout(t *testing.T) {
	root := filepath.Join(t.TempDir(), "my operator")
	if err := os.CopyFS(root, os.DirFS("testdata/operator")); err != nil {
		t.Fatal(err)
	}
	os.WriteFile(root+"/go.mod", []byte("module example.com/operator\n\ngo 1.26.0\n"), 0o600)
	os.WriteFile(root+"/go.work", []byte("go 1.26.0\n\nuse .\nuse ./stubs/controller-runtime\n"), 0o600)
	t.Setenv("GOWORK", absolutePath("../../go.work"))
	c, _ := newComparison(t, "", t.Output())
	c.dir = root
	if err := c.run(t.Context(), []string{"./suite"}); err != nil {
		t.Error(err)
	}
}

func TestComparison_leavesNothingWhenInterrupted(t *testing.T) {
	observer, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Setenv("OBSERVER", observer.Addr().String())
	var out strings.Builder
	c, temporary := newComparison(t, "real:hang", &out)
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	done := make(chan error)
	go func() {
		err := c.run(ctx, []string{"./suite"})
		observer.Close()
		done <- err
	}()
	conn, err := observer.Accept()
	if err != nil {
		t.Fatal(<-done)
	}
	defer conn.Close()
	interrupt()
	io.Copy(io.Discard, conn) // until the test program has ended
	if err := <-done; err == nil || err.Error() != "interrupted" || strings.Contains(out.String(), "DIFFERS") {
		t.Errorf("got %v after\n%swant an interruption, and no differences", err, &out)
	}
	if left, _ := filepath.Glob(temporary + "/*"); len(left) > 0 {
		t.Errorf("%q is left", left)
	}
}
