package replicas_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/must"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// process is a Manager with leader election.
type process struct {
	*hark.Manager
	elector *replicas.Elector
}

func newProcess(w rig.Rig) process {
	elector := must.Get(replicas.New(w.Client, replicas.Options{Namespace: "default", Name: "x", Logger: rig.Quiet}))
	return process{w.ManagerWith(hark.ManagerOptions{Replicas: elector}), elector}
}

// add adds a controller of ConfigMaps whose reconciles call work.
func (p process) add(name string, everyReplica bool, work func(context.Context)) *hark.Controller[corev1.ConfigMap] {
	return hark.New(p.Manager, hark.Options[corev1.ConfigMap]{
		Name:         name,
		EveryReplica: everyReplica,
		Reconcile: func(ctx context.Context, _ *hark.Cache, _ hark.Key, _ *corev1.ConfigMap) (hark.Result, error) {
			work(ctx)
			return hark.Result{}, nil
		},
	})
}

// The reconciles never return, which must not keep the process beside the next leader.
func TestErrLeaseLost_endsEveryRunBeforeTheLeaseExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		p := newProcess(w)

		var canceled, ended rig.Lines
		hang := func(name string) func(context.Context) {
			return func(ctx context.Context) {
				<-ctx.Done()
				canceled.Add(name)
				<-t.Context().Done()
			}
		}
		start := func(name string, run func(context.Context) error) {
			go func() {
				if err := run(t.Context()); errors.Is(err, replicas.ErrLeaseLost) {
					ended.Add(name)
				}
			}()
			rig.Settle(0)
		}

		p.add("everywhere", true, hang("everywhere"))
		start("manager", p.Run)
		start("controller", p.add("leader", false, hang("leader")).Run)
		start("lead", func(ctx context.Context) error {
			return p.elector.Lead(ctx, func(ctx context.Context, _ int) { hang("lead")(ctx) })
		})

		// The last renewal is at 10 s, and client-go could take the Lease at 24 s.
		rig.Settle(11 * time.Second)
		w.Inject(harktest.Fault{Resource: "leases", Code: http.StatusServiceUnavailable})
		rig.Settle(10900 * time.Millisecond)
		canceled.Want(t, "")
		rig.Settle(200 * time.Millisecond)
		canceled.Want(t, "everywhere, lead, leader")
		rig.Settle(time.Second)
		ended.Want(t, "controller, lead, manager")

		start("late", p.add("late", true, func(context.Context) {}).Run)
		ended.Want(t, "late")
	})
}

// startLaggingStandby starts a leader, and then a standby whose watch silently misses
// that the ConfigMap "a" changes from "old" to "new". The standby's Lead reads it.
func startLaggingStandby(t *testing.T, w rig.Rig, everyReplica bool) (stopLeader func() error, read *rig.Lines) {
	rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a", "v", "old")))
	leader := newProcess(w)
	leader.add("c", false, func(context.Context) {})
	stopLeader = rig.Start(t, leader)
	rig.Settle(time.Second)

	w.Inject(harktest.Fault{Resource: "configmaps", Verb: "watch", Times: 1, AfterEvents: 1, DropEvents: 100})
	standby := newProcess(w)
	c := standby.add("c", everyReplica, func(context.Context) {})
	rig.Start(t, standby)
	<-c.Synced()

	read = new(rig.Lines)
	go func() {
		_ = standby.elector.Lead(t.Context(), func(ctx context.Context, _ int) {
			switch m, err := hark.Get[corev1.ConfigMap](ctx, c.Cache(), rig.KeyA); {
			case errors.Is(err, hark.ErrNotSynced):
				read.Add("not synced")
			case err == nil:
				read.Add(m.Data["v"])
			}
		})
	}()

	rig.Must(t, w.Update(t.Context(), rig.ConfigMap("a", "v", "new")))
	rig.Settle(time.Second)
	rig.WantEqual(t, rig.List[corev1.ConfigMap](t, c.Cache())[0].Data["v"], "old")
	return stopLeader, read
}

