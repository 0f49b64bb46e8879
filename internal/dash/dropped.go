package dash

import (
	"cmp"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
)

// This file records the events that a controller's filters (predicates) drop. A
// user who wonders why an edit had no effect can then see, on the page of the
// object's key, which changes no run (reconcile) has seen.

// maxUnreconciled limits keyHistory.unreconciled. When the list is full, the
// oldest change is forgotten.
const maxUnreconciled = 8

// objectChange is a dropped change of a key's own object, with the
// resourceVersion that resulted from it.
type objectChange struct {
	*runCause
	version uint64
}

// versionOf returns the resourceVersion of an object. It returns 0 for nil, and
// for a version that is not a number.
func versionOf(object *wire.Object) uint64 {
	if object == nil {
		return 0
	}
	return object.Version().Number()
}

// recordFiltered is the Filtered hook. It counts a dropped event. If the event
// is a change whose result no run has seen, it also remembers the change until
// a run does. A deletion has no new version, and so is only counted.
func (r *recorder) recordFiltered(cause telemetry.Cause) {
	version := versionOf(cause.New)
	r.updateHistory(cause.Key, func(history *keyHistory) {
		history.dropped = dashapi.Dropped{Count: history.dropped.Count + 1, Last: time.Now()}

		// The store may be ahead of the event handler, so a run may have seen this
		// version before its event was dropped.
		if !cause.IsChange() || version <= history.reconciledVersion {
			return
		}

		if len(history.unreconciled) == maxUnreconciled {
			r.droppedVersions.release(history.unreconciled[0].runCause)
			history.unreconciled = slices.Delete(history.unreconciled, 0, 1)
		}

		// Dropped changes get half as much memory as the causes of runs, in addition
		// to theirs.
		c := history.newRunCause(cause, cause.Queued)
		r.droppedVersions.add(c, r.versionsLimit()/2)
		history.unreconciled = append(history.unreconciled, objectChange{
			runCause: c,
			version:  version,
		})
	})
}

// forgetReconciledChanges records which version of the object a run has seen,
// and forgets the dropped changes up to that version. If the run had no object,
// it forgets all of them. The caller holds mu.
func (r *recorder) forgetReconciledChanges(history *keyHistory, ended *telemetry.Reconcile) {
	// The run for a deleted object has no Object, but may have its last known
	// state.
	history.reconciledVersion = versionOf(cmp.Or(ended.Object, ended.Last))
	var later []objectChange
	for _, c := range history.unreconciled {
		if history.reconciledVersion != 0 && c.version > history.reconciledVersion {
			later = append(later, c)
			continue
		}
		r.droppedVersions.release(c.runCause)
	}
	history.unreconciled = later
}

// droppedDocument describes the events of a key that a filter has dropped. It
// returns nil if there are none. history must come from copyHistory, because
// the caller must not hold mu.
func (r *recorder) droppedDocument(k *keyEntry, history *keyHistory) *dashapi.Dropped {
	if history.dropped.Count == 0 {
		return nil
	}
	dropped := history.dropped

	// No change is listed as unreconciled if a run is about to see it, or if
	// another process may have seen it.
	switch k.State {
	case queued, running, elsewhere:
		return &dropped
	}
	for _, c := range slices.Backward(history.unreconciled) {
		dropped.Unreconciled = append(dropped.Unreconciled, r.causeDocument(c.runCause))
	}
	return &dropped
}
