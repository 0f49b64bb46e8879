package apply_test

import (
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/apply"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

//go:embed testdata/detached-v1.yaml
var storedChildren []byte

func TestDetached_recognizesTheFirstFormatOfItsLabels(t *testing.T) {
	testFamily(t, func(f *family) {
		rig.Must(f.t, f.Create(f.t.Context(), &corev1.Namespace{Name: "elsewhere"}))
		rig.Must(f.t, rig.ErrorOf(f.Load(bytes.NewReader(storedChildren))))
		f.options.Watches = []hark.Watch{hark.Owns[corev1.Secret]().Detached(), hark.Owns[rbacv1.ClusterRole]().Detached()}
		f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			return errors.Join(
				rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, applycore.Secret("a", "elsewhere"))),
				hark.Prune[rbacv1.ClusterRole](ctx, c, hark.ControlledBy(parent)))
		})
		role := &rbacv1.ClusterRole{Name: "example.com:readers-of-all-the-sites"}
		rig.Must(f.t, f.Get(f.t.Context(), role))

		f.start()
		rig.Must(f.t, *f.failure.Load())
		rig.WantEqual(f.t, apierrors.IsNotFound(f.Get(f.t.Context(), role)), true)
	})
}

func TestLabelValue_isValidAndTellsObjectsApart(t *testing.T) {
	long := strings.Repeat("a", 250)
	isTaken := map[string]bool{}
	for _, kind := range []schema.GroupKind{{Kind: "Site"}, {Group: "a.io", Kind: "Site"}} {
		for _, key := range []hark.Key{
			{Name: "a-b"}, {Namespace: "a", Name: "b"}, {Name: long + "a"}, {Name: long + "b"}, {Name: "system:管理员."},
		} {
			value := apply.LabelValue(kind, key)
			if faults := validation.IsValidLabelValue(value); faults != nil || isTaken[value] {
				t.Errorf("%s %s has the value %q, which is taken or invalid: %v", kind, key, value, faults)
			}
			isTaken[value] = true
		}
	}
}

func TestDetached_wakesTheOwnerInEveryFormOfTheCache(t *testing.T) {
	secrets := corev1.SchemeGroupVersion.WithKind("Secret")
	for name, prepare := range map[string]func(*family){
		"whole":     func(f *family) { applyAs[corev1.Secret](f, hark.Owns[corev1.Secret]().Detached(), secretOf) },
		"a view":    func(f *family) { applyAs[secretView](f, hark.Owns[secretView]().Detached(), secretOf) },
		"on demand": func(f *family) { applyAs[corev1.Secret](f, hark.Owns[corev1.Secret]().Detached().OnDemand(), secretOf) },
		"any owner": func(f *family) { applyAs[corev1.Secret](f, hark.Owns[corev1.Secret]().Detached().AnyOwner(), secretOf) },
		"metadata": func(f *family) {
			applyAs[metav1.PartialObjectMetadata](f, hark.Owns[metav1.PartialObjectMetadata]().OfKind(secrets).Detached(), secretOf)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testFamily(t, func(f *family) {
				prepare(f)
				f.start()
				child := f.child()
				f.change(child, func() { child.Data["x"] = []byte("drift") })
				rig.WantEqual(f.t, fmt.Sprintf("%s", f.child().Data), "map[x:1 y:2]")

				// The owner learns that its child is released, and that it is handed back.
				owner := child.Labels[apply.OwnerLabel]
				f.change(child, func() { delete(child.Labels, apply.OwnerLabel) })
				f.wantRefusal(child)
				f.change(child, func() { child.Labels[apply.OwnerLabel] = owner })
				rig.Must(f.t, *f.failure.Load())

				rig.Must(f.t, f.Delete(f.t.Context(), child))
				rig.Settle(time.Second)
				rig.WantEqual(f.t, len(f.child().OwnerReferences), 0)
			})
		})
	}
}

func TestDetached_wakesNoOwnerForAForeignObjectThatItHasRead(t *testing.T) {
	testFamily(t, func(f *family) {
		shared := rig.Secret("default", "shared", "")
		rig.Must(f.t, f.Create(f.t.Context(), shared))
		f.options.Watches[0] = f.options.Watches[0].Detached()
		calls := f.reconcileWith(func(ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap) error {
			return rig.ErrorOf(hark.Get[corev1.Secret](ctx, c, sharedKey))
		})
		f.start()
		f.change(shared, func() { shared.Annotations = map[string]string{"a": "x"} })
		rig.WantEqual(f.t, calls.Load(), 1)
	})
}

func TestControlledBy_findsTheDetachedChildrenOfThatVeryOwner(t *testing.T) {
	testFamily(t, func(f *family) {
		f.options.Watches[0] = f.options.Watches[0].Detached()
		rig.Must(f.t, f.Create(f.t.Context(), rig.ChildOf(f.parent, "earlier")))
		c, _ := f.start()
		rig.Must(f.t, f.Create(f.t.Context(), &corev1.Secret{Namespace: "default", Name: "copy", Labels: f.child().Labels}))
		rig.Settle(time.Second)

		namesOf := func(owner metav1.Object) (names []string) {
			for _, child := range rig.List[corev1.Secret](f.t, c.Cache(), hark.ControlledBy(owner)) {
				names = append(names, child.Name)
			}
			return names
		}
		rig.WantEqual(f.t, namesOf(f.parent), []string{"a", "earlier"})
		rig.WantEqual(f.t, namesOf(&corev1.Pod{Namespace: "default", Name: "a", UID: "namesake"}), nil)
	})
}

