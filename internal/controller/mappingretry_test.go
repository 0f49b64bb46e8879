package controller_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/heaptest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// parking returns the options of a controller that parks every key, and adds
// its name to seen.
func parking(seen *rig.Lines, watches ...hark.Watch) hark.Options[corev1.ConfigMap] {
	return hark.Options[corev1.ConfigMap]{
		Watches: watches,
		Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			seen.Add(k.Name)
			return hark.Result{}, hark.Permanent(rig.ErrBroken)
		},
	}
}

// watchSecrets maps each Secret to the names that f returns, in its namespace.
func watchSecrets(f func(secret string) ([]string, error)) hark.Watch {
	return hark.Watches(func(_ context.Context, _ *hark.Cache, s *corev1.Secret) (keys []hark.Key, err error) {
		names, err := f(s.Name)
		for _, name := range names {
			keys = append(keys, hark.Key{Namespace: s.Namespace, Name: name})
		}
		return keys, err
	})
}

// failingUntil maps each Secret to its own name and to "existing", but fails
// until a time.
func failingUntil(end time.Time) hark.Watch {
	return watchSecrets(func(secret string) ([]string, error) {
		if time.Now().Before(end) {
			return nil, rig.ErrBroken
		}
		return []string{secret, "existing"}, nil
	})
}

// afterReadingNamespace maps each Secret to its own name, once the ConfigMaps of
// its namespace can be read. It always fails for the Secrets of the team "broken".
func afterReadingNamespace() hark.Watch {
	return hark.Watches(func(ctx context.Context, c *hark.Cache, s *corev1.Secret) ([]hark.Key, error) {
		if _, err := hark.List[corev1.ConfigMap](ctx, c, hark.InNamespace(s.Namespace)); err != nil {
			return nil, err
		}
		if s.Labels["team"] == "broken" {
			time.Sleep(time.Millisecond) // the workers go on meanwhile
			return nil, rig.ErrBroken
		}
		return []hark.Key{{Namespace: s.Namespace, Name: s.Name}}, nil
	})
}

func TestWatches_repeatsAFailedMapping(t *testing.T) {
	t.Run("of the first list", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Put(rig.ConfigMap("existing"), rig.Secret("default", "absent", "")))

			var seen rig.Lines
			rig.Start(t, hark.New(w.Manager(), parking(&seen, failingUntil(time.Now().Add(time.Hour)))))
			rig.Settle(59 * time.Minute)
			seen.Want(t, "existing")

			rig.Settle(3 * time.Minute)
			seen.Want(t, "absent")
			rig.Settle(time.Hour)
			seen.Want(t, "")
		})
	})

	t.Run("of an event", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Put(rig.ConfigMap("existing")))

			var seen rig.Lines
			rig.Start(t, hark.New(w.Manager(), parking(&seen, failingUntil(time.Now().Add(time.Minute)))))
			rig.Settle(time.Second)
			seen.Clear()

			rig.Must(t, w.Put(rig.Secret("default", "absent", "")))
			rig.Settle(time.Second)
			seen.Want(t, "existing")
			rig.Settle(time.Hour)
			seen.Want(t, "absent")
		})
	})

	t.Run("that has read a kind before its first list", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			nodeFor(t, w, "node", "default")
			w.Inject(harktest.Fault{Resource: "pods", Code: http.StatusInternalServerError, Times: 4})

			var seen rig.Lines
			rig.Start(t, hark.New(w.Manager(), parking(&seen, hark.Reads[corev1.Pod](), hark.Watches(
				func(ctx context.Context, c *hark.Cache, node *corev1.Node) ([]hark.Key, error) {
					if err := rig.ListPods(ctx, c); err != nil {
						return nil, err
					}
					return keysOfNode(node), nil
				}))))
			rig.Settle(time.Hour)
			seen.Want(t, "absent")
		})
	})

	t.Run("in a namespace whose own keys cannot run", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, set := twoTenants(t)
			rig.Must(t, set.Set("shop"))
			rig.Must(t, w.Put(rig.Secret("blog", "s", "")))

			var seen rig.Lines
			o := parking(&seen, hark.Reads[corev1.Pod](), hark.Watches(
				func(ctx context.Context, c *hark.Cache, s *corev1.Secret) ([]hark.Key, error) {
					if _, err := hark.List[corev1.Pod](ctx, c, hark.InNamespace(s.Namespace)); err != nil {
						return nil, err
					}
					return []hark.Key{{Namespace: "shop", Name: "absent"}}, nil
				}))
			rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), o))
			rig.Settle(time.Minute)
			seen.Want(t, "a")

			w.Inject(harktest.Fault{Resource: "configmaps", Namespace: "blog", Code: http.StatusForbidden})
			w.Inject(harktest.Fault{Resource: "pods", Delay: time.Second})
			rig.Must(t, set.Set("shop", "blog"))
			rig.Settle(time.Hour)
			seen.Want(t, "absent")
		})
	})
}

