package logs

import (
	"context"
)

type failureReportKey struct{}

// WithFailureReport returns a context for a controller's Run. The controller
// calls report for each failed reconcile, whichever logger it has. It is for
// harktest.Check.
func WithFailureReport(ctx context.Context, report func(error)) context.Context {
	return context.WithValue(ctx, failureReportKey{}, report)
}

// ReportFailure calls the function of WithFailureReport, if ctx has one.
func ReportFailure(ctx context.Context, err error) {
	if report, ok := ctx.Value(failureReportKey{}).(func(error)); ok {
		report(err)
	}
}
