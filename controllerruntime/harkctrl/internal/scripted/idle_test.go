package scripted_test

import (
	"bytes"
	"context"
	"runtime/pprof"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
)

// The informer reads the response itself, and can stop client-go's watch at once only if
// dropin.LendBodies is the outermost transport. A fleet would keep thousands of them.
func TestNewCache_keepsNoWatchOfClientGoRunning(t *testing.T) {
	server := serveProtobuf("Pod", &corev1.PodList{})
	server.run(t, harkctrl.NewCache, cache.Options{}, func(ctx context.Context, c cache.Cache) {
		listPods()(ctx, c)
		synctest.Wait()
		if server.watch.Load() == nil {
			t.Error("the informer has opened no watch")
		}

		var stacks bytes.Buffer
		utilruntime.Must(pprof.Lookup("goroutine").WriteTo(&stacks, 1))
		if bytes.Contains(stacks.Bytes(), []byte("StreamWatcher")) {
			t.Errorf("a StreamWatcher is running:\n%s", &stacks)
		}
	})
}
