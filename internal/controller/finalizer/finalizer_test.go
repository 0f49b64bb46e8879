package finalizer_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

const theirs = "example.com/theirs"

// finalized is a fixture with one selected ConfigMap, and the options of a
// controller that records its calls. Cleanup records "a deleted". Reconcile
// records "reconcile true" if the object has the finalizer, and otherwise
// "reconcile false".
type finalized struct {
	rig.Rig
	t       *testing.T
	object  *corev1.ConfigMap
	logger  *slog.Logger // nil means none
	options hark.Options[corev1.ConfigMap]
	calls   rig.Lines
	cleanup func() (hark.Result, error)
}

func testFinalizer(t *testing.T, test func(*testing.T, *finalized)) {
	synctest.Test(t, func(t *testing.T) {
		f := &finalized{
			Rig:     rig.New(t),
			t:       t,
			object:  rig.ConfigMap("a"),
			cleanup: func() (hark.Result, error) { return hark.Result{}, nil },
		}
		f.object.Labels = map[string]string{"on": "yes"}
		rig.Must(t, f.Create(t.Context(), f.object))

		f.options = hark.Options[corev1.ConfigMap]{
			Finalizer: hark.Finalizer[corev1.ConfigMap]{
				Name: rig.Finalizer,
				Cleanup: func(
					_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
				) (hark.Result, error) {
					f.calls.Add(m.Name + " deleted")
					return f.cleanup()
				},
			},
			LabelSelector: "on=yes",
			Reconcile: func(
				_ context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap,
			) (hark.Result, error) {
				f.calls.Add(fmt.Sprint("reconcile ",
					m != nil && strings.Contains(fmt.Sprint(m.Finalizers), rig.Finalizer)))
				return hark.Result{}, nil
			},
		}

		test(t, f)
	})
}

func (f *finalized) start() (stop func() error) {
	return rig.Start(f.t, hark.New(rig.LoggingManager(f.Rig, f.logger), f.options))
}

func (f *finalized) delete() { rig.Must(f.t, f.Delete(f.t.Context(), rig.ConfigMap("a"))) }

func (f *finalized) label(value string) {
	rig.Must(f.t, f.Change(f.t.Context(), f.object, func() { f.object.Labels["on"] = value }))
}

func (f *finalized) setFinalizers(names ...string) {
	m := rig.ConfigMap("a")
	rig.Must(f.t, f.Change(f.t.Context(), m, func() { m.Finalizers = names }))
}

// want lets two minutes pass, and checks the calls since the last check, in
// sorted order. It then checks the object's finalizers, where "gone" means that
// the object does not exist.
func (f *finalized) want(calls, finalizers string) {
	f.t.Helper()
	rig.Settle(2 * time.Minute)
	f.calls.Want(f.t, calls)

	got := "gone"
	if m := rig.ConfigMap("a"); !apierrors.IsNotFound(f.Get(f.t.Context(), m)) {
		got = strings.Join(m.Finalizers, " ")
	}
	if got != finalizers {
		f.t.Errorf("finalizers = %q, want %q", got, finalizers)
	}
}

func TestFinalizer_staysUntilTheCleanupHasSucceeded(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var calls atomic.Int32
		f.cleanup = func() (hark.Result, error) {
			switch calls.Add(1) {
			case 1, 2:
				return hark.Result{}, errors.New("no")
			case 3:
				return hark.Result{RequeueAfter: 3 * time.Minute}, nil
			}
			return hark.Result{}, nil
		}

		stop := f.start()
		f.want("reconcile true", rig.Finalizer)

		rig.Must(t, stop())
		f.delete()
		f.options.Queue.MaxTries = 2
		c := hark.New(f.Manager(), f.options)
		rig.Start(t, c)
		f.want("a deleted, a deleted", rig.Finalizer)

		// The third call asks for a requeue after three minutes, so the fourth
		// falls into the second of these waits.
		c.Unpark(c.Parked()[0].Key)
		f.want("a deleted", rig.Finalizer)
		f.want("a deleted", "gone")
	})
}

