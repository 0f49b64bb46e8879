package dash_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestDashboard_keepsTheEditsThatBeganARollout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := &appsv1.Deployment{Namespace: "shop", Name: "web"}
		settings := configMap("settings", "nothing")
		w := newWorld(t, dash.Options{}, web, settings)
		run(w, hark.Options[appsv1.Deployment]{
			Name:    "rollout",
			Watches: []hark.Watch{hark.Reads[corev1.ConfigMap]()},
			Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, _ *appsv1.Deployment) (hark.Result, error) {
				_, err := hark.Get[corev1.ConfigMap](ctx, c, hark.Key{Namespace: "shop", Name: "settings"})
				return hark.Result{}, err
			},
		})

		deployments := kubernetes.NewForConfigOrDie(w.server.Config()).AppsV1().Deployments("shop")
		patch := func(manager, content string, subresources ...string) {
			time.Sleep(time.Second)
			must.Get(deployments.Patch(t.Context(), "web", types.MergePatchType, []byte(content),
				metav1.PatchOptions{FieldManager: manager}, subresources...))
			time.Sleep(time.Second)
		}
		patch("bob", `{"spec":{"replicas":2}}`)
		patch("ann", `{"spec":{"replicas":3}}`)
		w.change(settings, "more")

		// Kubernetes' controller writes the revision together with the status.
		patch("controller", `{"metadata":{"annotations":{"revision":"2"}},"status":{"replicas":1}}`, "status")
		for n := range 11 {
			patch("controller", fmt.Sprintf(`{"status":{"replicas":%d}}`, n+2), "status")
		}

		var got []string
		for _, r := range get[dashapi.KeyDetails](w, "/api/keys/rollout/shop/web").Runs {
			if r.Gap > 0 {
				got = append(got, fmt.Sprint(r.Gap, " more"))
			} else {
				got = append(got, r.Causes[0].By)
			}
		}
		rig.WantEqual(t, got, append(slices.Repeat([]string{"controller"}, 6), "6 more", "alice", "ann"))
	})
}

func TestDashboard_listsAllKeysOfALoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("a", "loop"), configMap("b", "loop"), configMap("calm", "nothing"))
		o := w.settings()
		o.Reconcile = func(ctx context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
			if m.Data["do"] == "loop" {
				time.Sleep(time.Second)
				w.patchAsController(ctx, k.Name)
			}
			return hark.Result{}, nil
		}
		run(w, o)
		rig.Settle(20 * time.Second)

		notices := get[dashapi.Status](w, "/api/state").Notices
		if len(notices) != 1 || notices[0].More != 1 {
			t.Fatalf("notices %+v; want one for two keys", notices)
		}
		rig.WantEqual(t, get[dashapi.KeyList](w, "/api/keys?failure="+notices[0].Code).Matched, 2)
	})
}
