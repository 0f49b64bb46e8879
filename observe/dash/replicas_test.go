package dash_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/observe/dash"
	"github.com/gocampus/hark/replicas"
)

// replica starts a process with its own dashboard.
func (w *world) replica(identity string, shards int) (_ *world, stop func()) {
	own := *w
	own.board = dash.New(dash.Options{Actions: true})
	own.elector = &replicas.Options{Namespace: "shop", Name: "settings", Identity: identity, Shards: shards}
	stop = run(&own, own.settings())
	settle(time.Minute)
	return &own, stop
}

func TestDashboard_ofAStandbyNamesTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("x", "fail"))
		_, stop := w.replica("a", 0)
		b, _ := w.replica("b", 0)
		answer := b.request(http.MethodPost, "/api/requeue", `{"keys":["settings/shop/x"]}`, "Authorization", "Bearer "+b.board.Token(), "Content-Type", "application/json")
		if !strings.Contains(answer.Body.String(), `"why":"elsewhere"`) {
			t.Errorf("requeue: %s; want a refusal", answer.Body)
		}
		settle(time.Second)
		s := get[dashapi.Status](b, "/api/state")
		if c := s.Controllers[0]; c.State != "standby" || !slices.Equal(c.Others, []string{"a"}) || c.Counts.Runs > 0 || len(s.Runs)+len(s.Attention) > 0 {
			t.Errorf("%+v; want a standby for a, without runs", s)
		}
		if k := get[dashapi.KeyDetails](b, "/api/keys/settings/shop/x"); k.State != "elsewhere" || k.Holder != "a" {
			t.Errorf("%+v; want a key of a", k)
		}
		stop()
		settle(30 * time.Second)
		if k := get[dashapi.KeyDetails](b, "/api/keys/settings/shop/x"); k.State != "retrying" || len(k.Runs) != 1 || k.Runs[0].Causes[0].Type != "takeover" {
			t.Errorf("%+v; want a failed run after the takeover", k)
		}
	})
}

func TestDashboard_saysWhyNobodyWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("x", ""))
		lift := w.server.Inject(harktest.Fault{Resource: "leases", Code: 403})
		a, _ := w.replica("a", 3)
		s := get[dashapi.Status](a, "/api/state")
		if len(s.Attention) != 1 || s.Controllers[0].State != "no-worker" {
			t.Fatalf("%+v; want one problem", s)
		}
		if p := s.Attention[0]; p.Code != "no-worker" || p.Reason != "Forbidden" || p.Error == "" || len(p.Leases) != 3 {
			t.Errorf("%+v; want 3 forbidden Leases", p)
		}
		lift()
		settle(5 * time.Minute)
		if s := get[dashapi.Status](a, "/api/state"); len(s.Attention) > 0 || s.Controllers[0].State != "idle" {
			t.Errorf("%+v; want no problem", s)
		}
	})
}

func TestDashboard_recordsItsShardsAfterManyForeignCreations(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		w.server = harktest.StartWith(t, harktest.Options{InMemory: true}) // managedFields are slow
		w.create(shop())
		replicas := map[string]*world{}
		for _, name := range []string{"a", "b", "c", "d"} {
			replicas[name], _ = w.replica(name, 8)
		}
		const all = 15_040
		for i := range all {
			w.create(configMap(fmt.Sprint("o", i), ""))
			if i%500 == 0 {
				synctest.Wait()
			}
		}
		settle(time.Minute)
		for i := all - 40; i < all; i++ {
			var workers []string
			runs := 0
			for name, r := range replicas {
				k := get[dashapi.KeyDetails](r, fmt.Sprint("/api/keys/settings/shop/o", i))
				runs += len(k.Runs)
				if k.State == "elsewhere" {
					name = k.Holder
				}
				workers = append(workers, name)
			}
			workers = slices.Compact(workers)
			if runs != 1 || len(workers) != 1 {
				t.Errorf("o%d has %d runs, by %q; want one", i, runs, workers)
			}
		}
	})
}
