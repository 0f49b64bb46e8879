package tracing

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/proto"

	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
)

type named struct{ telemetry.Controller }

func (named) Status() telemetry.Status { return telemetry.Status{Name: "pods"} }

// traceOne traces a failed reconcile with one variable in the environment.
func traceOne(ctx context.Context, name, value string) (parent string, failures []error) {
	env := map[string]string{name: value}
	o, stop := Observer(
		func(name string) string { return env[name] },
		func(err error) { failures = append(failures, err) },
	)
	defer stop()

	if o != nil {
		hooks, r := o.Attach(named{}), &telemetry.Reconcile{Kind: &kube.Kind{}}
		ctx = hooks.Started(ctx, r)
		r.Err = errors.New("exit code 1: \xff")
		hooks.Ended(ctx, r)
	}
	return Parent(ctx), failures
}

func TestObserver_sendsASpanForEachRun(t *testing.T) {
	var got collector.ExportTraceServiceRequest
	token := ""
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if err := proto.Unmarshal(body, &got); err != nil || r.URL.Path != "/v1/traces" {
			t.Errorf("%s: %v\n%s", r.URL.Path, err, body)
		}
		token = r.Header.Get("Token")
	}))
	defer server.Close()

	t.Setenv("OTEL_EXPORTER_OTLP_HEADERS", "token=a%20b")
	parent, failures := traceOne(t.Context(), "OTEL_EXPORTER_OTLP_ENDPOINT", server.URL)
	if len(got.ResourceSpans) != 1 || token != "a b" || failures != nil {
		t.Fatalf("got %v with token %q: %v", &got, token, failures)
	}

	span := got.ResourceSpans[0].ScopeSpans[0].Spans[0]
	if span.Name != "reconcile pods" ||
		!strings.HasPrefix(span.Status.Message, "exit code 1") ||
		parent != fmt.Sprintf("00-%x-%x-01", span.TraceId, span.SpanId) {
		t.Errorf("got %v and TRACEPARENT=%s", span, parent)
	}
}

func TestObserver_reportsAWrongEndpointOnce(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	for to, want := range map[string]string{
		server.URL:                   "404",
		"localhost:4318":             "must be a URL",
		"ann:hunter2@localhost:4318": `not "REDACTED@localhost:4318"`,
	} {
		if _, failures := traceOne(
			t.Context(), "OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", to,
		); len(failures) != 1 || !strings.Contains(failures[0].Error(), want) {
			t.Errorf("%s: %v; want one error with %q", to, failures, want)
		}
	}
}

func TestObserver_isOffWithoutAnEndpoint(t *testing.T) {
	if parent, failures := traceOne(t.Context(), "", ""); parent != "" || failures != nil {
		t.Errorf("TRACEPARENT=%s, %v; want neither", parent, failures)
	}
}

func TestObserver_followsTheVariablesThatChooseAnExport(t *testing.T) {
	for variables, want := range map[string]string{
		"OTEL_SDK_DISABLED=TRUE":                    "off",
		"OTEL_SDK_DISABLED=false":                   "on",
		"OTEL_TRACES_EXPORTER=none":                 "off",
		"OTEL_TRACES_EXPORTER=console,otlp":         "on",
		"OTEL_TRACES_EXPORTER=zipkin":               `OTEL_TRACES_EXPORTER is "zipkin"; want otlp`,
		"OTEL_EXPORTER_OTLP_PROTOCOL=http/protobuf": "on",
		"OTEL_EXPORTER_OTLP_PROTOCOL=grpc":          `OTEL_EXPORTER_OTLP_PROTOCOL is "grpc"; want http/protobuf`,

		"OTEL_EXPORTER_OTLP_PROTOCOL=grpc OTEL_EXPORTER_OTLP_TRACES_PROTOCOL=http/protobuf": "on",
		"OTEL_EXPORTER_OTLP_PROTOCOL=grpc OTEL_SDK_DISABLED=true":                           "off",
	} {
		// No span begins, so nothing is sent.
		env := map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": "http://collector.test"}
		for variable := range strings.FieldsSeq(variables) {
			name, value, _ := strings.Cut(variable, "=")
			env[name] = value
		}

		got := "off"
		o, stop := Observer(func(name string) string { return env[name] }, func(err error) { got = err.Error() })
		stop()
		if o != nil {
			got = "on"
		}
		if got != want {
			t.Errorf("%s: %s; want %s", variables, got, want)
		}
	}
}
