package integration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/watch"
)

// The watch is very late, and the server refuses the list that follows an eviction for 20 s.
func TestPendingWrite_delaysOnlyItsReadersAndIsNoFailure(t *testing.T) {
	reads := map[string]func(context.Context, *hark.Cache) error{
		"waits-for-get": func(ctx context.Context, c *hark.Cache) error {
			return rig.ErrorOf(hark.Get[corev1.Pod](ctx, c, rig.KeyA))
		},
		"list": rig.ListPods,
		"other-name": func(ctx context.Context, c *hark.Cache) error {
			return rig.ErrorOf(hark.Get[corev1.Pod](ctx, c, hark.Key{Namespace: "default", Name: "b"}))
		},
	}

	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")
		rig.CreatePod(t, w, "default", "b")

		var s rig.Starts
		var done rig.Lines
		c := hark.New(rig.LoggingManager(w, s.Logger()), hark.Options[corev1.ConfigMap]{
			Queue:   hark.QueueOptions{MaxTries: 1},
			Watches: []hark.Watch{hark.Owns[corev1.Pod]()},
			Reconcile: func(
				ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				s.Add(k)
				err := reads[k.Name](ctx, c)
				if err == nil {
					done.Add(k.Name)
				}
				return hark.Result{}, err
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		// Four refusals with a Retry-After of 5 s make the 20 s. The fifth list
		// succeeds.
		w.ForgetRequests()
		w.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: time.Hour})
		w.Inject(harktest.Fault{
			Verb: "list", Resource: "pods", Code: 429, RetryAfter: 5 * time.Second, Times: 4,
		})

		// The lists must go on after the context of the writer has ended.
		ctx, cancel := context.WithCancel(t.Context())
		rig.Must(t, rig.Evict(ctx, w, "default", "a"))
		cancel()

		for name := range reads {
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap(name)))
		}
		rig.Settle(time.Millisecond)
		done.Want(t, "list, other-name")

		rig.Settle(20*time.Second - 2*time.Millisecond)
		done.Want(t, "")
		rig.Settle(time.Millisecond)
		done.Want(t, "waits-for-get")

		if pod, err := hark.Get[corev1.Pod](t.Context(), c.Cache(), rig.KeyA); err != nil ||
			pod.DeletionTimestamp == nil {
			t.Errorf("Get = %v, %v; want a terminating Pod", pod, err)
		}
		if names, _ := s.Take(); len(names) != 4 ||
			opaque.Unwrap(c).Status().Counts.Failures > 0 ||
			len(s.Logged("ERROR")) > 0 || len(s.Logged("WARN")) != 1 {
			t.Errorf("reconciles %v, counts %+v, log %q; want 4, no failure, and one warning",
				names, opaque.Unwrap(c).Status().Counts, s.Logged(""))
		}
		if lists, watches := rig.CountRequests(w, rig.IsSmallList),
			rig.CountRequests(w, rig.IsWatch); lists != 5 || watches > 0 {
			t.Errorf("%d lists and %d new watches; want 5 and none", lists, watches)
		}
	})
}

func TestPendingWrite_letsAReconcileReadItsOwnEviction(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("drain")))
		w.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: time.Hour})
		w.Inject(harktest.Fault{Verb: "list", Resource: "pods", Delay: 100 * time.Millisecond})

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{hark.Owns[corev1.Pod]()},
			Reconcile: func(
				ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				rig.Must(t, rig.Evict(ctx, w, "default", "a"))
				pod, err := hark.Get[corev1.Pod](ctx, c, rig.KeyA)
				seen.Add(fmt.Sprint(err, " terminating ", err == nil && pod.DeletionTimestamp != nil))
				return hark.Result{}, err
			},
		}))

		rig.Settle(time.Minute)
		seen.Want(t, "<nil> terminating true")
	})
}

func TestPendingWrite_runsAKeyAgainThatHasIgnoredIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{hark.Owns[corev1.Pod]()},
			Reconcile: func(
				ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(fmt.Sprint("known ", rig.ErrorOf(hark.Get[corev1.Pod](ctx, c, rig.KeyA)) == nil))
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Minute)

		w.Inject(harktest.Fault{Verb: "watch", Resource: "pods", EventDelay: time.Hour})
		w.Inject(harktest.Fault{
			Verb: "list", Resource: "pods", Code: 429, RetryAfter: 5 * time.Second, Times: 1,
		})
		rig.Must(t, rig.Evict(t.Context(), w, "default", "a"))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(5 * time.Second)
		seen.Want(t, "known false, known true")
	})
}

