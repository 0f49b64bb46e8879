package harkctrl_test

// These programs are common, and are right on controller-runtime only because its
// cache shows a write with its watch event. They must be right on harkctrl too. Each
// also runs with clientgo.ReadYourWrites, where it loses data, which shows that the
// test reaches the hazard.

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/envtest"
	"sigs.k8s.io/controller-runtime/pkg/event"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
)

var programs = []struct {
	name                     string
	play                     func(*stage) (outcome string)
	byDefault, withOwnWrites string
}{
	{"scale-in", scaleIn, "4 of the children are left", "0 of the children are left"},
	{"finalizer", patchFinalizers, "[example.com/other example.com/ours]", "[example.com/ours]"},
	{"adoption", orphanChildren, "3 of the children are orphans", "0 of the children are orphans"},
}

func TestPrograms_workAsOnControllerRuntime(t *testing.T) {
	playPrograms(t, 500*time.Millisecond, inWorld)
}

func TestPrograms_workAsOnControllerRuntimeOnARealServer(t *testing.T) {
	if os.Getenv("KUBEBUILDER_ASSETS") == "" || testing.Short() {
		t.Skip("needs kube-apiserver and etcd: run make oracle-real, or set KUBEBUILDER_ASSETS and omit -short")
	}

	env := &envtest.Environment{UseExistingCluster: new(false), ControlPlaneStartTimeout: patience}
	t.Cleanup(func() {
		if err := env.Stop(); err != nil {
			t.Error(err)
		}
	})
	config := must.Get(env.Start())

	// The lag must be much longer than a request takes on a busy machine.
	playPrograms(t, 5*time.Second, func(t *testing.T, test func(*world)) {
		t.Parallel()
		test(&world{T: t, config: config})
	})
}

// playPrograms plays each program on each side. enter provides the world.
func playPrograms(t *testing.T, lag time.Duration, enter func(*testing.T, func(*world))) {
	for _, p := range programs {
		for side, want := range map[string]string{"stock": p.byDefault, "hark": p.byDefault, "own-writes": p.withOwnWrites} {
			t.Run(p.name+"/"+side, func(t *testing.T) {
				enter(t, func(w *world) {
					w.isStock = side == "stock"
					w.readsOwnWrites = side == "own-writes"
					if got := p.play(newStage(w, p.name+"-"+side, lag)); got != want {
						w.Errorf("got %q, want %q", got, want)
					}
				})
			})
		}
	}
}

// stage is a namespace with a manager whose watches are late. A ConfigMap is the
// parent of the Secrets in that namespace.
type stage struct {
	*world
	lag    time.Duration
	parent *corev1.ConfigMap // not created yet; only for the test's own goroutine
	key    client.ObjectKey  // of the parent
	user   client.Client     // of another process
	mgr    ctrl.Manager
	client client.Client // the manager's
}

func newStage(w *world, namespace string, lag time.Duration) *stage {
	w.config = rest.CopyConfig(w.config)
	w.config.QPS = -1
	s := &stage{world: w, lag: lag, user: must.Get(client.New(w.config, client.Options{}))}
	s.parent = &corev1.ConfigMap{Namespace: namespace, Name: "parent"}
	s.key = client.ObjectKeyFromObject(s.parent)
	w.check(s.user.Create(w.Context(), &corev1.Namespace{Name: namespace}))

	w.config.Wrap(flaky.New(flaky.Options{CancelWrites: true, WatchLag: func() time.Duration { return lag }}).Wrap)
	s.mgr = w.newManager(ctrl.Options{Cache: cache.Options{DefaultNamespaces: namespaces{namespace: {}}}})
	s.client = s.mgr.GetClient()
	return s
}

// startManager returns when the caches of both kinds have synced.
func (s *stage) startManager() {
	s.start(s.mgr)
	s.check(s.client.List(s.Context(), &corev1.ConfigMapList{}))
	s.check(s.client.List(s.Context(), &corev1.SecretList{}))
}

func (s *stage) newChild(prefix string) *corev1.Secret {
	return &corev1.Secret{Namespace: s.key.Namespace, GenerateName: prefix}
}

// children returns the Secrets in the order of their names.
func (s *stage) children(ctx context.Context, from client.Reader) ([]corev1.Secret, error) {
	var list corev1.SecretList
	err := from.List(ctx, &list, client.InNamespace(s.key.Namespace))
	slices.SortFunc(list.Items, func(a, b corev1.Secret) int { return strings.Compare(a.Name, b.Name) })
	return list.Items, err
}

func (s *stage) countChildren(matches func(corev1.Secret) bool) (n int) {
	for _, child := range must.Get(s.children(s.Context(), s.user)) {
		if matches(child) {
			n++
		}
	}
	return n
}

