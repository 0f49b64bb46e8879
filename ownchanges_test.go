package hark_test

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	applycorev1 "k8s.io/client-go/applyconfigurations/core/v1"
	appsv1client "k8s.io/client-go/kubernetes/typed/apps/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark"
)

// deploymentWrite writes a Deployment that has come from the cache. It changes nothing if n is 1.
type deploymentWrite func(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32) error

func patchDeployment(patchType types.PatchType, format string, subresources ...string) deploymentWrite {
	return func(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32) error {
		return errorOf(api.Patch(ctx, d.Name, patchType, fmt.Appendf(nil, format, n), metav1.PatchOptions{FieldManager: "test"}, subresources...))
	}
}

// afterGet makes a write with the server's state, as retry.RetryOnConflict does.
func afterGet(write deploymentWrite) deploymentWrite {
	return func(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32) error {
		d, err := api.Get(ctx, d.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		return write(ctx, api, d, n)
	}
}

func unconditionally(write deploymentWrite) deploymentWrite {
	return func(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32) error {
		d.ResourceVersion = ""
		return write(ctx, api, d, n)
	}
}

func updateSpec(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32) error {
	d.Spec.Replicas = &n
	return errorOf(api.Update(ctx, d, metav1.UpdateOptions{}))
}

func updateStatus(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32) error {
	d.Status.Replicas = n
	return errorOf(api.UpdateStatus(ctx, d, metav1.UpdateOptions{}))
}

func updateScale(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32) error {
	scale := &autoscalingv1.Scale{ObjectMeta: metav1.ObjectMeta{Name: d.Name}, Spec: autoscalingv1.ScaleSpec{Replicas: n}}
	return errorOf(api.UpdateScale(ctx, d.Name, scale, metav1.UpdateOptions{}))
}

func patchWithLock(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32) error {
	return patchDeployment(types.MergePatchType, `{"metadata":{"resourceVersion":"`+d.ResourceVersion+`"},"spec":{"replicas":%d}}`)(ctx, api, d, n)
}

func deleteDeployment(ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, _ int32) error {
	return api.Delete(ctx, d.Name, metav1.DeleteOptions{})
}

// The server answers a write that changes nothing with the newest version, which another writer has made.
func TestOwnChanges_areToldFromWritesThatChangeNothing(t *testing.T) {
	otherSpec := patchDeployment(types.MergePatchType, `{"spec":{"minReadySeconds":%d}}`)
	otherCondition := patchDeployment(types.StrategicMergePatchType, `{"status":{"conditions":[{"type":"Other","status":"True","message":"%d"}]}}`, "status")
	const conditions = `"conditions":[{"type":"Own","status":"True","message":"%d","lastUpdateTime":null}]`
	for name, c := range map[string]struct{ own, other deploymentWrite }{
		"update":                         {afterGet(updateSpec), otherSpec},
		"update of the status":           {afterGet(updateStatus), otherCondition},
		"unconditional update":           {unconditionally(updateSpec), otherCondition},
		"unconditional update of status": {unconditionally(updateStatus), otherSpec},
		"update of the scale":            {updateScale, otherSpec},
		"patch of the scale":             {patchDeployment(types.MergePatchType, `{"spec":{"replicas":%d}}`, "scale"), otherSpec},
		"patch with a lock":              {afterGet(patchWithLock), otherSpec},
		"patch of a list element":        {patchDeployment(types.StrategicMergePatchType, `{"status":{`+conditions+`}}`, "status"), otherCondition},
		"patch with an order": {
			patchDeployment(types.StrategicMergePatchType, `{"status":{"$setElementOrder/conditions":[{"type":"Own"}],`+conditions+`}}`, "status"),
			patchDeployment(types.MergePatchType, `{"status":{"replicas":%d}}`, "status"),
		},
		"deletion": {deleteDeployment, otherCondition},
	} {
		for _, lateEvents := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, late events %t", name, lateEvents), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					testWriteThatChangesNothing[appsv1.Deployment](t, newSlowWorld(t, lateEvents), c.own, c.other)
				})
			})
			t.Run(fmt.Sprintf("%s, late events %t, metadata only", name, lateEvents), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					testWriteThatChangesNothing[metav1.PartialObjectMetadata](t, newSlowWorld(t, lateEvents), c.own, c.other)
				})
			})
		}
	}
}

func createDeployment(t *testing.T, api appsv1client.DeploymentInterface) *appsv1.Deployment {
	labels := map[string]string{"app": "a"}
	d, err := api.Create(t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "a", Finalizers: []string{"example.com/x"}},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: onePodContainer},
		},
	}, metav1.CreateOptions{})
	must(t, err)
	return d
}

// The first reconcile changes nothing, after a change of another writer. The second one makes a change of its own.
func testWriteThatChangesNothing[T any](t *testing.T, w world, own, other deploymentWrite) {
	api := w.clientset().AppsV1().Deployments("default")
	foreign := appsv1client.NewForConfigOrDie(w.Config()).Deployments("default")
	d := createDeployment(t, api)
	must(t, own(t.Context(), api, d, 1))
	var seen lines
	var n int32
	start(t, hark.New(w.client, hark.Options[T]{Logger: quiet, GVK: appsv1.SchemeGroupVersion.WithKind("Deployment"),
		Reconcile: func(ctx context.Context, _ *hark.Cache, k hark.Key, _ *T) (hark.Result, error) {
			d, err := foreign.Get(ctx, k.Name, metav1.GetOptions{})
			must(t, err)
			n++
			seen.add(fmt.Sprint(n))
			if n == 1 {
				must(t, other(ctx, foreign, d, 7))
			}
			must(t, own(ctx, api, d, n))
			return hark.Result{}, hark.Permanent(errors.New("no"))
		}}))
	settle(time.Minute)
	seen.want(t, "1, 2")
}

