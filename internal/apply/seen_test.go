package apply_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// A passwordReader returns the child's password, or nil if it finds no child.
type passwordReader func(context.Context, *hark.Cache, *corev1.ConfigMap) ([]byte, error)

func getPassword(ctx context.Context, c *hark.Cache, _ *corev1.ConfigMap) ([]byte, error) {
	child, err := hark.Get[corev1.Secret](ctx, c, rig.KeyA)
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return child.Data["password"], nil
}

func listPassword(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) ([]byte, error) {
	children, err := hark.List[corev1.Secret](ctx, c, hark.ControlledBy(parent))
	if len(children) == 0 {
		return nil, err
	}
	return children[0].Data["password"], err
}

// keepPassword makes the controller generate a password once, and apply it as a T.
func keepPassword[T any](f *family, read passwordReader) {
	generated := 0
	f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
		password, err := read(ctx, c, parent)
		if err != nil {
			return err
		}
		if password == nil {
			generated++
			password = fmt.Append(nil, "generated-", generated)
		}
		child := secretOf(parent).(*applycore.SecretApplyConfiguration).WithData(map[string][]byte{"password": password})
		return rig.ErrorOf(hark.Apply[T](ctx, c, child))
	})
}

// forEachReader runs a test for several ways to find the password.
func forEachReader(t *testing.T, test func(*family)) {
	owns := hark.Owns[corev1.Secret]().WithLabelSelector("child").Adopt()
	for name, prepare := range map[string]func(*family){
		"Get":  func(f *family) { keepPassword[corev1.Secret](f, getPassword) },
		"List": func(f *family) { keepPassword[corev1.Secret](f, listPassword) },
		"another Go type": func(f *family) {
			metadata := hark.Owns[metav1.PartialObjectMetadata]().OfKind(corev1.SchemeGroupVersion.WithKind("Secret"))
			f.options.Watches = []hark.Watch{metadata.Adopt(), hark.Reads[corev1.Secret]().WithLabelSelector("child")}
			keepPassword[metav1.PartialObjectMetadata](f, getPassword)
		},
		"on demand": func(f *family) {
			f.options.Watches[0] = owns.OnDemand()
			keepPassword[corev1.Secret](f, getPassword)
		},
	} {
		t.Run(name, func(t *testing.T) {
			testFamily(t, func(f *family) {
				f.options.Watches[0] = owns
				prepare(f)
				test(f)
			})
		})
	}
}

func TestApply_keepsAPasswordThatIsRotatedBehindALateWatch(t *testing.T) {
	forEachReader(t, func(f *family) {
		f.start()
		f.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Minute})
		child := f.child()
		f.change(child, func() { child.Data["password"] = []byte("rotated") })
		f.change(f.parent, func() { f.parent.Data["x"] = "3" })

		rig.Settle(2 * time.Minute)
		f.wantChild("map[password:rotated x:3 y:2]")
	})
}

func TestApply_keepsThePasswordOfAChildThatHasLeftTheSelector(t *testing.T) {
	forEachReader(t, func(f *family) {
		f.start()
		child := f.child()
		f.change(child, func() { child.Labels = map[string]string{"other": "a"} })
		rig.Settle(time.Minute)
		f.wantChild("map[password:generated-1 x:1 y:2]")
		rig.WantEqual(f.t, f.child().Labels, map[string]string{"child": "yes", "other": "a"})
	})
}

func TestApply_keepsThePasswordOfAnAdoptedChild(t *testing.T) {
	forEachReader(t, func(f *family) {
		f.createOrphan(func(*corev1.Secret) {})
		f.start()
		f.wantChild("map[password:restored x:1 y:2]")
	})
}

func TestApply_succeedsAlthoughAnotherFieldHasChangedSinceTheRead(t *testing.T) {
	forEachReader(t, func(f *family) {
		f.start()
		f.Inject(harktest.Fault{Resource: "secrets", EventDelay: time.Minute})
		child := f.child()
		f.change(child, func() {
			child.Data["other"] = []byte("4")
			child.Labels["other"] = "a"
		})
		f.change(f.parent, func() { f.parent.Data["x"] = "3" })
		rig.Settle(5 * time.Second)
		f.wantChild("map[other:4 password:generated-1 x:3 y:2]")
	})
}

func TestApply_succeedsAlthoughTheCacheHasShownAnotherChangeSinceTheRead(t *testing.T) {
	for _, dropsManagedFields := range []bool{false, true} {
		testFamily(t, func(f *family) {
			keepPassword[corev1.Secret](f, func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) ([]byte, error) {
				defer time.Sleep(1500 * time.Millisecond)
				return getPassword(ctx, c, parent)
			})
			f.startWith(hark.ManagerOptions{Cache: hark.CacheOptions{DropManagedFields: dropsManagedFields}})
			rig.Settle(time.Minute)

			// The second change comes while the reconcile of the first one is running.
			f.change(f.parent, func() { f.parent.Data["x"] = "3" })
			child := f.child()
			f.change(child, func() { child.Data["other"] = []byte("4") })
			f.wantChild("map[other:4 password:generated-1 x:3 y:2]")
		})
	}
}

