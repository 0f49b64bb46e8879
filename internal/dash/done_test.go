package dash_test

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/testing/rig"
)

func TestDashboard_callsNoKeyDoneThatAStopHasTakenOutOfTheQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		edited, failing := configMap("edited", ""), configMap("failing", "fail")
		w := newWorld(t, dash.Options{}, edited, failing, configMap("good", ""), configMap("polled", "again"))
		stop := run(w, w.settings())
		rig.Settle(time.Second)

		// Both workers are busy until the retry is due and the stop has begun.
		w.create(configMap("slow-a", "wait"), configMap("slow-b", "wait"))
		rig.Settle(time.Second)
		w.create(configMap("new", ""))
		w.change(edited, "other")
		rig.Settle(2 * time.Minute)
		time.AfterFunc(time.Second, func() { w.let <- struct{}{} })
		time.AfterFunc(3*time.Second, func() { close(w.let) })

		counts := func() dashapi.KeyCounts { return get[dashapi.KeyList](w, "/api/keys").Counts }
		during := make(chan dashapi.KeyCounts, 1)
		time.AfterFunc(2*time.Second, func() { during <- counts() })
		rig.Must(t, stop())

		if got, want := <-during, (dashapi.KeyCounts{Running: 1, Done: 3, Unfinished: 3, Failing: 1}); got != want {
			t.Errorf("during the stop: %+v; want %+v", got, want)
		}
		if got, want := counts(), (dashapi.KeyCounts{Done: 4, Unfinished: 3, Failing: 1}); got != want {
			t.Errorf("after the stop: %+v; want %+v", got, want)
		}
	})
}

func TestDashboard_remembersMoreSuccessesThanHistories(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const objects = 2100
		w := newWorld(t, dash.Options{})
		for n := range objects {
			w.create(configMap(strconv.Itoa(n), ""))
		}
		run(w, w.settings())
		rig.Settle(3 * time.Minute) // long enough for the successes to be pruned

		if got := get[dashapi.KeyList](w, "/api/keys").Counts; got != (dashapi.KeyCounts{Done: objects}) {
			t.Errorf("%+v; want %d done", got, objects)
		}
	})
}
