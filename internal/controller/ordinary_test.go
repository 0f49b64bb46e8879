package controller_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// A server stores such an object if the limit of its etcd was raised.
func TestList_worksBesideAStrangersHugeObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		huge := rig.Secret("default", "huge", "")
		huge.Data = map[string][]byte{"k": []byte(strings.Repeat("x", 17<<20))}
		rig.Must(t, w.Put(huge))

		done := rig.StartCalling(t, w, func(ctx context.Context, c *hark.Cache, _ hark.Key) error {
			return rig.ErrorOf(hark.List[corev1.Secret](ctx, c))
		}, hark.Owns[corev1.Secret]())
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Second)
		done.Want(t, "a")
	})
}

func TestPermanent_letsAJoinedWriteBeRetried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "a")
		w.Inject(harktest.Fault{Verb: "update", Code: http.StatusInternalServerError, Times: 1})
		api := w.Clientset().CoreV1().ConfigMaps("default")
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: func(ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
				m.Data = map[string]string{"status": "invalid"}
				_, err := api.Update(ctx, m, metav1.UpdateOptions{})
				return hark.Result{}, errors.Join(hark.Permanent(rig.ErrBroken), err)
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		m := rig.ConfigMap("a")
		rig.Must(t, w.Get(t.Context(), m))
		rig.WantEqual(t, m.Data["status"], "invalid")
		rig.WantEqual(t, len(c.Parked()), 1)
	})
}
