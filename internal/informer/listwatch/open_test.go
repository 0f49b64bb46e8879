package listwatch

import (
	"context"
	"errors"
	"io"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/gocampus/hark/internal/client/watcherr"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/reflector/protocol"
	"github.com/gocampus/hark/kube"
)

// silentBody is a body without data. It ends with its request.
type silentBody struct{ r *http.Request }

func (b silentBody) Read([]byte) (int, error) {
	<-b.r.Context().Done()
	return 0, b.r.Context().Err()
}

func (silentBody) Close() error { return nil }

func TestWatch_mayBeQuietForLongerThanTheRequestTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := connect(t, &rest.Config{
			Host:    "server.test",
			Timeout: 3 * time.Second,
			Transport: transport(func(r *http.Request) (*http.Response, error) {
				a := answer(http.StatusOK, "application/json;stream=watch", "")
				a.Body = silentBody{r}
				return a, nil
			}),
		}, kube.Options{})

		ctx, cancel := context.WithTimeoutCause(t.Context(), time.Hour, errors.New("an hour is over"))
		defer cancel()
		stream, err := New(client, podKind, Options{}).Watch(ctx, protocol.WatchOptions{})
		if err != nil {
			t.Fatal(err)
		}
		defer stream.Close()

		start := time.Now()
		if _, err := stream.Next(); err != context.Cause(ctx) || time.Since(start) != time.Hour {
			t.Errorf("Next ended after %s with %v; want the cause of ctx, unwrapped, after an hour",
				time.Since(start), err)
		}
	})
}

func TestList_needsAResponseWithinTheConfiguredTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := connect(t, &rest.Config{
			Host:    "server.test",
			Timeout: 3 * time.Second,
			Transport: transport(func(r *http.Request) (*http.Response, error) {
				<-r.Context().Done()
				return nil, r.Context().Err()
			}),
		}, kube.Options{})

		start := time.Now()
		listError(t.Context(), New(client, podKind, Options{}))
		if waited := time.Since(start); waited != 3*time.Second {
			t.Errorf("it waited %s; want 3s", waited)
		}
	})
}

func TestSource_returnsTheCauseOfAnEndedContext(t *testing.T) {
	stop := errors.New("the program ends")
	block := transport(func(r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	})

	t.Run("before the answer", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			client := connect(t, &rest.Config{Host: "server.test", Transport: block}, kube.Options{})
			go func() {
				time.Sleep(time.Second)
				cancel(stop)
			}()
			if _, err := New(client, podKind, Options{}).List(ctx, protocol.ListOptions{}); err != stop {
				t.Errorf("List: %v; want the cause, unwrapped", err)
			}
		})
	})

	t.Run("in the queue of the rate limit", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancelCause(t.Context())
			client := connect(t, &rest.Config{
				Host:  "server.test",
				QPS:   0.001,
				Burst: 1,
				Transport: transport(func(*http.Request) (*http.Response, error) {
					return answer(http.StatusNotFound, "text/plain", ""), nil
				}),
			}, kube.Options{})
			source := New(client, podKind, Options{})
			watchError(t, listError(ctx, source)) // takes the only token

			go func() {
				time.Sleep(time.Second)
				cancel(stop)
			}()
			if _, err := source.List(ctx, protocol.ListOptions{}); err != stop {
				t.Errorf("List: %v; want the cause, unwrapped", err)
			}
		})
	})
}

func TestRequests_followTheConfiguredRateLimit(t *testing.T) {
	for _, tc := range []struct {
		name   string
		config rest.Config
		want   time.Duration // for 12 requests
	}{
		{"client-go's default, 5 a second after 10", rest.Config{}, 400 * time.Millisecond},
		{"configured", rest.Config{QPS: 1, Burst: 2}, 10 * time.Second},
		{"none", rest.Config{QPS: -1}, 0},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				config := tc.config
				config.Host = "server.test"
				config.Transport = transport(func(*http.Request) (*http.Response, error) {
					return answer(http.StatusNotFound, "text/plain", ""), nil
				})
				client, err := kube.New(&config, kube.Options{})
				if err != nil {
					t.Fatal(err)
				}

				start := time.Now()
				for range 12 {
					watchError(t, listError(t.Context(), New(client, podKind, Options{})))
				}
				if got := time.Since(start).Round(time.Millisecond); got != tc.want {
					t.Errorf("12 requests took %s; want %s", got, tc.want)
				}
			})
		})
	}
}

func TestRequests_failIfTheRateLimitExceedsTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		client := connect(t, &rest.Config{
			Host:  "server.test",
			QPS:   0.001,
			Burst: 1,
			Transport: transport(func(*http.Request) (*http.Response, error) {
				return answer(http.StatusNotFound, "text/plain", ""), nil
			}),
		}, kube.Options{})
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()

		// The first list takes the only token, and the next token is 1,000 s away.
		source := New(client, podKind, Options{})
		listError(ctx, source)
		if err := watchError(t, listError(ctx, source)); err.Type != watcherr.Unavailable {
			t.Errorf("the error is %s (%v); want unavailable", err.Type, err)
		}
	})
}

