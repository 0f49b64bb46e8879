package controller_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"reflect"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// TestController_reconcilesEveryKeyAfterItsLastChange changes objects at
// random, breaks watches, and lets reconciles fail. In the end each key must
// have run successfully with its last version. No two reconciles of a key may
// overlap.
func TestController_reconcilesEveryKeyAfterItsLastChange(t *testing.T) {
	everyKeyIsRun(t, randtest.Seed(t))
}

func everyKeyIsRun(t *testing.T, seed uint64) {
	synctest.Test(t, func(t *testing.T) {
		rng := rand.New(rand.NewPCG(seed, 0))
		w := rig.New(t)
		r := recorder{
			rng:     rand.New(rand.NewPCG(seed, 1)),
			done:    map[hark.Key]string{},
			running: map[hark.Key]bool{},
		}
		stop := rig.Start(t, hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
			Reconcile: r.reconcile,
			Workers:   4,
		}))

		want := map[hark.Key]string{}
		for n := range 2000 {
			name := fmt.Sprintf("m%d", rng.IntN(20))
			mutate(t, w, rng, name, n, want)
			switch rng.IntN(200) {
			case 0:
				w.CloseWatches()
			case 1:
				w.Restart(harktest.RestartOptions{Forget: true})
			case 2:
				w.Inject(harktest.Fault{Verb: "watch", Times: 1, Code: 503})
			case 3:
				w.Inject(harktest.Fault{Verb: "watch", Times: 1, CutEvent: true})
			}
			time.Sleep(time.Duration(rng.IntN(50)) * time.Millisecond)
		}

		rig.Settle(time.Hour) // longer than the remaining backoffs
		for k, version := range want {
			if r.done[k] != version {
				t.Errorf("%s: the last successful run saw version %q; the last change made %q",
					k, r.done[k], version)
			}
		}
		if len(r.problems) > 0 {
			t.Errorf("%d problems, such as: %s", len(r.problems), r.problems[0])
		}

		if err := stop(); err != nil {
			t.Errorf("Run = %v", err)
		}
		t.Logf("%d runs, %d failed", r.runs, r.failures)
	})
}

// mutate creates, updates or deletes a ConfigMap. It stores the new
// resourceVersion in want, or "" after a deletion.
func mutate(t *testing.T, w rig.Rig, rng *rand.Rand, name string, n int, want map[hark.Key]string) {
	t.Helper()
	k := hark.Key{Namespace: "default", Name: name}
	m := rig.ConfigMap(name, "n", fmt.Sprint(n))
	switch version, exists := want[k]; {
	case !exists || version == "":
		rig.Must(t, w.Create(t.Context(), m))
		want[k] = m.ResourceVersion
	case rng.IntN(4) == 0:
		rig.Must(t, w.Delete(t.Context(), m))
		want[k] = ""
	default:
		rig.Must(t, w.Update(t.Context(), m))
		want[k] = m.ResourceVersion
	}
}

// recorder is a slow and unreliable reconciler.
type recorder struct {
	mu       sync.Mutex
	rng      *rand.Rand
	running  map[hark.Key]bool
	done     map[hark.Key]string // the version of the last successful run
	problems []string
	runs     int
	failures int
}

func (r *recorder) reconcile(
	ctx context.Context, _ *hark.Cache, k hark.Key, m *corev1.ConfigMap,
) (hark.Result, error) {
	r.mu.Lock()
	if r.running[k] {
		r.problems = append(r.problems, fmt.Sprintf("two runs of %s at once", k))
	}
	r.running[k] = true
	r.runs++
	pause, fail := time.Duration(r.rng.IntN(100))*time.Millisecond, r.rng.IntN(3) == 0
	r.mu.Unlock()

	time.Sleep(pause)

	r.mu.Lock()
	defer r.mu.Unlock()
	r.running[k] = false
	if fail {
		r.failures++
		return hark.Result{}, errors.New("by chance")
	}
	r.done[k] = ""
	if m != nil {
		r.done[k] = m.ResourceVersion
	}
	return hark.Result{}, nil
}

