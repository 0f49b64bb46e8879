package simulation

import (
	"testing"
	"time"

	"github.com/gocampus/hark/harktest"
	"github.com/gocampus/hark/internal/testing/rig"
	"github.com/gocampus/hark/replicas"
)

// The main simulation lifts its faults before it demands that the work is done.
// Here the lists of all replicas stay slow to the end, so giving the Leases to
// another replica never helps, and has to stop.
func TestReplicas_settleWhileListsStaySlow(t *testing.T) {
	// A seed takes longer than one of the main simulation.
	runSmallSimulation(t, max(*seeds/50, 60), "slow lists keep the replicas from working", simulateSlowLists)
}

func simulateSlowLists(t *testing.T, random random) {
	upTo := func(limit time.Duration) time.Duration { return time.Duration(random.Int64N(int64(limit))) }

	shards := 2 + random.IntN(5)
	layouts := []replicas.Options{{}, {Shards: shards}, {Shards: shards, ByNamespace: true, DivideCache: true}}
	layout := layouts[random.IntN(len(layouts))]
	server := harktest.Options{InMemory: true, NoStreamingLists: random.IntN(4) == 0}
	group := rig.NewReplicaGroup(t, rig.NewWith(t, server), layout)
	t.Logf("shards: %d, DivideCache: %t, NoStreamingLists: %t",
		layout.Shards, layout.DivideCache, server.NoStreamingLists)

	var lists rig.ListDelays
	slowDown := func() {
		choices := [][]string{{"configmaps"}, {"secrets"}, {"configmaps", "secrets"}}
		for _, resource := range choices[random.IntN(len(choices))] {
			delay := 16*time.Second + upTo(30*time.Second)
			lists.Set(resource, delay)
			t.Logf("lists of %s answer after %v", resource, delay)
		}
	}

	isSlowFromTheStart := random.IntN(2) == 0
	if isSlowFromTheStart {
		slowDown()
	}
	stops := make([]func() error, 2+random.IntN(2))
	for i := range stops {
		stops[i] = group.Start(lists.Intercept)
		rig.Settle(upTo(20 * time.Second))
	}
	t.Logf("%d replicas have started", len(stops))

	// Running replicas do not list, so it takes a restart to notice slow lists.
	if !isSlowFromTheStart {
		slowDown()
		restarts := 1 + random.IntN(len(stops))
		for _, stop := range stops[:restarts] {
			group.Start(lists.Intercept)
			rig.Settle(upTo(time.Minute))
			rig.Must(t, stop())
		}
		t.Logf("%d replicas were replaced", restarts)
	}

	group.WantSettledWithin(15 * time.Minute)
}