// closeCounter counts how often a body was closed.
type closeCounter struct {
	io.Reader
	closed int
}

func (c *closeCounter) Close() error { c.closed++; return nil }

func TestList_alwaysClosesTheBody(t *testing.T) {
	for _, tc := range []struct {
		name        string
		code        int
		contentType string
		body        string
	}{
		{"a list", 200, "application/json", `{"kind":"PodList","apiVersion":"v1","metadata":{},"items":[]}`},
		{"a broken list", 200, "application/json", `{"kind":"PodList","items":[{`},
		{"a page", 200, "text/html", "<html>"},
		{"a refusal", 500, "text/plain", "no"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			body := &closeCounter{Reader: answer(0, "", tc.body).Body}
			client := connect(t, &rest.Config{
				Host: "server.test",
				Transport: transport(func(*http.Request) (*http.Response, error) {
					a := answer(tc.code, tc.contentType, "")
					a.Body = body
					return a, nil
				}),
			}, kube.Options{})

			list, err := New(client, podKind, Options{}).List(t.Context(), protocol.ListOptions{})
			for err == nil {
				_, err = list.Next()
			}
			if body.closed != 1 {
				t.Errorf("after %v the body was closed %d times; want once", err, body.closed)
			}

			if list != nil {
				list.Close()
				if _, again := list.Next(); again != err || body.closed != 1 {
					t.Errorf("Next after Close: %v; want %v as before", again, err)
				}
			}
		})
	}
}

// The response arrives just when the timeout has canceled the request.
func TestRequests_rejectAResponseAtTheTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		body := &closeCounter{Reader: answer(0, "", "{}").Body}
		client := connect(t, &rest.Config{
			Host: "server.test",
			Transport: transport(func(r *http.Request) (*http.Response, error) {
				<-r.Context().Done()
				a := answer(http.StatusOK, wire.ContentTypeJSON, "")
				a.Body = body
				return a, nil
			}),
		}, kube.Options{})

		stream, err := New(client, podKind, Options{}).Watch(t.Context(), protocol.WatchOptions{})
		if stream != nil || watchError(t, err).Type != watcherr.Unavailable || body.closed != 1 {
			t.Errorf("Watch = %v, %v, body closed %d times; want no stream, unavailable, once",
				stream, err, body.closed)
		}
	})
}

// warnings records the warnings for a handler.
type warnings []string

func (w *warnings) HandleWarningHeader(_ int, _ string, text string) { *w = append(*w, text) }

func (w *warnings) HandleWarningHeaderWithContext(_ context.Context, _ int, _ string, text string) {
	*w = append(*w, text)
}

func TestSource_passesWarningsOfTheServerToTheHandler(t *testing.T) {
	var plain, contextual warnings
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
	for _, config := range []*rest.Config{
		{WarningHandler: &plain},
		{WarningHandlerWithContext: &contextual},
		{},
	} {
		config.Host = "server.test"
		config.Transport = transport(func(*http.Request) (*http.Response, error) {
			a := answer(http.StatusNotFound, "text/plain", "")
			a.Header.Set("Warning", `299 - "v1 ComponentStatus is deprecated"`)
			return a, nil
		})
		listError(klog.NewContext(t.Context(), logger),
			New(connect(t, config, kube.Options{}), podKind, Options{}))
	}

	want := warnings{"v1 ComponentStatus is deprecated"}
	if log := logger.GetSink().(ktesting.Underlier).GetBuffer().Data(); len(log) != 1 {
		t.Errorf("without a handler the log has %v; want the warning", log)
	}
	if diff := cmp.Diff([]warnings{plain, contextual}, []warnings{want, want}); diff != "" {
		t.Errorf("the handlers were told (-got +want):\n%s", diff)
	}
}

func TestRequests_haveAUserAgent(t *testing.T) {
	for configured, want := range map[string]string{
		"":       rest.DefaultKubernetesUserAgent(),
		"shop/1": "shop/1",
	} {
		var got string
		client := connect(t, &rest.Config{
			Host:        "server.test",
			UserAgent:   configured,
			BearerToken: "t",
			Transport: transport(func(r *http.Request) (*http.Response, error) {
				got = r.Header.Get("User-Agent")
				if r.Header.Get("Authorization") != "Bearer t" {
					t.Error("the token of the configuration was not sent")
				}
				return answer(http.StatusNotFound, "text/plain", ""), nil
			}),
		}, kube.Options{})

		listError(t.Context(), New(client, podKind, Options{}))
		if got != want {
			t.Errorf("User-Agent is %q; want %q", got, want)
		}
	}
}
