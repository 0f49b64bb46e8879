// Command first keeps the number of its Pods in the annotation "pods" of each Deployment.
package main

import (
	"context"
	"log"
	"os/signal"
	"strconv"
	"syscall"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/kube"
)

func main() {
	config, _, err := kube.LoadConfig(kube.ConfigOptions{})
	if err != nil {
		log.Fatal(err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, config); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, config *rest.Config) error {
	client, err := kube.New(config, kube.Options{})
	if err != nil {
		return err
	}
	api := kubernetes.NewForConfigOrDie(config).AppsV1()
	return hark.New(client, hark.Options[appsv1.Deployment]{
		Name:    "count-pods",
		Watches: []hark.Watch{hark.Watches[corev1.Pod](deploymentOf)},
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, d *appsv1.Deployment) (hark.Result, error) {
			if d == nil { // hark.LastState says why
				return hark.Result{}, nil
			}
			pods, err := hark.List[corev1.Pod](c, hark.InNamespace(k.Namespace), hark.MatchingLabels(d.Spec.Selector.MatchLabels))
			if err != nil || d.Annotations["pods"] == strconv.Itoa(len(pods)) {
				return hark.Result{}, err
			}
			metav1.SetMetaDataAnnotation(&d.ObjectMeta, "pods", strconv.Itoa(len(pods)))
			_, err = api.Deployments(k.Namespace).Update(ctx, d, metav1.UpdateOptions{})
			return hark.Result{}, err // after an error, such as a conflict, it runs again
		},
	}).Run(ctx)
}

// deploymentOf returns the Deployment to look at when a Pod changes: by convention, its label
// "app". Other mappings can look up objects in the cache, as Reconcile does.
func deploymentOf(_ *hark.Cache, pod *corev1.Pod) ([]hark.Key, error) {
	return []hark.Key{{Namespace: pod.Namespace, Name: pod.Labels["app"]}}, nil
}