func TestWatches_repeatsAFailedMappingQuietlyUntilItsObjectIsGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		broken := rig.Secret("default", "broken", "")
		rig.Must(t, w.Put(broken, rig.Secret("default", "healthy", "")))

		var mapped, seen, warnings rig.Lines
		manager := w.ManagerWith(hark.ManagerOptions{Logger: rig.LogWarningsTo(&warnings)})
		rig.Start(t, hark.New(manager, parking(&seen, watchSecrets(func(secret string) ([]string, error) {
			mapped.Add(secret)
			if secret == "broken" {
				return nil, rig.ErrBroken
			}
			return nil, nil
		}))))
		rig.Settle(time.Hour)
		mapped.Clear()

		rig.Settle(4 * time.Minute)
		mapped.Want(t, "broken, broken")
		if lines := warnings.All(); len(lines) != 1 {
			t.Errorf("logged %q; want only the first failure", lines)
		}

		rig.Must(t, w.Delete(t.Context(), broken))
		rig.Settle(time.Second)
		mapped.Clear()
		rig.Settle(time.Hour)
		mapped.Want(t, "")
	})
}

func TestWatches_givesEachFailedMappingItsOwnBackoff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Put(rig.Secret("default", "broken", "")))

		var seen rig.Lines
		recovery := time.Now().Add(time.Hour + time.Second)
		rig.Start(t, hark.New(w.Manager(), parking(&seen, watchSecrets(func(secret string) ([]string, error) {
			if secret == "broken" || time.Now().Before(recovery) {
				return nil, rig.ErrBroken
			}
			return []string{secret}, nil
		}))))
		rig.Settle(time.Hour)

		rig.Must(t, w.Put(rig.Secret("default", "new", "")))
		rig.Settle(6 * time.Second)
		seen.Want(t, "new")
	})
}

// The mapping is like one that ranges over a Go map, and returns at the first error.
func TestWatches_queuesAKeyBesideAnErrorOnlyOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Put(rig.Secret("default", "s", "")))

		var calls atomic.Int32
		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), parking(&seen, watchSecrets(func(string) ([]string, error) {
			call := calls.Add(1)
			if call == 100 {
				return []string{"always", "0", "1", "2", "last"}, nil
			}
			return []string{"always", fmt.Sprint(call % 3)}, rig.ErrBroken
		}))))

		rig.Settle(24 * time.Hour)
		seen.Want(t, "0, 1, 2, always, last")
		rig.WantEqual(t, calls.Load(), 100)
	})
}

func TestWatches_queuesAKeyBesideAnErrorAgainWhenItsNamespaceReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, set := twoTenants(t)
		nodeFor(t, w, "node", "")

		var seen rig.Lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Watches(func(
			ctx context.Context, c *hark.Cache, _ *corev1.Node,
		) (keys []hark.Key, failures error) {
			for _, namespace := range []string{"shop", "blog", "unwatched"} {
				_, err := hark.List[corev1.ConfigMap](ctx, c, hark.InNamespace(namespace))
				if err == nil {
					keys = append(keys, hark.Key{Namespace: namespace, Name: "absent"})
				}
				failures = errors.Join(failures, err)
			}
			return keys, failures
		})}
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), o))
		rig.Settle(time.Hour)
		seen.Want(t, "blog, blog gone, shop, shop gone")

		rig.Must(t, set.Set("shop"))
		rig.Settle(time.Hour)
		rig.Must(t, set.Set("shop", "blog"))
		rig.Settle(time.Hour)
		seen.Want(t, "blog, blog gone")
	})
}

// A standby drops the key that comes with the error. When it takes over, the
// mapping does not return that key at first.
func TestWatches_queuesAKeyBesideAnErrorAfterATakeover(t *testing.T) {
	randtest.SkipInRepetition(t)
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Put(rig.ConfigMap("existing")))
		start := func(o hark.Options[corev1.ConfigMap]) (stop func() error) {
			elector, err := replicas.New(w.Client, replicas.Options{Namespace: "default", Name: "x", Logger: rig.Quiet})
			rig.Must(t, err)
			manager := w.ManagerWith(hark.ManagerOptions{Replicas: elector})
			hark.New(manager, o)
			return rig.Start(t, manager)
		}
		stopLeader := start(rig.Idle)
		rig.Settle(time.Minute)

		var returnsNothing atomic.Bool
		var seen rig.Lines
		start(parking(&seen, watchSecrets(func(secret string) ([]string, error) {
			if returnsNothing.Load() {
				return nil, rig.ErrBroken
			}
			return []string{secret}, rig.ErrBroken
		})))
		rig.Settle(time.Minute)
		rig.Must(t, w.Put(rig.Secret("default", "absent", "")))
		rig.Settle(time.Hour)

		returnsNothing.Store(true)
		rig.Must(t, stopLeader())
		rig.Settle(time.Minute)
		seen.Want(t, "existing")

		returnsNothing.Store(false)
		rig.Settle(time.Hour)
		seen.Want(t, "absent")
	})
}

