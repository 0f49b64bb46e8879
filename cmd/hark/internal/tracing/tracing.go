// Package tracing sends the spans of "hark run" to an OpenTelemetry collector,
// if the standard OTEL_ environment variables name one. Package observe/tracing
// creates the spans, and this package sets up their export.
package tracing

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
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
// OTEL_EXPORTER_OTLP_TRACES_ENDPOINT, and if OTEL_SDK_DISABLED or
// OTEL_TRACES_EXPORTER turns tracing off. The SDK reads the other OTEL_ variables
// from the environment of the process.
//
// An error of tracing does not stop the command. The first one is passed to
// onError, and later ones are dropped. If the endpoint is invalid, or after an
// *UnsupportedError, the observer is nil too.
//
// stop is never nil. It sends the remaining spans, for at most flushTimeout.
func Observer(getenv func(string) string, onError func(error)) (o telemetry.Observer, stop func()) {
	endpoint := tracesEndpoint(getenv)
	if endpoint == "" || isTurnedOff(getenv) {
		return nil, func() {}
	}
	if err := checkSupported(getenv); err != nil {
		onError(err)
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

// exporterVariable holds a comma-separated list of exporters.
const exporterVariable = "OTEL_TRACES_EXPORTER"

// setting returns the value of a variable whose case does not matter.
func setting(getenv func(string) string, name string) string {
	return strings.ToLower(strings.TrimSpace(getenv(name)))
}

// isTurnedOff reports whether the environment forbids tracing. The SDK for Go reads
// neither variable.
func isTurnedOff(getenv func(string) string) bool {
	return setting(getenv, "OTEL_SDK_DISABLED") == "true" || setting(getenv, exporterVariable) == "none"
}

// UnsupportedError says that a variable asks for an export that hark does not have.
type UnsupportedError struct{ Variable, Value, Supported string }

// Error implements error.
func (e *UnsupportedError) Error() string {
	return fmt.Sprintf("%s is %q; want %s", e.Variable, e.Value, e.Supported)
}

// checkSupported returns an *UnsupportedError unless the environment asks for OTLP
// with protobuf over HTTP, which is the default. Further exporters are left out.
func checkSupported(getenv func(string) string) error {
	exporters := cmp.Or(setting(getenv, exporterVariable), "otlp")
	if !slices.Contains(strings.Split(strings.ReplaceAll(exporters, " ", ""), ","), "otlp") {
		return &UnsupportedError{Variable: exporterVariable, Value: exporters, Supported: "otlp"}
	}

	// The variable for traces overrides the general one.
	const supported = "http/protobuf"
	name := "OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"
	if setting(getenv, name) == "" {
		name = "OTEL_EXPORTER_OTLP_PROTOCOL"
	}
	if protocol := cmp.Or(setting(getenv, name), supported); protocol != supported {
		return &UnsupportedError{Variable: name, Value: protocol, Supported: supported}
	}
	return nil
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
