package root

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

// serverVariable is the address of the API server, for programs that write.
const serverVariable = "HARK_TEST_SERVER"

func init() {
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

// outlastOwnWrites waits until a change of an unknown writer cannot be taken for one of the last run.
func outlastOwnWrites() { time.Sleep(300 * time.Millisecond) }

func TestRun_reportsAHotLoopWithItsCause(t *testing.T) {
	for name, isTracked := range map[string]bool{"own": true, "unknown": false} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, harktest.Options{TrackManagedFields: isTracked})
			t.Setenv(serverVariable, c.URL())
			c.createConfigMap("a", "1")
			hark := c.run("configmaps", "--hot-loop", "3/1s", "--field-manager", "job", "--", program(t, "rewriter"), "job")
			hark.says("HOT LOOP: configmaps/default/a has run 3 times in a row for its own changes, and now rests 1s between runs\n" +
				"    the last cause is configmaps/default/a MODIFIED: data.seen\ntry: compare before you write, and write only what differs\n")
			if code := hark.interrupt(); code != cmdutil.ExitDone {
				t.Errorf("exit %d; want 0\n%s", code, hark.err)
			}
		})
	}
}
