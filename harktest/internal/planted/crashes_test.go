package planted

import (
	"context"
	"errors"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/harktest"
)

// The reconcilers in this file go wrong if they are interrupted between two writes.

// provideSecrets creates objects that are Secrets, or that lead to Secrets with their names.
// The bug is to look only for the first Secret.
func (o *operator) provideSecrets(ctx context.Context, objects ...harktest.Object) error {
	var missing []harktest.Object
	for i, obj := range objects {
		secret, err := get[corev1.Secret](ctx, o, obj.GetName())
		switch {
		case err != nil:
			return err
		case secret == nil:
			missing = append(missing, obj)
		case i == 0 && !o.fixed:
			return nil
		}
	}

	for _, obj := range missing {
		if err := o.create(ctx, obj); err != nil {
			return err
		}
	}
	return nil
}

func (o *operator) reconcileKeystore(ctx context.Context, c *Cluster) error {
	if err := o.provideSecrets(ctx, c.secret("db-ca"), c.secret("db-keystore")); err != nil {
		return err
	}
	return o.applySet(ctx, c.servers(c.Spec.Size))
}

func (o *operator) reconcileTLSSecrets(ctx context.Context, c *Cluster) error {
	if err := o.provideSecrets(ctx, c.secret("db-ssl"), c.secret("db-ssl-internal")); err != nil {
		return err
	}
	if err := o.applySet(ctx, c.servers(c.Spec.Size)); err != nil {
		return err
	}
	return o.applyOptionalSet(ctx, c, "proxy", c.Spec.Proxy)
}

func (o *operator) reconcileCertificates(ctx context.Context, c *Cluster) error {
	if err := o.provideSecrets(ctx,
		&Certificate{ObjectMeta: c.child("db-ssl")},
		&Certificate{ObjectMeta: c.child("db-ssl-internal")}); err != nil {
		return err
	}
	return o.applySet(ctx, c.servers(c.Spec.Size))
}

// reconcileNodeStart starts the server in a running pod, and records when. The fix records it first.
func (o *operator) reconcileNodeStart(ctx context.Context, c *Cluster) error {
	if err := o.applySet(ctx, c.servers(c.Spec.Size)); err != nil {
		return err
	}

	pod, err := get[corev1.Pod](ctx, o, podName(0))
	if pod == nil || pod.Status.Phase != corev1.PodRunning || pod.Labels["node-state"] != "" {
		return err
	}

	pod.Labels["node-state"] = "Starting"
	c.Status.LastNodeStarted = new(metav1.Now())
	if o.fixed {
		if err := o.update(ctx, c, "status"); err != nil {
			return err
		}
		return o.update(ctx, pod)
	}
	if err := o.update(ctx, pod); err != nil {
		return err
	}
	return o.update(ctx, c, "status")
}

// reconcileDecommission removes one pod at a time, in phases that the status records.
func (o *operator) reconcileDecommission(ctx context.Context, c *Cluster) error {
	set, err := get[appsv1.StatefulSet](ctx, o, clusterName)
	if err != nil {
		return err
	}

	if c.Status.Decommission == "" {
		if set == nil || *set.Spec.Replicas <= c.Spec.Size {
			return o.applySet(ctx, c.servers(c.Spec.Size))
		}
		c.Status = ClusterStatus{Decommission: "Ongoing", LeavingPod: podName(*set.Spec.Replicas - 1)}
		return o.update(ctx, c, "status")
	}

	pod, err := get[corev1.Pod](ctx, o, c.Status.LeavingPod)
	switch ongoing := c.Status.Decommission == "Ongoing"; {
	case err != nil || set == nil:
		return err
	case ongoing && pod == nil && !o.fixed:
		return errors.New("cannot ask the leaving pod for its state")
	case ongoing:
		if last := *set.Spec.Replicas - 1; podName(last) == c.Status.LeavingPod {
			if err := o.applySet(ctx, c.servers(last)); err != nil {
				return err
			}
		}
		c.Status.Decommission = "Finalizing"
	case pod != nil:
		return nil
	default:
		if err := o.delete(ctx, claimOf(c.Status.LeavingPod), metav1.DeletePropagationBackground); err != nil {
			return err
		}
		c.Status = ClusterStatus{}
	}
	return o.update(ctx, c, "status")
}

// reconcileConfig restarts a pod when its configuration changes. The bug is to notice the change only
// while writing the Secret. The fix notes in the pod which configuration it has started with.
func (o *operator) reconcileConfig(ctx context.Context, c *Cluster) error {
	config, err := get[corev1.Secret](ctx, o, "db-config")
	if err != nil {
		return err
	}

	data := map[string][]byte{"config": []byte(c.Spec.Config)}
	if config == nil {
		return o.create(ctx, &corev1.Secret{ObjectMeta: c.child("db-config"), Data: data})
	}

	if string(config.Data["config"]) != c.Spec.Config {
		config.Data = data
		if err := o.update(ctx, config); err != nil || o.fixed {
			return err
		}
		c.Status.ConfigOutOfSync = true
		return o.update(ctx, c, "status")
	}

	pod, err := get[corev1.Pod](ctx, o, podName(0))
	if err != nil {
		return err
	}
	if pod == nil {
		return o.createConfiguredPod(ctx, c)
	}

	outdated := c.Status.ConfigOutOfSync
	if o.fixed {
		outdated = pod.Annotations["config"] != c.Spec.Config
	}
	if !outdated || pod.DeletionTimestamp != nil {
		return nil
	}
	return o.delete(ctx, pod, metav1.DeletePropagationBackground)
}

