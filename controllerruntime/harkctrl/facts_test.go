package harkctrl_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller"
	ctrlmetrics "sigs.k8s.io/controller-runtime/pkg/metrics"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/gocampus/hark/controllerruntime/harkctrl"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/observe/dash"
)

// The tests of this file check that observers are told only what is known.

// observe starts a wrapped controller of ConfigMaps with a dashboard.
func (w *world) observe(o controller.Options, r reconcile.Func) *dash.Dashboard {
	board := dash.New(dash.Options{})
	mgr := w.newManager(ctrl.Options{}, board)
	wrapper := must.Get(harkctrl.Wrap(mgr, r, readsSecrets))
	w.check(ctrl.NewControllerManagedBy(mgr).
		For(&corev1.ConfigMap{}).
		WithOptions(o).
		WatchesRawSource(wrapper.Source()).
		Complete(wrapper.Reconciler()))
	w.start(mgr)
	return board
}

func takesASecond(context.Context, ctrl.Request) (ctrl.Result, error) {
	time.Sleep(time.Second)
	return ctrl.Result{}, nil
}

func gaugeValues(name string) (values []float64) {
	for _, family := range must.Get(ctrlmetrics.Registry.Gather()) {
		for _, series := range family.GetMetric() {
			if family.GetName() == name {
				values = append(values, series.GetGauge().GetValue())
			}
		}
	}
	return values
}

func TestWrapper_showsAStarvedFirstListWithoutGuessingItsAge(t *testing.T) {
	inWorld(t, func(w *world) {
		var all []*corev1.ConfigMap
		for i := range 30 {
			all = append(all, w.createConfigMap(fmt.Sprint("app-", i)))
		}
		board := w.observe(controller.Options{}, takesASecond)

		// Three objects change faster than the worker can reconcile them, so the
		// rest of the first list never gets a turn.
		for i := range 240 {
			w.label(all[i%3], "change", fmt.Sprint(i))
			w.pass(time.Second / 2)
		}

		w.shows(board, "state", "code:backlog", "unreconciled:2", "lengthOnly:true", "!oldestQueued")
		for _, name := range []string{"hark_oldest_queued_seconds", "hark_queued_keys", "hark_fights"} {
			if values := gaugeValues(name); values != nil {
				w.Errorf("%s is %v, although it is not measured", name, values)
			}
		}

		w.pass(time.Minute)
		w.shows(board, "state", "state:idle", "!backlog", "!unreconciled")
	})
}

func TestWrapper_showsNoBacklogForAKeyThatAwaitsItsOwnReconcile(t *testing.T) {
	inWorld(t, func(w *world) {
		board := w.observe(controller.Options{MaxConcurrentReconciles: 2}, w.doAsNamed)
		hanging := w.createConfigMap("hang")
		w.pass(time.Second)

		w.label(hanging, "color", "red")
		w.pass(time.Minute)
		w.shows(board, "state", "code:slow", "!backlog")
	})
}

func TestWrapper_showsWhatHarksQueueKnows(t *testing.T) {
	inWorld(t, func(w *world) {
		board := w.observe(controller.Options{NewQueue: harkctrl.NewQueue}, w.doAsNamed)
		w.createConfigMap("fail")
		w.pass(90 * time.Second)
		w.shows(board, "keys/configmap/default/fail", "state:retrying", "next:")

		w.createConfigMap("hang")
		w.pass(time.Second)
		w.createConfigMap("a")
		w.shows(board, pageOfA, "state:queued", "since:")
		w.shows(board, "state", "oldestQueued", "!lengthOnly")

		// Each call of shows has let a second pass.
		if oldest := gaugeValues("hark_oldest_queued_seconds"); len(oldest) != 1 || oldest[0] != 2 {
			w.Errorf("the oldest key has waited for %v s; want 2", oldest)
		}
	})
}