// Controllers of one client share a watch. Their indexes may have the same names.
func TestRun_sharesAWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "color", "red")))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("b", "color", "blue")))

		var seen rig.Lines
		manager := w.Manager()
		addController := func(name string, value func(m *corev1.ConfigMap) []string) {
			hark.New(manager, hark.Options[corev1.ConfigMap]{
				Name:    name,
				Indexes: []hark.Index{hark.IndexField("value", value)},
				Reconcile: func(
					_ context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
				) (hark.Result, error) {
					for _, m := range rig.List[corev1.ConfigMap](t, c, hark.MatchingField("value", k.Name)) {
						seen.Add(name + " " + k.Name + " " + m.Data["color"])
					}
					return hark.Result{}, nil
				},
			})
		}
		addController("one", func(m *corev1.ConfigMap) []string { return []string{m.Name} })
		addController("two", func(m *corev1.ConfigMap) []string { return []string{"a", "b"} })

		stop := rig.Start(t, manager)
		synctest.Wait()
		rig.Must(t, stop())
		synctest.Wait() // the server has seen the end of the watch

		watches := 0
		for _, r := range w.Requests() {
			if r.Verb == "watch" {
				watches++
			}
		}
		if watches != 1 {
			t.Errorf("%d watches; want 1", watches)
		}
		seen.Want(t, "one a red, one b blue, two a blue, two a red, two b blue, two b red")
	})
}

func TestRun_namesTheControllerThatFailed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		entered := make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go func() {
			<-entered
			synctest.Wait() // the other controller has synced
			cancel()
		}()

		manager := w.ManagerWith(hark.ManagerOptions{DrainTimeout: time.Second})
		hark.New(manager, hark.Options[corev1.ConfigMap]{
			Name: "stuck",
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				close(entered)
				<-ctx.Done()
				return hark.Result{}, ctx.Err()
			},
		})
		other := hark.New(manager, hark.Options[corev1.ConfigMap]{Name: "other", Reconcile: rig.DoNothing})

		err := manager.Run(ctx)
		if !errors.Is(err, hark.ErrUnfinished) ||
			!strings.Contains(err.Error(), "controller stuck") ||
			strings.Contains(err.Error(), "other") {
			t.Errorf("Run = %v; want the run that did not end, and nothing of the other controller", err)
		}

		if err := other.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "twice") {
			t.Errorf("second Run = %v; want an error", err)
		}
	})
}

func TestManager_explainsItsShutdownAndEndsWithinAPodsGracePeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("slow")))
		ctx, terminate := context.WithCancel(t.Context())
		defer terminate()

		var log strings.Builder
		manager := hark.NewManager(w.Client, hark.ManagerOptions{Logger: slog.New(slog.NewTextHandler(&log, nil))})
		hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				terminate()
				<-ctx.Done()
				return hark.Result{}, ctx.Err()
			},
		})

		began := time.Now()
		err := manager.Run(ctx)
		if took := time.Since(began); !errors.Is(err, hark.ErrUnfinished) || took > 25*time.Second {
			t.Errorf("Run = %v after %v; want ErrUnfinished well within 30 s", err, took)
		}
		if !strings.Contains(log.String(), "oldest=default/slow timeout=20s") {
			t.Errorf("the log does not say what the shutdown waits for:\n%s", &log)
		}
	})
}

func TestGet_saysToDropTheStarOfItsTypeArgument(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		manager := rig.New(t).ManagerWith(hark.ManagerOptions{})
		c := hark.New(manager, hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches:   []hark.Watch{hark.Reads[*corev1.Secret]()},
		})

		_, readErr := hark.Get[*corev1.ConfigMap](t.Context(), c.Cache(), hark.Key{Name: "a"})
		for _, err := range []error{readErr, manager.Run(t.Context())} {
			if err == nil || !strings.Contains(err.Error(), "remove the *") {
				t.Errorf("got %v; want the advice to remove the star", err)
			}
		}
	})
}

