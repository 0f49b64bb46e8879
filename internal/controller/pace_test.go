package controller_test

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestRequeueAfter_isExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreateMany(t, w, "default", "job", 10)

		var s rig.Starts
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				s.Add(k)
				return hark.Result{RequeueAfter: time.Until(time.Now().Truncate(time.Hour).Add(time.Hour))}, nil
			},
		}))

		rig.Settle(time.Minute)
		s.Take()

		rig.Settle(3 * time.Hour)
		_, times := s.Take()
		isLate := func(at time.Time) bool { return !at.Equal(at.Truncate(time.Hour)) }
		if len(times) != 30 || slices.ContainsFunc(times, isLate) {
			t.Errorf("reconciles at %v; want 30, each on the hour", times)
		}
	})
}

func TestHotLoop_isSlowedAndNamedOnce(t *testing.T) {
	for name, c := range map[string]struct {
		key    string
		result hark.Result
	}{
		"its own object":        {key: "a"},
		"a key without object":  {key: "absent"},
		"with a later requeue":  {key: "a", result: hark.Result{RequeueAfter: time.Minute}},
		"with a requeue of 1 s": {key: "a", result: hark.Result{RequeueAfter: time.Second}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
				rig.Must(t, w.Create(t.Context(), rig.Secret("default", "a", "")))

				api := w.Clientset().CoreV1()
				var s rig.Starts
				toKey := rig.Watches(func(*hark.Cache, *corev1.ConfigMap) []hark.Key {
					return []hark.Key{{Namespace: "default", Name: c.key}}
				})
				rig.Start(t, hark.New(rig.LoggingManager(w, s.Logger()), hark.Options[corev1.Secret]{
					Watches: []hark.Watch{toKey},
					Queue:   hark.QueueOptions{Pace: &hark.Pace{Burst: 100, Rest: time.Second}},
					Reconcile: func(
						ctx context.Context, _ *hark.Cache, k hark.Key, _ *corev1.Secret,
					) (hark.Result, error) {
						if k.Name != c.key {
							return hark.Result{}, nil
						}
						s.Add(k)
						time.Sleep(time.Millisecond)
						return c.result, rig.SetData(ctx, api, "", "n", time.Now())
					},
				}))

				rig.Settle(time.Minute)
				s.Take()
				rig.Settle(time.Minute)
				if names, _ := s.Take(); len(names) < 59 || len(names) > 60 {
					t.Errorf("%d reconciles in the second minute; want one a second", len(names))
				}
				if lines := s.Logged("WARN"); len(lines) != 1 ||
					!strings.Contains(lines[0], "object=configmaps/default/a event=MODIFIED fields=data.n") {
					t.Errorf("the log has %q; want one line with the change", lines)
				}

				// Another writer's change does not wait for the end of the key's rest.
				rig.Settle(500 * time.Millisecond)
				s.Take()
				changed := time.Now()
				rig.Must(t, rig.SetData(t.Context(), api, "", "other", 1))
				rig.Settle(time.Millisecond)
				if _, times := s.Take(); len(times) == 0 || !times[0].Equal(changed) {
					t.Errorf("another writer's change at %v has run at %v", changed, times)
				}
			})
		})
	}
}

