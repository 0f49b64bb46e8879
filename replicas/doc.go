// Package replicas provides leader election and sharding for a controller that
// runs in several processes. Either one process is the leader and the others
// stand by, or the objects are divided into shards and each shard has its own
// leader. The processes coordinate through Leases, in the format of client-go's
// leader election (https://kubernetes.io/docs/concepts/architecture/leases/).
//
// Pass the result of [New] as [github.com/gocampus/hark.ManagerOptions.Replicas].
//
// Other work can use the same Leases: see [Elector.Lead].
// https://github.com/gocampus/hark/blob/main/docs/guide/replicas.md has the
// limits and the RBAC permissions.
package replicas