func TestRun_explainsAKindThatDoesNotFitItsType(t *testing.T) {
	secret := corev1.SchemeGroupVersion.WithKind("Secret")
	misspelled := corev1.SchemeGroupVersion.WithKind("Secert")

	for name, c := range map[string]struct {
		watch  hark.Watch
		advice string // in the error or the log
	}{
		"a pointer":        {hark.Owns[*corev1.Secret]().OfKind(secret), "remove the *"},
		"an interface":     {hark.Owns[metav1.Object]().OfKind(secret), "use a struct type"},
		"a list":           {hark.Owns[corev1.SecretList](), "use the type of its items"},
		"another kind":     {hark.Owns[corev1.Pod]().OfKind(secret), "leave out the GVK"},
		"a misspelled one": {hark.Owns[corev1.Secret]().OfKind(misspelled), "leave out the GVK"},
		"an unknown one": {
			hark.Owns[metav1.PartialObjectMetadata]().OfKind(misspelled), "kubectl api-resources",
		},
		"the right one": {hark.Owns[corev1.Secret]().OfKind(secret), "controller started"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var log strings.Builder
			logger := slog.New(slog.NewTextHandler(&log, nil))
			manager := hark.NewManager(rig.New(t).Client, hark.ManagerOptions{Logger: logger})
			hark.New(manager, hark.Options[corev1.ConfigMap]{
				Reconcile: rig.DoNothing,
				Watches:   []hark.Watch{c.watch},
			})

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			err := manager.Run(ctx)
			if got := fmt.Sprintln(err, &log); !strings.Contains(got, c.advice) {
				t.Errorf("%s: want %q in:\n%s", name, c.advice, got)
			}
		})
	}
}

func TestOwns_runsTheOwner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		first, second := rig.ConfigMap("first"), rig.ConfigMap("second")
		rig.Must(t, w.Create(t.Context(), first))
		rig.Must(t, w.Create(t.Context(), second))

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
			Workers: 1,
			Reconcile: func(
				_ context.Context, c *hark.Cache, k hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				owned := 0
				for range rig.List[corev1.Secret](t, c, hark.ControlledBy(m)) {
					owned++
				}
				seen.Add(fmt.Sprintf("%s %d", k.Name, owned))
				return hark.Result{}, nil
			},
		}))
		synctest.Wait()
		seen.Want(t, "first 0, second 0")

		ownedBy := func(owners ...metav1.OwnerReference) *corev1.Secret {
			return &corev1.Secret{
				Namespace:       "default",
				Name:            "owned",
				OwnerReferences: owners,
			}
		}
		reference := func(m *corev1.ConfigMap, group string) metav1.OwnerReference {
			return *metav1.NewControllerRef(m, schema.GroupVersionKind{
				Group: group, Version: "v1", Kind: "ConfigMap",
			})
		}

		rig.Must(t, w.Create(t.Context(), ownedBy(reference(first, ""))))
		synctest.Wait()
		seen.Want(t, "first 1")

		rig.Must(t, w.Update(t.Context(), ownedBy(reference(second, "")))) // the former owner is run too
		synctest.Wait()
		seen.Want(t, "first 0, second 1")

		// This owner is of a kind with the same name in another group.
		rig.Must(t, w.Update(t.Context(), ownedBy(reference(first, "example.com"))))
		synctest.Wait()
		seen.Want(t, "second 0")

		rig.Must(t, w.Delete(t.Context(), ownedBy()))
		synctest.Wait()
		seen.Want(t, "")
	})
}

// A controller can watch its own kind, and one kind with both Owns and Watches.
func TestWatches_ofOneKindAddUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		base := rig.ConfigMap("base")
		rig.Must(t, w.Create(t.Context(), base))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("user", "needs", "base", "secret", "token")))

		users := func(field string) func(*hark.Cache, metav1.Object) []hark.Key {
			return func(c *hark.Cache, o metav1.Object) (keys []hark.Key) {
				for _, m := range rig.List[corev1.ConfigMap](t, c, hark.MatchingField(field, o.GetName())) {
					keys = append(keys, hark.Key{Namespace: m.Namespace, Name: m.Name})
				}
				return keys
			}
		}
		index := func(field string) hark.Index {
			return hark.IndexField(field, func(m *corev1.ConfigMap) []string { return []string{m.Data[field]} })
		}

		var seen rig.Lines
		rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Resync:  time.Hour,
			Filter:  func(_, new *corev1.ConfigMap) bool { return new.Name != "base" },
			Indexes: []hark.Index{index("needs"), index("secret")},
			Watches: []hark.Watch{
				rig.Watches(func(c *hark.Cache, m *corev1.ConfigMap) []hark.Key {
					return users("needs")(c, m)
				}),
				hark.Owns[corev1.Secret](),
				rig.Watches(func(c *hark.Cache, s *corev1.Secret) []hark.Key { return users("secret")(c, s) }),
			},
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				seen.Add(k.Name)
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Second)
		seen.Want(t, "base, user")

		rig.Must(t, w.Change(t.Context(), base, func() { base.Data = map[string]string{"a": "b"} }))
		synctest.Wait()
		seen.Want(t, "user") // the filter is for the changed object's own key

		token := &corev1.Secret{
			Namespace: "default",
			Name:      "token",
			OwnerReferences: []metav1.OwnerReference{
				*metav1.NewControllerRef(base, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
			},
		}
		rig.Must(t, w.Create(t.Context(), token))
		synctest.Wait()
		seen.Want(t, "base, user")

		// The resync comes after an hour, and is spread over ten minutes.
		rig.Settle(70 * time.Minute)
		seen.Want(t, "base, user")
	})
}

