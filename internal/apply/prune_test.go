package apply_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applyrbac "k8s.io/client-go/applyconfigurations/rbac/v1"
	typedcore "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/logtest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// testPruning runs a test whose controller keeps a Secret for each key of its parent. It
// applies only those that are missing.
func testPruning(t *testing.T, test func(*family)) {
	for _, dropsManagedFields := range []bool{false, true} {
		testFamily(t, func(f *family) {
			f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
				for name := range parent.Data {
					if _, err := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: "default", Name: name}); err == nil {
						continue
					}
					if _, err := hark.Apply[corev1.Secret](ctx, c, applycore.Secret(name, "")); err != nil {
						return err
					}
				}
				return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent), append(slices.Collect(maps.Keys(parent.Data)), "default/x")...)
			})
			f.startWith(hark.ManagerOptions{Cache: hark.CacheOptions{DropManagedFields: dropsManagedFields}})
			test(f)
		})
	}
}

func (f *family) wantSecrets(want ...string) {
	f.t.Helper()
	list, err := f.Clientset().CoreV1().Secrets("default").List(f.t.Context(), metav1.ListOptions{})
	rig.Must(f.t, err)
	var names []string
	for _, secret := range list.Items {
		names = append(names, secret.Name)
	}
	rig.WantEqual(f.t, names, want)
}

func TestPrune_deletesTheChildrenThatAreNotNamedWhoeverHasWrittenThem(t *testing.T) {
	testPruning(t, func(f *family) {
		created := rig.Secret("default", "created", "")
		created.OwnerReferences = []metav1.OwnerReference{
			*metav1.NewControllerRef(f.parent, corev1.SchemeGroupVersion.WithKind("ConfigMap")),
		}
		rig.Must(f.t, f.Create(f.t.Context(), created))
		rig.Must(f.t, f.Create(f.t.Context(), rig.ConfigMap("b", "sibling", "")))
		rig.Settle(time.Second)
		f.wantSecrets("sibling", "x", "y")

		f.change(f.parent, func() { f.parent.Data = nil })
		rig.Must(f.t, *f.failure.Load())
		f.wantSecrets("sibling", "x")
	})
}

func TestPrune_sendsNothingIfAllChildrenAreWanted(t *testing.T) {
	testPruning(t, func(f *family) {
		all := func(harktest.Request) bool { return true }
		before := rig.CountRequests(f.Rig, all)
		f.change(f.parent, func() { f.parent.Data["x"] = "3" })
		rig.WantEqual(f.t, rig.CountRequests(f.Rig, all), before)
	})
}

func TestPrune_leavesAChildThatTheServersOwnerWantsAgain(t *testing.T) {
	testPruning(t, func(f *family) {
		f.Inject(harktest.Fault{Resource: "configmaps", EventDelay: 10 * time.Second})
		f.change(f.parent, func() { delete(f.parent.Data, "y") })
		rig.Settle(5 * time.Second)
		f.change(f.parent, func() { f.parent.Data["y"] = "2" })
		rig.Settle(5 * time.Second)
		f.wantConflict()
		f.wantSecrets("x", "y")
	})
}

