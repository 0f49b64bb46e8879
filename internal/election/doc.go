// Package election implements the leader election and sharding of the public
// package replicas.
//
// An Elector has one shard for each Lease. Package lease is the state machine
// that decides when a shard acquires, renews or releases its Lease, and this
// package sends the requests. A controller joins the Elector through the
// interfaces of package membership, and gets a term for each Lease that the
// process holds.
//
// These words recur:
//
//   - A shard is a part of the keys, with the Lease that guards it. Plain leader
//     election has one shard.
//   - The layout says how the keys are divided into shards. It is stored in the
//     first Lease, and a process works only while its own layout matches.
//   - A member is a controller, or other work that needs the Leases.
//   - A term is a period in which this process holds the Lease of a shard without
//     interruption, and so may work on its keys.
//   - A hand-over is the planned end of a term: the members finish their work,
//     and then the Lease is released.
//   - A loss is any other end of a term. If the process has worked and has no
//     other Lease, it must end: see loss.go.
//
// An Elector has a goroutine for each Lease, for its watch and for each request.
// Another one writes the log, so that a blocked log cannot delay a renewal. The
// first Run starts them, and the last Run waits for them.
package election