func TestPermanent_parksTheKeyUntilItChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		m := rig.ConfigMap("bad", "is", "bad")
		rig.Must(t, w.Create(t.Context(), m))

		runs := 0
		c := hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				runs++
				if m.Data["is"] == "bad" {
					return hark.Result{}, hark.Permanent(errors.New("it is bad"))
				}
				return hark.Result{}, nil
			},
		})

		rig.Start(t, c)
		rig.Settle(time.Hour)
		parked := c.Parked()
		if runs != 1 || len(parked) != 1 || parked[0].Key.Name != "bad" ||
			opaque.Unwrap(c).Status().Queue.Parked != 1 {
			t.Fatalf("%d runs, parked %+v; want one run, and the key parked", runs, parked)
		}

		if !c.Unpark(parked[0].Key) {
			t.Error("Unpark = false for a parked key")
		}
		rig.Settle(time.Second)
		rig.Must(t, w.Change(t.Context(), m, func() { m.Data["is"] = "good" }))
		rig.Settle(time.Second)
		if runs != 3 || len(c.Parked()) != 0 {
			t.Errorf("%d runs, parked %+v; want a run for Unpark and one for the change, and nothing parked",
				runs, c.Parked())
		}
	})
}

func TestGVK_setsTheKindOfUnstructuredObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "color", "red")))

		var seen *unstructured.Unstructured
		c := hark.New(w.Manager(), hark.Options[unstructured.Unstructured]{
			GVK: corev1.SchemeGroupVersion.WithKind("ConfigMap"),
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, u *unstructured.Unstructured,
			) (hark.Result, error) {
				seen = u
				return hark.Result{}, nil
			},
		})
		rig.Start(t, c)
		synctest.Wait()

		if color, _, _ := unstructured.NestedString(seen.Object, "data", "color"); color != "red" ||
			seen.GetKind() != "ConfigMap" {
			t.Errorf("saw %v", seen)
		}
		if found, _ := hark.Get[unstructured.Unstructured](
			t.Context(), c.Cache(), hark.Key{Namespace: "default", Name: "a"},
		); !reflect.DeepEqual(found, seen) {
			t.Errorf("Get = %v; want what Reconcile saw", found)
		}
	})
}

// TestReadOnly_sharesADecodedObject checks that two runs of one version get the same object
// from GetReadOnly, and different ones from Get.
func TestReadOnly_sharesADecodedObject(t *testing.T) {
	for readOnly, get := range map[bool]func(context.Context, *hark.Cache, hark.Key) (*corev1.ConfigMap, error){
		true: hark.GetReadOnly[corev1.ConfigMap], false: hark.Get[corev1.ConfigMap],
	} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "color", "red")))

			var seen []*corev1.ConfigMap
			c := hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
				Reconcile: func(
					ctx context.Context, c *hark.Cache, k hark.Key, own *corev1.ConfigMap,
				) (hark.Result, error) {
					own.Data["color"] = "modified" // no other reader may see this
					m, err := get(ctx, c, k)
					seen = append(seen, m)
					return hark.Result{}, err
				},
			})
			rig.Start(t, c)
			synctest.Wait()

			rig.Must(t, c.Enqueue(rig.KeyA, 0))
			synctest.Wait()
			if len(seen) != 2 || (seen[0] == seen[1]) != readOnly {
				t.Fatalf("read only %t: %d runs saw %p", readOnly, len(seen), seen)
			}

			rig.Must(t, w.Update(t.Context(), rig.ConfigMap("a", "color", "blue")))
			synctest.Wait()
			if len(seen) != 3 || seen[2].Data["color"] != "blue" || seen[0].Data["color"] != "red" ||
				seen[2].Kind != "ConfigMap" {
				t.Errorf("read only %t: after a change %d runs saw %v", readOnly, len(seen), seen)
			}
		})
	}
}