// A tenant has taken the permission to list out of its Role.
func TestPendingWrite_ofOneNamespaceDelaysNoOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreatePod(t, w, "default", "a")
		for i := range 20 {
			rig.CreatePod(t, w, "kube-system", fmt.Sprint("p", i))
		}
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{hark.Owns[corev1.Pod]()},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		w.ForgetRequests()
		w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Hour})
		w.Inject(harktest.Fault{Verb: "list", Namespace: "kube-system", Code: 403})
		for i := range 20 {
			rig.Must(t, rig.Evict(t.Context(), w, "kube-system", fmt.Sprint("p", i)))
		}
		rig.Settle(time.Minute)
		if lists := rig.CountRequests(w, rig.IsSmallList); lists > 30 {
			t.Errorf("%d lists in a minute; want one for each write, and the retries of one", lists)
		}

		w.Inject(harktest.Fault{
			Verb: "list", Namespace: "default", Code: 429, RetryAfter: time.Second, Times: 1,
		})
		rig.Must(t, rig.Evict(t.Context(), w, "default", "a"))
		rig.Must(t, rig.ErrorOf(hark.List[corev1.Pod](t.Context(), c.Cache(), hark.InNamespace("default"))))
	})
}

func TestPendingWrite_waitsForTheWatchWithoutARequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		api := w.Clientset().AppsV1().Deployments("default")
		d := rig.CreateDeployment(t, api)

		var seen rig.Lines
		c := hark.New(w.Manager(), hark.Options[appsv1.Deployment]{
			Queue: hark.QueueOptions{MaxTries: 1},
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, d *appsv1.Deployment,
			) (hark.Result, error) {
				seen.Add(fmt.Sprint(*d.Spec.Replicas))
				return hark.Result{}, nil
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)
		seen.Want(t, "1")

		w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Minute})
		rig.Must(t, rig.UpdateScale(t.Context(), api, d, 7))
		rig.Must(t, c.Enqueue(rig.KeyA, 0))
		rig.Settle(5 * time.Second)
		seen.Want(t, "")

		rig.Settle(time.Minute)
		seen.DropRepeats()
		seen.Want(t, "7")
		if lists := rig.CountRequests(w, rig.IsSmallList); lists > 0 {
			t.Errorf("%d lists", lists)
		}
	})
}

// Five controllers select different objects.
func TestOwnWrites_ofDeletionsCauseNoList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreateMany(t, w, "default", "t0", 10)

		// The loop counts down, so that first ends up as the controller of tenant
		// t0.
		var first *hark.Controller[corev1.ConfigMap]
		for i := 4; i >= 0; i-- {
			first = hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
				LabelSelector: fmt.Sprint("tenant=t", i),
				Reconcile:     rig.DoNothing,
			})
			rig.Start(t, first)
		}
		rig.Settle(time.Minute)

		w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Second})
		api := w.Clientset().CoreV1().ConfigMaps("default")
		rig.Must(t, api.Delete(t.Context(), "t00", metav1.DeleteOptions{}))
		rig.Must(t, api.DeleteCollection(t.Context(), metav1.DeleteOptions{},
			metav1.ListOptions{LabelSelector: "tenant=none"}))
		if n := len(rig.List[corev1.ConfigMap](t, first.Cache())); n != 9 {
			t.Errorf("%d objects are left; want 9", n)
		}

		rig.Must(t, api.DeleteCollection(t.Context(), metav1.DeleteOptions{}, metav1.ListOptions{}))
		if n := len(rig.List[corev1.ConfigMap](t, first.Cache())); n > 0 {
			t.Errorf("%d objects are left", n)
		}

		rig.Settle(time.Minute)
		if lists := rig.CountRequests(w, rig.IsSmallList); lists > 0 {
			t.Errorf("%d lists", lists)
		}
	})
}

