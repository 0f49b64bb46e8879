package authorship

import (
	"context"
	"sync/atomic"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/opaque"
	"github.com/gocampus/hark/internal/workqueue"
	"github.com/gocampus/hark/kube"
)

// ReportBypass wraps next in order to detect writes that go to the server of
// client, but through another client, so that the informers do not see their
// responses. It calls report once, after the first reconcile that makes one.
func ReportBypass(
	client *kube.Client, next controller.Func, report func(controller.Key),
) controller.Func {
	hub := opaque.Unwrap(client).Writes
	var isReported atomic.Bool

	return func(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
		if isReported.Load() {
			return next(ctx, call)
		}

		var hasBypassed atomic.Bool
		result, err := next(hub.DetectBypass(ctx, func() { hasBypassed.Store(true) }), call)

		// Several workers may get here at once. Swap lets only one of them report.
		if hasBypassed.Load() && !isReported.Swap(true) {
			report(call.Key)
		}
		return result, err
	}
}
