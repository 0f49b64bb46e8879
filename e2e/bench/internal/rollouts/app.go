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

// App is a Deployment with a Service. Rolling it out makes work for the
// controllers of a Side.
type App struct {
	// Client stands for a user. It must not be the client of the Side, whose
	// writes Hark would see without waiting for the watch.
	Client    kubernetes.Interface
	Namespace string
	// Name is the name of the Side that manages the app.
	Name string

	revision int // counts the calls of RollOut
}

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
	service.Spec.ClusterIP = corev1.ClusterIPNone
	service.Spec.PublishNotReadyAddresses = true // otherwise a pod needs a node to be an endpoint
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

// WaitUntil calls check until that returns nil. After three minutes it returns
// the last error.
func (a *App) WaitUntil(ctx context.Context, check func(context.Context) error) error {
	var last error
	passes := func(context.Context) (bool, error) {
		last = check(ctx)
		return last == nil, nil
	}
	err := wait.PollUntilContextTimeout(ctx, 250*time.Millisecond, 3*time.Minute, true, passes)
	if err != nil {
		return fmt.Errorf("waiting for %s/%s: %w", a.Namespace, a.Name, errors.Join(err, last))
	}
	return nil
}
