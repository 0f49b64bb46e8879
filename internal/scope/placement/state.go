package placement

import (
	"maps"
	"slices"
	"time"
)

// This file defines the states and effects of a Machine. An informer caches its
// objects in parts, such as namespaces, which enter and leave its scope while
// it runs. The machine assigns each part to a watch: either one of its own, or
// the shared watch of all namespaces.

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

	numStates // not a state, but the length of watch.parts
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

	// WhenMany gives namespaces their own watches, until new ones would take the
	// number of watches beyond MaxOwnWatches. All of those new namespaces go to
	// the shared watch, and so do later ones while it runs. If the server forbids
	// the shared watch, each namespace gets its own after all.
	WhenMany

	// Always puts all parts on the shared watch, which then runs even without a
	// part. It is for parts that no request can select, such as shards (groups of
	// namespaces that are divided among replicas).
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

	// maxJoins is the number of namespaces that may be Joining at once, each with
	// a list request of its own. It also sets the point at which one list of all
	// namespaces is cheaper than these requests: when more than maxJoins
	// namespaces are Waiting, and they are more than 1/maxJoins of the number
	// that are Ready. See Machine.WantsList.
	maxJoins = 16

	// sharedRetry is the time after which a shared watch that was forbidden is
	// tried again, for new namespaces.
	sharedRetry = 5 * time.Minute
)

// Failure says why the informer no longer waits for the list of a watch, and
// can count as synced without its parts. A higher value outranks a lower one.
type Failure uint8

const (
	// NoFailure is the value from the start of a watch, and again after
	// Machine.ListEnded or Machine.KindUnavailable.
	NoFailure Failure = iota

	// Failing means that the first list of one namespace keeps failing, for
	// another reason than a missing permission. The machine accepts it only while
	// other parts are readable, because otherwise the whole server may be down.
	Failing

	// Forbidden means that the server has answered a list with 403.
	Forbidden
)

// Part is the state of one namespace or shard, or of the whole selection.
type Part struct {
	State State

	// Watch is the name of the part's watch, unless it is Absent.
	Watch string

	// Serial grows each time the part becomes Ready, even if it was Absent in
	// between. So a reader can tell whether the part has left and returned since
	// it last looked. Serial is 0 until the part is Ready.
	Serial uint64

	// mustMove is set while the part is Leaving the forbidden shared watch, and
	// is still in the scope. Machine.Release then gives it a watch of its own.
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

	// Relist asks a watch for a consistent list. The informer may skip that list
	// if Machine.WantsList is false by the time it would begin.
	Relist

	// Join lists the namespace of each part at the version that the shared watch
	// has reached, so that the events of that watch continue the list. When the
	// list ends, the informer must call Machine.JoinEnded if the part is still
	// Joining.
	Join

	// Show passes the stored objects of the parts to the handlers. Open follows.
	Show

	// Open announces that the parts are Ready.
	Open

	// Close announces that the parts are Leaving. The informer must call
	// Machine.Release for each when its readers have finished, unless the part
	// has become Ready again by then.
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
	Watch string   // the name of the watch: a namespace, or Shared
	Parts []string // sorted; empty for Start, Stop and Relist
}
