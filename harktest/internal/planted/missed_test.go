package planted

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync/atomic"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// The reconcilers in this file go wrong if they do not see every state of an object.

// reconcileClaimsOfDeletedPods deletes the claim of a pod that a scale-down removes. The bug is to rely
// on seeing the pod while it terminates. The fix holds the pod with a finalizer.
func (o *operator) reconcileClaimsOfDeletedPods(ctx context.Context, c *Cluster) error {
	const finalizer = "example.com/delete-claim"
	set := c.servers(c.Spec.Size)
	if o.fixed {
		set.Spec.Template.Finalizers = []string{finalizer}
	}
	if err := o.applySet(ctx, set); err != nil {
		return err
	}

	var pods corev1.PodList
	if err := o.list(ctx, &pods); err != nil {
		return err
	}
	for _, pod := range pods.Items {
		if pod.DeletionTimestamp == nil {
			continue
		}
		if err := o.delete(ctx, claimOf(pod.Name), metav1.DeletePropagationBackground); err != nil {
			return err
		}
		if slices.Contains(pod.Finalizers, finalizer) {
			pod.Finalizers = nil
			if err := o.update(ctx, &pod); err != nil {
				return err
			}
		}
	}
	return nil
}

// reconcileMinimumSize refuses the size 0. The bug is to restore the last size that it has seen.
// The fix restores the smallest valid size.
func (o *operator) reconcileMinimumSize(ctx context.Context, c *Cluster) error {
	const lastApplied = "example.com/last-applied-size"
	if c.Spec.Size == 0 {
		c.Spec.Size = 1
		if last, err := strconv.ParseInt(c.Annotations[lastApplied], 10, 32); err == nil && !o.fixed {
			c.Spec.Size = int32(last)
		}
		return o.update(ctx, c)
	}

	if size := strconv.Itoa(int(c.Spec.Size)); c.Annotations[lastApplied] != size {
		metav1.SetMetaDataAnnotation(&c.ObjectMeta, lastApplied, size)
		if err := o.update(ctx, c); err != nil {
			return err
		}
	}
	return o.applySet(ctx, c.statelessSet(clusterName, c.Spec.Size))
}

// reconcileMembers runs the members of a replica set, of which one may be an arbiter without data. The bug
// is to keep the claims of removed members, so that those depend on which sizes it has seen.
func (o *operator) reconcileMembers(ctx context.Context, c *Cluster) error {
	set := c.servers(c.Spec.Size)
	if c.Spec.Arbiter {
		*set.Spec.Replicas--
	}
	if o.fixed {
		deleteClaimsWhenScaled(set)
	}

	if err := o.applySet(ctx, set); err != nil {
		return err
	}
	return o.applyOptionalSet(ctx, c, "arbiter", c.Spec.Arbiter)
}

// reconcileGrowth ignores a size below the current one. The fix supports a scale-down.
func (o *operator) reconcileGrowth(ctx context.Context, c *Cluster) error {
	set, err := get[appsv1.StatefulSet](ctx, o, clusterName)
	if err != nil {
		return err
	}
	if shrinks := set != nil && c.Spec.Size < *set.Spec.Replicas; shrinks && !o.fixed {
		return nil
	}
	return o.applySet(ctx, c.statelessSet(clusterName, c.Spec.Size))
}

// reconcileReplicationFactor ignores a size below the replication factor. The
// fix runs the greater of the two.
func (o *operator) reconcileReplicationFactor(ctx context.Context, c *Cluster) error {
	if c.Spec.Size < c.Spec.ReplicationFactor && !o.fixed {
		return nil
	}
	return o.applySet(ctx, c.statelessSet(clusterName, max(c.Spec.Size, c.Spec.ReplicationFactor)))
}

// outside is the state within the database.
type outside struct {
	size atomic.Int32 // in the metadata node, or 0 if there is no such node
}

// reconcileMetadata creates a metadata node in the database once all pods are
// ready, and updates it before it scales. The bug is to fail if the node is
// missing, because the code that creates it is then never reached.
func (o *operator) reconcileMetadata(ctx context.Context, c *Cluster) error {
	set, err := get[appsv1.StatefulSet](ctx, o, clusterName)
	if err != nil {
		return err
	}

	if set != nil && *set.Spec.Replicas != c.Spec.Size {
		if o.outside.size.Load() != 0 {
			o.outside.size.Store(c.Spec.Size)
		} else if !o.fixed {
			return errors.New("the metadata node does not exist")
		}
	}
	if err := o.applySet(ctx, c.statelessSet(clusterName, c.Spec.Size)); err != nil {
		return err
	}

	if ready := set != nil && set.Status.ReadyReplicas == c.Spec.Size; !ready || c.Status.MetadataCreated {
		return nil
	}
	o.outside.size.Store(c.Spec.Size)
	c.Status.MetadataCreated = true
	return o.update(ctx, c, "status")
}
