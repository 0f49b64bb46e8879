package dash_test

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestDashboard_showsAStaleCacheAndItsWaitingKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("a", "fail"), configMap("b", "again"))
		run(w, w.settings())
		rig.Settle(time.Second)

		lift := w.server.Inject(harktest.Fault{Resource: "configmaps", Code: http.StatusForbidden})
		w.server.CloseWatches()
		rig.Settle(2 * time.Hour)

		state := get[dashapi.Status](w, "/api/state")
		if i := state.Informers[0]; !i.Stale || i.State != "forbidden" {
			t.Errorf("informer %+v; want a stale one", i)
		}
		if a := state.Attention; len(a) != 1 || !a[0].Stale ||
			a[0].Keys != 2 || !strings.Contains(a[0].Error, "forbidden") {
			t.Errorf("attention %+v; want only the stale cache, with its reason and two keys", a)
		}

		list := get[dashapi.KeyList](w, "/api/keys?state=waiting")
		if list.Matched != 2 || list.Counts.Failing != 0 {
			t.Fatalf("keys %+v; want two that wait", list)
		}
		if k := list.Keys[0]; !strings.Contains(k.Error, "stale") || k.Since.IsZero() {
			t.Errorf("key %+v; want its reason, and since when it waits", k)
		}

		lift()
		rig.Settle(time.Minute)
		if state := get[dashapi.Status](w, "/api/state"); state.Informers[0].Stale ||
			state.Controllers[0].Keys.Waiting != 0 {
			t.Errorf("after the recovery: %+v", state)
		}
	})
}

func TestDashboard_showsAParkedKeyWithAPendingRunAsRetrying(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("a", "give-up"))
		o := w.settings()
		o.Reconcile = func(ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			time.Sleep(time.Millisecond)
			w.patchAsController(ctx, k.Name)
			return w.reconcile(ctx, c, k, m)
		}
		run(w, o)
		rig.Settle(10 * time.Second)

		if k := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a"); k.State != "retrying" ||
			k.Next.IsZero() {
			t.Errorf("key %+v; want a retrying one with its next run", k.Key)
		}
		if a := get[dashapi.Status](w, "/api/state").Attention; len(a) != 1 || a[0].Code != "retrying" {
			t.Errorf("attention %+v", a)
		}
	})
}
