// Package summary is a controller that reads several kinds. In each namespace it
// keeps a ConfigMap named summary with the number of ready Pods of each Service.
package summary

import (
	"context"
	"maps"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/gocampus/hark"
)

// name is the name of the controller and of its ConfigMaps.
const name = "summary"

// New adds the controller to a manager. It writes with api.
func New(manager *hark.Manager, api kubernetes.Interface) *hark.Controller[corev1.ConfigMap] {
	return hark.New(manager, hark.Options[corev1.ConfigMap]{
		Name:          name,
		FieldSelector: "metadata.name=" + name,

		// A change of any Service or Pod requeues the summary of its namespace, even
		// if that ConfigMap does not exist yet.
		Watches: []hark.Watch{
			hark.Watches[corev1.Service](toSummary),
			hark.Watches[corev1.Pod](toSummary),
		},
		Reconcile: reconciler{api: api}.reconcile,
	})
}

// reconciler reads from Hark's cache, and writes with client-go.
type reconciler struct{ api kubernetes.Interface }

// reconcile brings the summary of a namespace up to date. summary is nil if the
// ConfigMap does not exist.
func (r reconciler) reconcile(
	ctx context.Context, c *hark.Cache, k hark.Key, summary *corev1.ConfigMap,
) (hark.Result, error) {
	data, err := readyPods(ctx, c, k.Namespace)
	if err != nil {
		return hark.Result{}, err
	}

	configMaps := r.api.CoreV1().ConfigMaps(k.Namespace)
	if summary == nil {
		summary = &corev1.ConfigMap{Name: name, Data: data}
		_, err = configMaps.Create(ctx, summary, metav1.CreateOptions{})
	} else if !maps.Equal(summary.Data, data) {
		summary.Data = data // summary is our own copy, and not the cache's
		_, err = configMaps.Update(ctx, summary, metav1.UpdateOptions{})
	}
	return hark.Result{}, err
}

// toSummary returns the key of the summary in the object's namespace.
func toSummary[O metav1.Object](_ context.Context, _ *hark.Cache, object O) ([]hark.Key, error) {
	return []hark.Key{{Namespace: object.GetNamespace(), Name: name}}, nil
}

// readyPods returns the data of a summary: the number of ready Pods of each
// Service in the namespace, by the name of the Service.
func readyPods(ctx context.Context, c *hark.Cache, namespace string) (map[string]string, error) {
	services, err := hark.List[corev1.Service](ctx, c, hark.InNamespace(namespace))
	if err != nil {
		return nil, err
	}

	data := map[string]string{}
	for _, service := range services {
		// A Service without a selector has no Pods, whereas an empty MatchingLabels
		// would match all of them.
		if len(service.Spec.Selector) == 0 {
			continue
		}

		selector := hark.MatchingLabels(service.Spec.Selector)
		pods, err := hark.List[corev1.Pod](ctx, c, hark.InNamespace(namespace), selector)
		if err != nil {
			return nil, err
		}
		data[service.Name] = strconv.Itoa(countReady(pods))
	}
	return data, nil
}

func countReady(pods []*corev1.Pod) int {
	ready := 0
	for _, pod := range pods {
		if slices.ContainsFunc(pod.Status.Conditions, isReady) {
			ready++
		}
	}
	return ready
}

func isReady(c corev1.PodCondition) bool {
	return c.Type == corev1.PodReady && c.Status == corev1.ConditionTrue
}
