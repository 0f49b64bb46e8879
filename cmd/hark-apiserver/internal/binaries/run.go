package binaries

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

// Names has the names of the programs.
var Names = []string{"kube-apiserver", "etcd"}

// ProgramName returns the program that args[0] names, or "".
func ProgramName(args []string) string {
	if len(args) == 0 {
		return ""
	}
	if called := strings.TrimSuffix(filepath.Base(args[0]), ".exe"); slices.Contains(Names, called) {
		return called
	}
	return ""
}

// init runs the programs that need no API server. Go initializes this package before Kubernetes,
// whose initialization would cost each of them 60 ms and 6 MB.
func init() {
	name := ProgramName(os.Args)
	if name == "" {
		return
	}
	real, args := os.Getenv("HARK_ENVTEST") == "real", os.Args[1:]
	informational := slices.ContainsFunc(args, func(arg string) bool { return arg == "--help" || arg == "-h" || arg == "--version" })
	if name == "kube-apiserver" && !informational {
		if err := logStart(real); err != nil {
			Exit(err)
		}
	}
	switch {
	case real:
		Exit(runRealProgram(Context(), os.Args))
	case slices.Contains(args, "--version"):
		fmt.Printf("Kubernetes %s+hark\n", KubernetesVersion)
		Exit(nil)
	case informational:
		fmt.Printf(helpText, name, KubernetesVersion)
		Exit(nil)
	case name == "etcd":
		Exit(runEtcd(Context(), args))
	}
}

// Context returns a context that ends with a signal, or with the test that started the program.
func Context() context.Context {
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	return cancelOnParentExit(ctx)
}

// Exit ends the program. It prints an error, and passes on the status of a real program.
func Exit(err error) {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		os.Exit(max(exit.ExitCode(), 1))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "%s of hark: %v\n", ProgramName(os.Args), err)
		os.Exit(1)
	}
	os.Exit(0)
}

// logStart appends the server's name and directory to the file HARK_ENVTEST_LOG, if that is set.
func logStart(real bool) error {
	path := os.Getenv("HARK_ENVTEST_LOG")
	if path == "" {
		return nil
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err != nil {
		return fmt.Errorf("HARK_ENVTEST_LOG: %w", err)
	}
	dir, _ := os.Getwd() // that of the test's package
	_, err = fmt.Fprintln(file, map[bool]string{false: "hark", true: "real"}[real], dir)
	return errors.Join(err, file.Close())
}

// KubernetesVersion is the release of k8s.io/kubernetes that go.mod requires.
const KubernetesVersion = "v1.37.2"

// helpText names no flag, because envtest passes those of old versions if it finds them here.
const helpText = `%s of hark: Kubernetes %s in memory, for tests.

It takes the flags of the real one. Those of etcd, the watch cache, encryption, egress and
tracing have no effect. To test with the real one, set HARK_ENVTEST=real.
`

// CreateLinks creates the programs in a folder, as links to the running program. It
// replaces existing files and does not disturb servers that already run.
func CreateLinks(folder string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	for _, name := range Names {
		if filepath.Ext(self) == ".exe" {
			name += ".exe"
		}
		if err := linkOrCopy(self, filepath.Join(folder, name)); err != nil {
			return err
		}
	}
	return nil
}

// linkOrCopy makes path a hard link to the file from, or a copy of it. A symbolic
// link would break if the file from is deleted, as after go run.
func linkOrCopy(from, path string) error {
	if sameFile(from, path) {
		return nil
	}
	temporary := fmt.Sprintf("%s.%d", path, os.Getpid())
	defer os.Remove(temporary)
	if err := os.Link(from, temporary); err != nil {
		if err := copyFile(from, temporary); err != nil {
			return err
		}
	}
	return os.Rename(temporary, path)
}

func sameFile(a, b string) bool {
	x, err := os.Stat(a)
	if err != nil {
		return false
	}
	y, err := os.Stat(b)
	return err == nil && os.SameFile(x, y)
}

func copyFile(from, to string) error {
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o755)
	if err != nil {
		return err
	}
	if _, err := io.Copy(out, in); err != nil {
		out.Close()
		return err
	}
	return out.Close()
}
