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
	renewDeadline = 10 * time.Second
)

// term is the right of a replica to work on a shard, as the server has recorded it.
type term struct {
	shard    int
	holder   string
	acquired time.Time
	// firstTransitions counts the holders of the first Lease, which has the layout of the shards.
	firstTransitions int32
}

// lease returns the Lease of a shard. It is empty before its creation.
func (h *history) lease(shard int) coordinationv1.LeaseSpec {
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: leaseName}}
	if shard > 0 {
		lease.Name = fmt.Sprint(leaseName, "-", shard)
	}
	_ = h.server.Get(context.Background(), lease)
	return lease.Spec
}

func (h *history) termOf(i id) term { return h.currentTerm(h.shardOf(i)) }

func (h *history) currentTerm(shard int) term {
	if h.Shards == 0 {
		return term{holder: h.newestReplica.name}
	}

	lease := h.lease(shard)
	return term{
		shard:            shard,
		holder:           ptr.Deref(lease.HolderIdentity, ""),
		acquired:         ptr.Deref(lease.AcquireTime, metav1.MicroTime{}).Time,
		firstTransitions: ptr.Deref(h.lease(0).LeaseTransitions, 0),
	}
}

// lasts reports whether a term has certainly not ended. It survives a late renewal, unless the layout of the
// shards may have changed meanwhile.
func (h *history) lasts(t term) bool {
	now := h.currentTerm(t.shard)
	if now.holder != t.holder || !now.acquired.Equal(t.acquired) {
		return false
	}
	return now.firstTransitions-t.firstTransitions < 2 || !h.happened(0, forever, linkFault, killed)
}

// checkLease checks that the replica of a reconcile has the Lease now, and has renewed it in time.
func (h *history) checkLease(r *reconcile) {
	if h.Shards == 0 {
		return
	}

	lease := h.lease(r.term.shard)
	if ptr.Deref(lease.HolderIdentity, "") != r.replica ||
		time.Since(lease.RenewTime.Time) > renewDeadline+time.Millisecond {
		h.violations.add("work without the Lease", "%v, at %v", r, h.now())
	}
}
