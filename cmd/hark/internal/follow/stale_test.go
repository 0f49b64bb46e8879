package follow

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/kube"
)

func TestFollower_reportsEachStaleCacheOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := harktest.StartWith(t, harktest.Options{InMemory: true})
		client, err := kube.New(server.Config(), kube.Options{})
		if err != nil {
			t.Fatal(err)
		}

		var notices atomic.Int32
		f := New(Options{
			Client:  client,
			Handle:  func(kube.Kind, informer.Event) {},
			OnStale: func(string) { notices.Add(1) },
		})
		resolve := func(ctx context.Context) (kube.Kind, error) { return client.Resolve(ctx, "secrets") }
		go f.Run(t.Context(), []Target{{Resolve: resolve}})

		for outage := range int32(2) {
			time.Sleep(2 * time.Minute)
			lift := server.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})
			server.CloseWatches()
			time.Sleep(10 * time.Minute)
			if got := notices.Load(); got != outage+1 {
				t.Errorf("%d notices after %d outages", got, outage+1)
			}
			lift()
		}
	})
}
