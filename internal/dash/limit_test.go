package dash_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// largeObjects is a controller whose objects can be read once open is closed.
type largeObjects struct {
	reads atomic.Int32
	open  chan struct{}
}

func (*largeObjects) Status() telemetry.Status {
	return telemetry.Status{
		Name:   "large",
		Synced: true,
		Kind:   kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap")},
	}
}

func (*largeObjects) Keys() []telemetry.KeyStatus  { return nil }
func (*largeObjects) Objects(func(watch.Key) bool) {}
func (*largeObjects) Requeue(watch.Key) error      { return nil }

func (c *largeObjects) Object(k watch.Key) (*wire.Object, bool) {
	c.reads.Add(1)
	<-c.open
	object, err := codec.Encode(configMap(k.Name, strings.Repeat("x", 200_000)))
	return object, err == nil
}

func TestDashboard_limitsParallelRequestsAndTheirSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		board, c := dash.New(dash.Options{}), &largeObjects{open: make(chan struct{})}
		board.Attach(c)

		var requests sync.WaitGroup
		for range 10 {
			requests.Go(func() {
				w := httptest.NewRecorder()
				board.ServeHTTP(w,
					httptest.NewRequest(http.MethodGet, "http://localhost/api/keys/large/shop/a", nil))
				if w.Body.Len() > 70_000 || !strings.Contains(w.Body.String(), "64 KiB / 195 KiB") {
					t.Errorf("code %d, %d bytes; want the beginning of the object", w.Code, w.Body.Len())
				}
			})
		}

		// The dashboard builds at most two documents at once, so the other requests
		// wait.
		synctest.Wait()
		if reads := c.reads.Load(); reads != 2 {
			t.Errorf("%d objects are read at once; want 2", reads)
		}

		close(c.open)
		requests.Wait()
	})
}
