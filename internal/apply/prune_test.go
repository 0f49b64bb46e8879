package apply_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	typedcore "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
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