// A Service has no generation, by which a change of its spec could be told from others.
func TestPrune_deletesAfterTheReconcileHasWrittenToItsOwner(t *testing.T) {
	type write = func(context.Context, *hark.Cache, typedcore.ServiceInterface, *corev1.Service) error
	stamp := func(field string) write {
		return func(ctx context.Context, _ *hark.Cache, api typedcore.ServiceInterface, owner *corev1.Service) error {
			patch := fmt.Appendf(nil, `{"metadata": {%q: {"checked": "%d"}}}`, field, time.Now().UnixNano())
			return rig.ErrorOf(api.Patch(ctx, owner.Name, types.MergePatchType, patch, metav1.PatchOptions{}))
		}
	}
	updateStatus := func(ctx context.Context, c *hark.Cache, _ typedcore.ServiceInterface, owner *corev1.Service) error {
		owner.Status.Conditions = []metav1.Condition{{Type: "Checked", Message: time.Now().String()}}
		return hark.UpdateStatus(ctx, c, owner)
	}

	for name, writeOwner := range map[string]write{
		"an annotation": stamp("annotations"),
		"a label":       stamp("labels"),
		"the status":    updateStatus,
	} {
		t.Run(name, func(t *testing.T) {
			testFamily(t, func(f *family) {
				owner := &corev1.Service{Namespace: "default", Name: "a"}
				rig.Must(f.t, f.Create(f.t.Context(), owner))
				api := f.Clientset().CoreV1().Services("default")

				rig.Start(f.t, hark.New(f.Manager(), hark.Options[corev1.Service]{
					Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
					Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, s *corev1.Service) (hark.Result, error) {
						if s.Spec.ExternalName == "" {
							return hark.Result{}, rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, applycore.Secret("x", "")))
						}
						time.Sleep(100 * time.Millisecond)
						if err := writeOwner(ctx, c, api, s); err != nil {
							return hark.Result{}, err
						}
						return hark.Result{}, hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(s))
					},
				}))
				rig.Settle(time.Second)
				f.wantSecrets("x")

				f.change(owner, func() { owner.Spec.ExternalName = "example.com" })
				f.wantSecrets()
			})
		})
	}
}

type parentView struct {
	kube.View[corev1.ConfigMap]
	Data map[string]string `json:"data"`
}

func TestPrune_deletesForAnOwnerThatIsCachedInPart(t *testing.T) {
	t.Run("a view", testPruningAfterAStamp[parentView])
	t.Run("metadata", testPruningAfterAStamp[metav1.PartialObjectMetadata])
}

func testPruningAfterAStamp[Parent any](t *testing.T) {
	testFamily(t, func(f *family) {
		reconcile := func(ctx context.Context, c *hark.Cache, _ hark.Key, _ *Parent) (hark.Result, error) {
			_, applyErr := hark.Apply[corev1.Secret](ctx, c, applycore.Secret("x", ""))
			stampErr := f.Change(ctx, f.parent, func() { f.parent.Annotations = map[string]string{"checked": "1"} })
			f.failure.Store(new(errors.Join(applyErr, stampErr, hark.Prune[corev1.Secret](ctx, c, hark.InNamespace("default")))))

			// Only the first reconcile counts.
			<-ctx.Done()
			return hark.Result{}, nil
		}
		rig.Start(f.t, hark.New(f.Manager(), hark.Options[Parent]{
			GVK:       corev1.SchemeGroupVersion.WithKind("ConfigMap"),
			Watches:   []hark.Watch{hark.Owns[corev1.Secret]()},
			Reconcile: reconcile,
		}))
		rig.Settle(time.Second)
		rig.Must(f.t, *f.failure.Load())
		f.wantSecrets()
	})
}

func TestPrune_leavesAChildThatWasReleasedBehindALateWatch(t *testing.T) {
	testPruning(t, func(f *family) {
		f.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Minute})
		child := &corev1.Secret{Namespace: "default", Name: "y"}
		f.change(child, func() { child.OwnerReferences = nil })
		f.change(f.parent, func() { delete(f.parent.Data, "y") })
		f.wantConflict()

		rig.Settle(2 * time.Minute)
		rig.Must(f.t, *f.failure.Load())
		f.wantSecrets("x", "y")
	})
}

func TestPrune_doesNothingForATerminatingOwner(t *testing.T) {
	testPruning(t, func(f *family) {
		// At first the cache shows only the change, and then the deletion too.
		f.Inject(harktest.Fault{Resource: "configmaps", EventDelay: 10 * time.Second})
		f.change(f.parent, func() {
			f.parent.Data = nil
			f.parent.Finalizers = []string{"a.io/a"}
		})
		rig.Must(f.t, f.Delete(f.t.Context(), f.parent))
		rig.Settle(time.Minute)
		rig.Must(f.t, *f.failure.Load())
		f.wantSecrets("x", "y")
	})
}

