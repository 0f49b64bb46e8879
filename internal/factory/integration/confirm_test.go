package integration

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestList_waitsOnlyForThePendingWritesOfItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")
		done := rig.StartCalling(t, w, func(ctx context.Context, c *hark.Cache, k hark.Key) error {
			if k.Name == "writer" {
				rig.Must(t, rig.Evict(ctx, w, "default", "a"))
			}
			return rig.ListPods(ctx, c)
		}, hark.Owns[corev1.Pod]())

		// Neither the watch nor a list can confirm the eviction, so it stays
		// pending.
		w.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: time.Hour})
		w.Inject(harktest.Fault{Verb: "list", Resource: "pods", Code: 429})
		for _, name := range []string{"writer", "other"} {
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap(name)))
			rig.Settle(time.Second)
		}
		done.Want(t, "other")
	})
}

func TestPendingWrite_endsByTheWatchWhileListsFail(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")
		done := rig.StartCalling(t, w, func(ctx context.Context, c *hark.Cache, k hark.Key) error {
			return rig.ErrorOf(hark.Get[corev1.Pod](ctx, c, k))
		}, rig.Cached[corev1.Pod]())

		// Only the watch can confirm the eviction, and it takes exactly a second.
		w.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: time.Second})
		w.Inject(harktest.Fault{Verb: "list", Resource: "pods", Code: 429})
		rig.Must(t, rig.Evict(t.Context(), w, "default", "a"))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Second - time.Millisecond)
		done.Want(t, "")

		rig.Settle(time.Millisecond)
		done.Want(t, "a")
	})
}

// The patch was never stored, so the watch has nothing to deliver.
func TestPendingWrite_endsIfNoEvidenceCanCome(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		w.Inject(harktest.Fault{Verb: "patch", Code: 504})
		w.Inject(harktest.Fault{Verb: "list", Code: 429, RetryAfter: 5 * time.Minute})
		_ = rig.SetData(t.Context(), w.Clientset().CoreV1(), "", "n", 1) // it fails

		// A minute is longer than informer.WaitLimit, after which reads go on.
		rig.Settle(time.Minute)
		rig.Must(t, rig.ErrorOf(hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), rig.KeyA)))
	})
}

func TestPendingWrite_doesNotWaitForAWatchThatFails(t *testing.T) {
	for _, failsFirst := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			api := w.Clientset().AppsV1().Deployments("default")
			d := rig.CreateDeployment(t, api)
			c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
				Reconcile: rig.DoNothing,
				Watches:   []hark.Watch{hark.Owns[appsv1.Deployment]()},
			})
			rig.Start(t, c)
			rig.Settle(time.Minute)

			w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})
			w.Inject(harktest.Fault{Verb: "watch", Code: 403})
			if failsFirst {
				w.CloseWatches()
				rig.Settle(10 * time.Minute)
			}

			rig.Must(t, rig.UpdateScale(t.Context(), api, d, 7))
			w.CloseWatches()

			start := time.Now()
			read, err := hark.Get[appsv1.Deployment](t.Context(), c.Cache(), rig.KeyA)
			if err != nil || *read.Spec.Replicas != 7 || time.Since(start) > 0 {
				t.Errorf("Get returned %v after %v; want the new scale at once", err, time.Since(start))
			}
		})
	}
}

func TestFailedWrite_causesNoListOfANamespace(t *testing.T) {
	for _, fault := range []harktest.Fault{
		{Code: 500, Message: "denied"}, {Code: 503}, {Code: 504}, {Refuse: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing}))
			rig.Settle(time.Minute)

			for _, fault.Verb = range []string{"create", "deletecollection"} {
				w.Inject(fault)
			}

			api := w.Clientset().CoreV1().ConfigMaps("default")
			_, _ = api.Create(t.Context(),
				&corev1.ConfigMap{GenerateName: "a-"},
				metav1.CreateOptions{})
			_ = api.DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{})

			rig.Settle(time.Minute)
			if lists := rig.CountRequests(w, rig.IsSmallList); lists > 0 {
				t.Errorf("code %d: %d lists", fault.Code, lists)
			}
		})
	}
}

// The cache is behind, and still has an earlier object of the same name. That
// object must not be taken as proof that the creation has arrived.
func TestPendingWrite_ofALostCreationIsNotEndedByItsPredecessor(t *testing.T) {
	for _, listsFail := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
				response, err := next.RoundTrip(r)
				if err != nil || r.Method != http.MethodPost {
					return response, err
				}
				return nil, errors.Join(errors.New("connection lost"), response.Body.Close())
			})
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
			c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
			rig.Start(t, c)
			rig.Settle(time.Minute)

			w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Second})
			rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("a")))
			next := rig.ConfigMap("a", "v", "new")
			if listsFail {
				w.Inject(harktest.Fault{Verb: "list", Code: 429})
				next.Labels = map[string]string{"v": "new"}
			}

			// The server creates the object, but the call fails without its response.
			_, _ = w.Clientset().CoreV1().ConfigMaps("default").
				Create(t.Context(), next, metav1.CreateOptions{})
			if read, err := hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), rig.KeyA); err != nil ||
				read.Data["v"] != "new" {
				t.Errorf("lists fail: %v: Get returned %v, %v; want the new object", listsFail, read, err)
			}
		})
	}
}

// The watch is late, and delivers the replacement of the pod while the list is under way.
func TestPendingWrite_ofADeletionIsNotEndedByThatOfItsPredecessor(t *testing.T) {
	for name, remove := range map[string]func(*testing.T, rig.Rig){
		"eviction": func(t *testing.T, w rig.Rig) { rig.Must(t, rig.Evict(t.Context(), w, "default", "a")) },
		"lost response": func(t *testing.T, w rig.Rig) {
			err := w.Clientset().CoreV1().Pods("default").Delete(t.Context(), "a", metav1.DeleteOptions{})
			rig.WantError(t, err, "connection lost")
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
					response, err := next.RoundTrip(r)
					if err != nil || r.Method != http.MethodDelete {
						return response, err
					}
					return nil, errors.Join(errors.New("connection lost"), response.Body.Close())
				})
				rig.CreatePod(t, w, "default", "a")
				c := hark.New(w.Manager(), hark.Options[corev1.Pod]{
					Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Pod) (hark.Result, error) {
						return hark.Result{}, nil
					},
				})
				rig.Start(t, c)
				rig.Settle(time.Minute)

				w.Inject(harktest.Fault{Verb: "watch", EventDelay: 2 * time.Second})
				w.Inject(harktest.Fault{Verb: "list", Delay: time.Second})
				other := kubernetes.NewForConfigOrDie(w.Config()).CoreV1().Pods("default")
				rig.Must(t, other.Delete(t.Context(), "a", *metav1.NewDeleteOptions(0)))
				rig.CreatePod(t, w, "default", "a")
				rig.Settle(1500 * time.Millisecond)
				remove(t, w)

				rig.Settle(700 * time.Millisecond)
				pod, err := hark.Get[corev1.Pod](t.Context(), c.Cache(), rig.KeyA)
				if err != nil || pod.DeletionTimestamp == nil {
					t.Errorf("the pod is not terminating; error: %v", err)
				}
			})
		})
	}
}
