package apply_test

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applyrbac "k8s.io/client-go/applyconfigurations/rbac/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
)

// A copier is a family with detached children: a ClusterRole, and a Secret for each key of the
// parent, which is "namespace.name". Its finalizer prunes them all.
type copier struct {
	*family
	log            rig.Starts
	keepsPlainName bool
}

// testCopier runs a test in which the namespaces a and b are watched.
func testCopier(t *testing.T, test func(*copier)) {
	secrets := hark.Owns[corev1.Secret]().InNamespaces("a", "b").Detached()
	t.Run("whole", func(t *testing.T) { testCopierWith(t, secrets, test) })
	t.Run("on demand", func(t *testing.T) { testCopierWith(t, secrets.OnDemand(), test) })
}

func testCopierWith(t *testing.T, secrets hark.Watch, test func(*copier)) {
	testFamily(t, func(f *family) {
		for _, name := range []string{"a", "b"} {
			rig.Must(f.t, f.Create(f.t.Context(), &corev1.Namespace{Name: name}))
		}
		o := &copier{family: f}
		o.ask()

		f.options.Watches = []hark.Watch{secrets, hark.Owns[rbacv1.ClusterRole]().Detached()}
		f.reconcileWith(o.reconcile)
		f.options.Finalizer = hark.Finalizer[corev1.ConfigMap]{Name: rig.Finalizer, Cleanup: o.cleanUp}
		test(o)
	})
}

func (o *copier) reconcile(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
	if _, err := hark.Apply[rbacv1.ClusterRole](ctx, c, applyrbac.ClusterRole("reader")); err != nil {
		return err
	}

	var keep []string
	for _, key := range slices.Sorted(maps.Keys(parent.Data)) {
		namespace, name, _ := strings.Cut(key, ".")
		if _, err := hark.Apply[corev1.Secret](ctx, c, applycore.Secret(name, namespace)); err != nil {
			return err
		}
		if !o.keepsPlainName {
			name = namespace + "/" + name
		}
		keep = append(keep, name)
	}
	return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent), keep...)
}

func (o *copier) cleanUp(ctx context.Context, c *hark.Cache, _ hark.Key, parent *corev1.ConfigMap) (hark.Result, error) {
	err := errors.Join(
		hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent)),
		hark.Prune[rbacv1.ClusterRole](ctx, c, hark.ControlledBy(parent)))
	o.failure.Store(&err)
	return hark.Result{}, err
}

func (o *copier) start() (stop func() error) {
	_, stop = o.startWith(hark.ManagerOptions{Logger: o.log.Logger()})
	return stop
}

// ask sets the keys of the parent.
func (o *copier) ask(keys ...string) {
	o.change(o.parent, func() {
		o.parent.Data = map[string]string{}
		for _, key := range keys {
			o.parent.Data[key] = ""
		}
	})
}

func (o *copier) wantCopies(want ...string) {
	o.t.Helper()
	var keys []string
	for _, secret := range must.Get(harktest.List[*corev1.Secret](o.Server, "")) {
		keys = append(keys, secret.Namespace+"."+secret.Name)
	}
	rig.WantEqual(o.t, keys, want)
}

// revokeB forbids the namespace b, and waits until its cache is stale.
func (o *copier) revokeB() (restore func()) {
	restore = rig.Revoke(o.Rig, "b")
	rig.Settle(2 * time.Minute)
	return restore
}

// deleteParent also checks that the ClusterRole goes, whatever happens to the Secrets.
func (o *copier) deleteParent() {
	o.t.Helper()
	rig.Must(o.t, o.Delete(o.t.Context(), o.parent))
	rig.Settle(10 * time.Minute)
	rig.WantEqual(o.t, len(must.Get(harktest.List[*rbacv1.ClusterRole](o.Server, ""))), 0)
}

func (o *copier) isParentGone() bool { return apierrors.IsNotFound(o.Get(o.t.Context(), o.parent)) }

func TestPrune_refusesAPlainNameThatKeepsSeveralChildren(t *testing.T) {
	testCopier(t, func(o *copier) {
		o.keepsPlainName = true
		o.ask("b.pull", "b.token")
		o.start()
		rig.Must(o.t, *o.failure.Load())

		o.ask("a.pull")
		o.wantCopies("a.pull", "b.pull")
		rig.WantError(o.t, *o.failure.Load(), "a/pull, b/pull")
		rig.WantError(o.t, *o.failure.Load(), `"namespace/name"`)
	})
}

