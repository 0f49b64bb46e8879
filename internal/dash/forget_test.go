package dash

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/watchtest"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

const livingObjects = 80

var configMapKind = kube.Kind{GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap")}

// churning is a controller whose objects have numbers as names. Only the newest
// ones exist, and the cleanup of the first one keeps failing.
type churning struct{ newest atomic.Int64 }

func (*churning) Status() telemetry.Status {
	return telemetry.Status{Name: "churn", Synced: true, Kind: configMapKind}
}

func (*churning) Keys() []telemetry.KeyStatus {
	return []telemetry.KeyStatus{{Key: watch.Key{Name: "0"}, State: telemetry.Retrying}}
}

func (*churning) Objects(func(watch.Key) bool) {}
func (*churning) Requeue(watch.Key) error      { return nil }

func (c *churning) Object(k watch.Key) (*wire.Object, bool) {
	n, _ := strconv.ParseInt(k.Name, 10, 64)
	return nil, n > c.newest.Load()-livingObjects
}

func TestDashboard_needsMemoryOnlyForLivingObjects(t *testing.T) {
	randtest.SkipIfShort(t)
	synctest.Test(t, func(t *testing.T) {
		before := heaptest.Live()
		d, c := New(Options{}), &churning{}
		hooks := d.Attach(c)
		go hooks.Run(t.Context())

		const objects = 3000
		filling := strings.Repeat("x", 4000)
		for n := range objects {
			c.newest.Store(int64(n))
			for version := range 3 {
				o := watchtest.Object(fmt.Sprint(n, "@", version+1), "filling", filling)
				r := reconcileOf(n, workqueue.Retried, errors.New(time.Now().String()))
				r.Causes = []telemetry.Cause{{Reason: telemetry.ReasonWatch, Kind: &configMapKind, New: o}}
				hooks.Ended(t.Context(), r)
			}
			time.Sleep(24 * time.Hour / objects)
		}

		used := heaptest.Live() - before
		t.Logf("the dashboard takes %d KiB after a day", used>>10)
		if used > 4<<20 {
			t.Error("want 4 MiB at most")
		}

		// Object 0 is still being retried, and object 1 was deleted long ago. The
		// third was deleted less than keepDeleted ago.
		for n, want := range map[int]bool{0: true, 1: false, objects - livingObjects - 50: true} {
			k, err := d.keyDetails(fmt.Sprint("churn/-/", n))
			if hasRuns := err == nil && len(k.Runs) > 0; hasRuns != want {
				t.Errorf("the runs of object %d are remembered: %t; want %t", n, hasRuns, want)
			}
		}
	})
}
