package dash_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/dash"
	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/replicas"
)

// replica starts a process with its own dashboard.
func (w *world) replica(identity string, shards int) (_ *world, stop func() error) {
	own := *w
	own.board = dash.New(dash.Options{Actions: true})
	own.elector = &replicas.Options{Namespace: "shop", Name: "settings", Identity: identity, Shards: shards}
	stop = run(&own, own.settings())
	rig.Settle(time.Minute)
	return &own, stop
}

func TestDashboard_ofAStandbyNamesTheLeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{}, configMap("x", "fail"))
		_, stop := w.replica("a", 0)
		b, _ := w.replica("b", 0)

		answer := b.request(http.MethodPost, "/api/requeue", `{"keys":["settings/shop/x"]}`,
			"Authorization", "Bearer "+b.board.Token(), "Content-Type", "application/json")
		if !strings.Contains(answer.Body.String(), `"why":"elsewhere"`) {
			t.Errorf("requeue: %s; want a refusal", answer.Body)
		}

		rig.Settle(time.Second)
		s := get[dashapi.Status](b, "/api/state")
		if c := s.Controllers[0]; c.State != "standby" || !slices.Equal(c.Others, []string{"a"}) ||
			c.Counts.Runs > 0 || len(s.Runs)+len(s.Attention) > 0 {
			t.Errorf("%+v; want a standby for a, without runs", s)
		}
		if k := get[dashapi.KeyDetails](b, "/api/keys/settings/shop/x"); k.State != "elsewhere" ||
			k.Holder != "a" {
			t.Errorf("%+v; want a key of a", k)
		}

		stop()
		rig.Settle(30 * time.Second)
		if k := get[dashapi.KeyDetails](b, "/api/keys/settings/shop/x"); k.State != "retrying" ||
			len(k.Runs) != 1 || k.Runs[0].Causes[0].Type != "takeover" {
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
		if p := s.Attention[0]; p.Code != "no-worker" ||
			p.Reason != "Forbidden" || p.Error == "" || len(p.Leases) != 3 {
			t.Errorf("%+v; want 3 forbidden Leases", p)
		}

		lift()
		rig.Settle(5 * time.Minute)
		if s := get[dashapi.Status](a, "/api/state"); len(s.Attention) > 0 ||
			s.Controllers[0].State != "idle" {
			t.Errorf("%+v; want no problem", s)
		}
	})
}

// leaderOfTwo starts a process with the controllers "settings" and "secrets", which share their Leases.
func (w *world) leaderOfTwo(shards int) {
	client := rig.Connect(w.t, w.server.Config())
	elector, err := replicas.New(client, replicas.Options{
		Namespace: "shop",
		Name:      "settings",
		Identity:  "a",
		Shards:    shards,
		Logger:    rig.Quiet,
	})
	rig.Must(w.t, err)
	manager := hark.NewManager(client, hark.ManagerOptions{
		Replicas:  elector,
		Observers: []observe.Observer{telemetry.Public(w.board)},
		Logger:    rig.Quiet,
	})

	settings := w.settings()
	settings.Workers = 10
	hark.New(manager, settings)
	hark.New(manager, hark.Options[corev1.Secret]{
		Name: "secrets",
		Reconcile: func(context.Context, *hark.Cache, hark.Key, *corev1.Secret) (hark.Result, error) {
			return hark.Result{}, nil
		},
	})

	rig.Start(w.t, manager)
	rig.Settle(10 * time.Minute)
}

// leaseFindings returns the problems and notices that name a Lease.
func (w *world) leaseFindings() []dashapi.Attention {
	s := get[dashapi.Status](w, "/api/state")
	return slices.DeleteFunc(slices.Concat(s.Attention, s.Notices), func(a dashapi.Attention) bool {
		return len(a.Leases) == 0
	})
}

func TestDashboard_countsNoLeaderFromTheLossOfTheLease(t *testing.T) {
	randtest.SkipInRepetition(t)
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		w.server.Inject(harktest.Fault{Resource: "secrets", Code: 403})
		w.leaderOfTwo(2)

		// The process goes on, because it keeps the other Lease.
		w.server.Inject(harktest.Fault{Verb: "update", Resource: "leases", Name: "settings-1", Code: 500})
		rig.Settle(3 * time.Second)
		if found := w.leaseFindings(); len(found) > 0 {
			t.Errorf("%+v; want nothing while this process is the leader", found)
		}

		rig.Settle(29 * time.Second) // the Lease is lost 10 to 12 s after the first failure
		if found := w.leaseFindings(); len(found) != 1 || found[0].Code != "no-worker" ||
			time.Since(found[0].Since).Round(5*time.Second) != 20*time.Second {
			t.Errorf("%+v; want no leader for about 20 s", found)
		}
	})
}

// One controller has handed over its work, while the other one keeps the Lease
// for a long reconcile.
func TestDashboard_countsAFailoverFromItsBeginning(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		defer close(w.let)
		w.leaderOfTwo(2)
		for i := range 10 { // in both shards
			w.create(configMap(fmt.Sprint("o", i), "wait"))
		}
		rig.Settle(time.Second)

		began := time.Now()
		b := *w
		b.board = dash.New(dash.Options{})
		b.elector = &replicas.Options{Namespace: "shop", Name: "settings", Identity: "b", Shards: 2}
		run(&b, b.settings())
		rig.Settle(5 * time.Second)

		found := w.leaseFindings()
		if len(found) != 1 || found[0].Code != "taking-over" ||
			found[0].Reason != "Moving" || found[0].Since.Before(began) {
			t.Errorf("%+v; want a failover that began after %v", found, began)
		}
	})
}

func TestDashboard_givesNoDurationForALeaseThatAStandbyMayNotUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, dash.Options{})
		w.replica("a", 0)
		b, _ := w.replica("b", 0)

		w.server.Inject(harktest.Fault{Resource: "leases", Code: 403})
		w.server.CloseWatches()
		rig.Settle(10 * time.Second)
		if found := b.leaseFindings(); len(found) != 1 ||
			found[0].Code != "lease-unusable" || !found[0].Since.IsZero() {
			t.Errorf("%+v; want an unusable Lease without a time", found)
		}
	})
}

func TestDashboard_recordsItsShardsAfterManyForeignCreations(t *testing.T) {
	randtest.SkipIfShort(t)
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
		rig.Settle(time.Minute)

		// For each of the newest keys, exactly one replica has recorded a run, and
		// the others name that replica as the holder.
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
