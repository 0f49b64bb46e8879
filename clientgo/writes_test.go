package clientgo_test

import (
	"strings"
	"testing"
	"time"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/gocampus/hark/clientgo"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/contract"
	"github.com/gocampus/hark/internal/testing/rig"
)

// This test goes through the writes that the doc comment of ReadYourWrites names.
// Each changes a Pod, a Deployment or a Namespace that is called "a".
func TestReadYourWrites_showsAWriteAtOnceIfItsResponseHasTheObject(t *testing.T) {
	const atOnce, withTheWatch = "at once", "with the watch"
	a := metav1.ObjectMeta{Name: "a"}

	for name, c := range map[string]struct {
		want  string
		write func(w *contract.World) error
	}{
		"server-side apply": {atOnce, func(w *contract.World) error {
			pod := applycorev1.Pod("a", "default").WithLabels(map[string]string{"v": "1"})
			_, err := w.Client.CoreV1().Pods("default").
				Apply(w.Context(), pod, metav1.ApplyOptions{FieldManager: "test"})
			return err
		}},
		"update of the status": {atOnce, func(w *contract.World) error {
			pod := &corev1.Pod{ObjectMeta: a, Spec: rig.PodSpec, Status: corev1.PodStatus{Message: "1"}}
			_, err := w.Client.CoreV1().Pods("default").UpdateStatus(w.Context(), pod, metav1.UpdateOptions{})
			return err
		}},
		"patch of the status": {atOnce, func(w *contract.World) error {
			patch := []byte(`{"status":{"message":"1"}}`)
			_, err := w.Client.CoreV1().Pods("default").
				Patch(w.Context(), "a", types.MergePatchType, patch, metav1.PatchOptions{}, "status")
			return err
		}},
		"deletion with a finalizer": {atOnce, func(w *contract.World) error {
			return w.Client.AppsV1().Deployments("default").Delete(w.Context(), "a", metav1.DeleteOptions{})
		}},
		"scaling": {withTheWatch, func(w *contract.World) error {
			scale := &autoscalingv1.Scale{ObjectMeta: a, Spec: autoscalingv1.ScaleSpec{Replicas: 2}}
			_, err := w.Client.AppsV1().Deployments("default").
				UpdateScale(w.Context(), "a", scale, metav1.UpdateOptions{})
			return err
		}},
		"binding": {withTheWatch, func(w *contract.World) error {
			binding := &corev1.Binding{ObjectMeta: a, Target: corev1.ObjectReference{Kind: "Node", Name: "n"}}
			return w.Client.CoreV1().Pods("default").Bind(w.Context(), binding, metav1.CreateOptions{})
		}},
		"eviction": {withTheWatch, func(w *contract.World) error {
			return w.Client.CoreV1().Pods("default").EvictV1(w.Context(), &policyv1.Eviction{
				Namespace: "default", Name: "a",
			})
		}},
		"deletion of a Namespace": {withTheWatch, func(w *contract.World) error {
			return w.Client.CoreV1().Namespaces().Delete(w.Context(), "a", metav1.DeleteOptions{})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			contract.OnBoth(t, contract.Servers, func(w *contract.World) {
				stores := startWithObjectsCalledA(w)
				before := cachedVersions(stores)

				rig.Must(w, c.write(w))
				shown := withTheWatch
				if cachedVersions(stores) != before {
					shown = atOnce
				}
				contract.Expect(w, w.ByChoice(withTheWatch, c.want), shown)

				rig.Settle(time.Minute)
				if cachedVersions(stores) == before {
					w.Error("the write has changed nothing in the cache")
				}
			})
		})
	}
}

// startWithObjectsCalledA creates a Pod, a Deployment and a Namespace. It returns
// the stores of these kinds, whose watches are late from now on.
func startWithObjectsCalledA(w *contract.World) []cache.Store {
	core, apps := w.Client.CoreV1(), w.Client.AppsV1()
	if w.IsHark {
		clientgo.Use(w.Factory.Core().V1().Pods(), core.Pods)
		clientgo.Use(w.Factory.Apps().V1().Deployments(), apps.Deployments)
		clientgo.Use(w.Factory.Core().V1().Namespaces(), core.Namespaces)
	}
	stores := []cache.Store{
		w.Factory.Core().V1().Pods().Informer().GetStore(),
		w.Factory.Apps().V1().Deployments().Informer().GetStore(),
		w.Factory.Core().V1().Namespaces().Informer().GetStore(),
	}

	pod := &corev1.Pod{Namespace: "default", Name: "a", Spec: rig.PodSpec}
	rig.Must(w, w.Server.Create(w.Context(), pod))
	rig.CreateDeployment(w.T, apps.Deployments("default"))
	rig.Must(w, w.Server.Create(w.Context(), &corev1.Namespace{Name: "a"}))

	w.Start()
	w.Server.Inject(harktest.Fault{Verb: "watch", EventDelay: 3 * time.Second})
	return stores
}

// cachedVersions returns the resourceVersions of all objects as one text, which
// therefore changes whenever a store does.
func cachedVersions(stores []cache.Store) string {
	var versions []string
	for _, store := range stores {
		for _, object := range store.List() {
			versions = append(versions, object.(metav1.Object).GetResourceVersion())
		}
	}
	return strings.Join(contract.Sorted(versions), " ")
}
