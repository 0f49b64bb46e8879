package root

import (
	"strings"
	"testing"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/testenv"
)

func TestLease_survivesOtherArgumentsWithAWarning(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	replica := func(arg string) *live {
		return c.run("configmaps", "--leader-elect", "--", program(t, "quiet"), arg)
	}
	replica("-v=1").says("held by this process")

	for arg, want := range map[string]bool{"-v=1": false, "-v=2": true, "fast": true} {
		hark := replica(arg)
		hark.says(", standing by")
		if strings.Contains(hark.err.String(), "with another command line") != want {
			t.Errorf("%s: want a warning: %t\n%s", arg, want, hark.err)
		}
		hark.interrupt()
	}
}

func TestLease_differsBetweenScripts(t *testing.T) {
	testenv.NeedsPrograms(t, "sh")
	c := newCluster(t, harktest.Options{})
	for _, args := range [][]string{{"a.sh"}, {"b.sh"}, {"-c", "echo a"}, {"-c", "echo b"}} {
		hark := c.run(append([]string{"configmaps", "--leader-elect", "--", "sh"}, args...)...)
		hark.says("held by this process")
		if want := args[0] == "-c"; strings.Contains(hark.err.String(), "depends on the arguments") != want {
			t.Errorf("%s: want a warning: %t\n%s", args, want, hark.err)
		}
	}
}
