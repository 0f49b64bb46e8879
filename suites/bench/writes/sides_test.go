//go:build unix

package writes

import (
	"context"
	"errors"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applyapps "k8s.io/client-go/applyconfigurations/apps/v1"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applymeta "k8s.io/client-go/applyconfigurations/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	metricsserver "sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/kube"
)

// children are the objects that one owner should have.
type children struct {
	owner      *corev1.ConfigMap
	deployment *applyapps.DeploymentApplyConfiguration
	service    *applycore.ServiceApplyConfiguration
}

func labelsOf(owner *corev1.ConfigMap) map[string]string {
	return map[string]string{"example.com/site": owner.Name}
}

func childrenOf(owner *corev1.ConfigMap, image string) children {
	pod := applycore.PodTemplateSpec().
		WithLabels(labelsOf(owner)).
		WithSpec(applycore.PodSpec().WithContainers(applycore.Container().WithName("server").WithImage(image)))
	deployment := applyapps.DeploymentSpec().
		WithReplicas(2).
		WithSelector(applymeta.LabelSelector().WithMatchLabels(labelsOf(owner))).
		WithTemplate(pod)
	service := applycore.ServiceSpec().
		WithSelector(labelsOf(owner)).
		WithPorts(applycore.ServicePort().WithPort(80))

	return children{
		owner:      owner,
		deployment: applyapps.Deployment(owner.Name, owner.Namespace).WithSpec(deployment),
		service:    applycore.Service(owner.Name, owner.Namespace).WithSpec(service),
	}
}

func applyIfNeeded(ctx context.Context, c *hark.Cache, _ kubernetes.Interface, want children) error {
	_, deploymentErr := hark.Apply[appsv1.Deployment](ctx, c, want.deployment)
	_, serviceErr := hark.Apply[corev1.Service](ctx, c, want.service)
	return errors.Join(deploymentErr, serviceErr)
}

func applyAlways(ctx context.Context, _ *hark.Cache, api kubernetes.Interface, want children) error {
	owner := applymeta.OwnerReference().
		WithAPIVersion("v1").WithKind("ConfigMap").WithName(want.owner.Name).WithUID(want.owner.UID).
		WithController(true).WithBlockOwnerDeletion(true)
	options := metav1.ApplyOptions{FieldManager: "bench", Force: true}

	_, deploymentErr := api.AppsV1().Deployments(want.owner.Namespace).
		Apply(ctx, want.deployment.WithOwnerReferences(owner), options)
	_, serviceErr := api.CoreV1().Services(want.owner.Namespace).
		Apply(ctx, want.service.WithOwnerReferences(owner), options)
	return errors.Join(deploymentErr, serviceErr)
}

func onHark(write func(context.Context, *hark.Cache, kubernetes.Interface, children) error) side {
	return func(ctx context.Context, config *rest.Config, w *work) error {
		c, err := kube.New(config, kube.Options{})
		if err != nil {
			return err
		}
		api := kubernetes.NewForConfigOrDie(c.Config())

		manager := hark.NewManager(c, hark.ManagerOptions{Namespaces: informer.NamedNamespaces(w.namespace)})
		hark.New(manager, hark.Options[corev1.ConfigMap]{
			Workers: 1, // as in controller-runtime
			Watches: []hark.Watch{hark.Owns[appsv1.Deployment](), hark.Owns[corev1.Service]()},
			Reconcile: func(
				ctx context.Context, c *hark.Cache, k hark.Key, owner *corev1.ConfigMap,
			) (hark.Result, error) {
				err := write(ctx, c, api, childrenOf(owner, w.image))
				return hark.Result{RequeueAfter: w.record(k.Name, err)}, err
			},
		})
		return manager.Run(ctx)
	}
}

func onControllerRuntime(ctx context.Context, config *rest.Config, w *work) error {
	manager, err := ctrl.NewManager(config, ctrl.Options{
		Cache:      cache.Options{DefaultNamespaces: map[string]cache.Config{w.namespace: {}}},
		Metrics:    metricsserver.Options{BindAddress: "0"},
		Controller: ctrlconfig.Controller{SkipNameValidation: new(true)},
	})
	if err != nil {
		return err
	}

	err = ctrl.NewControllerManagedBy(manager).
		For(&corev1.ConfigMap{}).
		Owns(&appsv1.Deployment{}).
		Owns(&corev1.Service{}).
		Complete(reconcile.AsReconciler(manager.GetClient(), patcher{manager.GetClient(), w}))
	if err != nil {
		return err
	}
	return manager.Start(ctx)
}

// patcher sets single fields, as CreateOrPatch requires. If it replaced a whole list,
// that would lack the server's defaults, and each reconcile would send a patch.
type patcher struct {
	client client.Client
	work   *work
}

func (p patcher) Reconcile(ctx context.Context, owner *corev1.ConfigMap) (ctrl.Result, error) {
	name := metav1.ObjectMeta{Namespace: owner.Namespace, Name: owner.Name}

	d := &appsv1.Deployment{ObjectMeta: name}
	_, deploymentErr := controllerutil.CreateOrPatch(ctx, p.client, d, func() error {
		setDeployment(d, owner, p.work.image)
		return controllerutil.SetControllerReference(owner, d, p.client.Scheme())
	})

	s := &corev1.Service{ObjectMeta: name}
	_, serviceErr := controllerutil.CreateOrPatch(ctx, p.client, s, func() error {
		s.Spec.Selector = labelsOf(owner)
		if len(s.Spec.Ports) == 0 {
			s.Spec.Ports = make([]corev1.ServicePort, 1)
		}
		s.Spec.Ports[0].Port = 80
		return controllerutil.SetControllerReference(owner, s, p.client.Scheme())
	})

	err := errors.Join(deploymentErr, serviceErr)
	return ctrl.Result{RequeueAfter: p.work.record(owner.Name, err)}, err
}

func setDeployment(d *appsv1.Deployment, owner *corev1.ConfigMap, image string) {
	d.Spec.Replicas = new(int32(2))
	d.Spec.Selector = &metav1.LabelSelector{MatchLabels: labelsOf(owner)}
	d.Spec.Template.Labels = labelsOf(owner)
	if len(d.Spec.Template.Spec.Containers) == 0 {
		d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "server"}}
	}
	d.Spec.Template.Spec.Containers[0].Image = image
}
