package manager_test

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/klog/v2"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
)

// sink is a logr.LogSink that notes each line.
type sink struct {
	seen   *rig.Lines
	values []any
}

func (sink) Init(logr.RuntimeInfo)          {}
func (sink) Enabled(level int) bool         { return level == 0 }
func (s sink) WithName(string) logr.LogSink { return s }

func (s sink) WithValues(values ...any) logr.LogSink {
	return sink{s.seen, slices.Concat(s.values, values)}
}

func (s sink) Info(_ int, message string, _ ...any) {
	s.seen.Add(fmt.Sprint("info ", message, s.values))
}

func (s sink) Error(err error, message string, values ...any) {
	// slog has no argument for an error, so it passes one as an attribute.
	if at := slices.Index(values, any("err")); at >= 0 {
		err, _ = values[at+1].(error)
	}
	s.seen.Add(fmt.Sprint("error ", message, s.values, err))
}

func logAndFail(ctx context.Context, c *hark.Cache, _ hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
	klog.FromContext(ctx).Info("by klog")
	klog.FromContext(ctx).V(1).Info("hidden")
	logr.FromContextOrDiscard(ctx).Error(rig.ErrBroken, "by logr")
	c.Logger().Info("by slog")
	return hark.Result{}, hark.Permanent(rig.ErrBroken)
}

func TestLogr_getsTheKeyAndErrorsAsErrors(t *testing.T) {
	for _, way := range []string{"option", "context"} {
		t.Run(way, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := rig.New(t)
				rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
				w.Inject(harktest.Fault{Resource: "configmaps", Code: 403, Times: 2})

				var seen rig.Lines
				logger := logr.New(sink{seen: &seen})
				var o hark.ManagerOptions
				if way == "option" {
					o.Logger = slog.New(logr.ToSlogHandler(logger))
					logger = logr.Discard()
				}

				c := hark.New(hark.NewManager(w.Client, o),
					hark.Options[corev1.ConfigMap]{Reconcile: logAndFail})
				ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
				defer cancel()
				rig.Must(t, c.Run(klog.NewContext(ctx, logger)))

				const key = "[controller configmap key default/a]"
				log := strings.Join(seen.All(), "\n")
				for _, want := range []string{
					"info by klog" + key, "error by logr" + key + " broken", "info by slog" + key,
					"error reconcile failed" + key + " ", "error watch failed, retrying[] ",
				} {
					if !strings.Contains(log, want) ||
						strings.Contains(log, "hidden") ||
						strings.Contains(log, "<nil>") {
						t.Errorf("the log lacks %q, or has too much:\n%s", want, log)
					}
				}
			})
		})
	}
}

func TestLogr_writesToTheSlogLoggerOfTheOptions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

		var log strings.Builder
		stop := rig.Start(t, hark.New(rig.LoggingManager(w, rig.LogTo(&log)),
			hark.Options[corev1.ConfigMap]{Reconcile: logAndFail}))
		rig.Settle(time.Minute)
		rig.Must(t, stop())

		for _, want := range []string{
			`INFO msg="by klog"`, `ERROR msg="by logr"`, `ERROR msg="reconcile failed"`,
		} {
			want += " controller=configmap key=default/a"
			if !strings.Contains(log.String(), want) {
				t.Errorf("the log lacks %q:\n%s", want, &log)
			}
		}
	})
}

func TestLogReconcile_hintsAtRetryAfter(t *testing.T) {
	const ignored, parked = "hark.RetryAfter", "it is retried when the object changes"
	requeue := hark.Result{RequeueAfter: time.Hour}
	delayed := fmt.Errorf("wrapped: %w", hark.RetryAfter(rig.ErrBroken, time.Minute))

	for name, tc := range map[string]struct {
		result hark.Result
		err    error
		hint   string
	}{
		"RequeueAfter with an error":   {requeue, rig.ErrBroken, ignored},
		"only an error":                {hark.Result{}, rig.ErrBroken, ""},
		"RequeueAfter with RetryAfter": {requeue, delayed, ignored},
		"RequeueAfter with Permanent":  {requeue, hark.Permanent(rig.ErrBroken), parked + "; RequeueAfter"},
		"only RetryAfter":              {hark.Result{}, delayed, ""},
	} {
		fail := func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
			return tc.result, tc.err
		}

		for where, o := range map[string]hark.Options[corev1.ConfigMap]{
			"Reconcile": {Reconcile: fail},
			"Reconcile with a finalizer": {
				Reconcile: fail,
				Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/a", Cleanup: rig.DoNothing},
			},
			"Cleanup": {
				Reconcile: rig.DoNothing,
				Finalizer: hark.Finalizer[corev1.ConfigMap]{Name: "example.com/a", Cleanup: fail},
			},
		} {
			t.Run(name+"/"+where, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					line := firstFailure(t, o)
					hasHint := strings.Count(line, "hint=") == 1 && strings.Contains(line, tc.hint)
					if tc.hint == "" && strings.Contains(line, "hint=") {
						t.Errorf("got %s; want no hint", line)
					}
					if tc.hint != "" && !hasHint {
						t.Errorf("got %s; want one hint, with %q", line, tc.hint)
					}
				})
			})
		}
	}
}

// firstFailure runs a controller for a ConfigMap that is created and then
// deleted. It returns the first log line about a failed reconcile.
func firstFailure(t *testing.T, o hark.Options[corev1.ConfigMap]) string {
	t.Helper()
	w := rig.New(t)
	rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))

	var log strings.Builder
	stop := rig.Start(t, hark.New(rig.LoggingManager(w, rig.LogTo(&log)), o))
	rig.Settle(time.Second)
	configMaps := w.Clientset().CoreV1().ConfigMaps("default")
	rig.Must(t, configMaps.Delete(t.Context(), "a", metav1.DeleteOptions{}))
	rig.Settle(time.Second)
	rig.Must(t, stop())

	for line := range strings.Lines(log.String()) {
		if strings.Contains(line, "reconcile failed") {
			return line
		}
	}
	t.Fatalf("no reconcile has failed:\n%s", &log)
	return ""
}
