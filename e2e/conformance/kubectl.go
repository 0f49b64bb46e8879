package conformance

import (
	"os"
	"path/filepath"

	"k8s.io/component-base/cli"
	"k8s.io/kubectl/pkg/cmd"
	"k8s.io/kubectl/pkg/cmd/util"
)

// The test binary doubles as the kubectl that scenarios call: their PATH
// contains a link to it under that name.

// isKubectl reports whether this process was started under the name kubectl; see
// linkKubectl.
func isKubectl() bool { return filepath.Base(os.Args[0]) == "kubectl" }

// runKubectl runs kubectl's main function, in the version that go.mod pins, so the
// scenarios need no installed program. It does not return.
func runKubectl() {
	if err := cli.RunNoErrOutput(cmd.NewDefaultKubectlCommand()); err != nil {
		util.CheckErr(err)
	}
	os.Exit(0)
}

// linkKubectl links this program as kubectl in a directory.
func linkKubectl(dir string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	return os.Symlink(self, filepath.Join(dir, "kubectl"))
}
