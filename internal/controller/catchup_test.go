package controller_test

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/utils/ptr"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/randtest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// These are the resources of the controller of a rig.ReplicaGroup.
const (
	primary   = "configmaps"
	secondary = "secrets"
)

// hanging is the delay of a list that outlasts every test.
const hanging = 24 * time.Hour

// handOverPatience is how long a leader that has worked refuses to hand the only
// Lease over. A slow secondary kind does not keep it from beginning to work.
const handOverPatience = time.Minute

// healthyNetwork is a flaky.Interceptor without faults.
var healthyNetwork = http.RoundTripper.RoundTrip

// forEachLayoutAndResource runs a test in virtual time for each way of dividing the
// work, once with the primary resource and once with the secondary one.
func forEachLayoutAndResource(t *testing.T, test func(t *testing.T, g *rig.ReplicaGroup, resource string)) {
	for layout, options := range map[string]replicas.Options{
		"one Lease":     {},
		"shards":        {Shards: 4},
		"divided cache": {Shards: 4, ByNamespace: true, DivideCache: true},
	} {
		for _, resource := range []string{primary, secondary} {
			t.Run(layout+"/"+resource, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					test(t, rig.NewReplicaGroup(t, rig.New(t), options), resource)
				})
			})
		}
	}
}

func TestCatchUp_endsIfListsAreSlowFromTheStart(t *testing.T) {
	randtest.SkipInRepetition(t)
	forEachLayoutAndResource(t, func(_ *testing.T, g *rig.ReplicaGroup, resource string) {
		var lists rig.ListDelays
		lists.Set(resource, 40*time.Second)
		for range 2 {
			g.Start(lists.Intercept)
			rig.Settle(4300 * time.Millisecond)
		}

		g.WantSettledWithin(7 * time.Minute)
	})
}

func TestCatchUp_endsIfListsAreSlowAtAFailover(t *testing.T) {
	forEachLayoutAndResource(t, func(t *testing.T, g *rig.ReplicaGroup, resource string) {
		var lists rig.ListDelays
		stopLeader := g.Start(lists.Intercept)
		for range 2 {
			rig.Settle(10300 * time.Millisecond)
			g.Start(lists.Intercept)
		}
		rig.Settle(10 * time.Second)

		lists.Set(resource, 27*time.Second)
		rig.Must(t, stopLeader())
		g.WantSettledWithin(5 * time.Minute)
	})
}

func TestCatchUp_thatIsSlowInAllReplicasRestartsNone(t *testing.T) {
	randtest.SkipInRepetition(t)
	forEachLayoutAndResource(t, func(t *testing.T, g *rig.ReplicaGroup, resource string) {
		var lists rig.ListDelays
		lists.Set(resource, 45*time.Second)
		for range 4 {
			g.Start(lists.Intercept)
			rig.Settle(4300 * time.Millisecond)
		}

		g.WantSettledWithin(15 * time.Minute)
		rig.WantEqual(t, g.Restarts(), 0)
	})
}

func TestCatchUp_thatHangsGivesWayToAHealthyReplica(t *testing.T) {
	randtest.SkipInRepetition(t)
	forEachLayoutAndResource(t, func(t *testing.T, g *rig.ReplicaGroup, resource string) {
		var lists rig.ListDelays
		stopLeader := g.Start(healthyNetwork)
		rig.Settle(time.Second)
		g.Start(lists.Intercept)
		rig.Settle(time.Minute)

		limit := 30 * time.Second
		if strings.HasSuffix(t.Name(), "one_Lease/"+secondary) {
			limit += handOverPatience
		}

		// The second failover shows that the first hang has not raised the limit.
		lists.Set(resource, hanging)
		for range 2 {
			rig.Must(t, stopLeader())
			rig.Settle(time.Second)
			stopLeader = g.Start(healthyNetwork)
			g.WantSettledWithin(limit)
		}
	})
}

func TestCatchUp_noticesAHangSoonAfterALongWaitForASecondaryKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// With shards, the hand-over does not end the slow process. Two healthy ones
		// leave no shard for it.
		g := rig.NewReplicaGroup(t, rig.New(t), replicas.Options{Shards: 2})
		var lists rig.ListDelays
		stopLeader := g.Start(healthyNetwork)
		rig.Settle(time.Second)
		g.Start(lists.Intercept)
		rig.Settle(time.Minute)

		lists.Set(secondary, 100*time.Second)
		rig.Must(t, stopLeader())
		rig.Settle(time.Second)
		stopLeader = g.Start(healthyNetwork)
		g.Start(healthyNetwork)
		g.WantSettledWithin(30 * time.Second)

		// The limit is now 30 s, and not twice those 100 s.
		lists.Set(primary, hanging)
		rig.Must(t, stopLeader())
		rig.Settle(time.Second)
		g.Start(healthyNetwork)
		g.WantSettledWithin(35 * time.Second)
	})
}

// beginLongCatchUp lets a standby take the Lease. Its list is silent for a while,
// and then takes minutes, with an object every few seconds. The result is another
// replica, whose lists are fast.
func beginLongCatchUp(t *testing.T, w rig.Rig, silence time.Duration) (healthy *replica) {
	rig.CreateMany(t, w, "default", "m", 50)
	leader := startReplica(t, w, 1, "", rig.Idle)
	startReplica(t, w, 1, "", rig.Idle)

	w.Inject(harktest.Fault{Verb: "watch", Resource: primary, Times: 1, Delay: silence, BytesPerSecond: 50})
	rig.Must(t, leader.stop())
	rig.Settle(time.Second)
	return startReplica(t, w, 1, "", rig.Idle)
}

func leaseHolder(t *testing.T, w rig.Rig) string {
	t.Helper()
	leases, err := harktest.List[*coordinationv1.Lease](w.Server, "default")
	rig.Must(t, err)
	return ptr.Deref(leases[0].Spec.HolderIdentity, "")
}

func TestCatchUp_thatMakesProgressKeepsItsLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		beginLongCatchUp(t, w, 0)
		slow := leaseHolder(t, w)

		rig.Settle(time.Minute)
		rig.WantEqual(t, leaseHolder(t, w), slow)
	})
}

func TestCatchUp_thatMakesProgressTakesAVacantLease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := rig.New(t)
		healthy := beginLongCatchUp(t, w, 25*time.Second)
		slow := leaseHolder(t, w)
		rig.Settle(time.Minute)
		if leaseHolder(t, w) == slow {
			t.Fatal("the slow replica has not given way")
		}

		rig.Must(t, healthy.stop())
		rig.Settle(3 * time.Second)
		rig.WantEqual(t, leaseHolder(t, w), slow)
	})
}
