package tracing

import (
	"context"
	"encoding/base64"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	collector "go.opentelemetry.io/proto/otlp/collector/trace/v1"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/gocampus/hark/cmd/hark/internal/cli/hook"
	"github.com/gocampus/hark/watch"
)

type program func(context.Context, *hook.Request) (hook.Result, error)

func (p program) Run(ctx context.Context, r *hook.Request) (hook.Result, error) { return p(ctx, r) }

func TestProgram_sendsASpanForEachRun(t *testing.T) {
	var got collector.ExportTraceServiceRequest
	token := ""
	server := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		if err := protojson.Unmarshal(body, &got); err != nil || r.URL.Path != "/v1/traces" {
			t.Errorf("%s: %v\n%s", r.URL.Path, err, body)
		}
		token = r.Header.Get("Token")
	}))
	defer server.Close()
	env := map[string]string{"OTEL_EXPORTER_OTLP_ENDPOINT": server.URL, "OTEL_EXPORTER_OTLP_HEADERS": "token=a%20b"}
	given := ""
	traced, stop := Program(program(func(_ context.Context, r *hook.Request) (hook.Result, error) {
		given = r.TraceParent
		return hook.Result{}, errors.New("exit code 1")
	}), func(name string) string { return env[name] }, func(err error) { t.Error(err) })
	arrived := time.Unix(1700000000, 5)
	const change = "4bf92f3577b34da6a3ce929d0e0e4736"
	annotations := map[string]any{"hark.gocampus.github.io/traceparent": "00-" + change + "-00f067aa0ba902b7-01"}
	_, err := traced.Run(t.Context(), &hook.Request{
		Object: map[string]any{"metadata": map[string]any{"annotations": annotations}},
		Key:    hook.Key{Resource: "deployments.apps", Namespace: "default", Name: "web"}, Attempt: 2,
		Causes: []hook.Cause{{Type: watch.EventModified, Cause: "watch", ResourceVersion: "7", Time: hook.Time(arrived)}},
	})
	if err == nil {
		t.Error("Run does not return the program's error")
	}
	stop()
	if len(got.ResourceSpans) != 1 || token != "a b" {
		t.Fatalf("got %v with token %q", &got, token)
	}
	span := got.ResourceSpans[0].ScopeSpans[0].Spans[0]
	if span.Name != "run deployments.apps" || span.Status.Message != "exit code 1" ||
		len(span.Events) != 1 || span.Events[0].TimeUnixNano != uint64(arrived.UnixNano()) || span.Events[0].Name != "MODIFIED" {
		t.Errorf("got %v", span)
	}
	// OTLP has IDs in hex, and protojson reads them as base64.
	if len(span.Links) != 1 || base64.StdEncoding.EncodeToString(span.Links[0].TraceId) != change {
		t.Errorf("links %v; want one to the trace in the object's annotation", span.Links)
	}
	if parts := strings.Split(given, "-"); len(parts) != 4 || len(parts[1]) != 32 {
		t.Errorf("the program got TRACEPARENT=%q", given)
	}
}

func TestProgram_reportsOnceThatSpansAreRejected(t *testing.T) {
	server := httptest.NewServer(http.NotFoundHandler())
	defer server.Close()
	reports := 0
	traced, stop := Program(program(func(context.Context, *hook.Request) (hook.Result, error) { return hook.Result{}, nil }),
		func(name string) string {
			return map[string]string{"OTEL_EXPORTER_OTLP_TRACES_ENDPOINT": server.URL}[name]
		}, func(err error) {
			if reports++; !strings.Contains(err.Error(), "404") {
				t.Error(err)
			}
		})
	_, _ = traced.Run(t.Context(), &hook.Request{})
	stop()
	if reports != 1 {
		t.Errorf("%d reports; want 1", reports)
	}
}

func TestProgram_doesNothingWithoutAnEndpoint(t *testing.T) {
	next := &traced{}
	if program, _ := Program(next, func(string) string { return "" }, nil); program != next {
		t.Errorf("got %v; want the program itself", program)
	}
}