func TestAdopt_takesBackAChildThatWasDetached(t *testing.T) {
	testFamily(t, func(f *family) {
		withoutLabels := func(*corev1.ConfigMap) runtime.ApplyConfiguration { return applycore.Secret("a", "") }
		for _, w := range []hark.Watch{hark.Owns[corev1.Secret]().Detached(), hark.Owns[corev1.Secret]().Adopt()} {
			applyAs[corev1.Secret](f, w, withoutLabels)
			_, stop := f.start()
			rig.Must(f.t, stop())
		}
		f.wantChild("map[]")
		rig.WantEqual(f.t, len(f.child().Labels), 0)
	})
}

func TestDetached_worksInAUnitTest(t *testing.T) {
	parent := rig.ConfigMap("a")
	cache := must.Get(hark.NewCache([]runtime.Object{parent}))
	reconcile := func(ctx context.Context, c *hark.Cache, _ hark.Key, parent *corev1.ConfigMap) (hark.Result, error) {
		name := parent.Data["child"]
		_, err := hark.Apply[corev1.Secret](ctx, c, applycore.Secret(name, "elsewhere"))
		return hark.Result{}, errors.Join(err, hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent), name))
	}

	for _, name := range []string{"first", "second"} {
		parent.Data = map[string]string{"child": name}
		must.Get(cache.Reconcile(t.Context(), parent, reconcile, hark.Owns[corev1.Secret]().Detached()))
		children := rig.List[corev1.Secret](t, cache, hark.ControlledBy(parent))
		rig.WantEqual(t, len(children), 1)
		rig.WantEqual(t, children[0].Name, name)
	}
}

func TestDetached_panicsUnlessItIsInEveryOwnsOfItsType(t *testing.T) {
	for want, watches := range map[string][]hark.Watch{
		"has Detached, but is not made by Owns": {hark.Reads[corev1.Secret]().Detached()},
		"with and without Detached":             {hark.Owns[corev1.Secret](), hark.Owns[corev1.Secret]().InNamespaces("a").Detached()},
	} {
		testFamily(t, func(f *family) {
			f.options.Watches = watches
			defer func() { rig.WantError(f.t, fmt.Errorf("%v", recover()), want) }()
			f.start()
		})
	}
}

func TestDetached_warnsOnceOfAChildOutsideOfItsWatch(t *testing.T) {
	for selector, warnings := range map[string]int{"child": 0, "other": 1} {
		testFamily(t, func(f *family) {
			applyAs[corev1.Secret](f, hark.Owns[corev1.Secret]().WithLabelSelector(selector).Detached(), secretOf)
			var log rig.Starts
			f.startWith(hark.ManagerOptions{Logger: log.Logger()})
			f.change(f.parent, func() { f.parent.Data["x"] = "3" })

			rig.Must(f.t, *f.failure.Load())
			rig.WantEqual(f.t, string(f.child().Data["x"]), "3")
			rig.WantEqual(f.t, len(log.Logged("outside of its Watch")), warnings)
		})
	}
}

func TestDetached_tellsARenamedOwnerHowToGetItsChild(t *testing.T) {
	testFamily(t, func(f *family) {
		applyAs[corev1.Secret](f, hark.Owns[corev1.Secret]().Detached().Adopt("child"),
			func(*corev1.ConfigMap) runtime.ApplyConfiguration { return secretOf(rig.ConfigMap("a")) })
		f.start()
		rig.Must(f.t, f.Delete(f.t.Context(), f.parent))
		rig.Settle(time.Second)

		rig.Must(f.t, f.Create(f.t.Context(), rig.ConfigMap("renamed")))
		rig.Settle(time.Second)
		rig.WantError(f.t, *f.failure.Load(), "remove that label")
		rig.WantError(f.t, *f.failure.Load(), "Adopt()")

		child := f.child()
		f.change(child, func() { delete(child.Labels, apply.OwnerLabel) })
		rig.Must(f.t, *f.failure.Load())
		rig.WantEqual(f.t, strings.HasPrefix(f.child().Labels[apply.OwnerLabel], "ConfigMap-default-renamed."), true)
	})
}

func TestDetached_leavesAChildThatHasGotAController(t *testing.T) {
	testFamily(t, func(f *family) {
		f.options.Watches[0] = f.options.Watches[0].Detached()
		f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			if len(parent.Data) == 0 {
				return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent))
			}
			return rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, secretOf(parent)))
		})
		f.start()

		successor := &corev1.Pod{Namespace: "default", Name: "successor", Spec: rig.PodSpec}
		rig.Must(f.t, f.Create(f.t.Context(), successor))
		child := f.child()
		f.change(child, func() {
			child.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(successor, corev1.SchemeGroupVersion.WithKind("Pod"))}
			child.Data["x"] = []byte("the successor's")
		})
		f.wantRefusal(child)

		f.change(f.parent, func() { f.parent.Data = nil })
		rig.Must(f.t, *f.failure.Load())
		f.wantSecrets("a")
	})
}