func TestRun_returnsTheReasonIfCachesAreNotSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		w.Inject(harktest.Fault{
			Resource: "configmaps",
			Code:     403,
			Message:  `configmaps is forbidden: User "x" cannot list resource "configmaps"`,
		})

		var log strings.Builder
		c := hark.New(rig.LoggingManager(w, rig.LogTo(&log)), hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				return hark.Result{}, errors.New("ran before the caches were synced")
			},
		})
		stop := rig.Start(t, c)
		rig.Settle(time.Minute)

		err := stop()
		if err == nil ||
			!strings.Contains(err.Error(), "cannot list resource") ||
			!strings.Contains(err.Error(), "configmaps in all namespaces") {
			t.Errorf("Run = %v; want what was waited for and why", err)
		}
		if n := strings.Count(log.String(), "cannot list resource"); n != 1 {
			t.Errorf("the reason was logged %d times; want once:\n%s", n, log.String())
		}

		if err := c.Run(t.Context()); err == nil || !strings.Contains(err.Error(), "twice") {
			t.Errorf("second Run = %v; want an error", err)
		}
	})
}

func TestRun_failsForUnstructuredWithoutAGVK(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		err := hark.New(w.Manager(), hark.Options[unstructured.Unstructured]{
			Reconcile: func(
				context.Context, *hark.Cache, hark.Key, *unstructured.Unstructured,
			) (hark.Result, error) {
				return hark.Result{}, nil
			},
		}).Run(t.Context())
		if err == nil || !strings.Contains(err.Error(), "Unstructured") {
			t.Errorf("Run = %v; want an error for the missing GVK", err)
		}
	})
}

// Run fails at once, because no retry would make these selections valid.
func TestRun_rejectsInvalidSelections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		pods := hark.Reads[corev1.Pod]().WithFieldSelector("spec.nodeName")
		for want, c := range map[string]*hark.Controller[corev1.ConfigMap]{
			`v1.ConfigMap: label selector "a in (b"`: hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
				Reconcile:     rig.DoNothing,
				LabelSelector: "a in (b",
			}),
			`v1.Pod: field selector "spec.nodeName"`: hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
				Reconcile: rig.DoNothing,
				Watches:   []hark.Watch{pods},
			}),
			`namespace "shop,team": a lower`: hark.New(w.Manager("shop,team"), rig.Idle),
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if err := c.Run(ctx); err == nil || ctx.Err() != nil || !strings.Contains(err.Error(), want) {
				t.Errorf("Run = %v; want %s", err, want)
			}
			cancel()
		}
	})
}

func TestRun_keepsTheReasonAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		var log strings.Builder
		lift := w.Inject(harktest.Fault{Code: 503})
		stop := rig.Start(t, hark.New(rig.LoggingManager(w, rig.LogTo(&log)),
			hark.Options[corev1.ConfigMap]{Reconcile: rig.DoNothing}))
		synctest.Wait()

		lift()
		w.Inject(harktest.Fault{Silent: true})
		rig.Settle(10 * time.Second) // the next try waits for its response
		if err := stop(); err == nil || !strings.Contains(err.Error(), "shutting down") ||
			strings.Contains(log.String(), "recovered") {
			t.Errorf("Run = %v, and the log is:\n%s", err, log.String())
		}
	})
}

// A user's test often closes its server while the controller is still stopping.
func TestRun_isQuietAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var log strings.Builder
		end := make(chan struct{})
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() {
			ended <- hark.New(rig.LoggingManager(w, rig.LogTo(&log)), hark.Options[corev1.ConfigMap]{
				Reconcile: func(
					context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap,
				) (hark.Result, error) {
					<-end
					return hark.Result{}, nil
				},
			}).Run(ctx)
		}()
		synctest.Wait()

		cancel()
		w.Close()
		synctest.Wait()
		close(end)
		if err := <-ended; err != nil || strings.Contains(log.String(), "WARN") {
			t.Errorf("Run = %v, and the log is:\n%s", err, log.String())
		}
	})
}

