package apply_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applymeta "k8s.io/client-go/applyconfigurations/meta/v1"
	applyrbac "k8s.io/client-go/applyconfigurations/rbac/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// family has the ConfigMap "a", whose controller applies the Secret "a" with its data.
type family struct {
	rig.Rig
	t       *testing.T
	parent  *corev1.ConfigMap
	options hark.Options[corev1.ConfigMap]
	failure atomic.Pointer[error] // of the last reconcile
}

func testFamily(t *testing.T, test func(*family)) {
	synctest.Test(t, func(t *testing.T) {
		server := rig.NewWith(t, harktest.Options{InMemory: true, TrackManagedFields: true})
		f := &family{Rig: server, t: t, parent: rig.ConfigMap("a", "x", "1", "y", "2")}
		rig.Must(t, f.Create(t.Context(), f.parent))
		applyAs[corev1.Secret](f, hark.Owns[corev1.Secret](), secretOf)
		test(f)
	})
}

func secretOf(parent *corev1.ConfigMap) runtime.ApplyConfiguration {
	secret := applycore.Secret(parent.Name, "").WithLabels(map[string]string{"child": "yes"})
	for name, value := range parent.Data {
		secret.WithData(map[string][]byte{name: []byte(value)})
	}
	return secret
}

// applyAs sets the options of the controller. It parks a key that fails, so only an
// event can make it run again.
func applyAs[T any](f *family, w hark.Watch, configOf func(*corev1.ConfigMap) runtime.ApplyConfiguration) {
	f.options = hark.Options[corev1.ConfigMap]{
		Watches: []hark.Watch{w},
		Reconcile: func(ctx context.Context, c *hark.Cache, _ hark.Key, parent *corev1.ConfigMap) (hark.Result, error) {
			_, err := hark.Apply[T](ctx, c, configOf(parent))
			f.failure.Store(&err)
			return hark.Result{}, hark.Permanent(err)
		},
	}
}

func (f *family) start() (c *hark.Controller[corev1.ConfigMap], stop func() error) {
	return f.startWith(hark.ManagerOptions{})
}

func (f *family) startWith(o hark.ManagerOptions) (c *hark.Controller[corev1.ConfigMap], stop func() error) {
	c = hark.New(f.ManagerWith(o), f.options)
	stop = rig.Start(f.t, c)
	rig.Settle(time.Second)
	return c, stop
}

func (f *family) change(object harktest.Object, edit func()) {
	rig.Must(f.t, f.Change(f.t.Context(), object, edit))
	rig.Settle(time.Second)
}

func (f *family) child() *corev1.Secret {
	f.t.Helper()
	child := &corev1.Secret{Namespace: "default", Name: "a"}
	rig.Must(f.t, f.Get(f.t.Context(), child))
	return child
}

// wantChild checks that the child has some data, and belongs to the parent.
func (f *family) wantChild(data string) {
	f.t.Helper()
	rig.Must(f.t, *f.failure.Load())
	child := f.child()
	rig.WantEqual(f.t, fmt.Sprintf("%s", child.Data), data)
	rig.WantEqual(f.t, metav1.IsControlledBy(child, f.parent), true)
}

// wantRefusal checks that the last reconcile was refused, and has not touched an object.
func (f *family) wantRefusal(foreign *corev1.Secret) {
	f.t.Helper()
	if err := *f.failure.Load(); !errors.Is(err, hark.ErrNotOwned) {
		f.t.Errorf("Apply has returned %v; want ErrNotOwned", err)
	}
	rig.WantEqual(f.t, f.child().ResourceVersion, foreign.ResourceVersion)
}

func (f *family) patches() int {
	return rig.CountRequests(f.Rig, func(r harktest.Request) bool { return r.Verb == "patch" })
}

func TestApply_sendsARequestOnlyForADifference(t *testing.T) {
	testFamily(t, func(f *family) {
		_, stop := f.start()
		f.wantChild("map[x:1 y:2]")
		rig.WantEqual(f.t, f.child().ManagedFields[0].Manager, "configmap")

		// Neither a restart, nor somebody else's field is a difference.
		rig.Must(f.t, stop())
		f.start()
		child := f.child()
		f.change(child, func() { child.Data["other"] = []byte("3") })
		rig.WantEqual(f.t, f.patches(), 1)

		f.change(child, func() { child.Data["x"] = []byte("drift") })
		f.wantChild("map[other:3 x:1 y:2]")
		f.change(child, func() { delete(child.Data, "x") })
		f.wantChild("map[other:3 x:1 y:2]")
		f.change(f.parent, func() { delete(f.parent.Data, "y") })
		f.wantChild("map[other:3 x:1]")

		rig.Must(f.t, f.Delete(f.t.Context(), child))
		rig.Settle(time.Second)
		f.wantChild("map[x:1]")
		rig.WantEqual(f.t, f.patches(), 5)
	})
}

