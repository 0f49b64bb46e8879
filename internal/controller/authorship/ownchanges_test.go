package authorship_test

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	appsv1client "k8s.io/client-go/kubernetes/typed/apps/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/kube"
)

// deploymentWrite writes a Deployment that has come from the cache. It changes nothing if n is 1.
type deploymentWrite func(
	ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32,
) error

func patchDeployment(patchType types.PatchType, format string, subresources ...string) deploymentWrite {
	return func(
		ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32,
	) error {
		return rig.ErrorOf(api.Patch(
			ctx, d.Name, patchType, fmt.Appendf(nil, format, n),
			metav1.PatchOptions{FieldManager: "test"}, subresources...))
	}
}

// afterGet makes a write with the server's state, as retry.RetryOnConflict does.
func afterGet(write deploymentWrite) deploymentWrite {
	return func(
		ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32,
	) error {
		d, err := api.Get(ctx, d.Name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		return write(ctx, api, d, n)
	}
}

func unconditionally(write deploymentWrite) deploymentWrite {
	return func(
		ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32,
	) error {
		d.ResourceVersion = ""
		return write(ctx, api, d, n)
	}
}

func updateSpec(
	ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32,
) error {
	d.Spec.Replicas = &n
	return rig.ErrorOf(api.Update(ctx, d, metav1.UpdateOptions{}))
}

func updateStatus(
	ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32,
) error {
	d.Status.Replicas = n
	return rig.ErrorOf(api.UpdateStatus(ctx, d, metav1.UpdateOptions{}))
}

func patchWithLock(
	ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32,
) error {
	return patchDeployment(types.MergePatchType,
		`{"metadata":{"resourceVersion":"`+d.ResourceVersion+`"},"spec":{"replicas":%d}}`)(ctx, api, d, n)
}

func deleteDeployment(
	ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, _ int32,
) error {
	return api.Delete(ctx, d.Name, metav1.DeleteOptions{})
}

// The server answers a write that changes nothing with the newest version, which another writer has made.
func TestOwnChanges_loseNoChangeBehindAWriteThatChangesNothing(t *testing.T) {
	otherSpec := patchDeployment(types.MergePatchType, `{"spec":{"minReadySeconds":%d}}`)
	otherCondition := patchDeployment(types.StrategicMergePatchType,
		`{"status":{"conditions":[{"type":"Other","status":"True","message":"%d"}]}}`, "status")
	const conditions = `"conditions":[{"type":"Own","status":"True","message":"%d","lastUpdateTime":null}]`

	for name, c := range map[string]struct{ own, other deploymentWrite }{
		"update":                         {afterGet(updateSpec), otherSpec},
		"update of the status":           {afterGet(updateStatus), otherCondition},
		"unconditional update":           {unconditionally(updateSpec), otherCondition},
		"unconditional update of status": {unconditionally(updateStatus), otherSpec},
		"update of the scale":            {rig.UpdateScale, otherSpec},
		"patch of the scale": {
			patchDeployment(types.MergePatchType, `{"spec":{"replicas":%d}}`, "scale"),
			otherSpec,
		},
		"patch with a lock": {afterGet(patchWithLock), otherSpec},
		"patch of a list element": {
			patchDeployment(types.StrategicMergePatchType, `{"status":{`+conditions+`}}`, "status"),
			otherCondition,
		},
		"patch with an order": {
			patchDeployment(types.StrategicMergePatchType,
				`{"status":{"$setElementOrder/conditions":[{"type":"Own"}],`+conditions+`}}`, "status"),
			patchDeployment(types.MergePatchType, `{"status":{"replicas":%d}}`, "status"),
		},
		"deletion": {deleteDeployment, otherCondition},
		"JSON patch of one field in a list": {
			patchDeployment(types.JSONPatchType,
				`[{"op":"add","path":"/spec/template/spec/containers/0/workingDir","value":"/%d"}]`),
			patchDeployment(types.JSONPatchType,
				`[{"op":"add","path":"/spec/template/spec/containers/0/image","value":"repaired:%d"}]`),
		},
		"patch of the status that has a spec": {
			patchDeployment(types.MergePatchType,
				`{"spec":{"minReadySeconds":0},"status":{"replicas":%d}}`, "status"),
			otherSpec,
		},
	} {
		for _, lateEvents := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, late events %t", name, lateEvents), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					testWriteThatChangesNothing[appsv1.Deployment](t, newSlowRig(t, lateEvents), c.own, c.other)
				})
			})
			t.Run(fmt.Sprintf("%s, late events %t, metadata only", name, lateEvents), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					testWriteThatChangesNothing[metav1.PartialObjectMetadata](
						t, newSlowRig(t, lateEvents), c.own, c.other)
				})
			})
		}
	}
}