func TestPrune_deletesNothingAfterARefusedRead(t *testing.T) {
	for _, isOptional := range []bool{false, true} {
		testFamily(t, func(f *family) {
			rig.Must(f.t, f.Create(f.t.Context(), rig.ChildOf(f.parent, "web")))
			pod := &corev1.Pod{Namespace: "default", Name: "web", Spec: rig.PodSpec}
			rig.Must(f.t, f.Create(f.t.Context(), pod))
			pods := hark.Reads[corev1.Pod]()
			if isOptional {
				pods = pods.Optional()
			}
			f.options.Watches = append(f.options.Watches, pods)

			// The program keeps a Secret for each pod, and ignores all errors.
			f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
				var keep []string
				pods, _ := hark.List[corev1.Pod](ctx, c)
				for _, pod := range pods {
					keep = append(keep, pod.Name)
				}
				_ = hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent), keep...)
				return nil
			})
			allow := f.Inject(harktest.Fault{Resource: "pods", Code: http.StatusForbidden})
			var log logtest.Buffer
			f.startWith(hark.ManagerOptions{Logger: log.Logger()})
			rig.Settle(time.Hour)
			if isOptional {
				f.wantSecrets()
				return
			}
			f.wantSecrets("web")
			rig.WantEqual(f.t, strings.Contains(log.String(), "Prune deletes nothing"), true)

			// What was refused is asked for again.
			rig.Must(f.t, f.Delete(f.t.Context(), pod))
			allow()
			rig.Settle(time.Hour)
			f.wantSecrets()
		})
	}
}

func TestPrune_deletesNothingAfterAnObjectCouldNotBeDecoded(t *testing.T) {
	testFamily(t, func(f *family) {
		rig.Must(f.t, f.Create(f.t.Context(), rig.ChildOf(f.parent, "web")))
		rig.Must(f.t, f.Register(harktest.Kind{GroupVersionKind: rig.WidgetGVK}))
		widget := rig.NewWidget("web", "no number")
		rig.Must(f.t, f.Create(f.t.Context(), widget))
		f.options.Watches = append(f.options.Watches, hark.Reads[rig.Widget]().OfKind(rig.WidgetGVK))

		// The program keeps a Secret for each Widget that it gets.
		f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			var keep []string
			widgets, _ := hark.List[rig.Widget](ctx, c)
			for _, widget := range widgets {
				keep = append(keep, widget.Name)
			}
			return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent), keep...)
		})
		f.start()
		f.wantSecrets("web")

		rig.Must(f.t, f.Delete(f.t.Context(), widget))
		rig.Settle(time.Minute)
		f.wantSecrets()
	})
}

func TestPrune_leavesTheDetachedChildrenOfAnOwnerThatOrphansThem(t *testing.T) {
	for finalizer, want := range map[string][]string{"a.io/a": nil, metav1.FinalizerOrphanDependents: {"a"}} {
		testFamily(t, func(f *family) {
			f.options.Watches[0] = f.options.Watches[0].Detached()
			f.options.Finalizer = hark.Finalizer[corev1.ConfigMap]{
				Name: "example.com/children",
				Cleanup: func(ctx context.Context, c *hark.Cache, _ hark.Key, parent *corev1.ConfigMap) (hark.Result, error) {
					return hark.Result{}, hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent))
				},
			}
			f.start()
			f.change(f.parent, func() { f.parent.Finalizers = append(f.parent.Finalizers, finalizer) })
			f.wantSecrets("a")

			rig.Must(f.t, f.Delete(f.t.Context(), f.parent))
			rig.Settle(time.Minute)
			f.wantSecrets(want...)
		})
	}
}