func TestWatches_doesNotRepeatWhatAnotherCallHasMadeUpFor(t *testing.T) {
	t.Run("when the namespace opens", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w, set := twoTenants(t)
			rig.Must(t, set.Set("shop"))
			rig.Must(t, w.Put(rig.Secret("blog", "absent", "")))

			var seen rig.Lines
			rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), parking(&seen, afterReadingNamespace())))
			rig.Settle(time.Minute)
			seen.Clear()

			w.Inject(harktest.Fault{Resource: "configmaps", Delay: time.Second})
			rig.Must(t, set.Set("shop", "blog"))
			rig.Settle(time.Hour)
			seen.Want(t, "a, absent")
		})
	})

	t.Run("for an update", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			secret := rig.Secret("default", "absent", "old")
			rig.Must(t, w.Put(secret))

			var seen rig.Lines
			rig.Start(t, hark.New(w.Manager(), parking(&seen, failingUntil(time.Now().Add(time.Second)))))
			rig.Settle(2 * time.Second)

			rig.Must(t, w.Change(t.Context(), secret, func() { secret.Labels["team"] = "new" }))
			rig.Settle(time.Hour)
			seen.Want(t, "absent, existing")
		})
	})
}

// The key comes with an error while it cannot run, and the next calls omit it.
func TestWatches_queuesAKeyBesideAnErrorAfterItsNamespaceHasOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, set := twoTenants(t)
		rig.Must(t, set.Set("shop"))
		nodeFor(t, w, "node", "")

		var seen rig.Lines
		var namespace atomic.Value
		namespace.Store("blog")
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), parking(&seen, hark.Watches(
			func(context.Context, *hark.Cache, *corev1.Node) ([]hark.Key, error) {
				name := namespace.Load().(string)
				return []hark.Key{{Namespace: name, Name: name}}, rig.ErrBroken
			}))))
		rig.Settle(time.Minute)

		lift := w.Inject(harktest.Fault{Resource: "configmaps", Namespace: "blog", Code: http.StatusForbidden})
		rig.Must(t, set.Set("shop", "blog"))
		rig.Settle(10 * time.Minute)
		namespace.Store("shop")
		rig.Settle(10 * time.Minute)
		lift()
		rig.Settle(10 * time.Minute)
		seen.Want(t, "a, a, shop")

		namespace.Store("blog")
		rig.Settle(time.Hour)
		seen.Want(t, "blog")
	})
}

func TestWatches_repeatsNoMappingDuringAStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Put(rig.ConfigMap("slow"), rig.Secret("default", "s", "")))

		var calls atomic.Int32
		stop := rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				time.Sleep(20 * time.Second)
				return hark.Result{}, nil
			},
			Watches: []hark.Watch{watchSecrets(func(string) ([]string, error) {
				calls.Add(1)
				return nil, rig.ErrBroken
			})},
		}))
		rig.Settle(6 * time.Second)
		rig.WantEqual(t, calls.Load(), 2)

		rig.Must(t, stop())
		rig.Settle(time.Hour)
		rig.WantEqual(t, calls.Load(), 2)
	})
}

// The mapping first cannot read the Secret's namespace, which is left to the
// moment when that opens. Then it fails for a reason of its own.
func TestScope_losesNoKeyOfAMappingThatFailsWhenItsNamespaceOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, set := twoTenants(t)
		rig.Must(t, w.Put(rig.Secret("blog", "s", "broken")))
		rig.Must(t, set.Set("shop"))

		var seen rig.Lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{afterReadingNamespace()}
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), o))
		rig.Settle(time.Minute)
		seen.Clear()

		w.Inject(harktest.Fault{Resource: "configmaps", Delay: time.Second})
		rig.Must(t, set.Set("shop", "blog"))
		rig.Settle(time.Minute)
		seen.DropRepeats()
		seen.Want(t, "blog, shop")
	})
}