// The server stores the second Secret, but its response is lost. The watch is late.
func TestPendingWrite_coversAWriteWithALostResponse(t *testing.T) {
	for name, lose := range map[string]func(*http.Response) (*http.Response, error){
		"a timeout": func(r *http.Response) (*http.Response, error) {
			return &http.Response{
				StatusCode: http.StatusGatewayTimeout,
				Body:       http.NoBody,
				Request:    r.Request,
			}, nil
		},
		"an error of etcd": func(r *http.Response) (*http.Response, error) {
			const status = `{"kind":"Status","status":"Failure","message":"etcdserver: request timed out","code":500}`
			return &http.Response{
				StatusCode: http.StatusInternalServerError,
				Header:     http.Header{"Content-Type": {"application/json"}},
				Body:       io.NopCloser(strings.NewReader(status)),
				Request:    r.Request,
			}, nil
		},
		"a broken connection": func(*http.Response) (*http.Response, error) {
			return nil, errors.New("connection lost")
		},
	} {
		// The name of the lost Secret is unknown, so only its labels can narrow a
		// list. With labels one list is sent, and without them none.
		for wantLists, labels := range []map[string]string{nil, {"app": "a"}} {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				var creations atomic.Int32
				w = w.Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
					response, err := next.RoundTrip(r)
					if err != nil || r.Method != http.MethodPost || creations.Add(1) != 2 {
						return response, err
					}
					rig.Must(t, response.Body.Close())
					return lose(response)
				})

				rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
				w.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", EventDelay: 3 * time.Second})
				api := w.Clientset().CoreV1().Secrets("default")
				rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
					Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
					Reconcile: func(
						ctx context.Context, c *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
					) (hark.Result, error) {
						children, err := hark.List[corev1.Secret](ctx, c, hark.ControlledBy(m))
						for n := len(children); err == nil && n < 3; n++ {
							child := rig.ChildOf(m, "")
							child.GenerateName = "child-"
							child.Labels = labels
							err = rig.ErrorOf(api.Create(ctx, child, metav1.CreateOptions{}))
						}
						return hark.Result{}, err
					},
				}))

				rig.Settle(time.Minute)
				if n, lists := creations.Load(), rig.CountRequests(w, rig.IsSmallList); n != 3 ||
					lists != wantLists {
					t.Errorf("%s: %d creations and %d lists; want 3 and %d", name, n, lists, wantLists)
				}
			})
		}
	}
}

// The program may create objects of an optional kind, but not list them.
func TestOwnWrites_ofAnUnavailableKindAreNotKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		w.Inject(harktest.Fault{Verb: "list", Resource: "secrets", Code: 403})
		w.Inject(harktest.Fault{Verb: "watch", Resource: "secrets", Code: 403})
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{hark.Owns[corev1.Secret]().Optional()},
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		rig.Must(t, rig.ErrorOf(w.Clientset().CoreV1().Secrets("default").
			Create(t.Context(), rig.Secret("default", "a", ""), metav1.CreateOptions{})))
		rig.Settle(time.Minute)
		if kept := opaque.Unwrap(c).Status().Informers[1].Assumed; kept > 0 {
			t.Errorf("the store keeps %d objects", kept)
		}
	})
}

func TestOwnWrites_haveABoundAndStayVisibleBeyondIt(t *testing.T) {
	randtest.SkipIfShort(t)
	const megabytes = 80
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var log rig.Starts
		c := hark.New(rig.LoggingManager(w, log.Logger()), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
		})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		w.Inject(harktest.Fault{Verb: "watch", EventDelay: 20 * time.Second})
		api := w.Clientset().CoreV1().ConfigMaps("default")
		content := strings.Repeat("x", 1_000_000)
		for i := range megabytes {
			m := rig.ConfigMap(fmt.Sprint("m", i), "content", content)
			rig.Must(t, rig.ErrorOf(api.Create(t.Context(), m, metav1.CreateOptions{})))

			get := func() error {
				return rig.ErrorOf(hark.Get[corev1.ConfigMap](t.Context(), c.Cache(),
					hark.Key{Namespace: "default", Name: m.Name}))
			}
			if notYet, ok := errors.AsType[*watch.NotYetError](get()); ok {
				<-notYet.Done
			}
			rig.Must(t, get())
		}

		if s := opaque.Unwrap(c).Status().Informers[0]; s.Objects != megabytes || s.Assumed > megabytes/2 {
			t.Errorf("%d objects, and %d of them beside the store", s.Objects, s.Assumed)
		}
		if lines := log.Logged("too many writes"); len(lines) != 1 {
			t.Errorf("logged %q; want one warning", lines)
		}
	})
}

