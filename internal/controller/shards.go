package controller

import (
	"github.com/gocampus/hark/internal/election"
	"github.com/gocampus/hark/internal/scope"
	"github.com/gocampus/hark/watch"
)

// The replicas of a controller can divide the namespaces among themselves into
// shards, each with its own Lease. A replica then needs to cache only the
// namespaces of its own shards. This file tells the informers which these are,
// so that they need not know the Elector.

// ShardsOf returns the scope.Shards that limit a cache to the namespaces whose
// Leases this process holds. It returns nil if e is nil, or if every replica
// caches all namespaces.
func ShardsOf(e *election.Elector) scope.Shards {
	if e == nil || !e.DividesCache() {
		return nil
	}
	return electorShards{e}
}

// electorShards implements scope.Shards for an Elector.
type electorShards struct{ elector *election.Elector }

// ShardOf returns the shard to which a namespace belongs.
func (s electorShards) ShardOf(namespace string) int {
	return s.elector.ShardOf(watch.Key{Namespace: namespace})
}

// Held returns the shards to cache, and a channel that is closed when they may
// have changed. A shard counts until this process releases its Lease or sees
// another holder, so its objects stay cached during the last reconciles, and
// while a renewal is late.
func (s electorShards) Held() (shards []int, changed <-chan struct{}) {
	// Get the channel before the status, so that no change between them is missed.
	changed = s.elector.StatusChanged()
	status := s.elector.Status()

	for shard, l := range status.Leases {
		if l.Working || l.Holder == status.Identity {
			shards = append(shards, shard)
		}
	}
	return shards, changed
}
