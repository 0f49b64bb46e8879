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

// This file has ready-made Managers, Options and Reconcile functions. The
// controllers of these tests reconcile ConfigMaps.

// LoggingManager is like Rig.Manager, with a logger.
func LoggingManager(r Rig, logger *slog.Logger, namespaces ...string) *hark.Manager {
	return r.ManagerWith(hark.ManagerOptions{
		Namespaces: informer.NamedNamespaces(namespaces...),
		Logger:     logger,
	})
}

// ManagerIn is like Rig.Manager, for any selection of namespaces.
func ManagerIn(r Rig, namespaces informer.Namespaces) *hark.Manager {
	return r.ManagerWith(hark.ManagerOptions{Namespaces: namespaces})
}

// ErrBroken is an error for a reconcile to fail with.
var ErrBroken = errors.New("broken")

// DoNothing is a Reconcile that succeeds at once.
func DoNothing(context.Context, *hark.Cache, hark.Key, *corev1.ConfigMap) (hark.Result, error) {
	return hark.Result{}, nil
}

// KeyFunc is a Reconcile that needs neither its object nor a Result.
type KeyFunc func(context.Context, *hark.Cache, hark.Key) error

// Calling returns the options of a controller whose Reconcile calls f. Each time
// that f succeeds, the name of the ConfigMap is added to done.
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

// StartCalling starts a controller with the options of Calling, and returns the
// list that it adds names to. It lets a minute of virtual time pass first, for
// the initial reconciles. The controller runs until the test ends.
func StartCalling(t *testing.T, r Rig, f KeyFunc, watches ...hark.Watch) (done *Lines) {
	done = new(Lines)
	Start(t, hark.New(r.Manager(), Calling(done, f, watches...)))
	Settle(time.Minute)
	return done
}

// ReadingSecret returns options whose Reconcile reads the Secret with the same
// key as its ConfigMap. It adds a line such as "default/a found true" to seen.
// If the read fails other than with NotFound, it adds nothing and returns the
// error. That failure is not retried, because MaxTries is 1.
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

// Hooks lets a test use a telemetry.Hooks as one of ManagerOptions.Observers. All
// controllers of the Manager then call the same hooks.
type Hooks telemetry.Hooks

// Attach returns the hooks, whatever the controller.
func (h Hooks) Attach(telemetry.Controller) telemetry.Hooks { return telemetry.Hooks(h) }

// List calls hark.List. An error fails the test but does not end it, so List
// may be called from a Reconcile.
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

// ElectedManager returns a Manager with leader election. All Managers that it
// returns for one server compete for the same Lease.
func ElectedManager(t *testing.T, r Rig, namespaces informer.Namespaces) *hark.Manager {
	elector, err := replicas.New(r.Client, replicas.Options{
		Namespace: "default", Name: "test", Logger: Quiet,
	})
	Must(t, err)
	return r.ManagerWith(hark.ManagerOptions{Namespaces: namespaces, Replicas: elector})
}

// ManagerSharing returns a Manager that takes its informers from f.
func ManagerSharing(r Rig, f *informer.Factory) *hark.Manager {
	return r.ManagerWith(hark.ManagerOptions{Cache: hark.CacheOptions{Factory: f}})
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

// Idle holds the options of a controller that does nothing.
var Idle = hark.Options[corev1.ConfigMap]{Reconcile: DoNothing}

// Cached returns a Watch that makes a kind readable, but whose events queue no key.
func Cached[T any]() hark.Watch {
	return hark.Watches(func(context.Context, *hark.Cache, *T) ([]hark.Key, error) { return nil, nil })
}