func TestWrapper_showsNoWaitingObjectAsDoneOrScheduled(t *testing.T) {
	inWorld(t, func(w *world) {
		a := w.createConfigMap("a")
		w.createConfigMap("later")
		board := w.observe(controller.Options{}, w.doAsNamed)
		w.createConfigMap("hang")
		w.pass(2 * time.Minute)

		w.label(a, "color", "red")
		w.shows(board, pageOfA, "state:outdated")
		w.shows(board, "keys/configmap/default/later", "state:queued", "!next:")
	})
}

func TestWrapper_showsAnObjectThatRunsAllTheTime(t *testing.T) {
	inWorld(t, func(w *world) {
		w.createConfigMap("a")
		runs := 0
		board := w.observe(controller.Options{}, func(context.Context, ctrl.Request) (ctrl.Result, error) {
			runs++
			if runs == 2000 {
				return ctrl.Result{}, nil
			}
			return ctrl.Result{RequeueAfter: time.Millisecond / 2}, nil
		})

		w.shows(board, "state", "code:frequent,key:configmap/default/a,runs:2000", "!state:idle")
		w.shows(board, pageOfA, "frequentRuns:2000")

		w.pass(time.Minute)
		w.shows(board, "state", "!frequent", "state:idle")
	})
}

func TestWrapper_deniesNoObjectWhileItsWatchFails(t *testing.T) {
	inWorld(t, func(w *world) {
		board := w.observe(controller.Options{}, w.note)

		lift := w.server.Inject(harktest.Fault{Resource: "configmaps", Code: http.StatusInternalServerError})
		w.server.CloseWatches()
		w.pass(time.Minute)
		w.createConfigMap("a")
		w.shows(board, pageOfA, "code:not-known", "may exist")
		w.shows(board, "state", "code:server-error")

		lift()
		w.pass(2 * time.Minute)
		w.shows(board, pageOfA, "state:done", "!stale")
	})
}

func TestWrapper_blamesNoControllerForTheInformerOfAnother(t *testing.T) {
	inWorld(t, func(w *world) {
		w.server.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})
		board := dash.New(dash.Options{})
		mgr := w.newManager(ctrl.Options{}, board)
		w.buildWrapped(mgr, readsSecrets, w.getsItsSecret(mgr))
		w.buildWrapped(mgr, harkctrl.WrapOptions{For: &corev1.Pod{}}, w.note)
		w.start(mgr)

		w.createConfigMap("a")
		w.pass(time.Minute)
		w.shows(board, "state", "code:forbidden,informer:secrets", "!not-started")
	})
}

func TestWrapper_refusesOptionsThatDoNotMatchItsController(t *testing.T) {
	for _, c := range []struct {
		options  harkctrl.WrapOptions
		wrappers int
		want     string
	}{
		{harkctrl.WrapOptions{For: &corev1.ConfigMap{}, Name: "typo"}, 1, `is named "typo"`},
		{harkctrl.WrapOptions{For: &corev1.Secret{}, Name: "configmap"}, 1, "WrapOptions.For"},
		{harkctrl.WrapOptions{For: configMapMetadata()}, 1, "WrapOptions.For"},
		{readsSecrets, 2, "another wrapper"},
	} {
		inWorld(t, func(w *world) {
			w.createConfigMap("a")
			var o ctrl.Options
			o.Metrics.BindAddress = "0"
			mgr := must.Get(harkctrl.NewManager(w.config, o))
			for _, name := range []string{"configmap", "second"}[:c.wrappers] {
				wrapper := must.Get(harkctrl.Wrap(mgr, reconcile.Func(w.note), c.options))
				w.check(ctrl.NewControllerManagedBy(mgr).
					Named(name).
					For(&corev1.ConfigMap{}).
					WithOptions(controller.Options{SkipNameValidation: new(true)}).
					WatchesRawSource(wrapper.Source()).
					Complete(wrapper.Reconciler()))
			}

			ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
			defer cancel()
			if err := mgr.Start(ctx); !strings.Contains(fmt.Sprint(err), c.want) {
				w.Errorf("Start = %v, want an error with %q", err, c.want)
			}
			w.pass(time.Minute)
		})
	}
}
