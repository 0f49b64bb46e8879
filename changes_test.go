package hark_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/key"
)

var keyA = key.Key{Namespace: "default", Name: "a"}

// The filter is busy while a value goes from 1 to 2 and back. A reconcile reads the 2.
func TestFilter_getsEveryStateThatReconcileMayHaveRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		must(t, w.Create(t.Context(), configMap("a", "n", "1")))
		var last atomic.Value
		c := hark.New(w.client, hark.Options[corev1.ConfigMap]{Logger: quiet,
			Filter: func(old, new *corev1.ConfigMap) bool {
				time.Sleep(time.Minute)
				return old.Data["n"] != new.Data["n"]
			},
			Reconcile: func(_ context.Context, _ *hark.Cache, _ key.Key, m *corev1.ConfigMap) (hark.Result, error) {
				last.Store(m.Data["n"])
				return hark.Result{}, nil
			}})
		start(t, c)
		for i, n := range []string{"1", "2", "1"} {
			settle(time.Second)
			c.Enqueue(keyA, 0)
			settle(time.Second)
			must(t, w.Update(t.Context(), configMap("a", "n", n, "other", fmt.Sprint(i))))
		}
		settle(time.Hour)
		if last.Load() != "1" {
			t.Errorf("the last reconcile saw %s; want 1", last.Load())
		}
	})
}
