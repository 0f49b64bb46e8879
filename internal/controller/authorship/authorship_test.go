package authorship_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/support/sleep"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/workqueue"
)

// newSlowRig returns a rig with a delay of one second: on watch events if
// lateEvents is set, and otherwise on the responses to writes.
func newSlowRig(t *testing.T, lateEvents bool) rig.Rig {
	return rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		response, err := next.RoundTrip(r)
		switch {
		case err != nil:
		case lateEvents && r.URL.Query().Has("watch"):
			flaky.OnRead(response, func(int) { _ = sleep.For(r.Context(), time.Second) })
		case !lateEvents && r.Method != http.MethodGet:
			time.Sleep(time.Second)
		}
		return response, err
	})
}

// ownWrite is a write that a reconcile makes. It stores n in the ConfigMap "a".
type ownWrite func(ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap, n string) error

func patchA(patchType types.PatchType, format string) ownWrite {
	return func(ctx context.Context, api corev1client.CoreV1Interface, _ *corev1.ConfigMap, n string) error {
		return rig.ErrorOf(api.ConfigMaps("default").Patch(
			ctx, "a", patchType, fmt.Appendf(nil, format, n), metav1.PatchOptions{}))
	}
}

func applyA(ctx context.Context, api corev1client.CoreV1Interface, _ *corev1.ConfigMap, n string) error {
	applied := applycorev1.ConfigMap("a", "default").WithData(map[string]string{"n": n})
	return rig.ErrorOf(api.ConfigMaps("default").Apply(
		ctx, applied, metav1.ApplyOptions{FieldManager: "test", Force: true}))
}

var patches = map[string]ownWrite{
	"merge patch": patchA(types.MergePatchType, `{"data":{"n":%q}}`),
	"JSON patch":  patchA(types.JSONPatchType, `[{"op":"add","path":"/data/n","value":%q}]`),
	"apply":       applyA,
}

// The reconcile writes with an update. Unlike with a patch, the controller can
// then be certain that the change is its own.
func TestOwnChanges_endNoBackoffAndWakeNoParkedKey(t *testing.T) {
	update := func(ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap, n string) error {
		m.Data["n"] = n
		return rig.ErrorOf(api.ConfigMaps("default").Update(ctx, m, metav1.UpdateOptions{}))
	}

	for _, lateEvents := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) { testOwnChanges(t, newSlowRig(t, lateEvents), update) })
	}
}

func testOwnChanges(t *testing.T, w rig.Rig, write ownWrite) {
	rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "n", "0")))
	api := w.Clientset().CoreV1()

	var s rig.Starts
	c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
		Queue:   hark.QueueOptions{MaxTries: 2, Backoff: workqueue.Backoff{Base: time.Minute}},
		Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
		Reconcile: func(
			ctx context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
		) (hark.Result, error) {
			s.Add(k)
			if err := write(ctx, api, m, time.Now().String()); err != nil {
				t.Error(err)
			}
			return hark.Result{}, errors.New("no")
		},
	})

	rig.Start(t, c)
	rig.Settle(time.Hour)
	if _, times := s.Take(); len(times) != 2 || times[1].Sub(times[0]) < time.Minute || len(c.Parked()) != 1 {
		t.Fatalf("reconciles at %v; want two, a minute apart, and then a parked key", times)
	}

	rig.Must(t, write(t.Context(), api, rig.List[corev1.ConfigMap](t, c.Cache())[0], "outside of a reconcile"))
	rig.Settle(10 * time.Second)
	if names, _ := s.Take(); len(names) == 0 {
		t.Error("the same write of the same client has not woken the key")
	}
}

// A patch that changes nothing is answered with the version of the other writer.
func TestOwnChanges_hideNoChangeOfAnotherWriter(t *testing.T) {
	for name, write := range patches {
		for _, lateEvents := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				w := newSlowRig(t, lateEvents)
				api := w.Clientset().CoreV1()
				m := rig.ConfigMap("a", "n", "0")
				rig.Must(t, w.Create(t.Context(), m))
				rig.Must(t, write(t.Context(), api, m, "constant"))

				var seen rig.Lines
				rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
					Reconcile: func(
						ctx context.Context, _ *hark.Cache, _ hark.Key, got *corev1.ConfigMap,
					) (hark.Result, error) {
						seen.Add("v=" + got.Data["v"])
						if got.Data["v"] == "" {
							rig.Must(t, w.Change(ctx, m, func() { m.Data["v"] = "repaired" }))
						}
						rig.Must(t, write(ctx, api, got, "constant"))
						return hark.Result{}, hark.Permanent(errors.New("no"))
					},
				}))

				rig.Settle(time.Minute)
				seen.Want(t, "v=, v=repaired")
				if t.Failed() {
					t.Fatalf("%s, late events %t", name, lateEvents)
				}
			})
		}
	}
}

// The event of another writer comes while the reconcile waits for a response about the same object.
func TestOwnChanges_hideNoChangeThatOvertakesAResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSlowRig(t, false)
		m := rig.ConfigMap("a", "n", "0")
		rig.Must(t, w.Create(t.Context(), m))
		api := w.Clientset().CoreV1()

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, _ hark.Key, got *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add("v=" + got.Data["v"])
				rig.Must(t, patches["merge patch"](ctx, api, got, "constant"))
				return hark.Result{}, hark.Permanent(errors.New("no"))
			},
		}))

		// The server has applied the patch by now, but its response takes a second.
		rig.Settle(500 * time.Millisecond)
		rig.Must(t, w.Change(t.Context(), m, func() { m.Data["v"] = "repaired" }))
		rig.Settle(time.Minute)
		seen.Want(t, "v=, v=repaired")
	})
}

func TestOwnChanges_areThoseOfOneControllerAndKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "n", "0")))
		api := w.Clientset().CoreV1()

		var seen rig.Lines
		manager := w.Manager()
		hark.New(manager, hark.Options[corev1.ConfigMap]{
			Name: "waiting",
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(m.Data["n"])
				return hark.Result{}, hark.Permanent(errors.New("not approved"))
			},
		})
		hark.New(manager, hark.Options[corev1.ConfigMap]{
			Name: "approving",
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				time.Sleep(time.Second)
				return hark.Result{}, hark.Permanent(
					errors.Join(errors.New("done"), applyA(ctx, api, m, "approved")))
			},
		})

		rig.Start(t, manager)
		rig.Settle(time.Minute)
		seen.Want(t, "0, approved")
	})
}

func TestOwnChanges_doNotKeepACleanupWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		api := w.Clientset().CoreV1()

		var s rig.Starts
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/x", Cleanup: s.Taking(0, nil)},
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				rig.Must(t, api.ConfigMaps(k.Namespace).Delete(ctx, k.Name, metav1.DeleteOptions{}))
				return hark.Result{}, hark.Permanent(errors.New("invalid, and so deleted"))
			},
		}))

		rig.Settle(time.Minute)
		if names, _ := s.Take(); len(names) != 1 {
			t.Errorf("%d cleanups; want 1", len(names))
		}
	})
}
