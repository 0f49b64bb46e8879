package dropin_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// failingIndex fails for the object b.
var failingIndex = cache.Indexers{"failing": func(obj any) ([]string, error) {
	if contract.Show(obj) == "b=1" {
		return nil, errors.New("no value")
	}
	return []string{"value"}, nil
}}

const indexFailure = `unable to calculate an index entry for key "default/b" on index "failing": no value`

func TestIndex_thatFailsPanicsInTheCaller(t *testing.T) {
	panicOf := func(f func() error) (text string) {
		defer func() { text = fmt.Sprint(recover()) }()
		return fmt.Sprint(f())
	}

	contract.OnBoth(t, contract.Backends, func(w *contract.World) {
		w.Put("b=1")
		w.Start()
		contract.Expect(w, indexFailure, panicOf(func() error { return w.Informer.AddIndexers(failingIndex) }))

		w.Build("", nil)
		rig.Must(w, w.Store.AddIndexers(failingIndex))
		contract.Expect(w, indexFailure, panicOf(func() error { return w.Store.Add(contract.Object("b=1")) }))
	})
}

// Otherwise a list by the index would lack the object, and look complete.
func TestIndex_thatFailsEndsTheProcess(t *testing.T) {
	const variable = "HARK_TEST_INDEX_CHILD"
	informers := map[string]contract.Implementation{"client-go": contract.ClientGo, "Hark": contract.Hark}

	if name, arrival, isChild := strings.Cut(os.Getenv(variable), " "); isChild {
		synctest.Test(t, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Plain[0], informers[name])
			rig.Must(t, w.Informer.AddIndexers(failingIndex))
			if arrival == "listed" {
				w.Put("b=1")
			}
			w.Start()
			w.Put("a=1", "b=1")
			synctest.Wait()
		})
		return
	}

	for name := range informers {
		for _, arrival := range []string{"listed", "watched"} {
			child := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
			child.Env = append(os.Environ(), variable+"="+name+" "+arrival)
			out, err := child.CombinedOutput()
			if err == nil || !strings.Contains(string(out), "panic: "+indexFailure) {
				t.Errorf("%s, %s: the process has ended with %v:\n%s", name, arrival, err, out)
			}
		}
	}
}
