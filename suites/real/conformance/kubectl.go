package conformance

import (
	"os"
	"path/filepath"

	"k8s.io/component-base/cli"
	"k8s.io/kubectl/pkg/cmd"
	"k8s.io/kubectl/pkg/cmd/util"
)

// Scenarios call kubectl. So that they need no installed program, and always
// get the version that go.mod pins, the test binary doubles as kubectl:
// linkKubectl puts a link to the binary on their PATH, and TestMain calls
// runKubectl instead of the tests if the binary was started through that link.

// isKubectl reports whether this process was started under the name kubectl.
func isKubectl() bool { return filepath.Base(os.Args[0]) == "kubectl" }

// runKubectl does what kubectl's main function does. It does not return.
func runKubectl() {
	if err := cli.RunNoErrOutput(cmd.NewDefaultKubectlCommand()); err != nil {
		util.CheckErr(err) // prints the error and exits
	}
	os.Exit(0)
}

// linkKubectl creates a symbolic link named kubectl in dir, which points to
// this program.
func linkKubectl(dir string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return os.Symlink(self, filepath.Join(dir, "kubectl"))
}