func (o *operator) createConfiguredPod(ctx context.Context, c *Cluster) error {
	pod := c.pod(podName(0))
	if o.fixed {
		pod.Annotations = map[string]string{"config": c.Spec.Config}
	}

	if c.Status.ConfigOutOfSync {
		c.Status.ConfigOutOfSync = false
		if err := o.update(ctx, c, "status"); err != nil {
			return err
		}
	}
	return o.create(ctx, pod)
}

// reconcileNodes removes only nodes that have joined. The bug is to record that
// only when creating their pods.
func (o *operator) reconcileNodes(ctx context.Context, c *Cluster) error {
	var pods corev1.PodList
	if err := o.list(ctx, &pods); err != nil {
		return err
	}

	var existing, wanted []string
	for _, pod := range pods.Items {
		existing = append(existing, pod.Name)
	}
	for ordinal := range c.Spec.Size {
		wanted = append(wanted, podName(ordinal))
	}

	joined := slices.DeleteFunc(slices.Clone(c.Status.JoinedNodes), func(name string) bool {
		return !slices.Contains(existing, name) && !slices.Contains(wanted, name)
	})
	if o.fixed {
		joined = append(joined, existing...)
	}

	for _, name := range wanted {
		if slices.Contains(existing, name) {
			continue
		}
		if err := o.create(ctx, c.pod(name)); err != nil {
			return err
		}
		joined = append(joined, name)
	}

	if joined = slices.Compact(slices.Sorted(slices.Values(joined))); !slices.Equal(joined,
		c.Status.JoinedNodes) {
		c.Status.JoinedNodes = joined
		if err := o.update(ctx, c, "status"); err != nil {
			return err
		}
	}

	for _, pod := range pods.Items {
		if leaving := slices.Contains(joined, pod.Name) &&
			!slices.Contains(wanted, pod.Name); leaving && pod.DeletionTimestamp == nil {
			if err := o.delete(ctx, &pod, metav1.DeletePropagationBackground); err != nil {
				return err
			}
		}
	}
	return nil
}

// reconcileStorage replaces the StatefulSet, whose claim templates are immutable, and expands the claims.
// The bug is to expand them only on seeing the old set.
func (o *operator) reconcileStorage(ctx context.Context, c *Cluster) error {
	if o.fixed {
		if err := o.expandClaims(ctx, c); err != nil {
			return err
		}
	}

	set, err := get[appsv1.StatefulSet](ctx, o, clusterName)
	switch {
	case err != nil:
		return err
	case set == nil:
		return o.create(ctx, c.servers(c.Spec.Size))
	case set.DeletionTimestamp != nil || !needsExpansion(&set.Spec.VolumeClaimTemplates[0], c):
		return nil
	}

	if err := o.delete(ctx, set, metav1.DeletePropagationOrphan); err != nil || o.fixed {
		return err
	}
	return o.expandClaims(ctx, c)
}

func needsExpansion(claim *corev1.PersistentVolumeClaim, c *Cluster) bool {
	return claim.Spec.Resources.Requests.Storage().Cmp(c.storage()[corev1.ResourceStorage]) < 0
}

func (o *operator) expandClaims(ctx context.Context, c *Cluster) error {
	var claims corev1.PersistentVolumeClaimList
	if err := o.list(ctx, &claims); err != nil {
		return err
	}

	for _, claim := range claims.Items {
		if !needsExpansion(&claim, c) {
			continue
		}
		claim.Spec.Resources.Requests = c.storage()
		if err := o.update(ctx, &claim); err != nil {
			return err
		}
	}
	return nil
}

// reconcileCleanup has a finalizer that deletes the StatefulSet, and then its claims. The bug is to
// skip both if the set is gone.
func (o *operator) reconcileCleanup(ctx context.Context, c *Cluster) error {
	if c.DeletionTimestamp == nil {
		return o.applySet(ctx, c.servers(c.Spec.Size))
	}
	if !slices.Contains(c.Finalizers, claimFinalizer) {
		return nil
	}

	set, err := get[appsv1.StatefulSet](ctx, o, clusterName)
	if err != nil {
		return err
	}
	if set != nil || o.fixed {
		if err := o.delete(ctx, c.servers(0), metav1.DeletePropagationBackground); err != nil {
			return err
		}
		if err := o.request("DELETE", &corev1.PersistentVolumeClaim{}).
			Param("labelSelector", "app=db").Do(ctx).Error(); err != nil {
			return err
		}
	}

	c.Finalizers = slices.DeleteFunc(c.Finalizers, func(f string) bool { return f == claimFinalizer })
	return o.update(ctx, c)
}

const claimFinalizer = "example.com/delete-claims"
