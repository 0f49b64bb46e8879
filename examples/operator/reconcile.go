package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	applyapps "k8s.io/client-go/applyconfigurations/apps/v1"
	applycore "k8s.io/client-go/applyconfigurations/core/v1"
	applymeta "k8s.io/client-go/applyconfigurations/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/record"

	"github.com/gocampus/hark"
)

// reconciler reads from Hark's cache, and writes with client-go.
type reconciler struct {
	api    kubernetes.Interface
	sites  siteClient
	events record.EventRecorder
	zone   string // the directory of the DNS records
}

// reconcile writes the Deployment, the Service and the DNS record of a Site,
// and reports the progress in its Ready condition. site is never nil, because the
// controller has a finalizer: a Site that is being deleted goes to cleanup.
func (r reconciler) reconcile(
	ctx context.Context, c *hark.Cache, k hark.Key, site *Site,
) (hark.Result, error) {
	secretKey := hark.Key{Namespace: k.Namespace, Name: site.Spec.Secret}
	secret, err := hark.Get[corev1.Secret](ctx, c, secretKey)
	if apierrors.IsNotFound(err) {
		// No retry is needed. Hark tracks the read, so the creation of the
		// Secret triggers another reconcile.
		err = r.setReady(ctx, site, metav1.ConditionFalse, "SecretMissing", err.Error())
		return hark.Result{}, err
	}
	if err != nil {
		return hark.Result{}, err
	}

	deployment, service, err := r.apply(ctx, site, secret)
	if err != nil {
		return hark.Result{}, err
	}
	if err := os.WriteFile(r.recordPath(k), []byte(service.Spec.ClusterIP), 0o644); err != nil {
		return hark.Result{}, err
	}

	// There is no need to poll for the rollout. The Site owns the Deployment, so
	// each change of its status triggers another reconcile.
	want := site.Spec.Replicas
	message := fmt.Sprintf("%d of %d pods are ready", deployment.Status.ReadyReplicas, want)
	if !isRolledOut(deployment, want) {
		return hark.Result{}, r.setReady(ctx, site, metav1.ConditionFalse, "Progressing", message)
	}
	return hark.Result{}, r.setReady(ctx, site, metav1.ConditionTrue, "Available", message)
}

// isRolledOut reports whether d has exactly want pods, all up to date and ready.
func isRolledOut(d *appsv1.Deployment, want int32) bool {
	status := d.Status
	if status.ObservedGeneration != d.Generation {
		return false // the status describes an older spec
	}
	return status.Replicas == want && status.UpdatedReplicas == want && status.ReadyReplicas == want
}

// cleanup removes the DNS record of a Site that is being deleted. Hark then
// removes the finalizer, and Kubernetes deletes the Deployment and the Service.
// cleanup may be called twice, so it uses RemoveAll, which accepts a missing file.
func (r reconciler) cleanup(
	_ context.Context, c *hark.Cache, k hark.Key, _ *Site,
) (hark.Result, error) {
	c.Logger().Info("removing the DNS record")
	return hark.Result{}, os.RemoveAll(r.recordPath(k))
}

// recordPath returns the file that stands for the DNS record of a Site.
func (r reconciler) recordPath(k hark.Key) string {
	return filepath.Join(r.zone, k.Name+"."+k.Namespace)
}

// apply writes the Deployment and the Service by server-side apply, and returns
// them as the server has stored them.
func (r reconciler) apply(
	ctx context.Context, site *Site, secret *corev1.Secret,
) (*appsv1.Deployment, *corev1.Service, error) {
	// Force takes back the fields that somebody else has changed. Without it, such
	// a change would make each reconcile fail with a conflict.
	options := metav1.ApplyOptions{FieldManager: operatorName, Force: true}

	deployments := r.api.AppsV1().Deployments(site.Namespace)
	deployment, err := deployments.Apply(ctx, desiredDeployment(site, secret), options)
	if err != nil {
		return nil, nil, err
	}

	services := r.api.CoreV1().Services(site.Namespace)
	service, err := services.Apply(ctx, desiredService(site), options)
	return deployment, service, err
}

func desiredDeployment(site *Site, secret *corev1.Secret) *applyapps.DeploymentApplyConfiguration {
	secretRef := applycore.SecretEnvSource().WithName(secret.Name)
	server := applycore.Container().
		WithName("server").
		WithImage(site.Spec.Image).
		WithEnvFrom(applycore.EnvFromSource().WithSecretRef(secretRef))

	// A container reads its environment only when it starts. The annotation
	// changes with the Secret, which makes the Deployment replace its pods.
	pod := applycore.PodTemplateSpec().
		WithLabels(podLabels(site)).
		WithAnnotations(map[string]string{"example.com/secret-version": secret.ResourceVersion}).
		WithSpec(applycore.PodSpec().WithContainers(server))

	spec := applyapps.DeploymentSpec().
		WithTemplate(pod).
		WithReplicas(site.Spec.Replicas).
		WithSelector(applymeta.LabelSelector().WithMatchLabels(podLabels(site)))
	return applyapps.Deployment(site.Name, site.Namespace).
		WithOwnerReferences(controllerRef(site)).
		WithSpec(spec)
}

func desiredService(site *Site) *applycore.ServiceApplyConfiguration {
	spec := applycore.ServiceSpec().
		WithSelector(podLabels(site)).
		WithPorts(applycore.ServicePort().WithPort(80))
	return applycore.Service(site.Name, site.Namespace).
		WithOwnerReferences(controllerRef(site)).
		WithSpec(spec)
}

func podLabels(site *Site) map[string]string {
	return map[string]string{"example.com/site": site.Name}
}

// controllerRef returns the owner reference by which hark.Owns and the garbage
// collector find an object's Site.
func controllerRef(site *Site) *applymeta.OwnerReferenceApplyConfiguration {
	return applymeta.OwnerReference().
		WithController(true).
		WithAPIVersion(groupVersion.String()).
		WithKind("Site").
		WithName(site.Name).
		WithUID(site.UID)
}

// setReady sets the Ready condition in site, which is this reconcile's own copy.
// Only if that changes the condition does it write the status and send an Event.
func (r reconciler) setReady(
	ctx context.Context, site *Site, status metav1.ConditionStatus, reason, message string,
) error {
	changed := meta.SetStatusCondition(&site.Status.Conditions, metav1.Condition{
		Type:               "Ready",
		Status:             status,
		Reason:             reason,
		Message:            message,
		ObservedGeneration: site.Generation,
	})
	if !changed {
		return nil
	}

	_, err := r.sites.in(site.Namespace).UpdateStatus(ctx, site, metav1.UpdateOptions{})
	if err != nil {
		return err
	}
	r.events.Event(site, corev1.EventTypeNormal, reason, message)
	return nil
}