func TestResync_runsKeysThatAreNotParked(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("good")))
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("bad")))

		runs := map[string]int{}
		rig.Start(t, hark.New(w.Manager("default"), hark.Options[corev1.ConfigMap]{
			Resync:  time.Minute,
			Workers: 1,
			Reconcile: func(
				_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
			) (hark.Result, error) {
				runs[k.Name]++
				if k.Name == "bad" {
					return hark.Result{}, hark.Permanent(errors.New("it is bad"))
				}
				return hark.Result{}, nil
			},
		}))

		// The tenth resync may come up to half an interval late.
		rig.Settle(10*time.Minute + 31*time.Second)
		if runs["bad"] != 1 || runs["good"] != 11 {
			t.Errorf("runs %v; want 1 of bad and 11 of good", runs)
		}
	})
}

func TestWatches_logsAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), &corev1.Secret{
			Namespace: "default", Name: "s",
		}))

		var log strings.Builder
		rig.Start(t, hark.New(rig.LoggingManager(w, rig.LogTo(&log)), hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing,
			Watches: []hark.Watch{rig.Watches(func(*hark.Cache, *corev1.Secret) []hark.Key {
				panic("no keys today")
			})},
		}))
		synctest.Wait()

		if !strings.Contains(log.String(), "no keys today") {
			t.Errorf("log: %s", log.String())
		}
	})
}

func TestController_waitsUntilTheServerIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		up := w.GoDown()

		var log strings.Builder
		runs := 0
		rig.Start(t, hark.New(rig.LoggingManager(w, rig.LogTo(&log), "default"), hark.Options[corev1.ConfigMap]{
			Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
				runs++
				return hark.Result{}, nil
			},
		}))
		rig.Settle(time.Minute)

		rig.Must(t, up())
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(time.Minute)
		if runs != 1 ||
			strings.Count(log.String(), "watch failed, retrying") != 1 ||
			!strings.Contains(log.String(), "watch recovered") ||
			!strings.Contains(log.String(), "controller started") {
			t.Errorf("%d runs, log:\n%s", runs, log.String())
		}
	})
}

// The failing kind is either the controller's own or one that it owns. A
// failure is logged once, even if two controllers share the watch.
func TestController_logsFailuresOfEveryKind(t *testing.T) {
	for _, shared := range []bool{false, true} {
		for _, resource := range []string{"configmaps", "pods"} {
			t.Run(fmt.Sprintf("%s, shared %t", resource, shared), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) { logsFailures(t, resource, shared) })
			})
		}
	}
}

func logsFailures(t *testing.T, resource string, shared bool) {
	w := rig.New(t)
	allow := w.Inject(harktest.Fault{Resource: resource, Code: 403, Message: "no permission for " + resource})

	var log strings.Builder
	manager := rig.LoggingManager(w, rig.LogTo(&log))
	hark.New(manager, hark.Options[corev1.ConfigMap]{
		Reconcile: rig.DoNothing,
		Watches:   []hark.Watch{hark.Owns[corev1.Pod]()},
	})
	if shared {
		hark.New(manager, hark.Options[corev1.ConfigMap]{Name: "other", Reconcile: rig.DoNothing})
	}
	stop := rig.Start(t, manager)
	rig.Settle(8 * time.Second)

	const started = `msg="controller started" controller=configmap`
	failed := fmt.Sprintf(
		`msg="watch failed, retrying" watch="%s in all namespaces (v1)" reason="list %s in all namespaces: no permission`,
		resource, resource)
	if n := strings.Count(log.String(), failed); n != 1 || strings.Contains(log.String(), started) {
		t.Errorf("%d lines with %s; want 1 in:\n%s", n, failed, log.String())
	}

	allow()
	rig.Settle(time.Minute)
	if !strings.Contains(log.String(), `msg="watch recovered"`) || !strings.Contains(log.String(), started) {
		t.Errorf("want the recovery and the start in:\n%s", log.String())
	}
	rig.Must(t, stop())
}

func TestController_logsTheStackOfAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var log strings.Builder
		rig.Start(t, hark.New(rig.LoggingManager(w, rig.LogTo(&log), "default"), hark.Options[corev1.ConfigMap]{
			Queue:     hark.QueueOptions{MaxTries: 1},
			Reconcile: writesToANilMap,
		}))
		synctest.Wait()

		if !strings.Contains(log.String(), "assignment to entry in nil map") ||
			!strings.Contains(log.String(), "controller_test.writesToANilMap") {
			t.Errorf("want the panic and its stack in:\n%s", log.String())
		}
	})
}

func writesToANilMap(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
	var counts map[string]int
	//nolint:staticcheck // the test needs this panic
	counts["a"]++
	return hark.Result{}, nil
}
