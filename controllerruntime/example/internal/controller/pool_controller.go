// Package controller maintains the pods of each Pool. The reconciler is plain
// controller-runtime code: only setup.go imports Hark.
package controller

import (
	"context"
	"crypto/sha256"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/metrics"

	examplev1 "github.com/gocampus/hark/controllerruntime/example/internal/api/v1"
)

// The labels of a pod hold the UID of its Pool, and the revision that it was
// created for.
const (
	poolLabel     = "example.com/pool"
	revisionLabel = "example.com/revision"
)

var podsCreated = prometheus.NewCounter(prometheus.CounterOpts{
	Name: "pool_pods_created_total",
	Help: "Pods created for Pools",
})

func init() { metrics.Registry.MustRegister(podsCreated) }

// PoolReconciler reconciles Pools.
type PoolReconciler struct {
	client.Client
	Recorder events.EventRecorder
}

// Reconcile creates and deletes pods until the Pool has the desired number, all
// of the current revision.
//
// It relies on clientgo.ReadYourWrites: the list of pods must include those that
// the last reconcile created. With a cache that lags behind, it would create too
// many pods, because their names are generated. So without that choice it would
// have to remember the pods that it expects to see, as the ReplicaSet controller
// does.
func (r *PoolReconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	var pool examplev1.Pool
	if err := r.Get(ctx, request.NamespacedName, &pool); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if pool.DeletionTimestamp != nil {
		return ctrl.Result{}, nil // the garbage collector deletes the pods
	}

	var secret corev1.Secret
	secretKey := client.ObjectKey{Namespace: pool.Namespace, Name: pool.Spec.SecretName}
	err := r.Get(ctx, secretKey, &secret)
	if apierrors.IsNotFound(err) {
		r.Recorder.Eventf(&pool, nil, corev1.EventTypeWarning, "SecretMissing", "ReadSecret",
			"Waiting for the Secret %s", pool.Spec.SecretName)

		// No requeue is needed. The wrapper in setup.go has recorded this read, and
		// reconciles the Pool again when the Secret is created.
		return ctrl.Result{}, nil
	}
	if err != nil {
		return ctrl.Result{}, err
	}
	revision := revisionOf(&pool, &secret)

	kept, err := r.deleteSurplusPods(ctx, &pool, revision)
	if err != nil {
		return ctrl.Result{}, err
	}
	for range pool.Spec.Replicas - kept {
		if err := r.createPod(ctx, &pool, revision); err != nil {
			return ctrl.Result{}, err
		}
	}

	status := examplev1.PoolStatus{Replicas: pool.Spec.Replicas, Revision: revision}
	if pool.Status == status {
		return ctrl.Result{}, nil
	}
	pool.Status = status
	return ctrl.Result{}, r.Status().Update(ctx, &pool)
}

// revisionOf returns a short hash that changes with the Pool's image and with
// its Secret. It hashes the version of the Secret rather than the token,
// because everybody who can read pods sees the result.
func revisionOf(pool *examplev1.Pool, secret *corev1.Secret) string {
	sum := sha256.Sum256(fmt.Appendln(nil, pool.Spec.Image, secret.UID, secret.ResourceVersion))
	return fmt.Sprintf("%x", sum[:5])
}

// deleteSurplusPods deletes the Pool's pods of other revisions, and those
// beyond the desired number. It returns how many it has kept. Pods that are
// already terminating are neither deleted nor counted.
func (r *PoolReconciler) deleteSurplusPods(
	ctx context.Context, pool *examplev1.Pool, revision string,
) (kept int32, err error) {
	var pods corev1.PodList
	ofPool := client.MatchingLabels{poolLabel: string(pool.UID)}
	if err := r.List(ctx, &pods, client.InNamespace(pool.Namespace), ofPool); err != nil {
		return 0, err
	}

	for _, pod := range pods.Items {
		// Anybody can copy the label, so only the owner reference proves that a pod
		// belongs to the Pool.
		if pod.DeletionTimestamp != nil || !metav1.IsControlledBy(&pod, pool) {
			continue
		}
		if pod.Labels[revisionLabel] == revision && kept < pool.Spec.Replicas {
			kept++
			continue
		}
		if err := r.Delete(ctx, &pod); client.IgnoreNotFound(err) != nil {
			return 0, err
		}
	}
	return kept, nil
}

// createPod adds one pod to the Pool, and reports it in a metric and an Event.
func (r *PoolReconciler) createPod(
	ctx context.Context, pool *examplev1.Pool, revision string,
) error {
	pod := newPod(pool, revision)
	if err := ctrl.SetControllerReference(pool, pod, r.Scheme()); err != nil {
		return err
	}
	if err := r.Create(ctx, pod); err != nil {
		return err
	}

	podsCreated.Inc()
	r.Recorder.Eventf(pool, pod, corev1.EventTypeNormal, "PodCreated", "CreatePod",
		"Created the pod %s", pod.Name)
	return nil
}

// newPod returns a pod of a Pool, which gets the token from the Pool's Secret.
func newPod(pool *examplev1.Pool, revision string) *corev1.Pod {
	token := &corev1.SecretKeySelector{Key: examplev1.TokenKey}
	token.Name = pool.Spec.SecretName
	env := corev1.EnvVar{Name: "TOKEN", ValueFrom: &corev1.EnvVarSource{SecretKeyRef: token}}

	return &corev1.Pod{
		Namespace:    pool.Namespace,
		GenerateName: pool.Name + "-",
		Labels:       map[string]string{poolLabel: string(pool.UID), revisionLabel: revision},
		Spec: corev1.PodSpec{Containers: []corev1.Container{{
			Name:  "worker",
			Image: pool.Spec.Image,
			Env:   []corev1.EnvVar{env},
		}}},
	}
}