// testWriteThatChangesNothing lets another writer change the object during the
// first reconcile, just before a write of that reconcile that changes nothing.
// The change must cause a second reconcile, whose write must not cause a third.
func testWriteThatChangesNothing[T any](t *testing.T, w rig.Rig, own, other deploymentWrite) {
	api := w.Clientset().AppsV1().Deployments("default")
	foreign := appsv1client.NewForConfigOrDie(w.Config()).Deployments("default")
	d := rig.CreateDeployment(t, api)
	// After this write, repeating it changes nothing.
	rig.Must(t, own(t.Context(), api, d, 1))

	var seen rig.Lines
	var n int32
	rig.Start(t, hark.New(w.Manager(), hark.Options[T]{
		GVK: appsv1.SchemeGroupVersion.WithKind("Deployment"),
		Reconcile: func(ctx context.Context, _ *hark.Cache, k hark.Key, _ *T) (hark.Result, error) {
			d, err := foreign.Get(ctx, k.Name, metav1.GetOptions{})
			rig.Must(t, err)
			n++
			seen.Add(fmt.Sprint(n))
			if n == 1 {
				rig.Must(t, other(ctx, foreign, d, 7))
			}
			rig.Must(t, own(ctx, api, d, 1))
			return hark.Result{}, hark.Permanent(errors.New("no"))
		},
	}))

	rig.Settle(5 * time.Second)
	seen.Want(t, "1, 2")
	rig.Settle(time.Hour)
	seen.Want(t, "")
}

type replicasView struct {
	kube.View[appsv1.Deployment]
	Status struct {
		Replicas int32 `json:"replicas"`
	} `json:"status"`
}