func TestScope_runsNoKeyOnceForEachMappingThatFailsWhenItsNamespaceOpens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const healthy = 50
		w, set := twoTenants(t)
		rig.Must(t, set.Set("shop"))
		for i := range healthy {
			rig.Must(t, w.Put(rig.Secret("blog", fmt.Sprint(i), ""), rig.Secret("blog", fmt.Sprint(i, "x"), "broken")))
		}

		var calls atomic.Int32
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.Counting(&calls),
			Watches:   []hark.Watch{afterReadingNamespace()},
		}))
		rig.Settle(time.Minute)

		w.Inject(harktest.Fault{Resource: "configmaps", Delay: time.Second})
		rig.Must(t, set.Set("shop", "blog"))
		rig.Settle(time.Hour)

		// Each key runs when the namespace opens, and in one round of all keys.
		if limit := int32(2 * (healthy + 2)); calls.Load() > limit {
			t.Errorf("%d reconciles; want at most %d", calls.Load(), limit)
		}
	})
}

func TestScope_runsNoOtherKeyIfAMappingThatNamesAnEnteringNamespaceFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, set := twoTenants(t)
		rig.Must(t, set.Set("shop"))
		nodeFor(t, w, "node", "blog")

		var seen rig.Lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Watches(func(
			_ context.Context, _ *hark.Cache, node *corev1.Node,
		) ([]hark.Key, error) {
			return keysOfNode(node), rig.ErrBroken
		})}
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), o))
		rig.Settle(time.Minute)
		seen.Clear()

		rig.Must(t, set.Set("shop", "blog"))
		rig.Settle(time.Hour)
		seen.Want(t, "blog, blog gone")
	})
}

func TestWatches_doesNotQueueAKeyBesideAnErrorWhoseObjectIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Put(rig.ConfigMap("a"), rig.Secret("default", "listed", "")))

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), parking(&seen, watchSecrets(func(string) ([]string, error) {
			return []string{"a"}, rig.ErrBroken
		}))))
		rig.Settle(time.Minute)
		rig.Must(t, w.Put(rig.Secret("default", "created", "")))
		rig.Settle(time.Minute)
		seen.Clear()

		rig.Must(t, w.Delete(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Hour)
		seen.Want(t, "a")
	})
}

func TestWatches_repeatsAMappingWhoseObjectHasChangedDuringItsRetry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, set := twoTenants(t)
		rig.Must(t, set.Set("shop"))
		nodeFor(t, w, "node", "elsewhere")

		var calls atomic.Int32
		var seen rig.Lines
		o := notingValues(&seen)
		o.Watches = []hark.Watch{hark.Watches(func(
			_ context.Context, _ *hark.Cache, node *corev1.Node,
		) ([]hark.Key, error) {
			switch calls.Add(1) {
			case 1:
				return nil, rig.ErrBroken
			case 2:
				time.Sleep(3 * time.Second)
			}
			return keysOfNode(node), nil
		})}
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), o))
		rig.Settle(6 * time.Second)

		node := &corev1.Node{Name: "node"}
		rig.Must(t, w.Change(t.Context(), node, func() { node.Labels["for"] = "blog" }))
		rig.Settle(time.Hour)
		rig.Must(t, set.Set("shop", "blog"))
		rig.Settle(time.Hour)
		seen.Want(t, "blog, blog gone, shop")
	})
}

// The mappings fail while the namespace enters, and succeed before their retries.
func TestScope_keepsNoExistingKeysOfASuccessfulMapping(t *testing.T) {
	heaptest.SkipIfRace(t)
	synctest.Test(t, func(t *testing.T) {
		const objects = 300
		w, set := twoTenants(t)
		rig.Must(t, set.Set("shop"))
		var keys []hark.Key
		for i := range objects {
			m := mapIn("blog")
			m.Name = fmt.Sprint(i)
			keys = append(keys, hark.Key{Namespace: m.Namespace, Name: m.Name})
			rig.Must(t, w.Put(m, rig.Secret("blog", m.Name, "")))
		}

		o := rig.Idle
		o.Watches = []hark.Watch{hark.Watches(func(
			ctx context.Context, c *hark.Cache, _ *corev1.Secret,
		) ([]hark.Key, error) {
			if _, err := hark.Get[corev1.ConfigMap](ctx, c, keys[0]); err != nil {
				return nil, err
			}
			return keys, nil
		})}
		rig.Start(t, hark.New(rig.ManagerIn(w, set.Namespaces()), o))
		rig.Settle(time.Minute)

		before := heaptest.Live()
		w.Inject(harktest.Fault{Resource: "configmaps", Delay: time.Second})
		rig.Must(t, set.Set("shop", "blog"))
		rig.Settle(3 * time.Second)

		// The keys of one Secret would take about 40 KB.
		if each := (heaptest.Live() - before) / objects; each > 15_000 {
			t.Errorf("each Secret takes %d bytes", each)
		}
	})
}
