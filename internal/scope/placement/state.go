package placement

import (
	"maps"
	"slices"
	"time"
)

// This file defines the states and effects of a Machine. The machine assigns
// each part of what an informer caches, such as a namespace, to a watch: either
// one of its own, or the shared watch of all namespaces.

// State is the state of a part. The package comment describes each.
type State uint8

// The states of a part.
const (
	Absent  State = iota // not in the scope
	Waiting              // for a list; its events are ignored
	Initial              // in the informer's first lists; handlers get its objects
	Listing              // in a later list; its objects are stored but hidden
	Joining              // listed alone, to join the running shared watch
	Ready                // readable
	Leaving              // readable only for the reads and reconciles that have begun
	numStates
)

// Every state but Absent is in exactly one of these groups.
var (
	unreadable = []State{Waiting, Initial, Listing, Joining}
	readable   = []State{Ready, Leaving}
)

// IsStored reports whether the watch puts the part's objects into its store.
func (s State) IsStored() bool { return s == Listing || s.IsVisible() }

// IsVisible reports whether the handlers get the part's objects.
func (s State) IsVisible() bool { return s == Initial || s.IsReadable() }

// IsReadable reports whether the store holds all objects of the part.
func (s State) IsReadable() bool { return s == Ready || s == Leaving }

// Sharing says which parts are on the shared watch.
type Sharing uint8

const (
	// Never gives each namespace its own watch.
	Never Sharing = iota

	// WhenMany gives the first MaxOwnWatches namespaces their own, and tries the
	// shared watch for further ones.
	WhenMany

	// Always puts all parts on the shared watch, which then runs even without a
	// part. It is for parts that no request can select, such as shards.
	Always
)

// Shared is the name of the shared watch. Any other watch has the name of its
// namespace.
const Shared = ""

const (
	// MaxOwnWatches is the number of single-namespace watches beyond which
	// WhenMany tries the shared one. It is more than 1, because the shared watch
	// also receives the objects of all namespaces outside the scope.
	MaxOwnWatches = 16

	// maxJoins is the number of namespaces that may be Joining at once. If more
	// are waiting, and they exceed 1/maxJoins of those that are Ready, one list
	// of all namespaces is cheaper.
	maxJoins = 16

	// sharedRetry is the time after which a shared watch that was forbidden is
	// tried again, for new namespaces.
	sharedRetry = 5 * time.Minute
)

// Failure says why the informer goes on without the lists of a watch.
type Failure uint8

const (
	// NoFailure is the value from the start of a watch, and after each complete list.
	NoFailure Failure = iota

	// Failing is any failure of a first list that has repeated. It counts only
	// while other parts are readable, because otherwise the whole server may be
	// down.
	Failing

	// Forbidden is a list that the server has refused.
	Forbidden
)

// Part is the state of one namespace or shard, or of the whole selection.
type Part struct {
	State State

	// Watch is the name of the part's watch, unless it is Absent.
	Watch string

	// Serial grows each time the part becomes Ready, even if it was Absent in
	// between.
	Serial uint64

	// mustMove is set while the part is Leaving the forbidden shared watch, and
	// is still in the scope.
	mustMove bool
}

// phase is what a watch is doing.
type phase uint8

const (
	inList    phase = iota // from its start or ListBegan on, also while it waits for a retry
	watching               // after ListEnded
	suspended              // after KindUnavailable
)

// watch is the state of one watch. It has at least one part, unless Sharing is
// Always.
type watch struct {
	name      string // a namespace, or Shared
	phase     phase
	failure   Failure
	hasListed bool // set for good when it first leaves inList

	// parts[s] is the set of the watch's parts that are in state s. Only
	// Machine.setState changes it.
	parts [numStates]map[string]bool
}

// count returns the number of the watch's parts that are in any of the states.
func (w *watch) count(states ...State) (n int) {
	for _, s := range states {
		n += len(w.parts[s])
	}
	return n
}

// names returns the watch's parts that are in any of the states. They are
// sorted, which keeps the machine deterministic.
func (w *watch) names(states ...State) (names []string) {
	for _, s := range states {
		names = slices.AppendSeq(names, maps.Keys(w.parts[s]))
	}
	slices.Sort(names)
	return names
}

// EffectKind is the type of an Effect.
type EffectKind uint8

const (
	// Start starts a watch, which begins with a list.
	Start EffectKind = iota + 1

	// Stop stops a watch. Its further inputs must not reach the machine.
	Stop

	// Relist asks a watch for a consistent list, unless WantsList is false by then.
	Relist

	// Join lists the namespace of each part at the version that the watch has
	// reached. JoinEnded must follow for a part that is still Joining then.
	Join

	// Show passes the stored objects of the parts to the handlers. Open follows.
	Show

	// Open announces that the parts are Ready.
	Open

	// Close announces that the parts are Leaving. Release must follow for each,
	// unless it enters the scope again first.
	Close

	// Hide tells the handlers that the stored objects of the parts are gone. Drop
	// follows.
	Hide

	// Drop removes the objects of the parts from the store of the watch.
	Drop
)

// Effect is something that the informer must do. Effects must be carried out in
// the order in which they are returned.
type Effect struct {
	Kind  EffectKind
	Watch string
	Parts []string // sorted
}