func rejectAll(_, _ *corev1.ConfigMap) bool { return false }

func TestFinalizer_keepsOtherFinalizers(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		f.options.Filter = rejectAll
		f.cleanup = func() (hark.Result, error) {
			f.setFinalizers(rig.Finalizer, theirs)
			return hark.Result{}, nil
		}
		f.Inject(harktest.Fault{Verb: "patch", Times: 1, Delay: 2 * time.Second})
		stop := f.start()
		rig.Settle(time.Second)
		f.setFinalizers(theirs) // while the patch is on its way
		f.want("reconcile true", theirs+" "+rig.Finalizer)

		f.setFinalizers(theirs, "example.com/third")
		f.want("reconcile true", theirs+" example.com/third "+rig.Finalizer)

		f.delete()
		f.want("a deleted", theirs)

		rig.Must(t, stop())
		f.start()
		f.want("", theirs)
	})
}

func TestFinalizer_staysOnANewObjectOfTheName(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		f.cleanup = func() (hark.Result, error) {
			f.setFinalizers()
			next := rig.ConfigMap("a")
			next.Finalizers = []string{rig.Finalizer}
			return hark.Result{}, f.Create(t.Context(), next)
		}

		f.start()
		f.want("reconcile true", rig.Finalizer)

		f.delete()
		f.want("a deleted", rig.Finalizer)
	})
}

func TestFinalizer_needsTheRightToPatch(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		f.Inject(harktest.Fault{Verb: "patch", Code: 403, Message: "cannot patch"})
		f.options.Queue.MaxTries = 2
		c := hark.New(f.Manager(), f.options)
		rig.Start(t, c)

		f.want("", "")
		if err := c.Parked()[0].Err; err.Error() != "add finalizer "+rig.Finalizer+": cannot patch" {
			t.Error(err)
		}
	})
}

func TestFinalizer_needsAValidNameOfItsOwn(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		for name, want := range map[string]string{
			"orphan":      "garbage collector",
			"a b/c":       "such as",
			rig.Finalizer: "give each its own",
		} {
			other := f.options
			other.Name = "other"
			other.Finalizer.Name = name
			manager := f.Manager()
			hark.New(manager, f.options)
			hark.New(manager, other)

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			if err := manager.Run(ctx); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("%s: %v", name, err)
			}
			cancel()
		}

		f.want("", "")
	})
}

func TestFinalizer_needsDecodableObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { finalizeWidgets[rig.Widget](t, "broken, good, good", "broken") })
	synctest.Test(t, func(t *testing.T) {
		finalizeWidgets[metav1.PartialObjectMetadata](t, "bad, bad, broken, broken, good, good", "")
	})
}

// finalizeWidgets deletes three widgets, and checks the calls of Reconcile and
// Cleanup, and which widgets remain. As a rig.Widget, "good" can always be
// decoded, "bad" never, and "broken" only until it has got its finalizer.
func finalizeWidgets[T any](t *testing.T, wantCalls, wantLeft string) {
	w := rig.New(t)
	rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: rig.WidgetGVK}))
	rig.Must(t, w.Preload(
		rig.NewWidget("good", int64(1)),
		rig.NewWidget("bad", "x"),
		rig.NewWidget("broken", int64(1)),
	))

	var calls, left rig.Lines
	record := func(_ context.Context, _ *hark.Cache, k hark.Key, _ *T) (hark.Result, error) {
		calls.Add(k.Name)
		return hark.Result{}, nil
	}
	rig.Start(t, hark.New(w.Manager(), hark.Options[T]{
		GVK:       rig.WidgetGVK,
		Finalizer: hark.Finalizer[T]{Name: rig.Finalizer, Cleanup: record},
		Reconcile: record,
		Filter:    func(_, _ *T) bool { return false },
	}))
	rig.Settle(time.Minute)

	broken := rig.NewWidget("broken", "x")
	rig.Must(t, w.Change(t.Context(), broken, func() { broken.Object["spec"] = map[string]any{"size": "x"} }))
	for _, name := range []string{"good", "bad", "broken"} {
		rig.Must(t, w.Delete(t.Context(), rig.NewWidget(name, nil)))
		rig.Settle(time.Minute)
		if w.Get(t.Context(), rig.NewWidget(name, nil)) == nil {
			left.Add(name)
		}
	}

	calls.Want(t, wantCalls)
	left.Want(t, wantLeft)
}

