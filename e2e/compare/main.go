//go:build unix

// Compare runs the Go tests of a checkout on hark-apiserver and on a real API server,
// and prints the tests that differ. Run it in a clone of Hark:
//
//	make compare DIR=../my-operator [PKG=./...] [ASSETS=directory]
//
// The exit status is 1 if a test differs, or if a package could not be compared.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/gocampus/hark/e2e/cluster"
)

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	dir := flag.String("dir", "", "the `directory` of the checkout")
	real := flag.String("assets", "", "a `directory` with a real kube-apiserver and etcd; by default they are built")
	flag.Parse()
	c := comparison{dir: absolutePath(*dir), real: absolutePath(*real), out: os.Stdout}
	if err := c.run(ctx, flag.Args()); err != nil {
		fmt.Fprintln(os.Stderr, "compare:", err)
		os.Exit(1)
	}
}

// absolutePath also expands ~, which some shells leave in the arguments of make.
func absolutePath(path string) string {
	if rest, ok := strings.CutPrefix(path, "~/"); ok {
		return filepath.Join(os.Getenv("HOME"), rest)
	}
	if absolute, err := filepath.Abs(path); err == nil && path != "" {
		return absolute
	}
	return path
}

type comparison struct {
	dir        string // the checkout
	hark, real string // the directories of the servers; run builds a server if its field is ""
	out        io.Writer

	env                    []string // added to the environment of commands in the checkout
	work, logs             string   // temporary directories
	passed, failed, differ int
}

