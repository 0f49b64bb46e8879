package root

import (
	"encoding/json"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

// newClusterWithDeepWidget returns a cluster with one widget that is nested
// 10,000 levels deep, which is the most that an API server accepts.
func newClusterWithDeepWidget(t *testing.T, o harktest.Options) *cluster {
	c := newCluster(t, o)
	c.do(c.Register(harktest.Kind{GroupVersionKind: widget}))

	var spec any = "innermost"
	for range 9999 {
		spec = []any{spec}
	}
	w := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	if _, err := json.Marshal([]any{w.Object}); err != nil {
		t.Skip("since Go 1.27, encoding/json does not write a document of more than 10,000 levels")
	}

	w.SetGroupVersionKind(widget)
	w.SetNamespace("default")
	w.SetName("deep")
	c.do(c.Create(t.Context(), w))
	return c
}

func TestWatch_printsAnObjectOfTheGreatestDepth(t *testing.T) {
	for format, o := range map[string]harktest.Options{"json": {}, "yaml": {NoStreamingLists: true}} {
		hark := newClusterWithDeepWidget(t, o).watch("widgets", "-o", format)
		hark.prints("innermost")
		if code := hark.interrupt(); code != cmdutil.ExitDone {
			t.Errorf("%s: exit %d; want 0\n%s", format, code, hark.err)
		}
	}
}

func TestRun_runsForAnObjectOfTheGreatestDepth(t *testing.T) {
	c := newClusterWithDeepWidget(t, harktest.Options{})
	hark := c.run("widgets", "--once", "--when", "has(object.spec)", "--finalizer", "example.com/deep",
		"--", program(t, "by-name"))
	if code := hark.exit(); code != cmdutil.ExitDone || !strings.Contains(hark.err.String(), "1 done (1 run)") {
		t.Errorf("exit %d; want 0 after a run\n%s", code, hark.err)
	}
}
