package dash

import (
	"cmp"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
)

// maxUnreconciled limits keyHistory.unreconciled. The oldest change is forgotten.
const maxUnreconciled = 8

// objectChange is a dropped change of a key's own object, with the
// resourceVersion that it has made.
type objectChange struct {
	*runCause
	version uint64
}

// versionOf returns 0 for nil, and for a resourceVersion that is no number.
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
	r.updateHistory(cause.Key, func(m *keyHistory) {
		m.dropped = dashapi.Dropped{Count: m.dropped.Count + 1, Last: time.Now()}
		if !cause.IsChange() || version <= m.reconciledVersion {
			return
		}

		if len(m.unreconciled) == maxUnreconciled {
			r.droppedVersions.release(m.unreconciled[0].runCause)
			m.unreconciled = slices.Delete(m.unreconciled, 0, 1)
		}
		c := m.newRunCause(cause, cause.Queued)
		r.droppedVersions.add(c, r.versionsLimit()/2)
		m.unreconciled = append(m.unreconciled, objectChange{c, version})
	})
}

// forgetReconciledChanges forgets the dropped changes that a run has seen, or
// all of them if it had no object. The caller holds mu.
func (r *recorder) forgetReconciledChanges(m *keyHistory, ended *telemetry.Reconcile) {
	m.reconciledVersion = versionOf(cmp.Or(ended.Object, ended.Last))
	var later []objectChange
	for _, c := range m.unreconciled {
		if m.reconciledVersion != 0 && c.version > m.reconciledVersion {
			later = append(later, c)
			continue
		}
		r.droppedVersions.release(c.runCause)
	}
	m.unreconciled = later
}

// droppedDocument describes the changes of a key that a filter has dropped. It
// returns nil if there are none.
func (r *recorder) droppedDocument(k *keyEntry, m *keyHistory) *dashapi.Dropped {
	if m.dropped.Count == 0 {
		return nil
	}
	dropped := m.dropped

	// No change is listed as unreconciled if a run is about to see it, or if
	// another process may have seen it.
	switch k.State {
	case queued, running, elsewhere:
		return &dropped
	}
	for _, c := range slices.Backward(m.unreconciled) {
		dropped.Unreconciled = append(dropped.Unreconciled, r.causeDocument(c.runCause))
	}
	return &dropped
}