func TestLogger_namesControllerAndKey(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var log strings.Builder
		f.logger = rig.LogTo(&log)
		f.options.Reconcile = func(
			_ context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			c.Logger().Info("hello")
			return hark.Result{}, nil
		}

		stop := f.start()
		rig.Settle(time.Minute)
		rig.Must(t, stop())

		if !strings.Contains(log.String(), "msg=hello controller=configmap key=default/a\n") {
			t.Error(log.String())
		}
	})
}

// A Role with resourceNames allows only lists that select the name.
func TestFinalizer_listsOnlyTheSelectedName(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		f.options.FieldSelector = "metadata.name=a"
		f.start()
		f.want("reconcile true", rig.Finalizer)
		f.label("no")
		f.want("", rig.Finalizer)

		for _, r := range f.Requests() {
			isList := r.Verb == "list" || r.Query.Has("sendInitialEvents")
			if isList && r.Query.Get("fieldSelector") != "metadata.name=a" {
				t.Errorf("listed %v", r.Query)
			}
		}
	})
}

func TestFinalizer_takesOverFormerNames(t *testing.T) {
	const former, current = "widget.example.com", "widgets"
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Register(harktest.Kind{GroupVersionKind: rig.WidgetGVK}))
		for _, name := range []string{"living", "terminating"} {
			object := rig.NewWidget(name, int64(1))
			object.SetFinalizers([]string{former, theirs})
			rig.Must(t, w.Create(t.Context(), object))
		}
		rig.Must(t, w.Delete(t.Context(), rig.NewWidget("terminating", nil)))

		var calls rig.Lines
		record := func(_ context.Context, _ *hark.Cache, k hark.Key, _ *rig.Widget) (hark.Result, error) {
			calls.Add(k.Name)
			return hark.Result{}, nil
		}
		rig.Start(t, hark.New(w.Manager(), hark.Options[rig.Widget]{
			GVK: rig.WidgetGVK,
			Finalizer: hark.Finalizer[rig.Widget]{
				Name:        current,
				FormerNames: []string{former},
				Cleanup:     record,
			},
			Reconcile: record,
		}))
		rig.Settle(time.Minute)
		calls.Want(t, "living, terminating")

		for name, want := range map[string]string{"living": theirs + " " + current, "terminating": theirs} {
			object := rig.NewWidget(name, nil)
			rig.Must(t, w.Get(t.Context(), object))
			if got := strings.Join(object.GetFinalizers(), " "); got != want {
				t.Errorf("%s has %q; want %q", name, got, want)
			}
		}
	})
}

func TestFinalizer_retriesAConflictThatNoChangeExplains(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		f.Inject(harktest.Fault{Verb: "patch", Code: 409, Times: 2})
		f.start()
		f.want("reconcile true", rig.Finalizer)
	})
}

func TestFinalizer_isRemovedWhenTheKindIsServedAgain(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		f.cleanup = func() (hark.Result, error) {
			// The server answers 404 for the next ten seconds.
			time.AfterFunc(10*time.Second, f.Inject(harktest.Fault{Code: 404}))
			return hark.Result{}, nil
		}

		f.start()
		f.want("reconcile true", rig.Finalizer)

		f.delete()
		f.want("a deleted", "gone")
	})
}

