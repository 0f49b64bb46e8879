package cases

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/listwatch"
	"github.com/gocampus/hark/internal/informer/reflector"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

const (
	manyObjects = 10_000
	bigObject   = 4 << 10
)

// 9,999 of 10,000 objects are deleted. Their memory must be freed.
func TestCase21_OneObjectKeepsNoListAlive(t *testing.T) {
	removals := map[string]func(s *harktest.Server, remove func()){
		"deletions on the watch": deletions,
		"a list without them": func(s *harktest.Server, remove func()) {
			lift := s.Inject(harktest.Fault{Refuse: true})
			s.Restart(harktest.RestartOptions{})
			remove()
			s.Compact()
			lift()
		},
	}

	// A small run first allocates what stays in pools and caches, so that it is
	// not counted below.
	listAndRemove(t, everyWay[0], 10, deletions)

	for what, remove := range removals {
		for _, way := range everyWay[:randtest.Scaled(len(everyWay))] {
			t.Run(what+", "+way.String(), func(t *testing.T) {
				before := heaptest.Live()
				i, held := listAndRemove(t, way, manyObjects, remove)
				kept := heaptest.Live() - before

				if held < manyObjects*bigObject || kept > held/20 {
					t.Errorf("%d KB of %d KB are still in use", kept>>10, held>>10)
				}
				if n := i.Store().Len(); n != 1 { // also keeps i alive until here
					t.Errorf("%d objects are left", n)
				}
				t.Logf("%d KB of %d KB are still in use", kept>>10, held>>10)
			})
		}
	}
}

func deletions(_ *harktest.Server, remove func()) { remove() }

func bigMap(n int) harktest.Object {
	m := rig.ConfigMap(fmt.Sprintf("m%05d", n), "n", strings.Repeat("x", bigObject))
	m.Labels = map[string]string{"number": fmt.Sprint(n)}
	return m
}

// listAndRemove lists n objects, deletes all but one, and stops the server and the client. It
// returns the informer and the size of all n objects in bytes.
func listAndRemove(
	t *testing.T, way way, n int, removal func(s *harktest.Server, remove func()),
) (*informer.Informer, int) {
	server, err := harktest.New(harktest.Options{NoStreamingLists: !way.streaming})
	rig.Must(t, err)
	defer server.Close()
	for k := range n {
		rig.Must(t, server.Preload(bigMap(k)))
	}

	client := rig.Connect(t, server.Config())
	kind, err := client.Resolve(t.Context(), "configmaps")
	rig.Must(t, err)
	i := informer.New(
		listwatch.New(client, kind, listwatch.Options{
			Namespace: "default", JSON: way.encoding == wire.JSON,
		}),
		informer.Options{
			Indexes:   map[string]informer.IndexFunc{"number": byNumber},
			Reflector: reflector.Options{MinBackoff: 10 * time.Millisecond},
		},
	)

	ctx, cancel := context.WithCancel(t.Context())
	done := make(chan struct{})
	go func() {
		defer close(done)
		_ = i.Run(ctx)
	}()
	rig.Must(t, i.WaitSync(t.Context()))

	held := 0
	for o := range i.Store().All() {
		held += o.Size()
	}

	removal(server, func() {
		for k := range n {
			if k != n/2 {
				rig.Must(t, server.Delete(t.Context(), bigMap(k)))
			}
		}
	})
	for i.Status().Reflector.ResourceVersion != fmt.Sprint(server.Version()) {
		time.Sleep(10 * time.Millisecond)
	}

	cancel()
	<-done
	return i, held
}

func byNumber(dst []string, object *wire.Object) ([]string, error) {
	if value, ok := object.Label("number"); ok {
		dst = append(dst, value)
	}
	return dst, nil
}