func TestPrune_sparesAChildThatHasAppearedSinceTheList(t *testing.T) {
	testFamily(t, func(f *family) {
		f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			children, err := hark.List[corev1.Secret](ctx, c, hark.ControlledBy(parent))
			if err != nil || len(children) > 0 {
				return err
			}
			time.Sleep(time.Minute)
			return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent))
		})
		f.start()
		rig.Must(f.t, f.Create(f.t.Context(), rig.ChildOf(f.parent, "new")))
		rig.Settle(time.Hour)
		f.wantSecrets("new")
	})
}

func TestPrune_goesOnAfterFailuresAndPutsConflictsLast(t *testing.T) {
	testPruning(t, func(f *family) {
		f.change(f.parent, func() { f.parent.Data = map[string]string{"a": "", "b": "", "c": ""} })
		f.Inject(harktest.Fault{Verb: "delete", Name: "a", Code: http.StatusConflict})
		f.Inject(harktest.Fault{Verb: "delete", Name: "b", Code: http.StatusForbidden})
		f.change(f.parent, func() { f.parent.Data = nil })

		f.wantSecrets("a", "b", "x")
		rig.WantEqual(f.t, apierrors.IsForbidden(*f.failure.Load()), true)
		rig.WantError(f.t, *f.failure.Load(), "default/a: ")
	})
}

func TestPrune_judgesAChildThreeTimesAtMost(t *testing.T) {
	for conflicts, want := range map[int]int{2: 0, 3: 1} {
		testFamily(t, func(f *family) {
			rig.Must(f.t, f.Create(f.t.Context(), rig.ChildOf(f.parent, "a")))
			f.Inject(harktest.Fault{Verb: "delete", Code: http.StatusConflict, Times: conflicts})
			f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
				return hark.Permanent(hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent)))
			})
			c, _ := f.start()
			rig.WantEqual(f.t, len(rig.List[corev1.Secret](f.t, c.Cache())), want)
		})
	}
}

func TestPrune_deletesTheFixturesOfAUnitTest(t *testing.T) {
	parent := rig.ConfigMap("a")
	parent.UID = "1"
	cache := must.Get(hark.NewCache([]runtime.Object{parent, rig.ChildOf(parent, "old")}))
	must.Get(cache.Reconcile(t.Context(), parent,
		func(ctx context.Context, c *hark.Cache, _ hark.Key, parent *corev1.ConfigMap) (hark.Result, error) {
			return hark.Result{}, hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent))
		}))
	rig.WantEqual(t, len(rig.List[corev1.Secret](t, cache)), 0)
}

// keepForWidgets makes the controller keep the child that is named like each Widget. Widgets
// are optional.
func (f *family) keepForWidgets() {
	f.options.Watches = append(f.options.Watches, hark.Reads[rig.Widget]().OfKind(rig.WidgetGVK).Optional())
	f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
		widgets, err := hark.List[rig.Widget](ctx, c)
		if err != nil && !errors.Is(err, hark.ErrKindMissing) {
			return err
		}
		var keep []string
		for _, widget := range widgets {
			keep = append(keep, widget.Name)
		}
		return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent), keep...)
	})
}

func TestPrune_goesOnWithoutAnOptionalKind(t *testing.T) {
	testFamily(t, func(f *family) {
		rig.Must(f.t, f.Create(f.t.Context(), rig.ChildOf(f.parent, "web")))
		f.keepForWidgets()
		f.start()
		f.wantSecrets()
		rig.Must(f.t, *f.failure.Load())
	})
}

