package authorship

import (
	"context"
	"sync/atomic"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
)

// ReportBypass wraps next in order to detect a mistake in the user's program.
// The caches show a write at once only if it is made through client, or a
// client that is built from its configuration, because the informers need the
// response. A write to the same server through any other client bypasses them.
//
// The returned function notices such a write if it is made with the context of
// the reconcile. It calls report at most once, when the first reconcile that
// has made one returns.
func ReportBypass(
	client *kube.Client, next controller.Func, report func(controller.Key),
) controller.Func {
	hub := opaque.Unwrap(client).Writes
	var isReported atomic.Bool

	return func(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
		if isReported.Load() {
			return next(ctx, call)
		}

		// The reconcile may write from several goroutines.
		var hasBypassed atomic.Bool
		result, err := next(hub.DetectBypass(ctx, func() { hasBypassed.Store(true) }), call)

		// Several workers may get here at once. Swap lets only one of them report.
		if hasBypassed.Load() && !isReported.Swap(true) {
			report(call.Key)
		}
		return result, err
	}
}
