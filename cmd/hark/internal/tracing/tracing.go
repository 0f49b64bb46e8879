// Package tracing sends the spans of "hark run" to an OpenTelemetry collector,
// if the standard OTEL_ environment variables name one. Package observe/tracing
// creates the spans, and this package sets up their export.
package tracing

import (
	"context"
	"fmt"
	"net/url"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"

	"github.com/gocampus/hark/internal/client/connection"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	spans "github.com/gocampus/hark/observe/tracing"
)

// flushTimeout limits how long the last spans may delay the end of the command.
const flushTimeout = 5 * time.Second

// Observer returns an observer that sends spans by OTLP over HTTP. It returns
// nil unless getenv has OTEL_EXPORTER_OTLP_ENDPOINT or
// OTEL_EXPORTER_OTLP_TRACES_ENDPOINT. The SDK reads the other OTEL_ variables
// from the environment of the process.
//
// An error of tracing does not stop the command. The first one is passed to
// onError, and later ones are dropped. If the endpoint is invalid, the observer
// is nil too.
//
// stop is never nil. It sends the remaining spans, for at most flushTimeout.
func Observer(getenv func(string) string, onError func(error)) (o telemetry.Observer, stop func()) {
	endpoint := tracesEndpoint(getenv)
	if endpoint == "" {
		return nil, func() {}
	}

	ctx := context.Background()
	sender, err := newHTTPExporter(ctx, endpoint)
	if err != nil {
		onError(err)
		return nil, func() {}
	}
	exporter := &errorReportingExporter{SpanExporter: sender, onError: onError}

	// The environment comes last, so that it can override the service's name.
	// After an error, the rest of the resource is still usable.
	defaultName := resource.WithAttributes(attribute.String("service.name", "hark"))
	service, err := resource.New(ctx, defaultName, resource.WithFromEnv())
	exporter.report(err)

	provider := sdk.NewTracerProvider(sdk.WithResource(service), sdk.WithBatcher(exporter))
	stop = func() {
		ctx, cancel := context.WithTimeout(ctx, flushTimeout)
		defer cancel()
		exporter.report(provider.Shutdown(ctx))
	}
	return opaque.Unwrap(spans.New(provider)), stop
}

// tracesEndpoint returns the URL to send spans to, or "" if none is configured.
// As OpenTelemetry specifies, the variable for traces is used as it is, whereas
// the general one is a base URL.
func tracesEndpoint(getenv func(string) string) string {
	if endpoint := getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"); endpoint != "" {
		return endpoint
	}
	if base := getenv("OTEL_EXPORTER_OTLP_ENDPOINT"); base != "" {
		return strings.TrimSuffix(base, "/") + "/v1/traces"
	}
	return ""
}

// newHTTPExporter checks that endpoint is a URL, and returns an exporter for it.
func newHTTPExporter(ctx context.Context, endpoint string) (sdk.SpanExporter, error) {
	if u, err := url.Parse(endpoint); err != nil || u.Host == "" {
		return nil, fmt.Errorf(
			"the endpoint must be a URL such as http://localhost:4318, not %q",
			connection.RedactAddress(endpoint))
	}
	return otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL(endpoint))
}

// Parent returns the W3C traceparent of the span in ctx, or "" if there is
// none. A program gets it in the variable TRACEPARENT, so that it can continue
// the trace.
func Parent(ctx context.Context) string { return spans.Annotate(ctx, nil)[spans.Annotation] }

// errorReportingExporter passes the first error of an exporter to onError. It
// hides all errors from the SDK, which would log every one of them.
type errorReportingExporter struct {
	sdk.SpanExporter
	onError func(error)
	once    sync.Once
}

// ExportSpans implements sdk.SpanExporter.
func (e *errorReportingExporter) ExportSpans(ctx context.Context, batch []sdk.ReadOnlySpan) error {
	e.report(e.SpanExporter.ExportSpans(ctx, batch))
	return nil
}

// report passes err to onError, unless it is nil or an error was passed before.
func (e *errorReportingExporter) report(err error) {
	if err != nil {
		e.once.Do(func() { e.onError(err) })
	}
}
