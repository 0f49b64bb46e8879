package harkctrl_test

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/observe/metrics"
)

var elected = ctrl.Options{LeaderElection: true, LeaderElectionNamespace: "default", LeaderElectionID: "lease", LeaderElectionReleaseOnCancel: true}

// shownState returns the state of the dashboard's only controller, and the codes of its problems and notices.
func shownState(w *world, board http.Handler) string {
	response := httptest.NewRecorder()
	board.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost/api/state", nil))
	var status struct {
		Controllers        []struct{ State string }
		Attention, Notices []struct{ Code string }
	}
	w.check(json.Unmarshal(response.Body.Bytes(), &status))
	words := []string{status.Controllers[0].State}
	for _, a := range append(status.Attention, status.Notices...) {
		words = append(words, a.Code)
	}
	return strings.Join(words, " ")
}

// syncedGauge returns hark_controller_synced of a registry's only controller.
func syncedGauge(registry prometheus.Gatherer) float64 {
	for _, family := range must(registry.Gather()) {
		if family.GetName() == "hark_controller_synced" {
			return family.GetMetric()[0].GetGauge().GetValue()
		}
	}
	return -1
}

func TestManager_showsAStandbyAsSuch(t *testing.T) {
	for _, warmsUp := range []bool{false, true} {
		inWorld(t, func(w *world) {
			leader := w.newManager(elected)
			w.build(leader, setup{}, w.note)
			stopLeader := w.start(leader)

			board, registry := dash.New(dash.Options{}), prometheus.NewRegistry()
			standby := w.newManager(elected, board, must(metrics.New(registry, metrics.Options{OmitStandard: true})))
			w.build(standby, setup{options: controller.Options{EnableWarmup: &warmsUp}}, w.note)
			w.start(standby)
			w.pass(time.Minute)
			if got, want := shownState(w, board), "standby not-elected"; got != want {
				t.Errorf("warm-up %t: the dashboard shows %q; want %q", warmsUp, got, want)
			}
			if got := syncedGauge(registry); got != 1 {
				t.Errorf("warm-up %t: hark_controller_synced is %v, so ControllerNotSynced fires", warmsUp, got)
			}

			stopLeader()
			w.pass(10 * time.Second)
			if got, want := shownState(w, board), "idle"; got != want {
				t.Errorf("warm-up %t: after the failover the dashboard shows %q; want %q", warmsUp, got, want)
			}
		})
	}
}

// The manager joins the election only once the caches for its indexes are synced.
func TestManager_showsNoStandbyWhileACacheIsMissing(t *testing.T) {
	inWorld(t, func(w *world) {
		board := dash.New(dash.Options{})
		mgr := w.newManager(elected, board)
		must(mgr.GetCache().GetInformer(w.Context(), &corev1.Secret{}))
		grant := w.server.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusForbidden})
		w.build(mgr, setup{}, w.note)
		w.start(mgr)
		w.pass(10 * time.Second)
		if got, want := shownState(w, board), "not-started starting"; got != want {
			t.Errorf("the dashboard shows %q; want %q", got, want)
		}
		grant()
		w.pass(2 * time.Minute)
		if got, want := shownState(w, board), "idle"; got != want {
			t.Errorf("with the permission the dashboard shows %q; want %q", got, want)
		}
	})
}
