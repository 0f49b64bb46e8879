package reflector

import (
	"fmt"
	"time"

	"github.com/gocampus/hark/internal/client/watcherr"
)

// Status is the state of a Reflector: what it is doing, and whether it keeps
// the informer's store up to date.
type Status struct {
	Phase Phase
	Since time.Time // when Phase began
	// Synced is true once the store has held one complete state, or an optional
	// kind was found unavailable. It never becomes false again.
	Synced bool
	// ResourceVersion is the version from which a broken watch would resume.
	ResourceVersion string

	// Reason is the newest failure. It is nil again after the next event, or after
	// a watch has stayed open for 5 seconds. If the store may have missed a
	// change, it stays until the next complete list.
	Reason *watcherr.Error
	// Failing is when the current failures began. It is zero without a Reason.
	Failing time.Time
	// Stale is set when the store may be far behind the server. By default, that
	// is after 40 seconds of failures (Options.StaleAfter), or after about 160
	// seconds in which the server has sent nothing. In its own copy of the
	// Status, an informer also sets it while failures keep a new leader from
	// catching up.
	//
	// Stale ends with the next complete list, or when a watch works again. It is
	// not set while the server confirms that it lacks the kind, for example
	// because the CRD was removed.
	Stale bool
	// Retry is when the running pause ends. It is zero outside of a pause.
	Retry time.Time
	// Failures counts the failures since a list or watch last worked.
	Failures int

	// LastEvent is when the last list item, event or bookmark arrived, or zero.
	LastEvent time.Time

	Counts Counts
}

// StaleHint says what a user can do about a stale store. An expired
// resourceVersion is normal, so if the list after it is merely slow, there is no
// failure to fix.
func (s Status) StaleHint() string {
	if s.Reason != nil && s.Reason.Type == watcherr.Expired {
		return "wait for the relist; with many objects, more CPU makes it faster"
	}
	return "fix the reason; the informer keeps retrying, but a change to the kubeconfig may need a restart"
}

// Counts are totals since Run began.
type Counts struct {
	Lists          uint64 // requests for a list, a page, or the server's version
	Watches        uint64 // requests for a watch or a streaming list
	Relists        uint64 // complete lists after the first sync
	Events         uint64 // events received, without bookmarks
	Bookmarks      uint64
	Items          uint64 // objects received by LIST; those of streaming lists are Events
	BadObjects     uint64 // objects and events that could not be read
	Contradictions uint64 // answers that contradicted earlier ones, and so caused a list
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
