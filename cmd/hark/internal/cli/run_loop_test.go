package cli

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cli/cmdutil"
	"github.com/gocampus/hark/harktest"
)

// serverVariable is the address of the API server, for programs that write.
const serverVariable = "HARK_TEST_SERVER"

func init() {
	roles["poller"] = func() { writeResult(`{"requeueAfter":"1ms"}`) }
	roles["rewriter"] = func() { // changes its object in each run, under the manager in its argument
		url := fmt.Sprintf("%s/api/v1/namespaces/%s/configmaps/%s?fieldManager=%s", os.Getenv(serverVariable),
			os.Getenv("HARK_NAMESPACE"), os.Getenv("HARK_NAME"), os.Args[1])
		patch := fmt.Sprintf(`{"data":{"seen":"%d"}}`, time.Now().UnixNano())
		request, err := http.NewRequest(http.MethodPatch, url, strings.NewReader(patch))
		if err != nil {
			os.Exit(9)
		}
		request.Header.Set("Content-Type", "application/merge-patch+json")
		answer, err := http.DefaultClient.Do(request)
		if err != nil || answer.StatusCode != http.StatusOK {
			os.Exit(8)
		}
	}
}

func TestRun_reportsAHotLoopWithItsCause(t *testing.T) {
	const change = "the last cause is configmaps/default/a MODIFIED: data.seen\ntry: "
	for name, tc := range map[string]struct {
		role, manager string
		tracked       bool
		want          string
	}{
		"own":          {"rewriter", "job", true, change + "compare before you write, and write only what differs\n"},
		"unknown":      {"rewriter", "job", false, change + "compare before you write"},
		"foreign":      {"rewriter", "other", true, change + "another writer makes these changes"},
		"requeueAfter": {"poller", "", true, "the cause is no change, but requeueAfter, retries or --resync\ntry: longer pauses"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, harktest.Options{TrackManagedFields: tc.tracked})
			t.Setenv(serverVariable, c.URL())
			c.createConfigMap("a", "1")
			hark := c.run("configmaps", "--hot-loop", "3/1s", "--field-manager", "job", "--", program(t, tc.role), tc.manager)
			hark.says("HOT LOOP: configmaps/default/a has run 3 times without a rest, and now rests 1s between runs\n    " + tc.want)
			if code := hark.interrupt(); code != cmdutil.ExitDone && name != "foreign" { // a change of another writer may wait
				t.Errorf("exit %d; want 0\n%s", code, hark.err)
			}
		})
	}
}
