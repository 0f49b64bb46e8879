package reflector

import (
	"fmt"
	"time"

	"github.com/gocampus/hark/watch"
)

// Status is the state of an informer's list and watch.
type Status struct {
	Phase Phase
	Since time.Time // when Phase began
	// Synced is true once the store has held one complete state.
	Synced bool
	// ResourceVersion is the version from which a broken watch would resume.
	ResourceVersion string

	// Reason is the newest failure. It is nil again after the next event, or after
	// a watch has stayed open for 5 seconds. If the store may have missed a
	// change, it stays until the next complete list.
	Reason *watch.Error
	// Failing is when the current failures began. It is zero without a Reason.
	Failing time.Time
	// Stale is set when the store may be far behind the server: by default, after
	// 40 seconds of failures or 160 seconds of silence. The informer sets it
	// earlier if failures keep a new leader from catching up. It ends with the next
	// complete list, or when a watch works again. The empty store of a kind whose
	// CRD was removed is not stale.
	Stale bool
	// Retry is the time of the next try, in PhaseWaiting.
	Retry time.Time
	// Failures counts the failures since the last event.
	Failures int

	// LastEvent is when the server last sent anything.
	LastEvent time.Time

	Counts Counts
}

// Counts are totals since Run began.
type Counts struct {
	Lists          uint64 // requests for a list or a page of one
	Watches        uint64 // requests for a watch or a streaming list
	Relists        uint64 // complete lists after the first
	Events         uint64 // events received, without bookmarks
	Bookmarks      uint64
	Items          uint64 // objects received in lists
	BadObjects     uint64 // objects and events that could not be read
	Contradictions uint64 // times that the server contradicted itself, each followed by a list
	Timeouts       uint64 // requests closed because nothing arrived
}

// Phase is the current activity of an informer's reflector.
type Phase uint8

const (
	// PhaseIdle means that Run has not been called.
	PhaseIdle Phase = iota
	// PhaseStreaming means that a streaming list is being received.
	PhaseStreaming
	// PhaseListing means that a list is being received.
	PhaseListing
	// PhaseWatching means that a watch is delivering changes.
	PhaseWatching
	// PhaseChecking means that the reflector is asking for the server's current
	// version, for example after silent or failed watches.
	PhaseChecking
	// PhaseWaiting is the pause after a failure, which Status.Reason names. While
	// the server does not have the kind, the phase stays PhaseWaiting during
	// retries too.
	PhaseWaiting
	// PhaseStopped means that Run has returned.
	PhaseStopped
)

var phaseNames = [...]string{
	"idle", "streaming", "listing", "watching", "checking", "waiting", "stopped",
}

// String returns the phase as one lower-case word.
func (p Phase) String() string {
	if int(p) >= len(phaseNames) {
		return fmt.Sprintf("phase %d", uint8(p))
	}
	return phaseNames[p]
}

// MarshalText implements encoding.TextMarshaler. It never fails.
func (p Phase) MarshalText() ([]byte, error) { return []byte(p.String()), nil }
