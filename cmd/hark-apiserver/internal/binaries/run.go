package binaries

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// Names has the names of the programs that Run implements.
var Names = []string{"kube-apiserver", "etcd"}

// ProgramName returns the program that args[0] names, or "".
func ProgramName(args []string) string {
	if len(args) == 0 {
		return ""
	}
	called := strings.TrimSuffix(filepath.Base(args[0]), ".exe")
	for _, name := range Names {
		if called == name {
			return name
		}
	}
	return ""
}

// Run runs the program that args[0] names, and returns its exit status. It ends
// with the context, or with the test that started it. With HARK_ENVTEST=real in
// the environment it runs the real program.
func Run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	ctx = cancelOnParentExit(ctx)
	name := ProgramName(args)
	if os.Getenv("HARK_ENVTEST") == "real" {
		code, err := runRealProgram(ctx, args, stdout, stderr)
		if err != nil {
			fmt.Fprintf(stderr, "%s: %v\n", name, err)
		}
		return code
	}
	flags, err := parseFlags(args[1:])
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", name, err)
		return 1
	}
	switch {
	case flags.has("help"), flags.has("h"):
		fmt.Fprintf(stdout, helpText, name)
		return 0
	case flags.has("version"):
		fmt.Fprintln(stdout, "Kubernetes "+version+" (harktest)")
		return 0
	case name == "etcd":
		err = runEtcd(ctx, flags)
	default:
		err = runAPIServer(ctx, flags, stderr)
	}
	if err != nil {
		fmt.Fprintf(stderr, "%s: %v\n", name, err)
		return 1
	}
	return 0
}

// version is the Kubernetes version that harktest follows.
const version = "v1.37.2"

// Programs that start kube-apiserver search its help text for flags of old
// versions.
const helpText = `%s of hark: an API server in memory, for tests.

It takes the flags of the real one. Those that would change what a test sees, and do
nothing here, are named on stderr. To test with the real one, set KUBEBUILDER_ASSETS to
a directory that has it.
`

// flags has the values of each flag, in the order of the command line.
type flags map[string][]string

func (f flags) has(name string) bool { return len(f[name]) > 0 }

// lastValue returns the last value of a flag, or the default.
func (f flags) lastValue(name, otherwise string) string {
	if values := f[name]; len(values) > 0 {
		return values[len(values)-1]
	}
	return otherwise
}

// parseFlags takes --name=value, --name value and --name.
func parseFlags(args []string) (flags, error) {
	f := flags{}
	for i := 0; i < len(args); i++ {
		name, value, assigned := strings.Cut(strings.TrimLeft(args[i], "-"), "=")
		if !strings.HasPrefix(args[i], "-") || name == "" {
			return nil, fmt.Errorf("unexpected argument %q", args[i])
		}
		if !assigned {
			value = "true"
			if i+1 < len(args) && !strings.HasPrefix(args[i+1], "-") {
				i++
				value = args[i]
			}
		}
		f[name] = append(f[name], value)
	}
	return f, nil
}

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
