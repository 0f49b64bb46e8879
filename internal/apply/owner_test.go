package apply_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// reconcileWith makes the controller call a function, and retry its errors. It returns
// the number of calls.
func (f *family) reconcileWith(reconcile func(context.Context, *hark.Cache, *corev1.ConfigMap) error) *atomic.Int32 {
	var calls atomic.Int32
	f.options.Reconcile = func(ctx context.Context, c *hark.Cache, _ hark.Key, parent *corev1.ConfigMap) (hark.Result, error) {
		if parent == nil {
			return hark.Result{}, nil
		}
		calls.Add(1)
		err := reconcile(ctx, c, parent)
		f.failure.Store(&err)
		return hark.Result{}, err
	}
	return &calls
}

func (f *family) wantConflict() {
	f.t.Helper()
	if err := *f.failure.Load(); !apierrors.IsConflict(err) {
		f.t.Errorf("the reconcile has returned %v; want a conflict", err)
	}
}

// createOrphan creates the child as a restore would, without its owner reference.
func (f *family) createOrphan(edit func(*corev1.Secret)) *corev1.Secret {
	orphan := &corev1.Secret{
		Namespace: "default", Name: "a", Labels: map[string]string{"child": "yes"},
		Data: map[string][]byte{"password": []byte("restored")},
	}
	edit(orphan)
	rig.Must(f.t, f.Create(f.t.Context(), orphan))
	return orphan
}

func TestAdopt_takesAnOrphanBackAndKeepsItsOtherOwners(t *testing.T) {
	testFamily(t, func(f *family) {
		applyAs[secretView](f, hark.Owns[secretView]().Adopt(), secretOf)
		f.createOrphan(func(s *corev1.Secret) {
			s.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "Pod", Name: "b", UID: "2"}}
		})
		f.start()
		f.wantChild("map[password:restored x:1 y:2]")
		rig.WantEqual(f.t, len(f.child().OwnerReferences), 2)
	})
}

func TestAdopt_followsTheRuleOfAReplicaSet(t *testing.T) {
	unchanged := func(*corev1.Secret) {}
	for want, prepare := range map[string]func(*family){
		"labels differ from the configuration: child": func(f *family) {
			f.createOrphan(func(s *corev1.Secret) { s.Labels["child"] = "no" })
		},
		"belongs to the ConfigMap a": func(f *family) {
			f.createOrphan(func(s *corev1.Secret) {
				s.OwnerReferences = []metav1.OwnerReference{
					{APIVersion: "v1", Kind: "ConfigMap", Name: "a", UID: "earlier", Controller: new(true)},
				}
			})
		},
		"it is being deleted": func(f *family) {
			orphan := f.createOrphan(func(s *corev1.Secret) { s.Finalizers = []string{"a.io/a"} })
			rig.Must(f.t, f.Delete(f.t.Context(), orphan))
		},
		"the owner is being deleted": func(f *family) {
			f.createOrphan(unchanged)
			f.change(f.parent, func() { f.parent.Finalizers = []string{"a.io/a"} })
			rig.Must(f.t, f.Delete(f.t.Context(), f.parent))
		},
		"lacks these labels that Adopt names: site": func(f *family) {
			f.createOrphan(func(s *corev1.Secret) { s.Labels["site"] = "" })
			f.options.Watches[0] = f.options.Watches[0].Adopt("child", "site")
		},
		"has no label": func(f *family) {
			f.createOrphan(unchanged)
			applyAs[corev1.Secret](f, f.options.Watches[0], func(*corev1.ConfigMap) runtime.ApplyConfiguration {
				return applycore.Secret("a", "")
			})
		},
	} {
		testFamily(t, func(f *family) {
			f.options.Watches[0] = f.options.Watches[0].Adopt()
			prepare(f)
			foreign := f.child()
			f.start()
			f.wantRefusal(foreign)
			rig.WantError(f.t, *f.failure.Load(), want)
		})
	}
}

func TestAdopt_leavesAChildThatTheDeletionOfItsOwnerHasReleased(t *testing.T) {
	testFamily(t, func(f *family) {
		f.options.Watches[0] = f.options.Watches[0].Adopt()
		f.start()
		f.Inject(harktest.Fault{Resource: "configmaps", EventDelay: time.Minute})
		rig.Must(f.t, f.Delete(f.t.Context(), f.parent))

		child := f.child()
		f.change(child, func() { child.OwnerReferences = nil })
		f.wantRefusal(child)
	})
}