func TestApply_comparesAndRemovesStringData(t *testing.T) {
	testFamily(t, func(f *family) {
		applyAs[corev1.Secret](f, hark.Owns[corev1.Secret](), func(parent *corev1.ConfigMap) runtime.ApplyConfiguration {
			return applycore.Secret(parent.Name, "").WithStringData(parent.Data)
		})
		f.start()
		f.wantChild("map[x:1 y:2]")
		f.change(f.parent, func() { delete(f.parent.Data, "y") })
		f.wantChild("map[x:1]")
		rig.WantEqual(f.t, f.patches(), 2)
	})
}

// harktest sets no defaults in a RoleBinding, so the first configuration has them.
func TestApply_knowsTheDefaultsOfARoleBinding(t *testing.T) {
	testFamily(t, func(f *family) {
		subject, role := applyrbac.Subject().WithKind("Group").WithName("a"), applyrbac.RoleRef().WithKind("Role").WithName("a")
		binding := applyrbac.RoleBinding("a", "").WithRoleRef(role.WithAPIGroup(rbacv1.GroupName))
		binding.WithSubjects(subject.WithAPIGroup(rbacv1.GroupName))
		applyAs[rbacv1.RoleBinding](f, hark.Owns[rbacv1.RoleBinding](), func(*corev1.ConfigMap) runtime.ApplyConfiguration {
			return binding
		})
		_, stop := f.start()
		rig.Must(f.t, stop())

		binding.RoleRef.APIGroup = nil
		binding.Subjects[0].APIGroup = nil
		f.start()
		rig.Must(f.t, *f.failure.Load())
		rig.WantEqual(f.t, f.patches(), 1)
	})
}

func TestApply_usesTheFieldManagerOfTheOptions(t *testing.T) {
	testFamily(t, func(f *family) {
		f.options.FieldManager = "operator"
		f.start()
		rig.WantEqual(f.t, f.child().ManagedFields[0].Manager, "operator")
	})
}

type secretView struct {
	kube.View[corev1.Secret]
	Data map[string][]byte `json:"data"`
}

func TestApply_sendsTheRequestIfTheCacheLacksSomething(t *testing.T) {
	for name, configure := range map[string]func(*family, *hark.ManagerOptions){
		"managedFields": func(_ *family, o *hark.ManagerOptions) { o.Cache.DropManagedFields = true },
		"a view": func(f *family, _ *hark.ManagerOptions) {
			applyAs[secretView](f, hark.Owns[secretView](), secretOf)
		},
		"metadata": func(f *family, _ *hark.ManagerOptions) {
			secrets := hark.Owns[metav1.PartialObjectMetadata]().OfKind(corev1.SchemeGroupVersion.WithKind("Secret"))
			applyAs[metav1.PartialObjectMetadata](f, secrets, secretOf)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testFamily(t, func(f *family) {
				var o hark.ManagerOptions
				configure(f, &o)
				f.startWith(o)
				f.wantChild("map[x:1 y:2]")
				f.change(f.parent, func() { f.parent.Data["x"] = "3" })
				f.wantChild("map[x:3 y:2]")
			})
		})
	}
}

func TestApply_waitsForAForeignObjectToGo(t *testing.T) {
	for _, delay := range []time.Duration{0, 10 * time.Second} {
		testFamily(t, func(f *family) {
			rig.Must(f.t, f.Delete(f.t.Context(), f.parent))
			f.start()

			// With a delay, the cache does not show the foreign object.
			if delay > 0 {
				f.Inject(harktest.Fault{Resource: "secrets", EventDelay: delay})
			}
			foreign := rig.Secret("default", "a", "")
			rig.Must(f.t, f.Create(f.t.Context(), foreign))
			rig.Settle(time.Second)
			f.parent = rig.ConfigMap("a", "x", "1")
			rig.Must(f.t, f.Create(f.t.Context(), f.parent))
			rig.Settle(time.Second)
			f.wantRefusal(foreign)

			rig.Must(f.t, f.Delete(f.t.Context(), foreign))
			rig.Settle(time.Minute)
			f.wantChild("map[x:1]")
		})
	}
}

func TestApply_noticesThatAForeignObjectOutsideOfTheSelectorHasGone(t *testing.T) {
	testFamily(t, func(f *family) {
		applyAs[corev1.Secret](f, hark.Owns[corev1.Secret]().WithLabelSelector("child"), secretOf)
		foreign := rig.Secret("default", "a", "")
		rig.Must(f.t, f.Create(f.t.Context(), foreign))
		f.start()
		rig.Settle(5 * time.Minute)
		f.wantRefusal(foreign)
		rig.WantEqual(f.t, f.patches(), 6)

		rig.Must(f.t, f.Delete(f.t.Context(), foreign))
		rig.Settle(time.Minute)
		f.wantChild("map[x:1 y:2]")
	})
}