func TestPrune_deletesNothingWhileAKindWithObjectsIsNotServed(t *testing.T) {
	testFamily(t, func(f *family) {
		rig.Must(f.t, f.Create(f.t.Context(), rig.WidgetDefinition("Namespaced")))
		rig.Must(f.t, f.Create(f.t.Context(), rig.NewWidget("web", int64(1))))
		rig.Must(f.t, f.Create(f.t.Context(), rig.ChildOf(f.parent, "web")))
		f.keepForWidgets()
		f.start()

		rig.ServeWidgets(f.t, f.Rig, false)
		rig.Settle(time.Minute)
		f.wantSecrets("web")
		rig.WantEqual(f.t, errors.Is(*f.failure.Load(), hark.ErrKindMissing), true)
	})
}

// keepStartedJobs gives the parent the Job "a". Once the parent has the key "prune", the
// controller lists its Jobs, works for some time, and prunes those that had not started.
func (f *family) keepStartedJobs(work time.Duration) *batchv1.Job {
	job := &batchv1.Job{ObjectMeta: rig.ChildOf(f.parent, "a").ObjectMeta}
	rig.Must(f.t, f.Create(f.t.Context(), job))

	f.options.Watches = []hark.Watch{hark.Owns[batchv1.Job]()}
	f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
		jobs, err := hark.List[batchv1.Job](ctx, c, hark.ControlledBy(parent))
		if err != nil || parent.Data["prune"] == "" {
			return err
		}
		var keep []string
		for _, job := range jobs {
			if job.Status.Active > 0 || job.Annotations["keep"] != "" {
				keep = append(keep, job.Name)
			}
		}
		time.Sleep(work)
		return hark.Prune[batchv1.Job](ctx, c, hark.ControlledBy(parent), keep...)
	})
	return job
}

func TestPrune_leavesAChildThatItHasReadAndThatHasChangedBehindALateWatch(t *testing.T) {
	for name, change := range map[string]func(*family, *batchv1.Job) error{
		"an annotation": func(f *family, job *batchv1.Job) error {
			return f.Change(f.t.Context(), job, func() { job.Annotations = map[string]string{"keep": "yes"} })
		},
		"the status": func(f *family, job *batchv1.Job) error {
			return f.ChangeStatus(f.t.Context(), job, func() { job.Status.Active = 1 })
		},
	} {
		t.Run(name, func(t *testing.T) {
			testFamily(t, func(f *family) {
				job := f.keepStartedJobs(0)
				f.start()
				f.Inject(harktest.Fault{Resource: "jobs", EventDelay: 10 * time.Second})
				rig.Must(f.t, change(f, job))
				f.change(f.parent, func() { f.parent.Data["prune"] = "yes" })
				f.wantConflict()

				rig.Settle(time.Minute)
				rig.Must(f.t, *f.failure.Load())
				rig.Must(f.t, f.Get(f.t.Context(), job))
			})
		})
	}
}

func TestPrune_deletesAChildThatChangesDuringEachSlowReconcile(t *testing.T) {
	testFamily(t, func(f *family) {
		job := f.keepStartedJobs(1500 * time.Millisecond)
		f.start()
		f.change(f.parent, func() { f.parent.Data["prune"] = "yes" })
		for range 5 {
			if apierrors.IsNotFound(f.ChangeStatus(f.t.Context(), job, func() { job.Status.Failed++ })) {
				return
			}
			rig.Settle(time.Second)
		}
		f.t.Errorf("the Job stays: %v", *f.failure.Load())
	})
}

func TestPrune_logsOnlyItsOwnDeletions(t *testing.T) {
	testFamily(t, func(f *family) {
		labels := map[string]string{"team": "web"}
		for _, name := range []string{"pruned", "refused", "gone", "unowned"} {
			secret := rig.ChildOf(f.parent, name)
			secret.Labels = labels
			if name == "unowned" {
				secret.OwnerReferences = nil
			}
			rig.Must(f.t, f.Create(f.t.Context(), secret))
		}
		f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			if parent.Data["prune"] != "" {
				_ = hark.Prune[corev1.Secret](ctx, c, hark.MatchingLabels(labels))
			}
			return nil
		})
		var log rig.Starts
		f.startWith(hark.ManagerOptions{Logger: log.Logger()})

		f.Inject(harktest.Fault{Verb: "delete", Name: "refused", Code: http.StatusForbidden})
		f.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Minute})
		rig.Must(f.t, f.Delete(f.t.Context(), rig.ChildOf(f.parent, "gone")))
		f.change(f.parent, func() { f.parent.Data["prune"] = "yes" })
		rig.Settle(2 * time.Minute)

		f.wantSecrets("refused", "unowned")
		if lines := log.Logged("child="); len(lines) != 1 || !strings.Contains(lines[0], "child=default/pruned") {
			f.t.Errorf("the log has %q; want one line, about default/pruned", lines)
		}
		rig.WantEqual(f.t, len(log.Logged("unowned")), 0)
	})
}

