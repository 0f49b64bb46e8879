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
	zone   string
}

func (r reconciler) reconcile(ctx context.Context, c *hark.Cache, k hark.Key, site *Site) (hark.Result, error) {
	secret, err := hark.Get[corev1.Secret](ctx, c, hark.Key{Namespace: k.Namespace, Name: site.Spec.Secret})
	if apierrors.IsNotFound(err) { // its creation leads to the next reconcile
		return hark.Result{}, r.setReady(ctx, site, metav1.ConditionFalse, "SecretMissing", err.Error())
	} else if err != nil {
		return hark.Result{}, err
	}
	d, service, err := r.apply(ctx, site, secret)
	if err != nil {
		return hark.Result{}, err
	}
	if err := os.WriteFile(r.recordPath(k), []byte(service.Spec.ClusterIP), 0o644); err != nil {
		return hark.Result{}, err
	}
	status, reason, want := metav1.ConditionFalse, "Progressing", site.Spec.Replicas
	if s := d.Status; s.ObservedGeneration == d.Generation && s.Replicas == want && s.UpdatedReplicas == want && s.ReadyReplicas == want {
		status = metav1.ConditionTrue
		reason = "Available"
	}
	return hark.Result{}, r.setReady(ctx, site, status, reason, fmt.Sprintf("%d of %d pods are ready", d.Status.ReadyReplicas, want))
}

// cleanup removes the record, if it exists. Kubernetes deletes the owned objects.
func (r reconciler) cleanup(_ context.Context, c *hark.Cache, k hark.Key, _ *Site) (hark.Result, error) {
	c.Logger().Info("removing the DNS record")
	return hark.Result{}, os.RemoveAll(r.recordPath(k))
}

func (r reconciler) recordPath(k hark.Key) string {
	return filepath.Join(r.zone, k.Name+"."+k.Namespace)
}

// apply writes the owned objects by server-side apply.
func (r reconciler) apply(ctx context.Context, site *Site, secret *corev1.Secret) (*appsv1.Deployment, *corev1.Service, error) {
	options, labels := metav1.ApplyOptions{FieldManager: operatorName, Force: true}, map[string]string{"example.com/site": site.Name}
	owner := applymeta.OwnerReference().WithController(true).WithAPIVersion(groupVersion.String()).WithKind("Site").WithName(site.Name).WithUID(site.UID)
	server := applycore.Container().WithName("server").WithImage(site.Spec.Image).
		WithEnvFrom(applycore.EnvFromSource().WithSecretRef(applycore.SecretEnvSource().WithName(secret.Name)))
	pod := applycore.PodTemplateSpec().WithLabels(labels).WithSpec(applycore.PodSpec().WithContainers(server)).
		WithAnnotations(map[string]string{"example.com/secret-version": secret.ResourceVersion})
	pods := applyapps.DeploymentSpec().WithTemplate(pod).WithReplicas(site.Spec.Replicas).WithSelector(applymeta.LabelSelector().WithMatchLabels(labels))
	deployment, err := r.api.AppsV1().Deployments(site.Namespace).
		Apply(ctx, applyapps.Deployment(site.Name, site.Namespace).WithOwnerReferences(owner).WithSpec(pods), options)
	if err != nil {
		return nil, nil, err
	}
	ports := applycore.ServiceSpec().WithSelector(labels).WithPorts(applycore.ServicePort().WithPort(80))
	service, err := r.api.CoreV1().Services(site.Namespace).
		Apply(ctx, applycore.Service(site.Name, site.Namespace).WithOwnerReferences(owner).WithSpec(ports), options)
	return deployment, service, err
}

// setReady writes the condition and an Event, if the condition has changed.
func (r reconciler) setReady(ctx context.Context, site *Site, status metav1.ConditionStatus, reason, message string) error {
	ready := metav1.Condition{Type: "Ready", Status: status, Reason: reason, Message: message, ObservedGeneration: site.Generation}
	if !meta.SetStatusCondition(&site.Status.Conditions, ready) {
		return nil
	}
	if _, err := r.sites.in(site.Namespace).UpdateStatus(ctx, site, metav1.UpdateOptions{}); err != nil {
		return err
	}
	r.events.Event(site, corev1.EventTypeNormal, reason, message)
	return nil
}
