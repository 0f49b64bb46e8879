package controller_test

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/rig"
)

// forEachEndOfLease runs a test in virtual time for both ways in which a
// running controller can be left without its Lease.
func forEachEndOfLease(t *testing.T, test func(t *testing.T, end func(*fakeLease))) {
	t.Run("lost", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, (*fakeLease).lose) })
	})
	t.Run("handed over", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) { test(t, (*fakeLease).handOver) })
	})
}

// After a pause of the process, a worker may wake up before the Elector does.
// Another replica may be leading by then.
func TestGrant_admitsNoReconcileAfterAnUnnoticedExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "changed", "unchanged")
		m := startMember(t, w, memberOptions{})
		lease := m.acquire()
		m.seen.Want(t, "changed present, unchanged present")

		lease.expireUnnoticed()
		rig.Must(t, w.Update(t.Context(), rig.ConfigMap("changed", "v", "new")))
		rig.Settle(time.Second)
		m.seen.Want(t, "")

		m.acquire()
		m.seen.Want(t, "changed present new, unchanged present")
	})
}

// The Lease is valid when a worker takes the key, but ends while a slow observer
// holds the worker up.
func TestGrant_isCheckedAgainJustBeforeReconcile(t *testing.T) {
	forEachEndOfLease(t, func(t *testing.T, end func(*fakeLease)) {
		const delay = 5 * time.Second
		slow := rig.Hooks{Started: func(ctx context.Context, _ *telemetry.Reconcile) context.Context {
			time.Sleep(delay)
			return ctx
		}}
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{hooks: slow})

		end(m.acquire())
		rig.Settle(delay)
		m.seen.Want(t, "")

		m.acquire()
		rig.Settle(delay)
		m.seen.Want(t, "a present")
	})
}

// If the interruption counted as a failure, it would use up the key's only try.
func TestGrant_interruptsAReconcileWithoutFailingItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var causes rig.Lines
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{
			work:    waitForCancellation(&causes),
			options: hark.Options[corev1.ConfigMap]{Queue: hark.QueueOptions{MaxTries: 1}},
		})

		m.acquire().lose()
		m.seen.Want(t, "a present")
		causes.Want(t, election.ErrLeaseLost.Error())

		m.acquire()
		m.seen.Want(t, "a present")
	})
}

// waitForCancellation returns work that fails when its context ends, and adds
// the cause to causes.
func waitForCancellation(causes *rig.Lines) func(context.Context, hark.Key) error {
	return func(ctx context.Context, _ hark.Key) error {
		<-ctx.Done()
		causes.Add(context.Cause(ctx).Error())
		return ctx.Err()
	}
}

func TestGrant_isReturnedWhenTheRunningReconcilesHaveEnded(t *testing.T) {
	forEachEndOfLease(t, func(t *testing.T, end func(*fakeLease)) {
		w := rigWithConfigMaps(t, "running")
		work, release := hangUntilReleased(t)
		m := startMember(t, w, memberOptions{
			work:    work,
			options: hark.Options[corev1.ConfigMap]{Workers: 2},
		})
		lease := m.acquire()
		m.seen.Want(t, "running present")

		// A worker is free, but new work belongs to the next leader.
		end(lease)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("late")))
		rig.Settle(time.Second)
		lease.wantInUse(t, true)

		release()
		rig.Settle(time.Second)
		lease.wantInUse(t, false)
		lease.wantStuckWork(t, 0)
		m.seen.Want(t, "")
	})
}

// No replica reconciles the other keys during a hand-over, so a reconcile
// without a Timeout must not prolong it for ever.
func TestGrant_isGivenUpIfAHandOverExceedsDrainTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var causes, outcomes rig.Lines
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{
			work: waitForCancellation(&causes),
			hooks: rig.Hooks{Ended: func(_ context.Context, r *telemetry.Reconcile) {
				outcomes.Add(fmt.Sprint(r.Outcome))
			}},
		})
		lease := m.acquire()

		lease.handOver()
		causes.Want(t, "")

		rig.Settle(memberDrainTimeout)
		causes.Want(t, election.ErrHandedOver.Error())
		outcomes.Want(t, "interrupted")
		lease.wantInUse(t, false)
	})
}

// If a stopping process released this Lease, the next leader would start beside
// the reconcile that still runs.
func TestGrant_isLeftToExpireWhileAReconcileIsStuck(t *testing.T) {
	forEachEndOfLease(t, func(t *testing.T, end func(*fakeLease)) {
		work, release := hangUntilReleased(t)
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{work: work})
		lease := m.acquire()

		end(lease)
		rig.Settle(time.Minute)
		lease.wantInUse(t, false)
		lease.wantStuckWork(t, 1)

		release()
		rig.Settle(time.Second)
		lease.wantStuckWork(t, 0)
	})
}

func TestGrant_canBeReleasedAfterAReconcileWasStuckThroughTwoLosses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		work, release := hangUntilReleased(t)
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{work: work})

		first := m.acquire()
		first.lose()
		rig.Settle(time.Minute) // the controller stops waiting for the reconcile
		second := m.acquire()
		second.lose()

		release()
		rig.Settle(time.Second)
		first.wantStuckWork(t, 0)
		second.wantStuckWork(t, 0)
	})
}
