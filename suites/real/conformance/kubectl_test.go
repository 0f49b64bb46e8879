package conformance

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

var rewrite = flag.Bool("rewrite", false,
	"write what happens now to testdata/story.txtar and to the default roles of harktest, instead of comparing")

// The script has two further commands, which print both streams to stdout,
// normalized: "kubectl ARGS" and "sh LINE". This test is not in package
// harktest, so that the library does not require testscript.
func TestStory_worksWithKubectl(t *testing.T) {
	server := harktest.StartWith(t, harktest.Options{Story: &harktest.StoryOptions{
		ScheduleDelay: time.Millisecond, StartDelay: time.Millisecond, StopDelay: time.Millisecond,
	}})
	dir := t.TempDir()
	kubeconfig := filepath.Join(dir, "kubeconfig")
	rig.Must(t, server.WriteKubeconfig(kubeconfig))
	rig.Must(t, linkKubectl(dir))

	testscript.Run(t, testscript.Params{
		Files:         []string{"testdata/story.txtar"},
		UpdateScripts: *rewrite,
		Setup: func(env *testscript.Env) error {
			env.Vars = append(env.Vars, "KUBECONFIG="+kubeconfig, "HOME="+env.WorkDir)
			env.Setenv("PATH", dir+string(os.PathListSeparator)+env.Getenv("PATH"))
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"kubectl": execNormalized("kubectl"),
			"sh":      execNormalized("sh", "-c"),
		},
	})
}

func execNormalized(program string, first ...string) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, wantFailure bool, args []string) {
		if err := ts.Exec(program, append(first, args...)...); (err != nil) != wantFailure {
			ts.Fatalf("error %v; want a failure: %t", err, wantFailure)
		}
		output := replaceVaryingText(ts.ReadFile("stderr") + ts.ReadFile("stdout"))
		_, _ = io.WriteString(ts.Stdout(), output)
	}
}

// These patterns replace text that differs between runs or between versions of
// kubectl.
var varyingText = []struct {
	pattern *regexp.Regexp
	instead string
}{
	{regexp.MustCompile(`(?m)^WARNING: version difference .*\n`), ""},
	{regexp.MustCompile(`(?m)(deleted|force deleted) from \S+ namespace$`), "$1"},
	{regexp.MustCompile(`(?m)(\s)\d+(?:ms|s|m\d*s?)(\s|$)`), "${1}AGE$2"},
	{regexp.MustCompile(`\bweb-[0-9a-z]{6,10}-[0-9a-z]{5}\b`), "web-HASH-HASH"},
	{regexp.MustCompile(`\bweb-[0-9a-z]{6,10}\b`), "web-HASH"},
	{regexp.MustCompile(`(?m) +$`), ""},
	{regexp.MustCompile(` {2,}`), "  "},
	{regexp.MustCompile(`(?m)^\n`), ""},
}

func replaceVaryingText(text string) string {
	for _, d := range varyingText {
		text = d.pattern.ReplaceAllString(text, d.instead)
	}
	return text
}
