package harkctrl_test

// A cache has several watches of one kind if it has several namespaces, or
// several forms such as metadata and whole objects. These tests show that the
// watches are independent, as they are in the stock cache.

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/predicate"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/internal/testing/flaky"
	"github.com/gocampus/hark/internal/testing/must"
)

func configMapMetadata() client.Object {
	return withKind(&metav1.PartialObjectMetadata{}, "ConfigMap")
}

// delayWholeObjects makes all watches late, except for those of metadata.
func (w *world) delayWholeObjects(lag time.Duration) {
	late := flaky.New(flaky.Options{WatchLag: func() time.Duration { return lag }})
	w.config.Wrap(flaky.Intercept(func(next http.RoundTripper, r *http.Request) (*http.Response, error) {
		if strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata") {
			return next.RoundTrip(r)
		}
		return late.Wrap(next).RoundTrip(r)
	}))
}

// noteLifeOfConfigMap creates, changes and deletes a ConfigMap. It adds the
// events of one form to world.seen, each with its time.
func (w *world) noteLifeOfConfigMap(c cache.Cache, form client.Object) {
	informer := must.Get(c.GetInformer(w.Context(), form))
	w.check(c.List(w.Context(), &corev1.ConfigMapList{}))

	began := time.Now()
	must.Get(informer.AddEventHandler(toolscache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { w.seen.add("add after %v", time.Since(began)) },
		UpdateFunc: func(_, _ any) { w.seen.add("update after %v", time.Since(began)) },
		DeleteFunc: func(o any) { w.seen.add("delete %T after %v", o, time.Since(began)) },
	}))

	a := w.createConfigMap("a")
	w.pass(2 * time.Minute)
	w.label(a, "step", "1")
	w.pass(2 * time.Minute)
	w.check(w.server.Delete(w.Context(), a))
	w.pass(2 * time.Minute)
}

func TestNewCache_deliversEachEventOnceWithSeveralNamespaces(t *testing.T) {
	likeStock(t, func(w *world) {
		var o ctrl.Options
		o.Cache.DefaultNamespaces = namespaces{"default": {}, "a": {}, "b": {}, "c": {}}
		o.Metrics.BindAddress = "0"
		o.NewCache = w.newCache
		mgr := must.Get(ctrl.NewManager(w.config, o)) // Hark does not wrap this config.
		w.start(mgr)

		w.noteLifeOfConfigMap(mgr.GetCache(), &corev1.ConfigMap{})
	})
}

func TestCache_deliversEachEventOnceDespiteALateForm(t *testing.T) {
	likeStock(t, func(w *world) {
		w.delayWholeObjects(2 * time.Second)
		mgr := w.newManager(ctrl.Options{})
		w.start(mgr)

		w.noteLifeOfConfigMap(mgr.GetCache(), configMapMetadata())
	})
}

func TestWrap_reconcilesAgainWhenALateFormCatchesUp(t *testing.T) {
	const lag = 3 * time.Second
	inWorld(t, func(w *world) {
		w.delayWholeObjects(lag)
		mgr := w.newManager(ctrl.Options{})

		read := reconcile.Func(func(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
			var whole corev1.ConfigMap
			err := mgr.GetClient().Get(ctx, r.NamespacedName, &whole)
			w.seen.add("%v %v", err == nil, whole.Labels)
			return ctrl.Result{}, client.IgnoreNotFound(err)
		})
		wrapper := must.Get(harkctrl.Wrap(mgr, read, harkctrl.WrapOptions{
			For:   configMapMetadata(),
			Reads: []client.Object{&corev1.ConfigMap{}},
		}))
		w.check(ctrl.NewControllerManagedBy(mgr).
			For(configMapMetadata()).
			WithEventFilter(predicate.LabelChangedPredicate{}).
			WatchesRawSource(wrapper.Source()).
			Complete(wrapper.Reconciler()))

		w.start(mgr)
		w.check(mgr.GetClient().List(w.Context(), &corev1.ConfigMapList{}))
		w.pass(lag)

		// Each change is reconciled twice: first for the event of the metadata,
		// when the whole object is still outdated, and again when that has caught
		// up.
		a := w.createConfigMap("a")
		w.expect("false map[]")
		w.pass(lag)
		w.expect("true map[]")

		w.label(a, "step", "1")
		w.expect("true map[]")
		w.pass(lag)
		w.expect("true map[step:1]")

		w.check(w.server.Delete(w.Context(), a))
		w.expect("true map[step:1]")
		w.pass(lag)
		w.expect("false map[]")
	})
}
