// Package membership is the contract between an election.Elector and the
// controllers that work under its Leases. It also defines the Elector's status.
//
// A controller becomes a Member by passing a function, lead, to Elector.Join.
// Once the member is ready, the Elector calls lead with a Term for each Lease
// that the process holds. A term ends either by the loss of the Lease, which
// cancels the context of lead, or by a "hand-over": the Elector closes
// Term.Ending, waits for lead to return, and then releases the Lease.
package membership

// Member is a part of a process that works under its Leases, such as a controller.
type Member interface {
	// SetReady sets why the member cannot work. nil means that its caches are
	// synced and follow the server. The status shows a problem with the reason
	// NotSynced. SetReady does not block.
	//
	// A process is ready if it has members, and all are ready. A member that
	// joins while the process holds a Lease counts only from its first
	// SetReady(nil), so it disturbs no work while it starts.
	//
	// A process that is not ready keeps its Leases and terms until a ready
	// process asks for them. It asks for none. If one of its members is ready,
	// it takes a Lease that has been free for 5 s.
	SetReady(problem error)

	// Leave removes the member. It closes Term.Ending of the member's terms, and
	// waits for its lead calls. So lead must not call it. The other members keep
	// their terms. A further call only waits.
	Leave()
}

// Term is one uninterrupted right of a Member to work on one shard. Do not
// modify it.
type Term struct {
	// Shard is the result of Elector.ShardOf for the keys of the term.
	Shard int

	// Resumed is set if this member had the previous term, and the process has
	// kept the Lease but renewed it late. No other process can have worked on
	// the shard since.
	Resumed bool

	Lease
}

// Lease is the Lease of a shard during one Term. Its methods do not block.
type Lease interface {
	// Ending is closed when a clean hand-over begins: the Elector stops, the
	// shard moves, or the member leaves. A hand-over always ends the term. The
	// loss of the Lease does not close Ending.
	Ending() <-chan struct{}

	// Valid reports whether the right to work still exists, as it does during a
	// hand-over. It reads the clock, so it is correct just after the process was
	// paused. If it returns false, the term's context has ended.
	Valid() bool

	// LetExpire says that work of the term still runs although its lead call is
	// about to return. Call finished when that work has ended. If the Elector
	// stops before that, it neither renews nor releases the Lease. So other
	// processes wait until the Lease has expired, and this process has that time
	// to exit. This also holds if the member has left long before. LetExpire has
	// no effect on a shard that moves while the Elector runs.
	LetExpire() (finished func())
}
