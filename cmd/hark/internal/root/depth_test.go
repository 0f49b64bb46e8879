package root

import (
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/cmdutil"
	"github.com/gocampus/hark/harktest"
)

// newClusterWithDeepWidget returns a cluster with one widget that is nested
// almost 10,000 levels deep, which is the limit of encoding/json. The rest is
// left for the lists and events around it.
func newClusterWithDeepWidget(t *testing.T, o harktest.Options) *cluster {
	c := newCluster(t, o)
	c.do(c.Register(harktest.Kind{GroupVersionKind: widget}))

	var spec any = "innermost"
	for range 9990 {
		spec = []any{spec}
	}
	w := &unstructured.Unstructured{Object: map[string]any{"spec": spec}}
	w.SetGroupVersionKind(widget)
	w.SetNamespace("default")
	w.SetName("deep")
	c.do(c.Create(t.Context(), w))
	return c
}

func TestWatch_printsAVeryDeepObject(t *testing.T) {
	for format, o := range map[string]harktest.Options{"json": {}, "yaml": {NoStreamingLists: true}} {
		hark := newClusterWithDeepWidget(t, o).watch("widgets", "-o", format)
		hark.prints("innermost")
		if code := hark.interrupt(); code != cmdutil.ExitDone {
			t.Errorf("%s: exit %d; want 0\n%s", format, code, hark.err)
		}
	}
}

func TestRun_runsForAVeryDeepObject(t *testing.T) {
	c := newClusterWithDeepWidget(t, harktest.Options{})
	hark := c.run("widgets", "--once", "--when", "has(object.spec)", "--finalizer", "example.com/deep",
		"--", program(t, "by-name"))
	if code := hark.exit(); code != cmdutil.ExitDone || !strings.Contains(hark.err.String(), "1 done (1 run)") {
		t.Errorf("exit %d; want 0 after a run\n%s", code, hark.err)
	}
}
