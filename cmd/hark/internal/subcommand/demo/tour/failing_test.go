package tour

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/testing/rig"
)

// startFailingController returns when the retries have reached their longest pause.
func startFailingController(t *testing.T) *player {
	r := rig.New(t)
	p := &player{server: r.Server, client: r.Client, options: Options{Dash: dash.New(dash.Options{})}}
	rig.Must(t, p.createTypedClients())
	go func() { _ = p.runFailingController(t.Context()) }()
	rig.Settle(10 * time.Minute)
	return p
}

// dashboardStatus returns what the dashboard shows a second from now.
func dashboardStatus(t *testing.T, p *player) (status dashapi.Status) {
	rig.Settle(time.Second)
	response := httptest.NewRecorder()
	p.options.Dash.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost/api/state", nil))
	rig.Must(t, json.Unmarshal(response.Body.Bytes(), &status))
	return status
}

func TestCheckSettings_reactsAtOnceToEachRepairAndBreakage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startFailingController(t)
		wantFailing := func(want string) {
			t.Helper()
			var keys rig.Lines
			for _, problem := range dashboardStatus(t, p).Attention {
				keys.Add(path.Base(problem.Key))
			}
			keys.Want(t, want)
		}
		wantFailing("checkout, invoices")

		for range 2 {
			rig.Must(t, p.server.Put(rig.ConfigMap("payment-gateway")))
			wantFailing("invoices")
			rig.Must(t, p.server.Update(t.Context(), rig.ConfigMap("invoices", workersField, "3")))
			wantFailing("")

			rig.Must(t, p.server.Update(t.Context(), rig.ConfigMap("invoices", workersField, "three")))
			wantFailing("invoices")
			rig.Must(t, p.server.Drop(rig.ConfigMap("payment-gateway")))
			wantFailing("checkout, invoices")
			rig.Settle(10 * time.Minute)
		}

		// The user may also point to a ConfigMap that the demo has created.
		rig.Must(t, p.createConfigMap(t.Context(), burstName, nil))
		rig.Must(t, p.server.Update(t.Context(), rig.ConfigMap("checkout", needsField, burstName)))
		wantFailing("invoices")
	})
}

// The terminal says how often these keys have run, and the dashboard must not show
// the figures of another controller for them.
func TestCheckSettings_leavesOutTheKeysOfTheTerminal(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := startFailingController(t)
		successes := func() uint64 {
			counts := dashboardStatus(t, p).Controllers[0].Counts
			return counts.Runs - counts.Failures
		}
		before := successes()

		for _, name := range []string{burstName, flakyName} {
			rig.Must(t, p.createConfigMap(t.Context(), name, nil))
			rig.Must(t, p.writeChangeNumber(t.Context(), name, 1))
		}
		rig.WantEqual(t, successes(), before)
	})
}
