package authorship

import (
	"context"
	"sync/atomic"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/workqueue"
)

// ReportBypass returns a function that calls next. It calls report once, after the first reconcile that has written
// to the server of a client without being seen by that client's informers.
func ReportBypass(client *kube.Client, next controller.Func, report func(controller.Key)) controller.Func {
	hub := client.Internal().Writes
	var isReported atomic.Bool
	return func(ctx context.Context, call *controller.Reconcile) (workqueue.Result, error) {
		if isReported.Load() {
			return next(ctx, call)
		}
		var hasBypassed atomic.Bool
		result, err := next(hub.DetectBypass(ctx, func() { hasBypassed.Store(true) }), call)
		if hasBypassed.Load() && !isReported.Swap(true) {
			report(call.Key)
		}
		return result, err
	}
}
