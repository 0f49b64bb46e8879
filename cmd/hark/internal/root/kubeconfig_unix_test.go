//go:build unix

package root

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

func init() {
	roles["read-kubeconfig"] = func() {
		content, err := os.ReadFile(os.Getenv("KUBECONFIG"))
		fmt.Println(strings.Contains(string(content), "server:"), err)
	}
}

func TestKubeconfig_mustBeSmall(t *testing.T) {
	home(t)
	want := "error: the kubeconfig /dev/zero has more than 16 MiB\ntry: hark watch --kubeconfig PATH\n"
	if got := run(
		t.Context(), nil, "hark", "watch", "pods", "--kubeconfig", "/dev/zero",
	); got.err != want || got.code != cmdutil.ExitError {
		t.Errorf("%s", got)
	}

	t.Setenv("KUBECONFIG", "/dev/null:/dev/zero")
	if got := run(t.Context(), nil, "hark", "watch", "pods"); got.err != want || got.code != cmdutil.ExitError {
		t.Errorf("%s", got)
	}
}

func TestCertificates_mustBeSmall(t *testing.T) {
	c := newCluster(t, harktest.Options{TLS: true})
	hark := c.watch("pods", "--certificate-authority", "/dev/zero")
	if want := "error: /dev/zero is too large for a certificate or key\n"; hark.exit() != cmdutil.ExitError ||
		!strings.HasPrefix(hark.err.String(), want) {
		t.Errorf("%s; want %s", hark.err, want)
	}
}

// A shell makes such a pipe for --kubeconfig <(cmd).
func TestKubeconfig_canBeAPipe(t *testing.T) {
	for _, variable := range []bool{false, true} {
		c := newCluster(t, harktest.Options{})
		c.createConfigMap("a", "1")
		c.createConfigMap("b", "1")

		content := read(t, c.kubeconfig)
		pipe, temporary := filepath.Join(t.TempDir(), "pipe"), t.TempDir()
		c.do(syscall.Mkfifo(pipe, 0o600))
		go func() { _ = os.WriteFile(pipe, []byte(content), 0) }()
		t.Setenv("TMPDIR", temporary)

		args := []string{
			"hark", "run", "configmaps", "--once", "--kubeconfig", pipe, "--", program(t, "read-kubeconfig"),
		}
		if variable {
			t.Setenv("KUBECONFIG", pipe)
			// Remove --kubeconfig and its value.
			args = append(args[:4], args[6:]...)
		}

		got := run(t.Context(), nil, args...)

		// A pipe can be read only once, but both runs must get the kubeconfig.
		if strings.Count(got.out, "| true <nil>\n") != 2 || got.code != cmdutil.ExitDone {
			t.Errorf("%s", got)
		}
		if left, err := os.ReadDir(temporary); len(left) > 0 || err != nil {
			t.Errorf("left: %v, %v", left, err)
		}
	}
}

// Both the pipe and hark's copy of it are gone when the user reads the hint.
func TestHints_haveAPlaceholderForAPipedKubeconfig(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	content := read(t, c.kubeconfig)
	pipe := c.newPipe()
	go func() { _ = os.WriteFile(pipe, []byte(content), 0) }()

	got := run(t.Context(), nil, "hark", "watch", "widgets", "--kubeconfig", pipe)
	if want := "try: kubectl api-resources --kubeconfig PATH, "; !strings.Contains(got.err, want) {
		t.Errorf("no %q in\n%s", want, got.err)
	}
}