func (c *comparison) run(ctx context.Context, patterns []string) (err error) {
	if info, err := os.Stat(c.dir); err != nil || !info.IsDir() {
		return fmt.Errorf("DIR=%q is not a directory; usage: make compare DIR=../my-operator [PKG=./...] [ASSETS=directory]", c.dir)
	}
	// The checkout may have a workspace, but must not use Hark's.
	ours, _ := output(ctx, ".", nil, "env", "GOWORK")
	c.env = []string{"GOWORK="}
	if theirs, _ := output(ctx, c.dir, c.env, "env", "GOWORK"); theirs == ours {
		c.env = []string{"GOWORK=off"}
	}
	const format = "-f={{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}"
	packages, err := output(ctx, c.dir, c.env, append([]string{"list", format}, patterns...)...)
	if err != nil || packages == "" {
		return errors.Join(errors.New("found no tests: check DIR and PKG, and set build tags with GOFLAGS=-tags=NAME"), err)
	}
	c.work, err = os.MkdirTemp("", "hark-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(c.work)
	if err := c.buildServers(ctx); err != nil {
		return err
	}
	c.logs, err = os.MkdirTemp("", "hark-compare-")
	if err != nil {
		return err
	}
	incomplete := 0
	for line := range strings.SplitSeq(packages, "\n") {
		path, dir, _ := strings.Cut(line, " ")
		fmt.Fprintln(c.out, path)
		if err := c.comparePackage(ctx, path, dir); ctx.Err() != nil {
			return errors.Join(errors.New("interrupted"), os.RemoveAll(c.logs))
		} else if err != nil {
			fmt.Fprintln(c.out, "  ERROR:", err)
			incomplete++
		}
	}
	fmt.Fprintf(c.out, "tests: %d differ, %d pass on both servers, %d fail on both; packages with errors: %d\n", c.differ, c.passed, c.failed, incomplete)
	switch {
	case c.differ > 0 || incomplete > 0:
		return fmt.Errorf("failed; the logs are in %s", c.logs)
	case c.passed == 0:
		return fmt.Errorf("no test ran with a server: check DIR and PKG; the logs are in %s", c.logs)
	}
	return os.RemoveAll(c.logs)
}

func (c *comparison) buildServers(ctx context.Context) (err error) {
	if c.real == "" {
		c.real, err = cluster.Build(ctx, cluster.BuildOptions{})
		if err != nil {
			return err
		}
	}
	for _, name := range []string{"kube-apiserver", "etcd"} {
		if _, err := os.Stat(filepath.Join(c.real, name)); err != nil {
			return fmt.Errorf("ASSETS must have a real kube-apiserver and etcd: %w", err)
		}
	}
	if c.hark == "" {
		fmt.Fprintln(c.out, "building hark-apiserver")
		c.hark, err = output(ctx, ".", nil, "run", "github.com/gocampus/hark/cmd/hark-apiserver", "envtest", "path", "--dir", filepath.Join(c.work, "assets"))
	}
	return err
}

var errNoServer = errors.New(`the tests import envtest, but did not start Hark's server.
    Switch off DownloadBinaryAssets and UseExistingCluster, and set no path in ControlPlane.
    If the package needs no server, leave it out with PKG`)

// comparePackage compiles the tests of a package once, and runs them on both servers.
func (c *comparison) comparePackage(ctx context.Context, path, dir string) error {
	program := filepath.Join(c.work, "package.test")
	if _, err := output(ctx, c.dir, c.env, "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", program, path); err != nil {
		return err
	}
	list, err := output(ctx, c.dir, c.env, "list", "-deps", "-test", path)
	if err != nil {
		return err
	}
	imports := strings.Fields(list)
	var results []result
	for _, server := range []string{"hark", "real"} {
		log := filepath.Join(c.logs, strings.ReplaceAll(path, "/", "_")+"."+server+".log")
		starts, report := filepath.Join(c.work, "starts"), filepath.Join(c.work, "ginkgo.json")
		_ = os.Remove(starts)
		_ = os.Remove(report)
		// TEST_ASSET_ variables take precedence over KUBEBUILDER_ASSETS, which a suite may set itself.
		cmd := command(ctx, dir, append(c.env, "TMPDIR="+c.work, "USE_EXISTING_CLUSTER=false", "KUBEBUILDER_ASSETS="+c.hark,
			"TEST_ASSET_KUBE_APISERVER="+filepath.Join(c.hark, "kube-apiserver"), "TEST_ASSET_ETCD="+filepath.Join(c.hark, "etcd"),
			"KUBEBUILDER_CONTROLPLANE_START_TIMEOUT=2m", "HARK_ENVTEST="+server, "HARK_ENVTEST_ASSETS="+c.real, "HARK_ENVTEST_LOG="+starts),
			program, "-test.v", "-test.timeout=1h", "-test.paniconexit0")
		if slices.Contains(imports, "github.com/onsi/ginkgo/v2") {
			cmd.Args = append(cmd.Args, "-ginkgo.seed=1", "-ginkgo.no-color", "-ginkgo.json-report="+report)
		}
		r, err := runTests(cmd, log, report)
		if err != nil || ctx.Err() != nil {
			return err
		}
		switch started, _ := os.ReadFile(starts); {
		case strings.HasPrefix(string(started), server+" "):
		case server == "real":
			r.err = errors.New("the server was not started")
		case slices.Contains(imports, "sigs.k8s.io/controller-runtime/pkg/envtest"):
			return errors.Join(errNoServer, r.err)
		default:
			fmt.Fprintln(c.out, "  starts no server, and is not counted")
			return nil
		}
		results = append(results, r)
	}
	return c.compareResults(results[0], results[1])
}

// command returns a command that is interrupted when ctx ends. Servers end with the tests that started them.
func command(ctx context.Context, dir string, env []string, name string, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), env...)
	// In its own process group, the command gets only one interrupt. After a second one, Ginkgo skips its cleanup.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGINT) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// output runs the go command, and returns what it prints.
func output(ctx context.Context, dir string, env []string, args ...string) (string, error) {
	out, err := command(ctx, dir, env, "go", args...).Output()
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		err = fmt.Errorf("go %s: %w\n%s", args[0], err, strings.TrimSpace(string(exit.Stderr)))
	}
	return strings.TrimSpace(string(out)), err
}
