package simulation

import (
	"context"
	"fmt"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
)

const (
	leaseName     = "simulation"
	leaseDuration = 15 * time.Second
	renewDeadline = 10 * time.Second

	// stopTime is how long work may go on after the loss of its Lease.
	stopTime = 2 * time.Second
)

// workLimit returns how long a replica may work after its last renewal.
func (h *history) workLimit() time.Duration {
	return min(h.RetryPeriod+renewDeadline, leaseDuration-stopTime)
}

// term is the right of a replica to work on a shard, as the server has recorded it.
type term struct {
	shard    int
	holder   string
	acquired time.Time
	// losses counts how often the holder has lost the Lease. The server does not show that if the holder
	// has kept another shard, and has renewed this one late.
	losses int
}

// leaseOf returns the name of a shard's Lease.
func leaseOf(shard int) string {
	if shard == 0 {
		return leaseName
	}
	return fmt.Sprint(leaseName, "-", shard)
}

// lease returns the Lease of a shard. It is empty before its creation.
func (h *history) lease(shard int) coordinationv1.LeaseSpec {
	lease := &coordinationv1.Lease{Namespace: "default", Name: leaseOf(shard)}
	_ = h.server.Get(context.Background(), lease)
	return lease.Spec
}

func (h *history) termOf(i id) term { return h.currentTerm(h.shardOf(i)) }

func (h *history) currentTerm(shard int) term {
	if h.Shards == 0 {
		return term{holder: h.newestReplica.name}
	}

	lease := h.lease(shard)
	holder := ptr.Deref(lease.HolderIdentity, "")
	return term{
		shard:    shard,
		holder:   holder,
		acquired: ptr.Deref(lease.AcquireTime, metav1.MicroTime{}).Time,
		losses:   h.losses[[2]string{holder, "default/" + leaseOf(shard)}],
	}
}

// lasts reports whether a term has not ended.
func (h *history) lasts(t term) bool {
	now := h.currentTerm(t.shard)
	return now.holder == t.holder && now.acquired.Equal(t.acquired) && now.losses == t.losses
}

// checkLease checks that the replica of a reconcile has the Lease now, and has renewed it in time.
func (h *history) checkLease(r *reconcile) {
	if h.Shards == 0 {
		return
	}

	lease := h.lease(r.term.shard)
	if ptr.Deref(lease.HolderIdentity, "") != r.replica ||
		time.Since(lease.RenewTime.Time) > h.workLimit()+time.Millisecond {
		h.violations.add("work without the Lease", "%v, at %v", r, h.now())
	}
}
