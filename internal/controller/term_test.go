package controller_test

import (
	"context"
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/gocampus/hark"
	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/internal/workqueue"
)

// termRecorder is a controller.Listener that records the beginning and the
// end of each term.
type termRecorder struct {
	rig.Lines
	preparation time.Duration // how long TermBegins takes
}

func (r *termRecorder) TermBegins(ctx context.Context, _ *controller.Term) {
	select {
	case <-time.After(r.preparation):
		r.Add("begun")
	case <-ctx.Done():
		r.Add("cancelled")
	}
}

func (r *termRecorder) TermEnded(*controller.Term) { r.Add("ended") }

func (r *termRecorder) PartOpened(controller.Part) {}
func (r *termRecorder) PartLeft(controller.Part)   {}

// wantStandby checks that a controller refuses work. If it accepted a key, the
// caller would count on a reconcile that does not come.
func wantStandby(t *testing.T, c *hark.Controller[corev1.ConfigMap]) {
	t.Helper()
	if err := c.Enqueue(rig.KeyA, 0); !errors.Is(err, hark.ErrNotWorking) {
		t.Errorf("Enqueue = %v; want %v", err, hark.ErrNotWorking)
	}
}

func TestTerm_endsIfItsLeaseEndsBeforeTheCachesAreCurrent(t *testing.T) {
	forEachEndOfLease(t, func(t *testing.T, end func(*fakeLease)) {
		w := rigWithConfigMaps(t, "a")
		m := startMember(t, w, memberOptions{})
		w.Inject(harktest.Fault{Resource: "configmaps", Code: http.StatusServiceUnavailable})
		lease := m.acquire()
		rig.Must(t, m.Enqueue(rig.KeyA, 0))

		end(lease)
		lease.wantInUse(t, false)
		wantStandby(t, m.Controller)
		m.seen.Want(t, "")
	})
}

func TestTerm_beginsAnewIfItsLeaseWasLostBeforeTheCachesWereCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "a")
		m := startMember(t, w, memberOptions{})

		lift := w.Inject(harktest.Fault{Resource: "configmaps", Code: http.StatusServiceUnavailable})
		m.acquire().lose()
		lift()
		rig.Settle(time.Minute) // longer than the informer's backoff
		m.seen.Want(t, "")

		m.acquire()
		m.seen.Want(t, "a present")
	})
}

// A listener may load the work that the previous leader has left. If it is
// cancelled halfway, that work is lost unless the listener is called again.
func TestTerm_beginsAnewIfItsLeaseWasLostWhileAListenerPrepared(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		terms := &termRecorder{preparation: 5 * time.Second}
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{listener: terms})

		m.acquire().lose()
		terms.Want(t, "cancelled, ended")
		m.seen.Want(t, "")

		m.acquire()
		rig.Settle(terms.preparation)
		terms.Want(t, "begun")
		m.seen.Want(t, "a present")
	})
}

// This process has not seen another leader, but there may have been one, and it
// may have left any key half done.
func TestTerm_beginsAnewAfterItsLeaseWasLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		terms := &termRecorder{}
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{listener: terms})
		m.acquire().lose()
		terms.Want(t, "begun, ended")
		m.seen.Want(t, "a present")

		lease := m.acquire()
		terms.Want(t, "begun")
		m.seen.Want(t, "a present")

		lease.handOver()
		terms.WantLast(t, "ended")
	})
}

func TestTerm_endsWhenAnotherReplicaTakesItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "a")
		first := startReplica(t, w, 1, "", rig.Idle)
		second := startReplica(t, w, 1, "", rig.Idle)

		// The first replica cannot renew its Lease, but its open watch still shows
		// who holds it.
		first.cut.Store("coordination")
		rig.Settle(30 * time.Second)
		second.seen.Want(t, "a present")
		wantStandby(t, first.Controller)
	})
}

func TestTerm_givesAParkedKeyAllItsTriesAgain(t *testing.T) {
	forEachEndOfLease(t, func(t *testing.T, end func(*fakeLease)) {
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{
			work:    func(context.Context, hark.Key) error { return rig.ErrBroken },
			options: hark.Options[corev1.ConfigMap]{Queue: hark.QueueOptions{MaxTries: 2}},
		})
		lease := m.acquire()
		rig.Settle(time.Minute)
		m.seen.Want(t, "a present, a present")

		end(lease)
		m.acquire()
		rig.Settle(time.Minute)
		m.seen.Want(t, "a present, a present")
	})
}

// A new term queues every key as routine work. That must not put a key that has
// just changed behind the changes that follow.
func TestTerm_keepsThePriorityOfAChangeFromBeforeItOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		terms := &termRecorder{preparation: 5 * time.Second}
		var classes rig.Lines
		m := startMember(t, w, memberOptions{
			listener: terms,
			hooks: rig.Hooks{Ended: func(_ context.Context, r *telemetry.Reconcile) {
				classes.Add(r.Class.String())
			}},
		})

		m.acquire()
		rig.Must(t, w.Create(t.Context(), rig.ConfigMap("a")))
		rig.Settle(terms.preparation)
		classes.Want(t, workqueue.Change.String())
	})
}

