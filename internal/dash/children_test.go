package dash_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestDashboard_forgetsAnUnwatchedChild(t *testing.T) {
	type step func(ctx context.Context, own, other typed.SecretInterface) error
	label := func(ctx context.Context, secrets typed.SecretInterface, app string) error {
		_, err := secrets.Patch(ctx, "db", types.MergePatchType,
			[]byte(`{"metadata":{"labels":{"app":"`+app+`"}}}`), metav1.PatchOptions{})
		return err
	}
	otherLabels := func(ctx context.Context, _, other typed.SecretInterface) error {
		return label(ctx, other, "web")
	}
	ownUnlabels := func(ctx context.Context, own, _ typed.SecretInterface) error {
		return label(ctx, own, "typo")
	}
	otherDeletes := func(ctx context.Context, _, other typed.SecretInterface) error {
		return other.Delete(ctx, "db", metav1.DeleteOptions{})
	}
	ownDeletes := func(ctx context.Context, own, _ typed.SecretInterface) error {
		return own.Delete(ctx, "db", metav1.DeleteOptions{})
	}

	for name, test := range map[string]struct {
		steps []step
		want  int
	}{
		"that a watch has seen before its deletion": {[]step{otherLabels, otherDeletes}, 0},
		"that this process has deleted":             {[]step{ownDeletes}, 0},
		"but not one that has lost its label again": {[]step{otherLabels, ownUnlabels}, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				owner := configMap("a", "")
				w := newWorld(t, dash.Options{}, owner)
				o := w.settings()
				o.Watches = []hark.Watch{hark.Owns[corev1.Secret]().WithLabelSelector("app=web").OnDemand()}
				run(w, o)
				rig.Settle(time.Second)

				own := kubernetes.NewForConfigOrDie(w.client.Config()).CoreV1().Secrets("shop")
				other := kubernetes.NewForConfigOrDie(w.server.Config()).CoreV1().Secrets("shop")
				child := &corev1.Secret{
					Name: "db",
					OwnerReferences: []metav1.OwnerReference{
						*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
					},
				}
				if _, err := own.Create(t.Context(), child, metav1.CreateOptions{}); err != nil {
					t.Fatal(err)
				}
				if got := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a").UnwatchedChildren; len(got) != 1 {
					t.Fatalf("%+v; want the child", got)
				}

				for _, step := range test.steps {
					rig.Must(t, step(t.Context(), own, other))
					rig.Settle(time.Second)
				}
				if got := get[dashapi.KeyDetails](w, "/api/keys/settings/shop/a").UnwatchedChildren; len(got) != test.want {
					t.Errorf("%+v; want %d unwatched children", got, test.want)
				}
			})
		})
	}
}
