// Package tracing makes an OpenTelemetry span of each run of a program. Without an endpoint
// in the environment it does nothing.
package tracing

import (
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/gocampus/hark/cmd/hark/internal/cli/engine"
	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	telemetry "github.com/gocampus/hark/telemetry/tracing"
)

// flushTimeout limits how long the last spans may delay the end of the command.
const flushTimeout = 5 * time.Second

// Program returns a program whose runs are traced, if the environment has an endpoint:
// OTEL_EXPORTER_OTLP_ENDPOINT or OTEL_EXPORTER_OTLP_TRACES_ENDPOINT. stop sends the last
// spans. failed is called when the endpoint does not take spans, at most once.
func Program(next engine.Program, getenv func(string) string, failed func(error)) (program engine.Program, stop func()) {
	to := endpoint(getenv)
	if to == "" {
		return next, func() {}
	}
	from, err := resource.New(context.Background(), resource.WithAttributes(attribute.String("service.name", "hark")), resource.WithFromEnv())
	if err != nil {
		failed(err) // the rest of the resource is usable
	}
	provider := sdk.NewTracerProvider(sdk.WithResource(from), sdk.WithBatcher(&exporter{to: to, headers: headers(getenv), failed: failed}))
	return &traced{next, provider.Tracer("github.com/gocampus/hark/cmd/hark")}, func() {
		ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
		defer cancel()
		_ = provider.Shutdown(ctx) // the exporter has reported its errors
	}
}

type traced struct {
	next   engine.Program
	tracer trace.Tracer
}

// Run implements engine.Program. The span has an event for each change that caused the run.
func (t *traced) Run(ctx context.Context, r *hook.Request) (hook.Result, error) {
	object := unstructured.Unstructured{Object: r.Object}
	ctx, span := t.tracer.Start(ctx, "run "+r.Key.Resource, trace.WithSpanKind(trace.SpanKindConsumer), trace.WithLinks(telemetry.Links(object.GetAnnotations())...), trace.WithAttributes(
		attribute.String("k8s.resource", r.Key.Resource),
		attribute.String("k8s.namespace.name", r.Key.Namespace),
		attribute.String("k8s.object.name", r.Key.Name),
		attribute.Int("hark.attempt", r.Attempt),
	))
	defer span.End()
	for _, c := range r.Causes {
		span.AddEvent(string(c.Type), trace.WithTimestamp(time.Time(c.Time)), trace.WithAttributes(
			attribute.String("hark.cause", c.Cause),
			attribute.String("k8s.object.resource_version", c.ResourceVersion),
			attribute.Bool("hark.own", c.Own),
		))
	}
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	r.TraceParent = carrier["traceparent"]
	result, err := t.next.Run(ctx, r)
	if err != nil {
		span.SetStatus(codes.Error, err.Error())
	}
	return result, err
}
