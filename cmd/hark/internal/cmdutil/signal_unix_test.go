//go:build unix

package cmdutil

import (
	"os/exec"
	"testing"
)

// A script relies on SIGPIPE to end the writer in "producer | head -1".
func TestInterruptible_doesNotMakeChildrenIgnoreSIGPIPE(t *testing.T) {
	_, stop := Interruptible(t.Context())
	defer stop()

	out, _ := exec.Command("sh", "-c", "echo started; kill -PIPE $$; echo survived").Output()
	if want := "started\n"; string(out) != want {
		t.Errorf("the child printed %q, want %q", out, want)
	}
}