func TestApply_takesAnAtomicMapForOneField(t *testing.T) {
	testFamily(t, func(f *family) {
		f.options.Watches[0] = hark.Owns[corev1.Service]()
		f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			spec := applycore.ServiceSpec().WithPorts(applycore.ServicePort().WithPort(80))
			if old, err := hark.Get[corev1.Service](ctx, c, rig.KeyA); err == nil {
				spec.WithSelector(old.Spec.Selector)
			}
			return rig.ErrorOf(hark.Apply[corev1.Service](ctx, c, applycore.Service("a", "").WithSpec(spec.WithSelector(parent.Data))))
		})
		f.start()

		f.Inject(harktest.Fault{Resource: "services", EventDelay: time.Minute})
		service := &corev1.Service{Namespace: "default", Name: "a"}
		f.change(service, func() { service.Spec.Selector["track"] = "blue" })
		f.change(f.parent, func() { f.parent.Data["x"] = "3" })
		f.wantConflict()

		rig.Settle(2 * time.Minute)
		rig.Must(f.t, f.Get(f.t.Context(), service))
		rig.WantEqual(f.t, service.Spec.Selector, map[string]string{"track": "blue", "x": "3", "y": "2"})
	})
}

func TestApply_writesAChildThatAListCouldNotHaveReturned(t *testing.T) {
	for _, selector := range []string{"", "unmatched"} {
		testFamily(t, func(f *family) {
			f.options.Watches[0] = hark.Owns[corev1.Secret]().WithLabelSelector(selector)
			f.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
				var only []hark.ListOption
				if selector == "" {
					only = append(only, hark.MatchingLabels(map[string]string{"role": "backup"}))
				}
				if _, err := hark.List[corev1.Secret](ctx, c, only...); err != nil {
					return err
				}
				return rig.ErrorOf(hark.Apply[corev1.Secret](ctx, c, secretOf(parent)))
			})
			f.start()
			f.change(f.parent, func() { f.parent.Data["x"] = "3" })
			f.wantChild("map[x:3 y:2]")
		})
	}
}

func TestApply_keepsThePasswordAfterAReadThatHasFailed(t *testing.T) {
	for _, read := range []passwordReader{getPassword, listPassword} {
		testFamily(t, func(f *family) {
			f.options.Watches[0] = f.options.Watches[0].OnDemand()
			keepPassword[corev1.Secret](f, func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) ([]byte, error) {
				password, _ := read(ctx, c, parent)
				return password, nil
			})
			f.start()

			f.Inject(harktest.Fault{Verb: "list", Resource: "secrets", Code: http.StatusInternalServerError, Times: 1})
			child := f.child()
			f.change(child, func() { child.Data["password"] = []byte("rotated") })
			f.wantChild("map[password:rotated x:1 y:2]")
		})
	}
}

// This server refuses a resourceVersion in a creation, as Calico's does.
func TestApply_createsAChildOnAServerThatRefusesItsPrecondition(t *testing.T) {
	for _, exists := range []bool{false, true} {
		testFamily(t, func(f *family) {
			cause := field.Invalid(field.NewPath("Metadata", "ResourceVersion"), "1", "must not be set")
			refusal := apierrors.NewInvalid(schema.GroupKind{Kind: "Secret"}, "a", field.ErrorList{cause})
			f.Inject(harktest.Fault{Verb: "patch", Status: &refusal.ErrStatus, Times: 1})

			// Another process may create the child between the two requests.
			f.Inject(harktest.Fault{Verb: "create", Resource: "secrets", Delay: 2 * time.Second, Times: 1})
			keepPassword[corev1.Secret](f, getPassword)
			f.start()
			want := "map[password:generated-1 x:1 y:2]"
			if exists {
				child := rig.ChildOf(f.parent, "a")
				child.StringData, child.Data = nil, map[string][]byte{"password": []byte("first")}
				rig.Must(f.t, f.Create(f.t.Context(), child))
				want = "map[password:first x:1 y:2]"
			}
			rig.Settle(time.Minute)
			f.wantChild(want)
			rig.WantEqual(f.t, rig.CountRequests(f.Rig, func(r harktest.Request) bool { return r.Verb == "create" }), 1)

			f.change(f.parent, func() { delete(f.parent.Data, "y") })
			f.wantChild(strings.Replace(want, " y:2", "", 1))
		})
	}
}
