package dash_test

import (
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/testing/rig"
)

// After kubectl scale, an object has an entry without a time. A controller that
// then writes twice within a second changes no entry with its second write.
func TestDashboard_doesNotCreditAnEntryWithoutATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := configMap("a", "first")
		m.ManagedFields = []metav1.ManagedFieldsEntry{
			{Manager: "kubectl", FieldsV1: metav1.NewFieldsV1(`{"f:data":{"f:replicas":{}}}`)},
			{Manager: "controller", FieldsV1: metav1.NewFieldsV1(`{"f:data":{"f:do":{}}}`), Time: new(metav1.Now())},
		}
		w := newWorld(t, dash.Options{})
		rig.Must(t, w.server.Put(m))
		run(w, w.settings())
		rig.Settle(time.Second)

		rig.Must(t, w.server.Get(t.Context(), m))
		m.Data["do"] = "second"
		rig.Must(t, w.server.Put(m))
		rig.Settle(time.Second)

		state := get[dashapi.Status](w, "/api/state")
		if cause := state.Runs[0].Causes[0]; cause.By != "controller" || len(cause.Diff) != 1 {
			t.Errorf("cause %+v; want one change by controller", cause)
		}
		if writers := state.Load.Writers; len(writers) != 1 || writers[0].Name != "controller" {
			t.Errorf("writers %+v; want only controller", writers)
		}
	})
}