func TestFinalizer_isSharedOnlyUnderSelectorsThatExcludeEachOther(t *testing.T) {
	for selector, isRefused := range map[string]bool{
		"team=db":           false,
		"!team":             false,
		"tier=gold":         true,
		"team in (db, web)": true,
		"":                  true,
	} {
		synctest.Test(t, func(t *testing.T) {
			w := rig.New(t)
			o := hark.Options[corev1.ConfigMap]{
				Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/test", Cleanup: rig.DoNothing},
				Reconcile: rig.DoNothing,
			}
			rig.Start(t, hark.New(rig.ManagerIn(w, informer.LabeledNamespaces("team=web")), o))
			rig.Settle(time.Second)

			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := hark.New(
				rig.ManagerIn(w, informer.LabeledNamespaces(selector)), o,
			).Run(ctx); (err != nil) != isRefused {
				t.Errorf("beside %s, Run with the selector %q returns %v; want an error: %t",
					"team=web", selector, err, isRefused)
			}
		})
	}
}

// A mutating webhook undoes each patch of the finalizers, and sets an annotation.
func TestFinalizer_backsOffWhileItsPatchHasNoEffect(t *testing.T) {
	for _, isRemoval := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var patches atomic.Int32
			w := rig.New(t).Through(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
				if r.Method == http.MethodPatch {
					time.Sleep(50 * time.Millisecond)
					body := fmt.Sprintf(`{"metadata":{"annotations":{"n":"%d"}}}`, patches.Add(1))
					r = r.Clone(r.Context())
					r.Body = io.NopCloser(strings.NewReader(body))
					r.ContentLength = int64(len(body))
				}
				return next.RoundTrip(r)
			})

			m := rig.ConfigMap("a")
			if isRemoval {
				m.Finalizers = []string{"example.com/x"}
			}
			rig.Must(t, w.Create(t.Context(), m))
			if isRemoval {
				rig.Must(t, w.Delete(t.Context(), m))
			}

			var s rig.Starts
			rig.Start(t, hark.New(rig.LoggingManager(w, s.Logger()), hark.Options[corev1.ConfigMap]{
				Reconcile: rig.DoNothing,
				Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/x", Cleanup: rig.DoNothing},
			}))
			rig.Settle(time.Minute)

			if patches.Load() > 30 || len(s.Logged("webhook")) == 0 {
				t.Errorf("%d patches in a minute, log %.200q; want a backoff, and a hint",
					patches.Load(), s.Logged(""))
			}
		})
	}
}

func TestFinalizer_countsNoTryWhileTheServerIsOverloaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.CreateMany(t, w, "default", "m", 3)
		lift := w.Inject(harktest.Fault{Verb: "patch", Code: 429})

		var s rig.Starts
		c := hark.New(rig.LoggingManager(w, s.Logger()), hark.Options[corev1.ConfigMap]{
			Queue:     hark.QueueOptions{MaxTries: 1},
			Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/x", Cleanup: rig.DoNothing},
			Reconcile: s.Taking(0, nil),
		})
		rig.Start(t, c)
		rig.Settle(5 * time.Minute)

		// The longest pause of controller.OutageBackoff is 30 s.
		lift()
		rig.Settle(30 * time.Second)
		if names, _ := s.Take(); len(names) != 3 || len(s.Logged("ERROR")) > 0 || len(s.Logged("WARN")) != 1 {
			t.Errorf("reconciles %v, log %q; want all three, and one warning", names, s.Logged(""))
		}
	})
}

func TestFinalizer_doesNotDelayTheFirstReconcileUntilALateEvent(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		f.Inject(harktest.Fault{Verb: "watch", EventDelay: 10 * time.Second})
		c := hark.New(f.Manager(), f.options)
		rig.Start(t, c)
		<-c.Synced()
		rig.Settle(200 * time.Millisecond)
		f.calls.Want(t, "reconcile true")
	})
}
