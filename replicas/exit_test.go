package replicas_test

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// runUntilLeaseLost is the example of docs/guide/replicas.md. A test of
// suites/repository compares the two.
func runUntilLeaseLost(
	ctx context.Context, elector *replicas.Elector,
	manager *hark.Manager, controller *hark.Controller[corev1.ConfigMap],
) error {
	exitIfLost := func(ctx context.Context, _ int) {
		<-ctx.Done()
		if cause := context.Cause(ctx); errors.Is(cause, replicas.ErrLeaseLost) {
			klog.ErrorS(cause, "leader election lost")
			klog.FlushAndExit(klog.ExitFlushTimeout, 1)
		}
	}

	ctx, stop := context.WithCancel(ctx)
	var leading sync.WaitGroup
	var leadErr error
	leading.Go(func() {
		select {
		case <-controller.Synced(): // do not take the Lease with an empty cache
			leadErr = elector.Lead(ctx, exitIfLost)
		case <-ctx.Done():
		}
	})

	runErr := manager.Run(ctx)
	stop()
	leading.Wait() // the Lease is released when both calls have ended
	return errors.Join(runErr, leadErr)
}

// exitingReplica is a process that runs the example.
type exitingReplica struct {
	rig.Rig
	identity string
	shards   int
}

func (r exitingReplica) Run(ctx context.Context) error {
	options := replicas.Options{Namespace: "default", Name: "x", Identity: r.identity, Shards: r.shards}
	elector := must.Get(replicas.New(r.Client, options))
	manager := r.ManagerWith(hark.ManagerOptions{Replicas: elector})
	return runUntilLeaseLost(ctx, elector, manager, hark.New(manager, rig.Idle))
}

// catchExit makes klog store its exit code, instead of ending the test.
func catchExit(t *testing.T) *atomic.Int64 {
	original := klog.OsExit
	t.Cleanup(func() { klog.OsExit = original })

	exitCode := new(atomic.Int64)
	klog.OsExit = func(code int) { exitCode.Store(int64(code)) }
	return exitCode
}

// holderOf returns the holder of a Lease, or "" for a released or missing one.
func holderOf(t *testing.T, r rig.Rig, name string) string {
	lease := &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}}
	if r.Get(t.Context(), lease) != nil {
		return ""
	}
	return *lease.Spec.HolderIdentity
}

func TestRunUntilLeaseLost_exitsAtTheRenewDeadline(t *testing.T) {
	for _, fault := range []harktest.Fault{{Silent: true}, {Code: http.StatusUnauthorized}} {
		synctest.Test(t, func(t *testing.T) {
			r, exitCode := rig.New(t), catchExit(t)
			rig.Start(t, exitingReplica{Rig: r})
			rig.Settle(time.Minute)

			// The deadline is 10 s after the last renewal, which was up to 2 s ago.
			r.Inject(fault)
			rig.Settle(7 * time.Second)
			rig.WantEqual(t, exitCode.Load(), 0)
			rig.Settle(3 * time.Second)
			rig.WantEqual(t, exitCode.Load(), 1)
		})
	}
}

func TestRunUntilLeaseLost_handsOverAndShutsDownAsUsual(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, exitCode := rig.New(t), catchExit(t)
		stopFirst := rig.Start(t, exitingReplica{Rig: r, identity: "first", shards: 2})
		rig.Settle(time.Minute)
		stopSecond := rig.Start(t, exitingReplica{Rig: r, identity: "second", shards: 2})
		rig.Settle(time.Minute)
		if holderOf(t, r, "x") == holderOf(t, r, "x-1") {
			t.Error("no shard was handed over")
		}

		rig.Must(t, stopFirst())
		rig.Must(t, stopSecond())
		rig.WantEqual(t, holderOf(t, r, "x")+holderOf(t, r, "x-1"), "")
		rig.WantEqual(t, exitCode.Load(), 0)
	})
}

func TestRunUntilLeaseLost_takesNoLeaseBeforeItsCacheHasSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := rig.New(t)
		r.Inject(harktest.Fault{Resource: "configmaps", Code: http.StatusForbidden})
		stop := rig.Start(t, exitingReplica{Rig: r})
		rig.Settle(time.Minute)

		rig.WantEqual(t, holderOf(t, r, "x"), "")
		rig.WantError(t, stop(), "configmaps")
	})
}

// Lead is always ready, which must not hide that the controller is not.
func TestRunUntilLeaseLost_stillGivesWayToAReplicaWithAHealthyCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, exitCode := rig.New(t), catchExit(t)
		var isBroken atomic.Bool
		breaking := r.Through(func(next http.RoundTripper, request *http.Request) (*http.Response, error) {
			if isBroken.Load() && request.URL.Path == "/api/v1/configmaps" {
				return nil, rig.ErrBroken
			}
			return next.RoundTrip(request)
		})
		rig.Start(t, exitingReplica{Rig: breaking, identity: "first"})
		rig.Settle(time.Minute)
		rig.Start(t, exitingReplica{Rig: r, identity: "second"})
		rig.Settle(time.Minute)
		rig.WantEqual(t, holderOf(t, r, "x"), "first")

		// A leader offers its Lease when a watch has failed for 15 s.
		isBroken.Store(true)
		r.CloseWatches()
		rig.Settle(20 * time.Second)
		rig.WantEqual(t, holderOf(t, r, "x"), "second")
		rig.WantEqual(t, exitCode.Load(), 0)
	})
}