func TestPrune_goesByTheLastKnownStateOfARevokedNamespace(t *testing.T) {
	testCopier(t, func(o *copier) {
		o.ask("a.pull", "a.token")
		o.start()
		o.revokeB()

		o.ask("a.pull")
		o.wantCopies("a.pull")
		rig.Must(o.t, *o.failure.Load())

		o.deleteParent()
		o.wantCopies()
		rig.WantEqual(o.t, o.isParentGone(), true)
		rig.WantEqual(o.t, len(o.log.Logged("last known state")), 1)
	})
}

func TestPrune_goesByTheLastKnownStateOfTheOnlyNamespace(t *testing.T) {
	testCopierWith(t, hark.Owns[corev1.Secret]().InNamespaces("b").Detached(), func(o *copier) {
		o.start()
		o.revokeB()
		o.deleteParent()
		rig.WantEqual(o.t, o.isParentGone(), true)
	})
}

func TestPrune_holdsTheFinalizerForAKnownChildInARevokedNamespace(t *testing.T) {
	testCopier(t, func(o *copier) {
		o.ask("a.pull", "b.pull")
		o.start()
		restore := o.revokeB()

		o.deleteParent()
		o.wantCopies("b.pull")
		rig.WantEqual(o.t, o.isParentGone(), false)
		rig.WantError(o.t, *o.failure.Load(), "b/pull: ")

		restore()
		rig.Settle(20 * time.Minute)
		o.wantCopies()
		rig.WantEqual(o.t, o.isParentGone(), true)
	})
}

func TestPrune_deletesWhatItSeesAndWaitsForANamespaceThatItCannotJudge(t *testing.T) {
	wantWait := func(o *copier, restore func()) {
		o.deleteParent()
		o.wantCopies("b.pull")
		rig.WantEqual(o.t, o.isParentGone(), false)
		rig.WantEqual(o.t, errors.Is(*o.failure.Load(), hark.ErrNotSynced), true)
		rig.WantEqual(o.t, len(o.log.Logged("Prune waits")) > 0, true)

		restore()
		rig.Settle(20 * time.Minute)
		o.wantCopies()
		rig.WantEqual(o.t, o.isParentGone(), true)
	}

	t.Run("never listed", func(t *testing.T) {
		testCopier(t, func(o *copier) {
			o.ask("a.pull", "b.pull")
			rig.Must(o.t, o.start()())
			restore := o.revokeB()
			o.start()
			rig.Settle(time.Minute)
			wantWait(o, restore)
		})
	})
	t.Run("of an optional kind", func(t *testing.T) {
		testCopierWith(t, hark.Owns[corev1.Secret]().InNamespaces("a", "b").Detached().Optional(), func(o *copier) {
			o.ask("a.pull", "b.pull")
			o.start()
			wantWait(o, o.revokeB())
		})
	})
}

// A program may go on without a forbidden optional kind, and keep then lacks children that it wants.
func TestPrune_deletesNothingOfAForbiddenOptionalKindThatTheReconcileHasSkipped(t *testing.T) {
	testCopierWith(t, hark.Owns[corev1.Secret]().InNamespaces("a", "b").Detached().Optional(), func(o *copier) {
		calls := o.reconcileWith(func(ctx context.Context, c *hark.Cache, parent *corev1.ConfigMap) error {
			var keep []string
			for _, namespace := range []string{"b", "a"} {
				if _, err := hark.Apply[corev1.Secret](ctx, c, applycore.Secret("pull", namespace)); err != nil {
					break
				}
				keep = append(keep, namespace+"/pull")
			}
			return hark.Prune[corev1.Secret](ctx, c, hark.ControlledBy(parent), keep...)
		})
		o.start()
		o.revokeB()

		o.ask("anything")
		before := calls.Load()
		rig.Settle(10 * time.Minute)
		o.wantCopies("a.pull", "b.pull")
		rig.WantEqual(o.t, errors.Is(*o.failure.Load(), hark.ErrNotSynced), true)

		// A key that waits is tried every five minutes, and one that fails much more often.
		rig.WantEqual(o.t, calls.Load()-before, 2)
	})
}
