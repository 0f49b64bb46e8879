package logs

import (
	"context"
)

// failureReportKey is the context key for the function of WithFailureReport.
type failureReportKey struct{}

// WithFailureReport returns a context for a controller's Run. The controller
// then calls report for each failed reconcile. This lets harktest.Check see the
// failures even if the controller under test has a logger of its own.
//
// report is called by the worker that ran the reconcile. It must be safe for
// concurrent use, because several workers may fail at the same time.
func WithFailureReport(ctx context.Context, report func(error)) context.Context {
	return context.WithValue(ctx, failureReportKey{}, report)
}

// ReportFailure passes err to the function that WithFailureReport stored in
// ctx. It does nothing if there is none.
func ReportFailure(ctx context.Context, err error) {
	if report, ok := ctx.Value(failureReportKey{}).(func(error)); ok {
		report(err)
	}
}