// The event of an object that enters a selection lacks its earlier state.
func TestOwnChanges_areToldFromOthersAtTheEdgeOfASelection(t *testing.T) {
	const selecting, unrelated = `{"metadata":{"labels":{"watched":"yes"}}}`, `{"metadata":{"annotations":{"a":"b"}}}`
	for name, c := range map[string]struct{ own, other, want string }{
		"own change":     {selecting, `{}`, "1"},
		"another writer": {unrelated, selecting, "1, 2"},
	} {
		for _, lateEvents := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, late events %t", name, lateEvents), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					w := newSlowWorld(t, lateEvents)
					owner := configMap("a")
					must(t, w.Create(t.Context(), owner))
					child := &corev1.Secret{ObjectMeta: childOf(owner, "child").ObjectMeta}
					child.Annotations = map[string]string{"a": "b"}
					must(t, w.Create(t.Context(), child))
					patch := func(ctx context.Context, api corev1client.CoreV1Interface, body string) {
						must(t, errorOf(api.Secrets("default").Patch(ctx, "child", types.MergePatchType, []byte(body), metav1.PatchOptions{})))
					}
					children := hark.Owns[corev1.Secret]()
					children.LabelSelector = "watched"
					var seen lines
					n := 0
					start(t, hark.New(w.client, hark.Options[corev1.ConfigMap]{Logger: quiet, Watches: []hark.Watch{children},
						Reconcile: func(ctx context.Context, _ *hark.Cache, _ hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
							n++
							seen.add(fmt.Sprint(n))
							patch(ctx, corev1client.NewForConfigOrDie(w.Config()), c.other)
							patch(ctx, w.clientset().CoreV1(), c.own)
							return hark.Result{}, hark.Permanent(errors.New("no"))
						}}))
					settle(time.Minute)
					seen.want(t, c.want)
				})
			})
		}
	}
}

func TestOwnChanges_includeThoseThatTheWatchDoesNotShow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		api := w.clientset().AppsV1().Deployments("default")
		d := createDeployment(t, api)
		var seen lines
		start(t, hark.New(w.client, hark.Options[metav1.PartialObjectMetadata]{Logger: quiet, GVK: appsv1.SchemeGroupVersion.WithKind("Deployment"),
			Reconcile: func(ctx context.Context, _ *hark.Cache, _ hark.Key, _ *metav1.PartialObjectMetadata) (hark.Result, error) {
				seen.add(fmt.Sprint(unconditionally(updateStatus)(ctx, api, d, d.Status.Replicas+1)))
				return hark.Result{}, hark.Permanent(errors.New("no"))
			}}))
		settle(time.Minute)
		seen.want(t, "<nil>")
	})
}

// Real servers also make such versions for some applies and scales that change nothing.
func TestOwnChanges_includeThoseOfManagedFieldsAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		api := w.clientset().CoreV1()
		must(t, applyA(t.Context(), api, nil, "constant"))
		var seen lines
		start(t, hark.New(w.client, hark.Options[corev1.ConfigMap]{Logger: quiet,
			Reconcile: func(ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
				applied := applycorev1.ConfigMap("a", "default").WithData(m.Data)
				changed, err := api.ConfigMaps("default").Apply(ctx, applied, metav1.ApplyOptions{FieldManager: "after-" + m.ResourceVersion})
				must(t, err)
				seen.add(fmt.Sprint("new version ", changed.ResourceVersion != m.ResourceVersion))
				return hark.Result{}, hark.Permanent(errors.New("no"))
			}}))
		settle(time.Minute)
		seen.want(t, "new version true")
	})
}

// The server removes such a Pod in two steps, and the response to the deletion of a collection does not say so.
func TestOwnChanges_includeTheRemovalOfAPodWithoutANode(t *testing.T) {
	write := func(ctx context.Context, api corev1client.CoreV1Interface, m *corev1.ConfigMap) error {
		pods := api.Pods("default")
		pod := &corev1.Pod{ObjectMeta: childOf(m, "child").ObjectMeta, Spec: onePodContainer}
		return errors.Join(errorOf(pods.Create(ctx, pod, metav1.CreateOptions{})), pods.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	}
	for _, pods := range []hark.Watch{hark.Owns[corev1.Pod](), hark.Owns[corev1.Pod]().OnDemand()} {
		for _, lateEvents := range []bool{true, false} {
			synctest.Test(t, func(t *testing.T) {
				w := newSlowWorld(t, lateEvents)
				must(t, w.Create(t.Context(), configMap("a")))
				api := w.clientset().CoreV1()
				var seen lines
				start(t, hark.New(w.client, hark.Options[corev1.ConfigMap]{Logger: quiet, Watches: []hark.Watch{pods},
					Reconcile: func(ctx context.Context, _ *hark.Cache, _ hark.Key, m *corev1.ConfigMap) (hark.Result, error) {
						seen.add(fmt.Sprint(write(ctx, api, m)))
						return hark.Result{}, hark.Permanent(errors.New("no"))
					}}))
				settle(time.Minute)
				seen.want(t, "<nil>")
			})
		}
	}
}

var onePodContainer = corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "image"}}}
