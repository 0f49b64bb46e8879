package runner

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestShareConnection_keepsFewFilesForManyNamespaces(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := share(t, Flags{}, "one")
		namespaces := map[string]string{s.path: "default"} // by the path of their file
		for n := range 3 * maxIdleKubeconfigs {
			namespace := fmt.Sprint("team-", n%(2*maxIdleKubeconfigs))
			file := must.Get(s.runner.kubeconfigs.Acquire(namespace))
			path := strings.TrimPrefix(file.Env()[0], "KUBECONFIG=")
			if former, isReused := namespaces[path]; isReused && former != namespace {
				t.Fatalf("the file for %s has passed to %s", former, namespace)
			}
			namespaces[path] = namespace
			rig.WantEqual(t, namespaceIn(path), namespace)
			file.Release()
		}

		// The oldest file stays, because it is still in use.
		s.awaitPoll()
		rig.WantEqual(t, namespaceIn(s.path), "default")
		if files := must.Get(os.ReadDir(filepath.Dir(s.path))); len(files) > 1+maxIdleKubeconfigs {
			t.Errorf("the pool keeps %d files", len(files))
		}
	})
}

func TestShareConnection_writesANamespaceThatLooksLikeAnotherType(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := share(t, Flags{}, "one")
		for _, namespace := range []string{"123", "no", "null", "1e3"} {
			file := must.Get(s.runner.kubeconfigs.Acquire(namespace))
			rig.WantEqual(t, namespaceIn(strings.TrimPrefix(file.Env()[0], "KUBECONFIG=")), namespace)
		}
	})
}
