package hark_test

// These functions are the snippets of the pages in docs. A test of
// suites/repository compares them. The test at the end checks the README's
// controller.

import (
	"context"
	"errors"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/utils/ptr"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/replicas"
)

// Site and PodMonitor stand for custom resources.
type (
	Site struct {
		metav1.ObjectMeta `json:"metadata"`
		Spec              struct {
			Secret string `json:"secret"`
		} `json:"spec"`
	}
	PodMonitor struct {
		metav1.ObjectMeta `json:"metadata"`
	}
)

var _ = []any{
	connect, withFinalizer, withFinalizerIfNeeded, withFinalizerOnANode, withGivenCache, withSecret, withPods, withSecretOnDemand,
	inNamespaces, withOptionalKind, withShards,
}

func connect() (kubernetes.Interface, error) {
	client, err := kube.Connect(kube.Options{})
	if err != nil {
		return nil, err
	}
	api := kubernetes.NewForConfigOrDie(client.Config()) // its writes show in the cache
	return api, nil
}

func withFinalizer(publish, unpublish hark.Reconcile[Site]) hark.Options[Site] {
	return hark.Options[Site]{
		Reconcile: publish,
		Finalizer: hark.Finalizer[Site]{Name: "example.com/dns", Cleanup: unpublish},
	}
}

func withFinalizerIfNeeded(releaseAddress hark.Reconcile[corev1.Service]) hark.Options[corev1.Service] {
	return hark.Options[corev1.Service]{
		Finalizer: hark.Finalizer[corev1.Service]{
			Name:    "example.com/address",
			Cleanup: releaseAddress,
			Needed: func(s *corev1.Service) bool {
				return ptr.Deref(s.Spec.LoadBalancerClass, "") == "example.com/balancer"
			},
		},
	}
}

func withFinalizerOnANode(node string, attach, detach hark.Reconcile[corev1.Pod]) hark.Options[corev1.Pod] {
	return hark.Options[corev1.Pod]{
		FieldSelector: "spec.nodeName=" + node,
		Reconcile:     attach,
		Finalizer:     hark.Finalizer[corev1.Pod]{Name: "example.com/device", Cleanup: detach, SelectedOnly: true},
	}
}

func withGivenCache(ctx context.Context, reconcile hark.Reconcile[Site], site *Site, secret *corev1.Secret) (hark.Result, error) {
	cache, err := hark.NewCache([]runtime.Object{secret})
	if err != nil {
		return hark.Result{}, err
	}
	result, err := reconcile(ctx, cache, hark.Key{Namespace: site.Namespace, Name: site.Name}, site)
	return result, err
}

func withSecret(use func(*corev1.Secret, error) error) hark.Options[Site] {
	return hark.Options[Site]{
		Watches: []hark.Watch{hark.Reads[corev1.Secret]()},
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, site *Site) (hark.Result, error) {
			if site == nil {
				return hark.Result{}, nil
			}
			secret, err := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: k.Namespace, Name: site.Spec.Secret})
			return hark.Result{}, use(secret, err)
		},
	}
}

func withPods(use func([]*corev1.Pod) error) hark.Reconcile[Site] {
	return func(ctx context.Context, c *hark.Cache, _ hark.Key, site *Site) (hark.Result, error) {
		pods, err := hark.List[corev1.Pod](ctx, c, hark.ControlledBy(site))
		if err != nil {
			return hark.Result{}, err
		}
		return hark.Result{}, use(pods)
	}
}

func withSecretOnDemand() hark.Options[Site] {
	return hark.Options[Site]{
		Watches: []hark.Watch{hark.Reads[corev1.Secret]().OnDemand()},
	}
}

func inNamespaces() ([]hark.ManagerOptions, error) {
	byName := hark.ManagerOptions{Namespaces: informer.NamedNamespaces("shop", "blog")}
	byLabel := hark.ManagerOptions{Namespaces: informer.LabeledNamespaces("team=web")} // those with these labels, at each moment

	tenants := informer.NewNamespaceSet() // or those that the program sets
	byProgram := hark.ManagerOptions{Namespaces: tenants.Namespaces()}
	err := tenants.Set("shop", "blog")
	return []hark.ManagerOptions{byName, byLabel, byProgram}, err
}

func withOptionalKind(use func(*PodMonitor, error) error) hark.Options[Site] {
	return hark.Options[Site]{
		Watches: []hark.Watch{hark.Owns[PodMonitor]().Optional()},
		Reconcile: func(ctx context.Context, c *hark.Cache, k hark.Key, site *Site) (hark.Result, error) {
			monitor, err := hark.Get[PodMonitor](ctx, c, k)
			if errors.Is(err, hark.ErrKindMissing) {
				return hark.Result{}, nil // the Site is requeued when the CRD is installed
			}
			return hark.Result{}, use(monitor, err)
		},
	}
}

func withShards(ctx context.Context, client *kube.Client, reconcile hark.Reconcile[appsv1.Deployment]) error {
	elector, err := replicas.New(client, replicas.Options{Name: "my-operator", Shards: 32, ByNamespace: true, DivideCache: true})
	if err != nil {
		return err
	}
	manager := hark.NewManager(client, hark.ManagerOptions{Replicas: elector})
	hark.New(manager, hark.Options[appsv1.Deployment]{Reconcile: reconcile})
	return manager.Run(ctx)
}

// atLeastThree is the controller of the README.
func TestAtLeastThree_survivesFaults(t *testing.T) {
	labels := map[string]string{"app": "web"}
	web := &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "web"},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx"}}},
			},
		},
	}
	harktest.Check(t, harktest.Scenario{
		Controller: func(ctx context.Context, config *rest.Config) error {
			client, err := kube.New(config, kube.Options{})
			if err != nil {
				return err
			}
			return atLeastThree(ctx, client, "default")
		},
		Steps: []harktest.Step{
			harktest.CreateStep(web),
			harktest.ChangeStep("scale to 5", web, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(5)) }),
			harktest.ChangeStep("scale to 2", web, func(d *appsv1.Deployment) { d.Spec.Replicas = new(int32(2)) }),
			harktest.DeleteStep(web),
		},
	})
}