func TestApply_noticesAHandOverThatAFilterRejects(t *testing.T) {
	testFamily(t, func(f *family) {
		applyAs[corev1.Secret](f, hark.Owns(func(_, _ *corev1.Secret) bool { return false }), secretOf)
		foreign := rig.Secret("default", "a", "")
		foreign.StringData = nil
		rig.Must(f.t, f.Create(f.t.Context(), foreign))
		f.start()
		f.wantRefusal(foreign)

		owner := metav1.NewControllerRef(f.parent, corev1.SchemeGroupVersion.WithKind("ConfigMap"))
		f.change(foreign, func() { foreign.OwnerReferences = []metav1.OwnerReference{*owner} })
		f.wantChild("map[x:1 y:2]")
	})
}

func TestApply_takesNoReleasedChildBack(t *testing.T) {
	testFamily(t, func(f *family) {
		f.start()
		f.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Minute})
		child := f.child()
		f.change(child, func() { child.OwnerReferences = nil })
		f.change(f.parent, func() { f.parent.Data["x"] = "3" })
		f.wantRefusal(child)
	})
}

func TestApply_succeedsAlthoughTheCacheHasAnOldChild(t *testing.T) {
	testFamily(t, func(f *family) {
		f.start()
		f.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Minute})
		child := f.child()
		f.change(child, func() { child.Data["other"] = []byte("3") })
		f.change(f.parent, func() { f.parent.Data["x"] = "4" })
		f.wantChild("map[other:3 x:4 y:2]")
	})
}

func TestApply_repairsAChildThatHasLeftTheSelector(t *testing.T) {
	testFamily(t, func(f *family) {
		applyAs[corev1.Secret](f, hark.Owns[corev1.Secret]().WithLabelSelector("child"), secretOf)
		f.start()
		child := f.child()
		f.change(child, func() { child.Labels = nil })
		rig.WantEqual(f.t, f.child().Labels, map[string]string{"child": "yes"})
	})
}

func TestApply_refusesAWrongConfiguration(t *testing.T) {
	controller := applymeta.OwnerReference().WithKind("Job").WithName("j").WithUID("2").WithController(true)
	for want, config := range map[string]runtime.ApplyConfiguration{
		"the argument is nil":          nil,
		"has no name":                  hark.Fields{},
		"is for a Service of v1":       applycore.Service("a", "default"),
		"only objects in that":         applycore.Secret("a", "other"),
		"a uid or a resourceVersion":   applycore.Secret("a", "default").WithResourceVersion("5"),
		"the Job j as its controller":  applycore.Secret("a", "default").WithOwnerReferences(controller),
		"may not contain '/'":          applycore.Secret("a/status", "default"),
		"json: unsupported type: chan": hark.Fields{"a": make(chan int)},
	} {
		testFamily(t, func(f *family) {
			applyAs[corev1.Secret](f, hark.Owns[corev1.Secret](), func(*corev1.ConfigMap) runtime.ApplyConfiguration {
				return config
			})
			f.start()
			rig.WantError(f.t, *f.failure.Load(), want)
			rig.WantEqual(f.t, f.patches(), 0)
		})
	}
}

func TestApply_needsAnOwnerAndOwns(t *testing.T) {
	testFamily(t, func(f *family) {
		secret := secretOf(f.parent)
		applyAs[corev1.Secret](f, hark.Reads[corev1.Secret](), secretOf)
		_, stop := f.start()
		rig.WantError(f.t, *f.failure.Load(), "add hark.Owns[corev1.Secret]()")
		rig.Must(f.t, stop())

		applyAs[corev1.Secret](f, hark.Owns[corev1.Secret](), func(*corev1.ConfigMap) runtime.ApplyConfiguration {
			return secret
		})
		c, _ := f.start()
		rig.WantError(f.t, rig.ErrorOf(hark.Apply[corev1.Secret](f.t.Context(), c.Cache(), secret)), "the Cache that Reconcile gets")
		rig.Must(f.t, f.Delete(f.t.Context(), f.parent))
		rig.Settle(time.Second)
		rig.WantError(f.t, *f.failure.Load(), "does not exist")

		static, err := hark.NewCache(nil)
		rig.Must(f.t, err)
		rig.WantError(f.t, rig.ErrorOf(hark.Apply[corev1.Secret](f.t.Context(), static, secret)), "Cache.Reconcile")
	})
}
