package controller

import (
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/watch"
)

// ShardsOf returns the shards of an Elector for a scope, or nil unless it
// divides the cache. e may be nil.
func ShardsOf(e *election.Elector) scope.Shards {
	if e == nil || !e.DividesCache() {
		return nil
	}
	return electorShards{e}
}

// electorShards implements scope.Shards. A process has a shard until it has
// released the Lease, or sees another holder. So the shard outlasts the last
// reconcile of its term, and a late renewal.
type electorShards struct{ elector *election.Elector }

func (s electorShards) ShardOf(namespace string) int {
	return s.elector.ShardOf(watch.Key{Namespace: namespace})
}

func (s electorShards) Held() (shards []int, changed <-chan struct{}) {
	changed = s.elector.StatusChanged()
	status := s.elector.Status()
	for shard, l := range status.Leases {
		if l.Working || l.Holder == status.Identity {
			shards = append(shards, shard)
		}
	}
	return shards, changed
}
