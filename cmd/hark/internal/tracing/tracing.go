// Package tracing sends the spans of "hark run" to the OpenTelemetry endpoint in
// the environment.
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

	"github.com/gocampus/hark/internal/opaque"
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
// The function stop sends the remaining spans. Only the first error is passed to
// failed.
func Observer(getenv func(string) string, failed func(error)) (o telemetry.Observer, stop func()) {
	to := getenv("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT")
	if base := getenv("OTEL_EXPORTER_OTLP_ENDPOINT"); to == "" && base != "" {
		to = strings.TrimSuffix(base, "/") + "/v1/traces"
	}
	if to == "" {
		return nil, func() {}
	}
	if u, err := url.Parse(to); err != nil || u.Host == "" {
		failed(fmt.Errorf("the endpoint must be a URL such as http://localhost:4318, not %q", to))
		return nil, func() {}
	}

	ctx := context.Background()
	sender, err := otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL(to))
	if err != nil {
		failed(err)
		return nil, func() {}
	}
	e := &errorReportingExporter{SpanExporter: sender, failed: failed}

	// The environment comes last, so that it can override the service's name.
	from, err := resource.New(
		ctx,
		resource.WithAttributes(attribute.String("service.name", "hark")),
		resource.WithFromEnv())
	// After an error, the rest of the resource is still usable.
	e.report(err)
	provider := sdk.NewTracerProvider(sdk.WithResource(from), sdk.WithBatcher(e))

	return opaque.Unwrap(spans.New(provider)), func() {
		ctx, cancel := context.WithTimeout(ctx, flushTimeout)
		defer cancel()
		e.report(provider.Shutdown(ctx))
	}
}

// Parent returns the value of TRACEPARENT for the span of ctx, or "".
func Parent(ctx context.Context) string { return spans.Annotate(ctx, nil)[spans.Annotation] }

// errorReportingExporter reports the first error. The SDK would log all of them.
type errorReportingExporter struct {
	sdk.SpanExporter
	failed func(error)
	once   sync.Once
}

// ExportSpans implements sdk.SpanExporter.
func (e *errorReportingExporter) ExportSpans(ctx context.Context, spans []sdk.ReadOnlySpan) error {
	e.report(e.SpanExporter.ExportSpans(ctx, spans))
	return nil
}

func (e *errorReportingExporter) report(err error) {
	if err != nil {
		e.once.Do(func() { e.failed(err) })
	}
}