// scaleIn goes from ten children to four. Its controller adds the writes that no
// handler has confirmed yet to the count from the cache.
func scaleIn(s *stage) string {
	const wanted = 4
	for range 10 {
		s.check(s.user.Create(s.Context(), s.newChild("first-")))
	}

	type queue = workqueue.TypedRateLimitingInterface[ctrl.Request]
	var outstanding atomic.Int64 // creates minus deletes
	confirm := func(change int64, q queue) {
		if outstanding.Add(-change) == 0 {
			q.Add(ctrl.Request{NamespacedName: s.key})
		}
	}
	confirmations := handler.Funcs{
		CreateFunc: func(_ context.Context, e event.CreateEvent, q queue) {
			if !e.IsInInitialList {
				confirm(1, q)
			}
		},
		DeleteFunc: func(_ context.Context, _ event.DeleteEvent, q queue) { confirm(-1, q) },
	}

	s.build(s.mgr, setup{secrets: confirmations}, func(ctx context.Context, _ ctrl.Request) (ctrl.Result, error) {
		children, err := s.children(ctx, s.client)
		surplus := len(children) + int(outstanding.Load()) - wanted
		if err != nil || surplus == 0 {
			return ctrl.Result{}, err
		}

		for n := range min(surplus, len(children)) {
			if s.client.Delete(ctx, &children[n]) == nil {
				outstanding.Add(-1)
			}
		}
		for range -surplus {
			if s.client.Create(ctx, s.newChild("later-")) == nil {
				outstanding.Add(1)
			}
		}
		return ctrl.Result{RequeueAfter: s.lag / 10}, nil
	})
	s.startManager()

	s.check(s.user.Create(s.Context(), s.parent))
	time.Sleep(4 * s.lag)
	left := s.countChildren(func(c corev1.Secret) bool { return c.GenerateName == "first-" })
	return fmt.Sprint(left, " of the children are left")
}

// patchFinalizers adds a finalizer by a merge patch, which erases the one that
// another controller has just added. The reconcile of that controller's change, which
// is stale by then, restores it.
func patchFinalizers(s *stage) string {
	s.build(s.mgr, setup{}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		var parent corev1.ConfigMap
		if err := s.client.Get(ctx, r.NamespacedName, &parent); err != nil {
			return ctrl.Result{}, err
		}

		patch := client.MergeFrom(parent.DeepCopy())
		if wasAdded := controllerutil.AddFinalizer(&parent, "example.com/ours"); wasAdded {
			return ctrl.Result{}, s.client.Patch(ctx, &parent, patch)
		}
		return ctrl.Result{}, nil
	})
	s.startManager()

	s.check(s.user.Create(s.Context(), s.parent))
	time.Sleep(s.lag / 2)
	controllerutil.AddFinalizer(s.parent, "example.com/other")
	s.check(s.user.Update(s.Context(), s.parent))

	time.Sleep(3 * s.lag)
	s.check(s.user.Get(s.Context(), s.key, s.parent))
	return fmt.Sprint(s.parent.Finalizers)
}

// orphanChildren deletes a parent as "kubectl delete --cascade=orphan" does. Its
// controller keeps patching the children, and adopts any that has no owner unless
// the parent is terminating. The garbage collector would delete an adopted child.
func orphanChildren(s *stage) string {
	s.check(s.user.Create(s.Context(), s.parent))
	for range 3 {
		s.check(s.user.Create(s.Context(), s.newChild("child-")))
	}

	s.build(s.mgr, setup{}, func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
		var parent corev1.ConfigMap
		if err := s.client.Get(ctx, r.NamespacedName, &parent); err != nil || parent.DeletionTimestamp != nil {
			return ctrl.Result{}, err
		}

		children, err := s.children(ctx, s.client)
		for n := 0; n < len(children) && err == nil; n++ {
			child := &children[n]
			patch := client.MergeFrom(child.DeepCopy())
			child.Labels = map[string]string{"managed": "yes"}
			if len(child.OwnerReferences) == 0 {
				child.OwnerReferences = []metav1.OwnerReference{ownerReference(&parent, true)}
			}
			err = s.client.Patch(ctx, child, patch)
		}
		return ctrl.Result{RequeueAfter: s.lag / 20}, err
	})
	s.startManager()
	time.Sleep(2 * s.lag)

	// Neither server has a garbage collector, so the test releases the children.
	s.check(s.user.Delete(s.Context(), s.parent, client.PropagationPolicy(metav1.DeletePropagationOrphan)))
	time.Sleep(s.lag / 4)
	release := client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"ownerReferences":null}}`))
	for _, child := range must.Get(s.children(s.Context(), s.user)) {
		s.check(s.user.Patch(s.Context(), &child, release))
	}

	time.Sleep(2 * s.lag)
	orphans := s.countChildren(func(c corev1.Secret) bool { return len(c.OwnerReferences) == 0 })
	return fmt.Sprint(orphans, " of the children are orphans")
}
