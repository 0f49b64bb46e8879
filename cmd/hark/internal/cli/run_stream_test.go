package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/harktest"
)

func init() {
	roles["logging"] = func() { // logs to stderr, like examples/image_tags.py
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
			var r struct{ Key struct{ Name string } }
			if json.Unmarshal(in.Bytes(), &r) != nil {
				os.Exit(9)
			}
			fmt.Fprintln(os.Stderr, "saw", r.Key.Name)
			fmt.Println("{}")
		}
	}
	roles["unflushed"] = func() { // writes answers to a buffer without flushing it
		for in := bufio.NewScanner(os.Stdin); in.Scan(); {
		}
	}
}

func TestRun_streamLabelsStderrWithItsOwnObject(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	for i := range 60 {
		c.createConfigMap(fmt.Sprintf("c%d", i), "1")
	}
	hark := c.run("configmaps", "--once", "--stream", "--", program(t, "logging"))
	if code := hark.exit(); code != cmdutil.ExitDone {
		t.Fatalf("exit %d; want 0\n%s", code, hark.err)
	}
	right := 0
	for line := range strings.Lines(hark.err.String()) {
		if label, name, ok := strings.Cut(line, " | saw "); ok && strings.Contains(label, "/"+strings.TrimSpace(name)+" ") {
			right++
		}
	}
	if right != 60 {
		t.Errorf("%d of 60 lines stand under their object\n%s", right, hark.err)
	}
}

func TestRun_streamAsksWhetherTheProgramFlushes(t *testing.T) {
	c := newCluster(t, harktest.Options{})
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--once", "--stream", "--timeout", "100ms", "--max-tries", "1", "--", program(t, "unflushed"))
	hark.exit()
	if want := "timed out after 100ms: no answer came on stdout; does the program flush it?"; !strings.Contains(hark.err.String(), want) {
		t.Errorf("stderr lacks %q:\n%s", want, hark.err)
	}
}
