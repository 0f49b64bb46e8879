package root

import (
	"bytes"
	"context"
	"flag"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
)

var rewrite = flag.Bool("rewrite", false, "write what happens now to testdata instead of comparing")

// home sets and returns a new home folder without a kubeconfig.
func home(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	t.Setenv("KUBECONFIG", "")
	t.Setenv("HOME", dir)
	t.Setenv("USERPROFILE", dir)
	t.Setenv("KUBECACHEDIR", filepath.Join(dir, "cache"))

	file := clientcmd.RecommendedHomeFile // client-go reads the home folder only once
	clientcmd.RecommendedHomeFile = filepath.Join(dir, ".kube", "config")
	t.Cleanup(func() { clientcmd.RecommendedHomeFile = file })
	return dir
}

// invocation is the result of a command.
type invocation struct {
	out, err string
	code     int
}

// environment has the environment variables of a command.
type environment map[string]string

func (e environment) get(name string) string { return e[name] }

// run runs the command and returns its result.
func run(ctx context.Context, env environment, args ...string) invocation {
	var out, err bytes.Buffer
	code := Main(ctx, cmdutil.Process{
		Args:   args,
		In:     strings.NewReader(""),
		Out:    &out,
		Err:    &err,
		Getenv: env.get,
		Hooks:  cmdutil.Hooks{Slow: hurried.Slow},
	})
	return invocation{out.String(), err.String(), code}
}

// String returns an invocation in the format of the scenario files.
func (i invocation) String() string {
	var b strings.Builder
	b.WriteString(i.out)
	for line := range strings.Lines(i.err) {
		b.WriteString("! " + line) // standard error
	}
	fmt.Fprintf(&b, "exit %d\n", i.code)
	return b.String()
}

// unixWording replaces the parts of an error that differ on Windows.
var unixWording = strings.NewReplacer(
	`$DIR\.kube\`, "$DIR/.kube/",
	"%PATH%", "$PATH",
	"GetFileAttributesEx ", "stat ",
	syscall.ENOENT.Error(), "no such file or directory",
)

// quotedPath matches a path in a hint, which has quotes only on some machines.
var quotedPath = regexp.MustCompile(`--kubeconfig ['"](\$DIR/\w+)['"]`)

// closedPort returns an unused local port.
func closedPort(t *testing.T) string {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_, port, err := net.SplitHostPort(listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	if err := listener.Close(); err != nil {
		t.Fatal(err)
	}
	return port
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

const kubeconfigOfClosedPort = `apiVersion: v1
kind: Config
clusters: [{name: c, cluster: {server: "http://127.0.0.1:$CLOSED"}}]
contexts: [{name: c, context: {cluster: c, user: u}}]
users: [{name: u, user: {}}]
current-context: c
`

// The test runs each "$ hark …" line of the file, and compares the output with the lines below it.
func TestUsageAndConfigurationErrors_matchTheRecordedOutput(t *testing.T) {
	dir := home(t)
	stubPrograms(t, "sh", "true")
	port := closedPort(t)
	write(t, filepath.Join(dir, "broken"), "{]")
	write(t, filepath.Join(dir, "empty"), "")
	write(t, filepath.Join(dir, "config"), strings.ReplaceAll(kubeconfigOfClosedPort, "$CLOSED", port))

	file := filepath.Join("testdata", "usage.txt")
	recorded, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}

	var got strings.Builder
	for line := range strings.Lines(string(recorded)) {
		command, isCommand := strings.CutPrefix(line, "$ ")
		if !isCommand {
			continue
		}

		// The line is split first, because dir may contain spaces.
		args := strings.Fields(command)
		for i := range args {
			args[i] = strings.NewReplacer("$DIR", dir, "$CLOSED", port, `"`, "").Replace(args[i])
		}

		result := run(t.Context(), nil, args...).String()
		result = strings.NewReplacer(dir, "$DIR", ":"+port, ":$CLOSED").Replace(result)
		result = quotedPath.ReplaceAllString(result, "--kubeconfig $1")
		got.WriteString(line + unixWording.Replace(result) + "\n")
	}

	if *rewrite {
		write(t, file, got.String())
	} else if d := cmp.Diff(string(recorded), got.String()); d != "" {
		t.Errorf("-want +got:\n%s", d)
	}
}
