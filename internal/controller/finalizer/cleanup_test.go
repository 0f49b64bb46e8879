package finalizer_test

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/testing/rig"
)

// cleanUpInSteps sets a Cleanup that takes a minute in all, and goes on where its
// last call has stopped. When its context ends, it stops without an error, as
// client-go's ParallelizeUntil does. It records "cut short" or "complete".
func (f *finalized) cleanUpInSteps() {
	var seconds atomic.Int32
	f.options.Finalizer.Cleanup = func(
		ctx context.Context, _ *hark.Cache, _ hark.Key, _ *corev1.ConfigMap,
	) (hark.Result, error) {
		for seconds.Load() < 60 {
			if ctx.Err() != nil {
				f.calls.Add("cut short")
				return hark.Result{}, nil
			}
			time.Sleep(time.Second)
			seconds.Add(1)
		}
		f.calls.Add("complete")
		return hark.Result{}, nil
	}
}

func TestCleanup_isRepeatedIfItReturnsNilAfterItsTimeout(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var log rig.Starts
		f.logger = log.Logger()
		f.options.Timeout = 45 * time.Second
		f.cleanUpInSteps()
		f.start()
		f.want("reconcile true", rig.Finalizer)

		f.delete()
		f.want("complete, cut short", "gone")
		if hints := log.Logged("work in shorter steps"); len(hints) != 1 {
			t.Errorf("the log has the hints %q; want one", hints)
		}
	})
}

func TestCleanup_isRepeatedIfItReturnsNilAfterTheLeaseWasLost(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		f.cleanUpInSteps()
		rig.Start(t, hark.New(rig.ElectedManager(t, f.Rig, informer.Namespaces{}), f.options))
		f.want("reconcile true", rig.Finalizer)

		f.delete()
		lift := f.Inject(harktest.Fault{Resource: "leases", Code: http.StatusServiceUnavailable})
		rig.Settle(15 * time.Second)
		f.calls.Want(t, "cut short")

		// The finalizer has stayed for the next process.
		lift()
		rig.Start(t, hark.New(rig.ElectedManager(t, f.Rig, informer.Namespaces{}), f.options))
		f.want("complete", "gone")
	})
}

// time.Until is negative for a time that has just passed.
func TestCleanup_failsWithANegativeRequeueAfter(t *testing.T) {
	testFinalizer(t, func(t *testing.T, f *finalized) {
		var log rig.Starts
		f.logger = log.Logger()
		var isDone atomic.Bool
		f.cleanup = func() (hark.Result, error) {
			if isDone.Load() {
				return hark.Result{}, nil
			}
			return hark.Result{RequeueAfter: -time.Millisecond}, nil
		}
		f.start()
		f.want("reconcile true", rig.Finalizer)

		// The default backoff allows about a dozen tries in this time.
		f.delete()
		rig.Settle(30 * time.Second)
		calls, hints := len(f.calls.All()), len(log.Logged("negative RequeueAfter"))
		if calls < 10 || calls > 20 || hints != calls {
			t.Errorf("%d calls and %d hints; want about a dozen of each", calls, hints)
		}

		f.calls.Clear()
		isDone.Store(true)
		f.want("a deleted", "gone")
	})
}
