// Package election implements the leader election and sharding of the public
// package replicas.
//
// An Elector has one shard for each Lease. Package lease is the state machine
// that decides when a shard acquires, renews or releases its Lease, and this
// package sends the requests. A controller joins the Elector through the
// interfaces of package membership, and gets a term for each Lease that the
// process holds.
package election