func TestApply_saysWhatToUseForASharedObject(t *testing.T) {
	for _, w := range []hark.Watch{hark.Owns[corev1.Secret](), hark.Reads[corev1.Secret]()} {
		testFamily(t, func(f *family) {
			f.createOrphan(func(*corev1.Secret) {})
			f.options.Watches[0] = w
			f.start()
			rig.WantError(f.t, *f.failure.Load(), "several owners share is no child: write it with a client")
		})
	}
}

func TestAdopt_panicsWithoutOwns(t *testing.T) {
	testFamily(t, func(f *family) {
		f.options.Watches[0] = hark.Reads[corev1.Secret]().Adopt()
		defer func() {
			rig.WantEqual(f.t, recover(), any("hark: the Watch of v1.Secret has Adopt, but is not made by Owns"))
		}()
		f.start()
	})
}

func TestApply_createsNoChildDuringADeletionInTheForeground(t *testing.T) {
	testFamily(t, func(f *family) {
		f.start()
		f.change(f.parent, func() { f.parent.Finalizers = []string{metav1.FinalizerDeleteDependents, "a.io/a"} })
		child := f.child()
		f.change(child, func() { child.Finalizers = []string{"a.io/a"} })
		rig.Must(f.t, f.Delete(f.t.Context(), f.parent))
		rig.Must(f.t, f.Delete(f.t.Context(), child))
		rig.Settle(time.Second)

		f.change(child, func() { child.Finalizers = nil })
		f.wantConflict()
		rig.WantEqual(f.t, f.patches(), 1)

		// A cleanup may need a child once the garbage collector has finished.
		f.change(f.parent, func() { f.parent.Finalizers = []string{"a.io/a"} })
		f.wantChild("map[x:1 y:2]")
	})
}

func TestApply_runsARefusedOwnerAgainOnlyIfTheRefusalMayEnd(t *testing.T) {
	for _, adopts := range []bool{false, true} {
		testFamily(t, func(f *family) {
			if adopts {
				f.options.Watches[0] = f.options.Watches[0].Adopt()
			}
			calls := f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
				return hark.Permanent(rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, secretOf(parent))))
			})
			foreign := f.createOrphan(func(s *corev1.Secret) { s.Labels = nil })
			f.start()

			f.change(foreign, func() { foreign.Data["password"] = []byte("rotated") })
			rig.WantEqual(f.t, calls.Load(), 1)
			f.change(foreign, func() { foreign.Labels = map[string]string{"child": "yes"} })
			if adopts {
				f.wantChild("map[password:rotated x:1 y:2]")
			} else {
				rig.WantEqual(f.t, calls.Load(), 1)
			}
		})
	}
}

var sharedKey = hark.Key{Namespace: "default", Name: "shared"}

func TestGet_letsTwoKeysStampASharedObjectInPeace(t *testing.T) {
	testFamily(t, func(f *family) {
		rig.Must(f.t, f.Create(f.t.Context(), rig.ConfigMap("b")))
		rig.Must(f.t, f.Create(f.t.Context(), rig.Secret("default", "shared", "")))
		secrets := f.Clientset().CoreV1().Secrets("default")
		f.options.Workers = 1
		f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			shared, err := hark.Get[corev1.Secret](ctx, c, sharedKey)
			if err != nil {
				return err
			}
			shared.Annotations = map[string]string{"checked-by": parent.Name}
			return rig.ErrorOf(secrets.Update(ctx, shared, metav1.UpdateOptions{}))
		})
		f.start()
		rig.Settle(10 * time.Second)
		rig.WantEqual(f.t, updates(f.Rig), 2)
	})
}

func TestGet_endsNoBackoffForAChangeOfAForeignObject(t *testing.T) {
	testFamily(t, func(f *family) {
		shared := rig.Secret("default", "shared", "")
		rig.Must(f.t, f.Create(f.t.Context(), shared))
		calls := f.reconcileWith(func(ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap) error {
			return errors.Join(rig.ErrorOf(hark.Get[corev1.Secret](ctx, c, sharedKey)), errors.New("failed"))
		})
		f.start()
		rig.Settle(time.Hour)

		// By now the backoff allows one or two calls in ten minutes.
		calls.Store(0)
		for range 60 {
			f.change(shared, func() { shared.Annotations = map[string]string{"at": time.Now().String()} })
			rig.Settle(9 * time.Second)
		}
		if calls.Load() > 2 {
			f.t.Errorf("the failing key has run %d times", calls.Load())
		}
	})
}