func TestPace_slowsNoHonestWork(t *testing.T) {
	randtest.SkipIfShort(t)
	const steps, stepTime = 500, 10 * time.Millisecond
	number := func(m *corev1.ConfigMap, name string) int {
		n, _ := strconv.Atoi(m.Data[name])
		return n
	}

	for name, c := range map[string]struct {
		own func(
			ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap,
		) (hark.Result, error)
		// foreign is the reconcile of a second controller. It may be nil.
		foreign func(ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap) error
	}{
		"one step for each reconcile": {own: func(
			ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap,
		) (hark.Result, error) {
			time.Sleep(stepTime)
			return hark.Result{}, rig.SetData(ctx, api, "", "done", number(m, "done")+1)
		}},
		"one step for each requeue": {own: func(
			ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap,
		) (hark.Result, error) {
			time.Sleep(stepTime)
			return hark.Result{RequeueAfter: time.Nanosecond},
				rig.SetData(ctx, api, "", "done", number(m, "done")+1)
		}},
		"turns with another controller": {
			own: func(
				ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap,
			) (hark.Result, error) {
				return hark.Result{}, rig.SetData(ctx, api, "", "wanted", number(m, "done")+1)
			},
			foreign: func(ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap) error {
				if number(m, "wanted") == number(m, "done") {
					return nil
				}
				time.Sleep(stepTime)
				return rig.SetData(ctx, api, "", "done", number(m, "wanted"))
			},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

				api := w.Clientset().CoreV1()
				var s rig.Starts
				manager := rig.LoggingManager(w, s.Logger())
				controller := hark.New(manager, hark.Options[corev1.ConfigMap]{
					Reconcile: func(
						ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
					) (hark.Result, error) {
						if number(m, "done") == steps {
							return hark.Result{}, nil
						}
						return c.own(ctx, api, m)
					},
				})
				rig.Start(t, controller)

				if c.foreign != nil {
					rig.Start(t, hark.New(rig.LoggingManager(w, s.Logger()), hark.Options[corev1.ConfigMap]{
						Reconcile: func(
							ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
						) (hark.Result, error) {
							return hark.Result{}, c.foreign(ctx, api, m)
						},
					}))
				}

				rig.Settle(steps*stepTime + time.Millisecond)
				if done := number(rig.List[corev1.ConfigMap](t, controller.Cache())[0], "done"); done != steps {
					t.Errorf("%d steps are done; want %d", done, steps)
				}
				if lines := s.Logged("WARN"); len(lines) > 0 {
					t.Errorf("the log has %q", lines)
				}
			})
		})
	}
}

func TestFight_isNamedOnceAndNotSlowed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.NewWith(t, harktest.Options{InMemory: true, TrackManagedFields: true})
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "size", "1")))

		api := w.Clientset().CoreV1()
		var s rig.Starts
		c := hark.New(rig.LoggingManager(w, s.Logger()), hark.Options[corev1.ConfigMap]{
			Queue: hark.QueueOptions{Pace: &hark.Pace{Burst: 10, Rest: time.Second}},
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				return hark.Result{}, rig.SetData(ctx, api, "operator", "size", 3)
			},
		})
		rig.Start(t, c)
		rig.Settle(time.Second)

		for i := range 120 {
			rig.Must(t, rig.SetData(t.Context(), api, "autoscaler", "size", 4+i%3))
			rig.Settle(50 * time.Millisecond)
			if size := rig.List[corev1.ConfigMap](t, c.Cache())[0].Data["size"]; size != "3" {
				t.Fatalf("change %d is not answered", i)
			}
		}

		if lines := s.Logged("WARN"); len(lines) != 1 ||
			!strings.Contains(lines[0], "fields=data.size writer=autoscaler") {
			t.Errorf("the log has %q; want one line with the field and the writer", lines)
		}
	})
}

func TestOrder_manyKeysOfOneEventDelayNoChange(t *testing.T) {
	const readers = 200
	everyKey := rig.Watches(func(c *hark.Cache, _ *corev1.Secret) (keys []hark.Key) {
		maps, _ := hark.List[corev1.ConfigMap](t.Context(), c)
		for _, m := range maps {
			keys = append(keys, hark.Key{Namespace: m.Namespace, Name: m.Name})
		}
		return keys
	})

	for name, secrets := range map[string]hark.Watch{
		"Reads":     hark.Reads[corev1.Secret](),
		"a mapping": everyKey,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				rig.CreateMany(t, w, "default", "reader", readers)

				var s rig.Starts
				rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
					Workers: 1,
					Watches: []hark.Watch{secrets},
					Reconcile: func(
						ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
					) (hark.Result, error) {
						s.Add(k)
						time.Sleep(time.Second)
						return hark.Result{}, rig.ErrorOf(hark.List[corev1.Secret](ctx, c))
					},
				}))
				rig.Settle(time.Hour)

				// This one event queues all readers.
				rig.Must(t, w.Create(t.Context(), rig.Secret("default", "shared", "")))
				rig.Settle(1500 * time.Millisecond)
				s.Take()

				rig.Must(t, w.Create(t.Context(), rig.ConfigMap("new")))
				rig.Must(t, w.Update(t.Context(), rig.ConfigMap("reader99", "changed", "yes")))
				rig.Settle(time.Hour)

				names, _ := s.Take()
				first := strings.Join(names[:3], " ")
				if !strings.Contains(first, "new") ||
					!strings.Contains(first, "reader99") ||
					len(names) < readers-1 {
					t.Errorf("%d reconciles, first %s; want all, and first the two changes", len(names), first)
				}
			})
		})
	}
}
