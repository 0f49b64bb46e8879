package rig

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/informer"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/replicas"
)

// LoggingManager is like Rig.Manager, with a logger.
func LoggingManager(w Rig, logger *slog.Logger, namespaces ...string) *hark.Manager {
	return w.ManagerWith(hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(namespaces...),
		Logger:     logger,
	})
}

// ManagerIn is like Rig.Manager, for any selection of namespaces.
func ManagerIn(w Rig, namespaces informer.Namespaces) *hark.Manager {
	return w.ManagerWith(hark.ManagerOptions{Namespaces: namespaces})
}

// ErrBroken is an error for a reconcile to fail with.
var ErrBroken = errors.New("broken")

// DoNothing is a Reconcile that succeeds at once.
func DoNothing(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
	return hark.Result{}, nil
}

// KeyFunc is a Reconcile that needs neither its object nor a Result.
type KeyFunc func(context.Context, *hark.Cache, hark.Key) error

// Calling returns the options of a controller that adds the names of its
// successful reconciles to done.
func Calling(done *Lines, f KeyFunc, watches ...hark.Watch) hark.Options[corev1.ConfigMap] {
	return hark.Options[corev1.ConfigMap]{
		Watches: watches,
		Reconcile: func(
			ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			err := f(ctx, c, k)
			if err == nil {
				done.Add(k.Name)
			}
			return hark.Result{}, err
		},
	}
}

// StartCalling starts a controller with the options of Calling, and lets a minute
// pass.
func StartCalling(t *testing.T, w Rig, f KeyFunc, watches ...hark.Watch) (done *Lines) {
	done = new(Lines)
	Start(t, hark.New(w.Manager(), Calling(done, f, watches...)))
	Settle(time.Minute)
	return done
}

// ReadingSecret returns options whose Reconcile reads the Secret with the same
// key as its ConfigMap. It adds a line such as "default/a found true" to seen.
// If the read fails other than with NotFound, it adds nothing and returns the
// error.
func ReadingSecret(seen *Lines) hark.Options[corev1.ConfigMap] {
	return hark.Options[corev1.ConfigMap]{
		Queue:   hark.QueueOptions{MaxTries: 1},
		Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
		Reconcile: func(
			ctx context.Context, c *hark.Cache, k hark.Key, _ *corev1.ConfigMap,
		) (hark.Result, error) {
			_, err := hark.Get[corev1.Secret](ctx, c, k)
			if err != nil && !apierrors.IsNotFound(err) {
				return hark.Result{}, err
			}
			seen.Add(fmt.Sprint(k, " found ", err == nil))
			return hark.Result{}, nil
		},
	}
}

// ListPods lists all Pods, and returns only the error.
func ListPods(ctx context.Context, c *hark.Cache) error {
	return ErrorOf(hark.List[corev1.Pod](ctx, c))
}

// Hooks is an observer that has the same hooks for every controller.
type Hooks telemetry.Hooks

// Attach returns the hooks.
func (h Hooks) Attach(telemetry.Controller) telemetry.Hooks { return telemetry.Hooks(h) }

// List is hark.List where no error is expected.
func List[T any](t *testing.T, c *hark.Cache, options ...hark.ListOption) []*T {
	t.Helper()
	objects, err := hark.List[T](t.Context(), c, options...)
	if err != nil {
		t.Error(err)
	}
	return objects
}

// Watches is hark.Watches for a mapping that does not fail.
func Watches[T any](
	keys func(*hark.Cache, *T) []hark.Key, filters ...func(old, new *T) bool,
) hark.Watch {
	return hark.Watches(func(_ context.Context, c *hark.Cache, object *T) ([]hark.Key, error) {
		return keys(c, object), nil
	}, filters...)
}

// ElectedManager returns the Manager of one of several replicas, which have one Lease.
func ElectedManager(t *testing.T, w Rig, namespaces informer.Namespaces) *hark.Manager {
	elector, err := replicas.New(w.Client, replicas.Options{Name: "test", Logger: Quiet})
	Must(t, err)
	return w.ManagerWith(hark.ManagerOptions{Namespaces: namespaces, Replicas: elector})
}

// ManagerSharing returns a Manager that takes its informers from f.
func ManagerSharing(w Rig, f *informer.Factory) *hark.Manager {
	return w.ManagerWith(hark.ManagerOptions{Cache: hark.CacheOptions{Factory: f}})
}

// Readyz returns the HTTP status of a Manager's readiness probe.
func Readyz(m *hark.Manager) int {
	response := httptest.NewRecorder()
	m.Probes().ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/readyz", nil))
	return response.Code
}

// Counting returns a Reconcile that counts its calls.
func Counting(calls *atomic.Int32) hark.Reconcile[corev1.ConfigMap] {
	return func(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
		calls.Add(1)
		return hark.Result{}, nil
	}
}

// Idle are the options of a controller of ConfigMaps that does nothing.
var Idle = hark.Options[corev1.ConfigMap]{Reconcile: DoNothing}
