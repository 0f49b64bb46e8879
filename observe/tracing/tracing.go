// Package tracing records an OpenTelemetry span for each reconcile. Create an
// [Observer] with [New], and add it to
// [github.com/gocampus/hark.ManagerOptions.Observers].
//
// The context that Reconcile receives carries the span, so any spans that you
// or an instrumented client start from that context become its children.
//
// To link a change to the reconciles that it triggers, call [Annotate] before
// you write the object. It stores the current trace context in an annotation,
// in the format defined by https://www.w3.org/TR/trace-context/.
package tracing

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/encoding/codec"
	"github.com/gocampus/hark/internal/support/opaque"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/workqueue"
)

// Annotation is the name of the annotation in which Annotate stores a W3C trace
// context. The span of a reconcile is linked to the trace in its object's
// annotation, until a later write replaces or removes that.
const Annotation = "hark.gocampus.github.io/traceparent"

// scope is the instrumentation scope of the spans.
const scope = "github.com/gocampus/hark/observe/tracing"

// Observer is an observe.Observer that records a span named "reconcile NAME"
// for each reconcile, where NAME is that of the controller. The span has an
// event for each change or other cause that has led to the reconcile, and is
// linked to the trace in the object's Annotation.
//
// No span is exported for a reconcile that was skipped, or that has to wait for
// a cache.
type Observer struct {
	observer
	tracer trace.Tracer
}

// observer makes an Observer an observe.Observer: see package opaque.
type observer = opaque.Handle[telemetry.Observer]

// New returns an Observer. A nil provider means that of otel.SetTracerProvider,
// even if it is set later.
func New(provider trace.TracerProvider) *Observer {
	if provider == nil {
		provider = otel.GetTracerProvider()
	}

	o := &Observer{tracer: provider.Tracer(scope)}
	o.observer = telemetry.Public(telemetry.ObserverFunc(o.attach))
	return o
}

// spanKey is the context key of an Observer's span. The current span of the
// context will not do, because a later observer may have started its own.
type spanKey struct{ *Observer }

// attach returns the hooks that trace one controller.
func (o *Observer) attach(c telemetry.Controller) telemetry.Hooks {
	name := c.Status().Name
	return telemetry.Hooks{
		Started: func(ctx context.Context, r *telemetry.Reconcile) context.Context {
			return o.startSpan(ctx, name, r)
		},
		Ended: o.endSpan,
	}
}

// startSpan starts the span of a reconcile, and returns a context that carries
// it. name is that of the controller.
func (o *Observer) startSpan(
	ctx context.Context, name string, r *telemetry.Reconcile,
) context.Context {
	ctx, span := o.tracer.Start(ctx, "reconcile "+name, spanOptions(name, r)...)
	for _, c := range r.Causes {
		addCauseEvent(span, c)
	}
	return context.WithValue(ctx, spanKey{o}, span)
}

// spanOptions returns the kind, attributes and links of a reconcile's span.
func spanOptions(name string, r *telemetry.Reconcile) []trace.SpanStartOption {
	// The span outlives the reconcile, and the strings of the key may keep a
	// cached object in memory.
	k := r.Item.Clone()
	options := []trace.SpanStartOption{
		trace.WithSpanKind(trace.SpanKindConsumer),
		trace.WithAttributes(
			attribute.String("hark.controller", name),
			attribute.String("k8s.resource", r.Kind.String()),
			attribute.String("k8s.namespace.name", k.Namespace),
			attribute.String("k8s.object.name", k.Name),
			attribute.Int("hark.attempt", r.Tries),
		),
	}

	// This fails if the reconcile has no object. The span then goes without a
	// link and a version.
	if m, err := codec.As[metav1.PartialObjectMetadata](r.Object); err == nil {
		version := attribute.String("k8s.object.resource_version", m.ResourceVersion)
		options = append(options,
			trace.WithLinks(Links(m.Annotations)...),
			trace.WithAttributes(version))
	}
	return options
}

// addCauseEvent adds an event to a span for one cause of its reconcile, at the
// time when the cause was received. The event is named after the type of the
// change, or else after the reason, such as "requeue".
func addCauseEvent(span trace.Span, c telemetry.Cause) {
	attributes := []attribute.KeyValue{attribute.String("hark.cause", string(c.Reason))}
	if c.Kind != nil {
		attributes = append(attributes,
			attribute.String("hark.object", c.Kind.String()+"/"+c.Key.String()))
	}
	if object := cmp.Or(c.New, c.Old); object != nil {
		attributes = append(attributes,
			attribute.String("k8s.object.resource_version", object.ResourceVersion()))
	}

	span.AddEvent(cmp.Or(string(c.Type), string(c.Reason)),
		trace.WithTimestamp(c.Received), trace.WithAttributes(attributes...))
}

// endSpan records the outcome of a reconcile, and ends the span that startSpan
// put into ctx.
func (o *Observer) endSpan(ctx context.Context, r *telemetry.Reconcile) {
	span := ctx.Value(spanKey{o}).(trace.Span)
	if !r.IsCounted() {
		// The reconcile was skipped, or waits for a cache. Discard its span by not
		// ending it, because only spans that have ended are exported.
		return
	}

	defer span.End()
	if r.Object == nil {
		span.SetAttributes(attribute.Stringer("hark.absence", r.Absence))
	}
	span.SetAttributes(attribute.Stringer("hark.outcome", r.Outcome))

	// ErrAgain only asks for another reconcile.
	failed := r.Err != nil && !errors.Is(r.Err, workqueue.ErrAgain)
	switch {
	case failed:
		// OTLP would refuse the whole batch if a text were not valid UTF-8.
		text := strings.ToValidUTF8(r.Err.Error(), "\uFFFD")
		span.RecordError(errors.New(text))
		span.SetStatus(codes.Error, text)
	case r.Next > 0:
		span.SetAttributes(attribute.Stringer("hark.requeue_after", r.Next))
	}
}

// Annotate adds the trace context of ctx to the annotations of an object that
// is about to be written, and returns them. It modifies the map in place, or
// allocates one if it is nil. If ctx has no span, Annotate returns the
// annotations unchanged.
//
// Call it only for a write that changes something else. The annotation differs
// in each reconcile, so applying a child with it every time changes the child,
// which triggers the next reconcile without end.
func Annotate(ctx context.Context, annotations map[string]string) map[string]string {
	carrier := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(ctx, carrier)
	parent := carrier["traceparent"]
	if parent == "" {
		return annotations
	}

	if annotations == nil {
		annotations = map[string]string{}
	}
	annotations[Annotation] = parent
	return annotations
}

// Links returns a link to the trace that is in an object's annotations, or none.
func Links(annotations map[string]string) []trace.Link {
	carrier := propagation.MapCarrier{"traceparent": annotations[Annotation]}
	ctx := propagation.TraceContext{}.Extract(context.Background(), carrier)
	change := trace.SpanContextFromContext(ctx)
	if !change.IsValid() {
		return nil
	}
	return []trace.Link{{SpanContext: change}}
}
