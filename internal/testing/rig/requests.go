package rig

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	appsv1client "k8s.io/client-go/kubernetes/typed/apps/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/gocampus/hark/harktest"
)

// This file has helpers that write to the server of a Rig, and that count the
// requests which the server has received.

// CreateMany creates n ConfigMaps, named PREFIX0, PREFIX1 and so on, with the
// label tenant=PREFIX. It bypasses r.Client, as another process would.
func CreateMany(t *testing.T, r Rig, namespace, prefix string, n int) {
	for i := range n {
		m := ConfigMap(fmt.Sprint(prefix, i))
		m.Namespace = namespace
		m.Labels = map[string]string{"tenant": prefix}
		Must(t, r.Create(t.Context(), m))
	}
}

// CreatePod creates a Pod with the label app=NAME, bypassing r.Client. The Pod is
// bound to a node, so an eviction leaves it terminating instead of removing it
// at once.
func CreatePod(t *testing.T, r Rig, namespace, name string) {
	pod := &corev1.Pod{
		Namespace: namespace, Name: name, Labels: map[string]string{"app": name},
		Spec: PodSpec,
	}
	pod.Spec.NodeName = "node"
	Must(t, r.Create(t.Context(), pod))
}

// Evict evicts a Pod with r.Clientset, so that Hark sees the response.
func Evict(ctx context.Context, r Rig, namespace, name string) error {
	return r.Clientset().CoreV1().Pods(namespace).EvictV1(ctx, &policyv1.Eviction{
		Namespace: namespace, Name: name,
	})
}

// CreateDeployment creates the Deployment "a", which has a finalizer.
func CreateDeployment(t *testing.T, api appsv1client.DeploymentInterface) *appsv1.Deployment {
	labels := map[string]string{"app": "a"}
	d, err := api.Create(t.Context(), &appsv1.Deployment{
		Name: "a", Finalizers: []string{"example.com/x"},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: PodSpec},
		},
	}, metav1.CreateOptions{})
	Must(t, err)
	return d
}

// UpdateScale sets the replicas of a Deployment through its scale subresource.
func UpdateScale(
	ctx context.Context, api appsv1client.DeploymentInterface, d *appsv1.Deployment, n int32,
) error {
	scale := &autoscalingv1.Scale{
		Name: d.Name,
		Spec: autoscalingv1.ScaleSpec{Replicas: n},
	}
	return ErrorOf(api.UpdateScale(ctx, d.Name, scale, metav1.UpdateOptions{}))
}

// SetData sets data[key] in the ConfigMap default/a, by a merge patch in the
// name of fieldManager. value is formatted with %v, and is not escaped for JSON.
func SetData(
	ctx context.Context, api corev1client.CoreV1Interface, fieldManager, key string, value any,
) error {
	patch := fmt.Appendf(nil, `{"data":{%q:"%v"}}`, key, value)
	return ErrorOf(api.ConfigMaps("default").Patch(
		ctx, "a", types.MergePatchType, patch, metav1.PatchOptions{FieldManager: fieldManager}))
}

// ServeWidgets says whether the server serves the version of the WidgetDefinition that it
// has. The objects stay either way.
func ServeWidgets(t *testing.T, r Rig, isServed bool) {
	patch := fmt.Appendf(nil, `[{"op":"replace","path":"/spec/versions/0/served","value":%t}]`, isServed)
	Must(t, r.Patch(t.Context(), WidgetDefinition("Namespaced"), types.JSONPatchType, patch))
	r.CloseWatches()
}

// Revoke makes the server forbid all requests in a namespace, as if the Role of the process
// had been deleted there, until restore is called.
func Revoke(r Rig, namespace string) (restore func()) {
	restore = r.Inject(harktest.Fault{Namespace: namespace, Code: http.StatusForbidden})
	r.CloseWatches() // the server authorizes a watch only at its start
	return restore
}

// ErrorOf returns only the error of a call with two results.
func ErrorOf[T any](_ T, err error) error { return err }

// CountRequests returns how many of the server's requests so far match.
func CountRequests(r Rig, matches func(harktest.Request) bool) (n int) {
	for _, request := range r.Requests() {
		if matches(request) {
			n++
		}
	}
	return n
}

// CountMapRequests counts the requests for ConfigMaps that match.
func CountMapRequests(r Rig, matches func(harktest.Request) bool) int {
	return CountRequests(r, func(request harktest.Request) bool {
		return request.Resource == "configmaps" && matches(request)
	})
}

// IsSmallList reports whether a request is a list in one namespace, such as an
// informer sends to confirm the result of a write. An informer's initial list
// does not match as long as the server supports streaming lists, because a
// streaming list has the verb watch.
func IsSmallList(r harktest.Request) bool { return r.Verb == "list" && r.Namespace != "" }

// IsWatch reports whether a request is a watch.
func IsWatch(r harktest.Request) bool { return r.Verb == "watch" }