// Each reconcile writes something new, and fails. The client has client-go's
// default rate limit.
func TestOwnChanges_keepTheBackoffWithoutARequest(t *testing.T) {
	type write func(ctx context.Context, api *kubernetes.Clientset, owner *appsv1.Deployment, n int32) error
	ofDeployment := func(write deploymentWrite) write {
		return func(ctx context.Context, api *kubernetes.Clientset, owner *appsv1.Deployment, n int32) error {
			return write(ctx, api.AppsV1().Deployments("default"), owner.DeepCopy(), n)
		}
	}
	patchStatus := ofDeployment(patchDeployment(types.MergePatchType, `{"status":{"replicas":%d}}`, "status"))
	patchChild := func(ctx context.Context, api *kubernetes.Clientset, _ *appsv1.Deployment, n int32) error {
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{"try":"%d"}}}`, n)
		return rig.ErrorOf(api.CoreV1().Pods("default").Patch(
			ctx, "child", types.MergePatchType, patch, metav1.PatchOptions{}))
	}

	// The server removes a Pod without a node in two steps, and the response for a collection does not say so.
	replacePods := func(
		ctx context.Context, api *kubernetes.Clientset, owner *appsv1.Deployment, n int32,
	) error {
		pods := api.CoreV1().Pods("default")
		return errors.Join(
			rig.ErrorOf(pods.Create(ctx, podOf(owner, fmt.Sprint("child-", n)), metav1.CreateOptions{})),
			pods.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
	}

	pods := hark.Owns[corev1.Pod]()
	for name, c := range map[string]struct {
		run     func(*testing.T, rig.Rig, []hark.Watch, func(context.Context) error)
		watches []hark.Watch
		write   write
	}{
		"whole objects": {runDeployments[appsv1.Deployment], nil, patchStatus},
		"a view":        {runDeployments[replicasView], nil, patchStatus},
		"metadata":      {runDeployments[metav1.PartialObjectMetadata], nil, patchStatus},
		"unconditional updates": {
			runDeployments[appsv1.Deployment],
			nil,
			ofDeployment(unconditionally(updateStatus)),
		},
		"scale":             {runDeployments[appsv1.Deployment], nil, ofDeployment(rig.UpdateScale)},
		"a child":           {runDeployments[appsv1.Deployment], []hark.Watch{pods}, patchChild},
		"a child on demand": {runDeployments[appsv1.Deployment], []hark.Watch{pods.OnDemand()}, patchChild},
		"a collection":      {runDeployments[appsv1.Deployment], []hark.Watch{pods}, replacePods},
	} {
		failures := []error{hark.Permanent(errors.New("parked"))}
		if c.watches == nil { // the change of a child ends a backoff
			failures = append(failures, errors.New("retried"))
		}

		for _, failure := range failures {
			for _, lateEvents := range []bool{true, false} {
				t.Run(fmt.Sprintf("%s, %v, late events %t", name, failure, lateEvents), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						w := newSlowRig(t, lateEvents)
						api, err := kubernetes.NewForConfigAndClient(w.Client.Config(), w.Client.HTTP())
						rig.Must(t, err)
						owner := rig.CreateDeployment(t, api.AppsV1().Deployments("default"))
						rig.Must(t, w.Create(t.Context(), podOf(owner, "child")))

						var runs atomic.Int32
						c.run(t, w, c.watches, func(ctx context.Context) error {
							return cmp.Or(c.write(ctx, api, owner, runs.Add(1)+1), failure)
						})

						rig.Settle(time.Hour)

						// The default backoff doubles from 10 ms to 1000 s, which allows
						// about 20 tries in an hour.
						const byBackoff = 20
						if n := runs.Load(); n == 0 || n > 2*byBackoff {
							t.Errorf("%d reconciles in an hour; the backoff allows %d", n, byBackoff)
						}
						if lists := rig.CountRequests(w, rig.IsSmallList); lists > 0 {
							t.Errorf("%d lists", lists)
						}
					})
				})
			}
		}
	}
}

func runDeployments[T any](
	t *testing.T, w rig.Rig, watches []hark.Watch, reconcile func(context.Context) error,
) {
	rig.Start(t, hark.New(w.Manager(), hark.Options[T]{
		GVK:     appsv1.SchemeGroupVersion.WithKind("Deployment"),
		Watches: watches,
		Reconcile: func(ctx context.Context, _ *hark.Cache, _ hark.Key, _ *T) (hark.Result, error) {
			return hark.Result{}, reconcile(ctx)
		},
	}))
}

func podOf(owner *appsv1.Deployment, name string) *corev1.Pod {
	reference := metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind("Deployment"))
	meta := metav1.ObjectMeta{
		Namespace:       "default",
		Name:            name,
		OwnerReferences: []metav1.OwnerReference{*reference},
	}
	return &corev1.Pod{ObjectMeta: meta, Spec: rig.PodSpec}
}

type dataView struct {
	kube.View[corev1.ConfigMap]
	Data map[string]string `json:"data"`
}

// Each reconcile records its failure with a patch. The client has client-go's
// default rate limit of 5 requests a second.
func TestOwnChanges_ofParkedKeysLeaveTheRateLimitFree(t *testing.T) {
	randtest.SkipInRepetition(t)
	t.Run("whole objects", func(t *testing.T) {
		synctest.Test(t, parkKeysThatPatch[corev1.ConfigMap]("configmaps"))
	})
	t.Run("a view", func(t *testing.T) { synctest.Test(t, parkKeysThatPatch[dataView]("configmaps")) })
	t.Run("a child on demand", func(t *testing.T) {
		synctest.Test(t, parkKeysThatPatch[corev1.ConfigMap]("secrets", hark.Owns[corev1.Secret]().OnDemand()))
	})
}

// parkKeysThatPatch returns a test in which each key patches the object of its name in a resource.
func parkKeysThatPatch[T any](resource string, watches ...hark.Watch) func(*testing.T) {
	return func(t *testing.T) {
		const keys = 100
		w := rig.New(t)
		for n := range keys {
			owner := rig.ConfigMap(fmt.Sprint("m", n))
			rig.Must(t, w.Create(t.Context(), owner))
			rig.Must(t, w.Create(t.Context(), rig.ChildOf(owner, owner.Name)))
		}

		config := w.Client.Config()
		config.QPS = 5
		config.Burst = 10
		api, err := kubernetes.NewForConfigAndClient(config, w.Client.HTTP())
		rig.Must(t, err)

		var runs atomic.Int32
		rig.Start(t, hark.New(w.Manager(), hark.Options[T]{
			Watches: watches,
			Reconcile: func(ctx context.Context, _ *hark.Cache, k hark.Key, _ *T) (hark.Result, error) {
				patch := fmt.Appendf(nil, `{"data":{"failed":"%08d"}}`, runs.Add(1)) // also valid as base64
				request := api.CoreV1().RESTClient().Patch(types.MergePatchType).
					Namespace(k.Namespace).Resource(resource).Name(k.Name)
				return hark.Result{}, cmp.Or(
					request.Body(patch).Do(ctx).Error(), hark.Permanent(errors.New("no")))
			},
		}))

		// The event of a patch may be another writer's change, so it runs the
		// parked key again: at once the first time, and then after pauses that
		// double from one minute.
		began := time.Now()
		for _, bound := range []struct {
			after      time.Duration
			runsPerKey int32
		}{
			{55 * time.Second, 2},
			{150 * time.Second, 3},
			{10 * time.Minute, 5},
			{time.Hour, 9},
		} {
			rig.Settle(bound.after - time.Since(began))
			if n := runs.Load(); n < keys || n > bound.runsPerKey*keys {
				t.Errorf("%d reconciles after %v; want %d to %d", n, bound.after, keys, bound.runsPerKey*keys)
			}
		}
	}
}
