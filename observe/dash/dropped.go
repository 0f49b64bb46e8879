package dash

import (
	"cmp"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/display/dashapi"
	"github.com/gocampus/hark/internal/informer/wire"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
)

// maxUnreconciled limits keyHistory.unreconciled. The oldest change is forgotten.
const maxUnreconciled = 8

// objectChange is a change of a key's own object, with the resourceVersion that it has made.
type objectChange struct {
	*runCause
	version uint64
}

// versionOf returns 0 for nil, and for a resourceVersion that is no number.
func versionOf(object *watch.Object) uint64 {
	if object == nil {
		return 0
	}
	return (*wire.Object)(object).Version().Number()
}

func (r *recorder) recordFiltered(k watch.Key) {
	r.updateHistory(k, func(m *keyHistory) { m.dropped = dashapi.Dropped{Count: m.dropped.Count + 1, Last: time.Now()} })
}

// recordChange remembers a change of one of the controller's own objects until a run has seen it. The hook Filtered
// does not say which change was dropped, but the changes that remain include those that still matter.
func (r *recorder) recordChange(cause observe.Cause) {
	if cause.New == nil {
		return
	}
	own, exists := r.controller.Object(cause.Key)
	if !exists || own.UID() != cause.New.UID() {
		return
	}
	version := versionOf(cause.New)
	r.updateHistory(cause.Key, func(m *keyHistory) {
		isKnown := slices.ContainsFunc(m.unreconciled, func(c objectChange) bool { return c.version == version }) // from another informer
		if isKnown || version <= m.reconciledVersion {
			return
		}
		if len(m.unreconciled) == maxUnreconciled {
			r.releaseVersions(m.unreconciled[0].runCause)
			m.unreconciled = slices.Delete(m.unreconciled, 0, 1)
		}
		c := m.newRunCause(cause, cause.Queued)
		r.trackAndEvictVersions(c)
		m.unreconciled = append(m.unreconciled, objectChange{c, version})
	})
}

// forgetReconciledChanges forgets the changes that a run has seen, or all if it had no object. The caller holds mu.
func (r *recorder) forgetReconciledChanges(m *keyHistory, ended *observe.Reconcile) {
	m.reconciledVersion = versionOf(cmp.Or(ended.Object, ended.Last))
	var later []objectChange
	for _, c := range m.unreconciled {
		if m.reconciledVersion != 0 && c.version > m.reconciledVersion {
			later = append(later, c)
			continue
		}
		r.releaseVersions(c.runCause)
	}
	m.unreconciled = later
}

// droppedDocument returns nil if no change of a key was dropped.
func (r *recorder) droppedDocument(k *keyEntry, m *keyHistory) *dashapi.Dropped {
	if m.dropped.Count == 0 {
		return nil
	}
	dropped := m.dropped
	switch k.State {
	case queued, running, elsewhere: // a run is about to see the changes, or another process may have seen them
		return &dropped
	}
	for _, c := range slices.Backward(m.unreconciled) {
		dropped.Unreconciled = append(dropped.Unreconciled, r.causeDocument(c.runCause))
	}
	return &dropped
}
