// Package replicas provides leader election and sharding for a controller that
// runs in several processes. Either one process is the leader and the others
// stand by, or the objects are divided into shards and each shard has its own
// leader. The processes coordinate through Leases, in the format of client-go's
// leader election (https://kubernetes.io/docs/concepts/architecture/leases/).
//
// To enable leader election, create an [Elector] with [New] and assign it to
// [github.com/gocampus/hark.ManagerOptions.Replicas]. To run other code only on
// the leader, use [Elector.Lead].
//
// For the setup of the Deployment and the limitations, see
// https://github.com/gocampus/hark/blob/main/docs/guide/replicas.md.
package replicas