func TestTerm_refusesWorkWhileTheReconcilesOfALostLeaseEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		work, _ := hangUntilReleased(t)
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{work: work})
		lease := m.acquire()
		lease.lose()
		lease.wantInUse(t, true)
		wantStandby(t, m.Controller)
	})
}

// A new leader maps all Secrets, but keys that have an object do not depend on
// the result.
func TestTerm_opensWithoutWaitingForASlowMapping(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "a")
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "s", "mapped")))
		slow := rig.Watches(func(c *hark.Cache, s *corev1.Secret) []hark.Key {
			time.Sleep(time.Minute)
			return toTeam(c, s)
		})
		m := startMember(t, w, memberOptions{
			options: hark.Options[corev1.ConfigMap]{Watches: []hark.Watch{slow}},
		})

		m.acquire()
		m.seen.Want(t, "a present")

		rig.Settle(time.Minute)
		m.seen.Want(t, "mapped absent")
	})
}

// With two shards, these keys belong to the first and the second one.
var (
	keyInShard0 = hark.Key{Namespace: "default", Name: "a"}
	keyInShard1 = hark.Key{Namespace: "default", Name: "b"}
)

func TestTerm_runsAndForgetsOnlyTheKeysOfItsShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, keyInShard0.Name, keyInShard1.Name)
		m := startMember(t, w, memberOptions{shards: 2})
		first := m.grant(0)
		m.seen.Want(t, "a present")
		m.grant(1)
		m.seen.Want(t, "b present")

		// The first shard moves away and comes back while both keys are delayed.
		rig.Must(t, m.Enqueue(keyInShard0, time.Minute))
		rig.Must(t, m.Enqueue(keyInShard1, time.Minute))
		first.handOver()
		rig.WantEqual(t, m.core.Status().Queue.Delayed, 1)
		m.grant(0)
		m.seen.Want(t, "a present")

		rig.Settle(time.Minute)
		m.seen.Want(t, "b present")
	})
}

// Only the mapping of a Secret leads to each of these keys.
func TestTerm_queuesTheKeysWithoutObjectsOfItsOwnShard(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "first", keyInShard0.Name)))
		rig.Must(t, w.Create(t.Context(), rig.Secret("default", "second", keyInShard1.Name)))
		m := startMember(t, w, memberOptions{
			shards:  2,
			options: hark.Options[corev1.ConfigMap]{Watches: []hark.Watch{rig.Watches(toTeam)}},
		})

		m.grant(0)
		m.seen.Want(t, "a absent")

		m.grant(1)
		m.seen.Want(t, "b absent")
	})
}

// A reconcile is reported as stuck only once. If the wrong Lease got that
// report, the right one could be released while the reconcile still runs.
func TestTerm_reportsOnlyItsOwnReconcilesAsStuck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		work, _ := hangUntilReleased(t)
		m := startMember(t, rigWithConfigMaps(t, keyInShard1.Name), memberOptions{shards: 2, work: work})
		idle := m.grant(0)
		busy := m.grant(1)

		idle.handOver()
		if err := m.stop(); !errors.Is(err, hark.ErrUnfinished) {
			t.Errorf("Run = %v; want %v", err, hark.ErrUnfinished)
		}
		idle.wantStuckWork(t, 0)
		busy.wantStuckWork(t, 1)
	})
}

func TestTerm_endsDespiteAStuckReconcileWithoutLeaderElection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rigWithConfigMaps(t, "stuck")
		var starts rig.Starts
		stop := rig.Start(t, hark.New(w.Manager(), hark.Options[corev1.ConfigMap]{
			Reconcile: starts.HangUntil(t.Context().Done()),
		}))
		rig.Settle(time.Second)

		rig.WantError(t, stop(), "1 stuck and still running")
	})
}

// The finalizer asks WorksOn whether the cleanup of an object is up to this
// process.
func TestWorksOn_isTrueOnlyWhileReconcilesMayRun(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		terms := &termRecorder{preparation: 5 * time.Second}
		work, release := hangUntilReleased(t)
		m := startMember(t, rigWithConfigMaps(t, "a"), memberOptions{work: work, listener: terms})
		key := m.core.ObjectKeys()[0]
		wantWorksOn := func(when string, want bool) {
			t.Helper()
			if got := m.core.WorksOn(key); got != want {
				t.Errorf("%s: WorksOn = %t; want %t", when, got, want)
			}
		}
		wantWorksOn("on a standby", false)

		lease := m.acquire()
		wantWorksOn("before the term opens", false)
		rig.Settle(terms.preparation)
		wantWorksOn("on the leader", true)

		lease.handOver()
		wantWorksOn("during a hand-over", true)
		release()
		rig.Settle(time.Second)
		wantWorksOn("after a hand-over", false)

		lease = m.acquire()
		rig.Settle(terms.preparation)
		lease.lose()
		wantWorksOn("after the loss of the Lease", false)
	})
}