func TestLead_beginsWithCurrentCaches(t *testing.T) {
	refusal := func(code int) harktest.Fault { return harktest.Fault{Resource: "configmaps", Code: code} }
	for name, c := range map[string]struct {
		fault harktest.Fault
		lasts time.Duration
		// These are the reads after two minutes, and those in the next four.
		want, wantLater string
	}{
		"healthy":   {harktest.Fault{Resource: "secrets", Code: http.StatusForbidden}, time.Hour, "new", ""},
		"slow":      {harktest.Fault{Resource: "configmaps", Delay: 20 * time.Second}, time.Hour, "new", ""},
		"throttled": {refusal(http.StatusTooManyRequests), 30 * time.Second, "new", ""},
		"failing":   {refusal(http.StatusForbidden), time.Hour, "", "not synced"},
	} {
		t.Run(name, func(t *testing.T) {
			for _, everyReplica := range []bool{false, true} {
				synctest.Test(t, func(t *testing.T) {
					w := rig.New(t)
					stopLeader, read := startLaggingStandby(t, w, everyReplica)
					time.AfterFunc(c.lasts, w.Inject(c.fault))
					rig.Must(t, stopLeader())
					rig.Settle(2 * time.Minute)
					read.Want(t, c.want)
					rig.Settle(4 * time.Minute)
					read.Want(t, c.wantLater)
				})
			}
		})
	}
}

// Reconciles of the primary kind go on while a related one is stale, but Lead is not repeated.
func TestLead_waitsForAThrottledRelatedKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		leader := newProcess(w)
		leader.add("c", false, func(context.Context) {})
		stopLeader := rig.Start(t, leader)
		rig.Settle(time.Second)

		standby := newProcess(w)
		c := hark.New(standby.Manager, hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing, Watches: []hark.Watch{hark.Owns[corev1.Secret]()},
		})
		rig.Start(t, standby)
		<-c.Synced()

		var read rig.Lines
		go func() {
			_ = standby.elector.Lead(t.Context(), func(ctx context.Context, _ int) {
				read.Add(fmt.Sprint(rig.ErrorOf(hark.List[corev1.Secret](ctx, c.Cache()))))
			})
		}()
		time.AfterFunc(10*time.Second, w.Inject(harktest.Fault{Resource: "secrets", Code: http.StatusTooManyRequests}))
		rig.Must(t, stopLeader())
		rig.Settle(time.Minute)
		read.Want(t, "<nil>")
	})
}

func TestLead_doesNotWaitForOneForbiddenNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Put(&corev1.Namespace{Name: "tenant"}))
		leader := newProcess(w)
		leader.add("c", false, func(context.Context) {})
		stopLeader := rig.Start(t, leader)
		rig.Settle(time.Second)

		standby := newProcess(w)
		c := hark.New(standby.Manager, hark.Options[corev1.ConfigMap]{
			Reconcile: rig.DoNothing, Watches: []hark.Watch{hark.Reads[corev1.Secret]().InNamespaces("default", "tenant")},
		})
		rig.Start(t, standby)
		<-c.Synced()

		var began rig.Lines
		go func() { _ = standby.elector.Lead(t.Context(), func(context.Context, int) { began.Add("work") }) }()
		w.Inject(harktest.Fault{Resource: "secrets", Namespace: "tenant", Code: http.StatusForbidden})
		rig.Must(t, stopLeader())
		rig.Settle(20 * time.Second)
		began.Want(t, "work")
	})
}

// The work may be what a controller waits for, such as installing its CRD.
func TestLead_doesNotWaitForAControllerThatCannotStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		w.Inject(harktest.Fault{Resource: "configmaps", Code: http.StatusForbidden})
		p := newProcess(w)
		p.add("c", false, func(context.Context) {})
		rig.Start(t, p)

		var began rig.Lines
		go func() { _ = p.elector.Lead(t.Context(), func(context.Context, int) { began.Add("work") }) }()
		rig.Settle(time.Minute)
		began.Want(t, "work")
	})
}
