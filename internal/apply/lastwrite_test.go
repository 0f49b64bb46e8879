package apply_test

import (
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

var withoutManagedFields = hark.ManagerOptions{Cache: hark.CacheOptions{DropManagedFields: true}}

func TestApply_removesALabelWhoseResponseWasLost(t *testing.T) {
	testFamily(t, func(f *family) {
		// Only one reconcile wants the label, and it gets no response.
		var wantsLabel, losesResponse atomic.Bool
		applyAs[corev1.Secret](f, hark.Owns[corev1.Secret](), func(parent *corev1.ConfigMap) runtime.ApplyConfiguration {
			child := applycore.Secret("a", "").WithLabels(map[string]string{"child": "yes"})
			if wantsLabel.Swap(false) {
				losesResponse.Store(true)
				child.WithLabels(map[string]string{"paused": "yes"})
			}
			return child
		})
		f.Rig = f.Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err == nil && r.Method == http.MethodPatch && losesResponse.Swap(false) {
				return nil, errors.Join(rig.ErrBroken, response.Body.Close())
			}
			return response, err
		})
		f.startWith(withoutManagedFields)

		wantsLabel.Store(true)
		for _, value := range []string{"2", "3"} {
			f.change(f.parent, func() { f.parent.Data["x"] = value })
			rig.Settle(time.Minute)
		}
		rig.WantEqual(f.t, f.child().Labels, map[string]string{"child": "yes"})
	})
}

func TestApply_removesALabelThatAnotherReplicaHasSetMeanwhile(t *testing.T) {
	testFamily(t, func(f *family) {
		for i := range 8 {
			parent := &corev1.ConfigMap{Namespace: fmt.Sprint("tenant-", i), Name: "a"}
			rig.Must(f.t, errors.Join(f.Create(f.t.Context(), &corev1.Namespace{Name: parent.Namespace}), f.Create(f.t.Context(), parent)))
		}
		startReplica := func(label string) (stop func() error) {
			applyAs[corev1.Secret](f, hark.Owns[corev1.Secret](), func(*corev1.ConfigMap) runtime.ApplyConfiguration {
				return applycore.Secret("a", "").WithLabels(map[string]string{"child": "yes", label: "yes"})
			})
			o := withoutManagedFields
			o.Replicas = must.Get(replicas.New(f.Client, replicas.Options{
				Namespace: "default", Name: "test", Identity: label, Shards: 2, Logger: rig.Quiet,
			}))
			m := f.ManagerWith(o)
			hark.New(m, f.options)
			stop = rig.Start(f.t, m)
			rig.Settle(5 * time.Minute)
			return stop
		}
		hasNewLabel := func() bool {
			return len(must.Get(f.Clientset().CoreV1().Secrets("").List(f.t.Context(), metav1.ListOptions{LabelSelector: "new"})).Items) > 0
		}

		// A new version takes a shard, and is rolled back.
		startReplica("child")
		stop := startReplica("new")
		rig.WantEqual(f.t, hasNewLabel(), true)
		rig.Must(f.t, stop())
		rig.Settle(5 * time.Minute)
		rig.WantEqual(f.t, hasNewLabel(), false)
	})
}
