package dropin_test

import (
	"context"
	"runtime"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/internal/dropin"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// informerGoroutines returns the stacks of the goroutines that run Hark's informers, or that
// decode a watch in client-go.
func informerGoroutines() (stacks []string) {
	all := make([]byte, 1<<20)
	all = all[:runtime.Stack(all, true)]
	for stack := range strings.SplitSeq(string(all), "\n\n") {
		isHarks := strings.Contains(stack, "hark/internal/informer.") || strings.Contains(stack, "hark/internal/dropin.")

		// client-go 0.38 has a second goroutine for a watch, which reads the transport's empty body.
		isSecondOfWatch := strings.Contains(stack, "created by k8s.io/client-go/rest/watch.")
		if isHarks && !isSecondOfWatch || strings.Contains(stack, "StreamWatcher") {
			stacks = append(stacks, stack)
		}
	}
	return stacks
}

// A program with a cache for each of hundreds of clusters pays for each stack thousands of times.
func TestInformer_needsFewGoroutines(t *testing.T) {
	for name, tc := range map[string]struct {
		timeout time.Duration
		want    int
	}{
		"those of Run and the reflector":                    {want: 2},
		"with a timeout, also the one of client-go's watch": {timeout: time.Hour, want: 3},
	} {
		contract.RunInBubble(t, name, func(t *testing.T) {
			w := contract.NewWorld(t, contract.Backend{Timeout: tc.timeout}, contract.Hark)
			config := rest.CopyConfig(w.Config)
			config.Wrap(dropin.LendBodies)
			w.Connect(config)

			lw := cache.NewListWatchFromClient(w.Client.CoreV1().RESTClient(), "configmaps", "", fields.Everything())
			informer := dropin.New(dropin.Direct{ListerWatcherWithContext: lw}, &corev1.ConfigMap{}, time.Hour, nil)
			w.Store = informer.GetIndexer()

			others := len(informerGoroutines())
			ctx, stop := context.WithCancel(t.Context())
			go informer.RunWithContext(ctx)
			rig.Settle(time.Second)

			// The first watch must still be open.
			w.Put("a=1")
			rig.Settle(time.Second)
			contract.Expect(w, "[a=1] 1", w.Cached(), informer.Status().Reflector.Counts.Watches)
			if stacks := informerGoroutines(); len(stacks) != others+tc.want {
				t.Errorf("want %d goroutines, but got:\n%s", others+tc.want, strings.Join(stacks, "\n\n"))
			}

			stop()
			rig.Settle(time.Second)
			if stacks := informerGoroutines(); len(stacks) != others {
				t.Errorf("after the stop:\n%s", strings.Join(stacks, "\n\n"))
			}
		})
	}
}
