package root

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/cmd/hark/internal/hook"
	"github.com/gocampus/hark/harktest"
)

// serverVariable is the address of the API server, for programs that write.
const serverVariable = "HARK_TEST_SERVER"

func init() {
	// This program changes its object in each run. Its argument is the field
	// manager.
	roles["rewriter"] = func() {
		patchSeen(os.Getenv("HARK_NAME"), os.Args[1], fmt.Sprint(time.Now().UnixNano()))
	}

	// This program for --stream plays both sides of a fight. Its argument is the
	// field manager of its own side.
	roles["fighter"] = func() {
		for in := json.NewDecoder(os.Stdin); ; {
			var r hook.Request
			if in.Decode(&r) != nil {
				return
			}
			if seen, _, _ := unstructured.NestedString(r.Object, "data", "seen"); seen == "mine" {
				patchSeen(r.Key.Name, "rival", "theirs")
			} else {
				patchSeen(r.Key.Name, os.Args[1], "mine")
			}
			writeResult(fmt.Sprintf(`{"id":%q}`, r.ID))
		}
	}
}

// patchSeen sets data.seen of a ConfigMap in the namespace default. It ends the program if that fails.
func patchSeen(name, manager, value string) {
	url := fmt.Sprintf("%s/api/v1/namespaces/default/configmaps/%s?fieldManager=%s",
		os.Getenv(serverVariable), name, manager)
	patch := fmt.Sprintf(`{"data":{"seen":%q}}`, value)
	request, err := http.NewRequest(http.MethodPatch, url, strings.NewReader(patch))
	if err != nil {
		os.Exit(9)
	}
	request.Header.Set("Content-Type", "application/merge-patch+json")

	answer, err := http.DefaultClient.Do(request)
	if err != nil || answer.StatusCode != http.StatusOK {
		os.Exit(8)
	}
	_ = answer.Body.Close()
}

// outlastOwnWrites sleeps for longer than the engine's ownWriteWindow, so that
// the next change by an unknown writer is not attributed to the last run.
func outlastOwnWrites() { time.Sleep(300 * time.Millisecond) }

func TestRun_reportsAHotLoopWithItsCause(t *testing.T) {
	for name, isTracked := range map[string]bool{"own": true, "unknown": false} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, harktest.Options{TrackManagedFields: isTracked})
			t.Setenv(serverVariable, c.URL())
			c.createConfigMap("a", "1")

			hark := c.run("configmaps", "--hot-loop", "3/1s", "--field-manager", "job",
				"--", program(t, "rewriter"), "job")
			hark.says("HOT LOOP: configmaps/default/a has run 3 times in a row for its own changes, " +
				"and now rests 1s between runs\n" +
				"    the last cause is configmaps/default/a MODIFIED: data.seen\n" +
				"try: compare before you write, and write only what differs\n")
			if code := hark.interrupt(); code != cmdutil.ExitDone {
				t.Errorf("exit %d; want 0\n%s", code, hark.err)
			}
		})
	}
}

func TestInspect_namesALoopOfSeveralObjectsAsOne(t *testing.T) {
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	t.Setenv(serverVariable, c.URL())
	c.createConfigMap("a", "1")
	c.createConfigMap("b", "1")
	hark := c.run("configmaps", "--dash", "127.0.0.1:0", "--field-manager", "job",
		"--", program(t, "rewriter"), "job")
	hark.says("dashboard: ")
	waitInspect(t,
		regexp.MustCompile(`- \S+ keeps triggering itself by its own writes \(and 1 more key\) .* data.seen \(job\)`),
		hark.dashAddress())
}

func TestRun_reportsAFightWithTheOtherWriter(t *testing.T) {
	c := newCluster(t, harktest.Options{TrackManagedFields: true})
	t.Setenv(serverVariable, c.URL())
	c.createConfigMap("a", "1")
	hark := c.run("configmaps", "--stream", "--field-manager", "job", "--", program(t, "fighter"), "job")
	hark.says("FIGHT: configmaps/default/a has made the same change 20 times, " +
		"because another writer keeps undoing it: " +
		"configmaps/default/a MODIFIED: data.seen\n" +
		"    the other writer is rival\n" +
		"try: let only one of them manage these fields\n")
}