func TestPrune_keepsAClusterScopedChildByAnyFormOfItsName(t *testing.T) {
	for _, keep := range []string{"reader", "/reader", "default/reader"} {
		testFamily(t, func(f *family) {
			f.options.Watches = []hark.Watch{hark.Owns[rbacv1.ClusterRole]().Detached()}
			f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
				_, err := hark.Apply[rbacv1.ClusterRole](ctx, c, applyrbac.ClusterRole("reader"))
				return errors.Join(err, hark.Prune[rbacv1.ClusterRole](ctx, c, hark.ControlledBy(parent), keep))
			})
			f.start()
			rig.Must(f.t, *f.failure.Load())
			if n := rig.CountRequests(f.Rig, func(r harktest.Request) bool { return r.Verb == "delete" }); n > 0 {
				f.t.Errorf("the role that is kept as %q was deleted %d times", keep, n)
			}
		})
	}
}

func TestPrune_obeysTheWatchesOfAUnitTest(t *testing.T) {
	parent := rig.ConfigMap("a")
	cache := must.Get(hark.NewCache([]runtime.Object{parent, rig.Secret("shared", "fixture", "")}))
	detached := hark.Owns[corev1.Secret]().Detached()
	selected := map[string]string{"child": "yes"}

	must.Get(cache.Reconcile(t.Context(), parent,
		func(ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			must.Get(hark.Apply[corev1.Secret](ctx, c, applycore.Secret("selected", "a").WithLabels(selected)))
			must.Get(hark.Apply[corev1.Secret](ctx, c, applycore.Secret("unlabeled", "a")))
			must.Get(hark.Apply[corev1.Secret](ctx, c, applycore.Secret("elsewhere", "b").WithLabels(selected)))
			return hark.Result{}, nil
		}, detached))

	_, err := cache.Reconcile(t.Context(), parent,
		func(ctx context.Context, c *hark.Cache, _ hark.Key, parent *corev1.ConfigMap) (hark.Result, error) {
			// A test need not pass the Watch by which its controller reads other Secrets.
			_, err := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: "shared", Name: "fixture"})
			return hark.Result{}, errors.Join(err, hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent)))
		}, detached.InNamespaces("a").WithLabelSelector("child"))
	rig.Must(t, err)

	var names []string
	for _, secret := range rig.List[corev1.Secret](t, cache) {
		names = append(names, secret.Name)
	}
	rig.WantEqual(t, names, []string{"unlabeled", "elsewhere", "fixture"})
}

func TestPrune_fetchesNoChildOfAKindOnDemand(t *testing.T) {
	testFamily(t, func(f *family) {
		for _, name := range []string{"kept", "unwanted"} {
			rig.Must(f.t, f.Create(f.t.Context(), rig.ChildOf(f.parent, name)))
		}
		f.options.Watches[0] = f.options.Watches[0].OnDemand()
		f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent), "kept")
		})
		f.start()

		isFetch := func(r harktest.Request) bool { return r.Resource == "secrets" && rig.IsSmallList(r) }
		rig.WantEqual(f.t, rig.CountRequests(f.Rig, isFetch), 0)
		f.wantSecrets("kept")
	})
}
