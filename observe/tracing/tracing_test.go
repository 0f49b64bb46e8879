package tracing_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.opentelemetry.io/otel/codes"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"
	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/observe/tracing"
)

func TestObserver_makesLinkedSpansWithoutValuesOfSecrets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		spans := tracetest.NewSpanRecorder()
		provider := sdk.NewTracerProvider(sdk.WithSpanProcessor(spans))
		changing, change := provider.Tracer("test").Start(t.Context(), "change")
		w := rig.New(t)
		if err := w.Create(t.Context(), &corev1.Secret{
			Namespace:   "default",
			Name:        "a",
			Annotations: tracing.Annotate(changing, nil),
			Data:        map[string][]byte{"password": []byte("hunter22")},
		}); err != nil {
			t.Fatal(err)
		}

		// The first reconcile fails, the second panics, and the third succeeds.
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var within []trace.SpanContext
		manager := w.ManagerWith(hark.ManagerOptions{Observers: []observe.Observer{tracing.New(provider)}})
		err := hark.New(manager, hark.Options[corev1.Secret]{
			Name: "example",
			Reconcile: func(
				ctx context.Context, _ *hark.Cache, _ hark.Key, s *corev1.Secret,
			) (hark.Result, error) {
				old := string(s.Data["password"])
				s.Data["password"] = []byte("a-new-one") // it may modify its object
				err := fmt.Errorf("neither %s nor %s", old, s.Data["password"])
				within = append(within, trace.SpanContextFromContext(ctx))
				switch len(within) {
				case 1:
					return hark.Result{}, err
				case 2:
					panic(err)
				}
				return hark.Result{}, nil
			},
		}).Run(ctx)
		if err != nil || len(spans.Ended()) != 3 {
			t.Fatalf("%d spans, %v; want 3", len(spans.Ended()), err)
		}

		for i, s := range spans.Ended() {
			if s.Name() != "reconcile example" || !s.SpanContext().Equal(within[i]) ||
				s.Events()[0].Name != "ADDED" ||
				len(s.Links()) != 1 || s.Links()[0].SpanContext.SpanID() != change.SpanContext().SpanID() {
				t.Errorf("span %+v; want that of the reconcile, with its cause and a link", s)
			}

			got, failed := fmt.Sprint(s.Status(), s.Events()), i < 2
			if (s.Status().Code == codes.Error) != failed ||
				strings.Contains(got, "hunter22") ||
				strings.Contains(got, "neither REDACTED nor REDACTED") != failed {
				t.Errorf("span %d: %s", i, got)
			}
		}
	})
}
