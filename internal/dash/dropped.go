package dash

import (
	"cmp"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
)

// This file records the events that a controller's filters (predicates) drop,
// so that the page of a key can show which changes were never reconciled.

// maxUnreconciled limits keyHistory.unreconciled. The oldest change is forgotten.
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

// recordFiltered counts a dropped event. If that is a change, it remembers it
// until a run has seen its result.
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
		c := history.newRunCause(cause, cause.Queued)
		r.droppedVersions.add(c, r.versionsLimit()/2)
		history.unreconciled = append(history.unreconciled, objectChange{
			runCause: c,
			version:  version,
		})
	})
}

// forgetReconciledChanges forgets the dropped changes that a run has seen, or
// all of them if it had no object. The caller holds mu.
func (r *recorder) forgetReconciledChanges(history *keyHistory, ended *telemetry.Reconcile) {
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

// droppedDocument describes the changes of a key that a filter has dropped. It
// returns nil if there are none.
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
