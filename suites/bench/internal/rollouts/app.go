package rollouts

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
)

// Replicas is the number of pods of an App.
const Replicas = 5

// App is a Deployment with a Service. Rolling it out makes work for one set of
// Kubernetes' controllers, which is called a [Side].
type App struct {
	// Client stands for the user who deploys the app. It must not be the client
	// of the Side: Hark's informers see the writes of that client without
	// waiting for the watch, an advantage that they do not have with a real
	// user's writes.
	Client    kubernetes.Interface
	Namespace string
	// Name is the name of the Deployment and the Service, and the value of
	// their label "app". It must be the Name of the Side that is to manage the
	// app, because a Side watches only the objects with that label.
	Name string

	revision int // counts the calls of RollOut
}

// image returns the container image of the current revision.
func (a *App) image() string { return fmt.Sprint("app:", a.revision) }

// ListOptions selects the app's objects in its namespace.
func (a *App) ListOptions() metav1.ListOptions {
	return metav1.ListOptions{LabelSelector: "app=" + a.Name}
}

// Create creates the Service and the Deployment.
func (a *App) Create(ctx context.Context, strategy appsv1.DeploymentStrategyType) error {
	labels := map[string]string{"app": a.Name}
	metadata := metav1.ObjectMeta{Name: a.Name, Labels: labels}

	service := &corev1.Service{ObjectMeta: metadata}
	service.Spec.Selector = labels
	service.Spec.ClusterIP = corev1.ClusterIPNone // headless, so it needs no IP address
	service.Spec.PublishNotReadyAddresses = true  // otherwise a pod needs a node to be an endpoint
	_, err := a.Client.CoreV1().Services(a.Namespace).Create(ctx, service, metav1.CreateOptions{})
	if err != nil {
		return err
	}

	d := &appsv1.Deployment{ObjectMeta: metadata}
	d.Spec.Replicas = new(int32(Replicas))
	d.Spec.Strategy.Type = strategy
	d.Spec.Selector = metav1.SetAsLabelSelector(labels)
	d.Spec.Template.Labels = labels
	d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "app", Image: a.image()}}
	_, err = a.Client.AppsV1().Deployments(a.Namespace).Create(ctx, d, metav1.CreateOptions{})
	return err
}

// RollOut gives the Deployment a new image. It does not wait for the pods.
func (a *App) RollOut(ctx context.Context) error {
	a.revision++
	const path = "/spec/template/spec/containers/0/image"
	patch := fmt.Appendf(nil, `[{"op":"replace","path":%q,"value":%q}]`, path, a.image())

	deployments := a.Client.AppsV1().Deployments(a.Namespace)
	_, err := deployments.Patch(ctx, a.Name, types.JSONPatchType, patch, metav1.PatchOptions{})
	return err
}

// CheckStatus returns an error unless the Deployment reports that it has all of
// its pods, and no outdated one.
func (a *App) CheckStatus(ctx context.Context) error {
	d, err := a.Client.AppsV1().Deployments(a.Namespace).Get(ctx, a.Name, metav1.GetOptions{})
	if err != nil {
		return err
	}

	isUpdated := d.Status.Replicas == Replicas && d.Status.UpdatedReplicas == Replicas
	if d.Status.ObservedGeneration != d.Generation || !isUpdated {
		return fmt.Errorf("generation %d has the status %+v", d.Generation, d.Status)
	}
	return nil
}

// WaitUntil calls check until that returns nil. It gives up after three minutes
// or when ctx ends, with an error that includes the last result of check.
func (a *App) WaitUntil(ctx context.Context, check func(context.Context) error) error {
	const (
		interval  = 250 * time.Millisecond
		timeout   = 3 * time.Minute
		immediate = true // do not wait before the first check
	)

	var last error
	passes := func(context.Context) (bool, error) {
		last = check(ctx)
		return last == nil, nil
	}
	err := wait.PollUntilContextTimeout(ctx, interval, timeout, immediate, passes)
	if err != nil {
		return fmt.Errorf("waiting for %s/%s: %w", a.Namespace, a.Name, errors.Join(err, last))
	}
	return nil
}
