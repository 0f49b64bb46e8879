package hark_test

import (
	"context"
	"fmt"
	"log"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
)

// atLeastThree is a complete controller. It gives each Deployment of a namespace at least three
// replicas.
func atLeastThree(ctx context.Context, client *kube.Client, namespace string) error {
	api := kubernetes.NewForConfigOrDie(client.Config()).AppsV1()
	reconcile := func(
		ctx context.Context, _ *hark.Cache, k hark.Key, d *appsv1.Deployment,
	) (hark.Result, error) {
		if d == nil || *d.Spec.Replicas >= 3 { // d is nil after a deletion
			return hark.Result{}, nil
		}
		d.Spec.Replicas = ptr.To[int32](3)
		_, err := api.Deployments(k.Namespace).Update(ctx, d, metav1.UpdateOptions{})
		return hark.Result{}, err // an error is retried
	}
	manager := hark.NewManager(client, hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(namespace),
	})
	hark.New(manager, hark.Options[appsv1.Deployment]{Reconcile: reconcile})
	return manager.Run(ctx)
}

// The controller scales a Deployment from one replica to three. With a real cluster, get the
// client from kube.Connect.
func Example() {
	server, err := harktest.New(harktest.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	defer server.Close()
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		fmt.Println(err)
		return
	}
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	done := make(chan error)
	go func() { done <- atLeastThree(ctx, client, "default") }()

	labels := map[string]string{"app": "web"}
	web := &appsv1.Deployment{
		Namespace: "default", Name: "web",
		Spec: appsv1.DeploymentSpec{
			Replicas: ptr.To[int32](1),
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx:1.27"}}},
			},
		},
	}
	deployments := kubernetes.NewForConfigOrDie(server.Config()).AppsV1().Deployments("default")
	if _, err := deployments.Create(ctx, web, metav1.CreateOptions{}); err != nil {
		fmt.Println(err)
	}
	watching, err := deployments.Watch(ctx, metav1.ListOptions{})
	if err != nil {
		fmt.Println(err)
		return
	}
	for event := range watching.ResultChan() {
		d := event.Object.(*appsv1.Deployment)
		if *d.Spec.Replicas == 3 {
			fmt.Println(d.Name, "has", *d.Spec.Replicas, "replicas")
			break
		}
	}
	watching.Stop()
	stop()
	fmt.Println("ended:", <-done)
	// Output:
	// web has 3 replicas
	// ended: <nil>
}

// This controller caches only its own Secrets, and the content of only those that it reads.
func ExampleWatch() {
	secrets := hark.Owns[corev1.Secret]().WithLabelSelector("app.kubernetes.io/managed-by=me").OnDemand()
	_ = hark.Options[appsv1.Deployment]{Watches: []hark.Watch{secrets}}
}

// Each ConfigMap names a Secret. The mapping finds the ConfigMaps of a Secret
// with an index, so they are reconciled when that Secret changes.
func ExampleWatches() {
	bySecret := hark.IndexField("secret", func(m *corev1.ConfigMap) []string {
		return []string{m.Data["secret"]}
	})
	configMapsOf := func(ctx context.Context, c *hark.Cache, secret *corev1.Secret) ([]hark.Key, error) {
		configMaps, err := hark.ListReadOnly[corev1.ConfigMap](ctx, c,
			hark.InNamespace(secret.Namespace), hark.MatchingField("secret", secret.Name))
		var keys []hark.Key
		for _, m := range configMaps {
			keys = append(keys, hark.Key{Namespace: m.Namespace, Name: m.Name})
		}
		return keys, err
	}

	// With a real cluster, get the client from kube.Connect.
	server, err := harktest.New(harktest.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer server.Close()
	client, err := kube.New(server.Config(), kube.Options{})
	if err != nil {
		log.Fatal(err)
	}

	reconciled := make(chan hark.Key, 10)
	manager := hark.NewManager(client, hark.ManagerOptions{})
	controller := hark.New(manager, hark.Options[corev1.ConfigMap]{
		Indexes: []hark.Index{bySecret},
		Watches: []hark.Watch{hark.Watches(configMapsOf)},
		Reconcile: func(_ context.Context, _ *hark.Cache, k hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			reconciled <- k
			return hark.Result{}, nil
		},
	})
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error)
	go func() { done <- manager.Run(ctx) }()
	<-controller.Synced()

	create := func(object harktest.Object) {
		if err := server.Create(ctx, object); err != nil {
			log.Fatal(err)
		}
	}
	create(&corev1.ConfigMap{
		Namespace: "default", Name: "web",
		Data: map[string]string{"secret": "tls"},
	})
	fmt.Println("the new ConfigMap reconciles", <-reconciled)
	create(&corev1.Secret{Namespace: "default", Name: "tls"})
	fmt.Println("its Secret reconciles", <-reconciled)

	stop()
	fmt.Println("ended:", <-done)
	// Output:
	// the new ConfigMap reconciles default/web
	// its Secret reconciles default/web
	// ended: <nil>
}

// A Service is reconciled again when one of its pods comes, goes or gets an
// address. Other changes of the pods wake nobody.
func ExampleReads_view() {
	type Endpoint struct {
		kube.View[corev1.Pod]
		Metadata struct {
			Name string `json:"name"`
		} `json:"metadata"`
		Status struct {
			PodIP string `json:"podIP"`
		} `json:"status"`
	}

	_ = hark.Options[corev1.Service]{
		Watches: []hark.Watch{hark.Reads[Endpoint]()},
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, service *corev1.Service) (hark.Result, error) {
			if service == nil {
				return hark.Result{}, nil
			}
			pods, err := hark.ListReadOnly[Endpoint](ctx, c, hark.InNamespace(k.Namespace), hark.MatchingLabels(service.Spec.Selector))
			for _, pod := range pods {
				fmt.Println(k, pod.Metadata.Name, pod.Status.PodIP)
			}
			return hark.Result{}, err
		},
	}
}