func TestPendingWrite_doesNotFollowAWriteThatIsCertainToHaveFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing}))
		rig.Settle(time.Minute)

		api := w.Clientset().CoreV1().ConfigMaps("default")
		for _, refusal := range []harktest.Fault{
			{Code: 409}, {Code: 429}, {Code: 500, Message: "denied"}, {Code: 503},
		} {
			refusal.Verb = "create"
			lift := w.Inject(refusal)
			if _, err := api.Create(t.Context(), rig.ConfigMap("a"), metav1.CreateOptions{}); err == nil ||
				!strings.Contains(err.Error(), refusal.Message) {
				t.Errorf("Create returned %v; want the server's error", err)
			}
			lift()
		}

		rig.Settle(time.Minute)
		if lists := rig.CountRequests(w, rig.IsSmallList); lists > 0 {
			t.Errorf("%d lists", lists)
		}
	})
}

func TestPendingWrite_letsAReconcileFinishThatReadsItsOwnScale(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		api := w.Clientset().AppsV1().Deployments("default")
		d := rig.CreateDeployment(t, api)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		w.Inject(harktest.Fault{Verb: "watch", EventDelay: time.Second})

		var runs atomic.Int32
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{rig.Cached[appsv1.Deployment]()},
			Reconcile: func(
				ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				rig.Must(t, rig.UpdateScale(ctx, api, d, runs.Add(1)+1))
				return hark.Result{}, rig.ErrorOf(hark.Get[appsv1.Deployment](ctx, c, rig.KeyA))
			},
		}))

		rig.Settle(time.Minute)
		if runs.Load() != 2 {
			t.Errorf("%d reconciles; want one that waits, and one that finishes", runs.Load())
		}
	})
}

func TestPendingWrite_hidesNoFailureThatIsJoinedWithIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		w.Inject(harktest.Fault{Verb: "create", Resource: "secrets", Code: 504})
		w.Inject(harktest.Fault{Verb: "list", Resource: "secrets", Delay: 6 * time.Second})

		api := w.Clientset().CoreV1().Secrets("default")
		var s rig.Starts
		rig.Start(t, hark.New(rig.LoggingManager(w, s.Logger()), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
			Reconcile: func(
				ctx context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				s.Add(k)
				failure := rig.ErrorOf(api.Create(ctx, rig.ChildOf(m, "child"), metav1.CreateOptions{}))
				return hark.Result{}, errors.Join(failure, rig.ErrorOf(hark.List[corev1.Secret](ctx, c)))
			},
		}))

		rig.Settle(time.Hour)
		if names, _ := s.Take(); len(names) > 40 || len(s.Logged("reconcile failed")) != len(names) {
			t.Errorf("%d reconciles, %d in the log; want at most twice the 20 of the backoff, and all",
				len(names), len(s.Logged("reconcile failed")))
		}
	})
}

func TestPendingWrite_sharesOneListAmongTheWritesToAName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing})
		rig.Start(t, c)
		rig.Settle(time.Minute)

		lift := w.Inject(harktest.Fault{Resource: "configmaps", Code: 504})
		api := w.Clientset().CoreV1()
		for i := range 100 {
			_ = rig.SetData(t.Context(), api, "", "n", i) // it fails
			rig.Settle(50 * time.Millisecond)
		}

		// The list is retried within 30 s, the longest pause of its backoff.
		lift()
		rig.Settle(30 * time.Second)
		rig.Must(t, rig.ErrorOf(hark.Get[corev1.ConfigMap](t.Context(), c.Cache(), rig.KeyA)))
		if lists := rig.CountRequests(w, rig.IsSmallList); lists > 20 {
			t.Errorf("%d lists for 100 writes", lists)
		}
	})
}
