package informer

import (
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// Readers see the states of Informer.Assume before the handlers do. This file handles those that the watch never delivers.

// notify passes a change with a version to the handlers, after the assumed states that it skips. The caller holds
// Informer.mu.
func (s *storeSink) notify(change delta.Change, version wire.Version) {
	s.informer.notifyHandlers(s.replaySkipped(change, version))
}

// replaySkipped passes on the assumed states that a change skips, and returns the change from the last of them.
func (s *storeSink) replaySkipped(change delta.Change, version wire.Version) delta.Change {
	if s.informer.options.ReplaysAssumed {
		change.Old = s.replay(change.Key, change.Old, s.writer.TakeSkipped(change.Key, version.Number()))
	}
	return change
}

// replayWithdrawn leads the handlers through the assumed states that were dropped, and back to the stored ones.
func (s *storeSink) replayWithdrawn() {
	if !s.informer.options.ReplaysAssumed {
		return
	}
	s.informer.mu.Lock()
	defer s.informer.mu.Unlock()
	for _, withdrawn := range s.writer.TakeWithdrawn() {
		stored := s.writer.GetStored(withdrawn.Key)
		s.replay(withdrawn.Key, stored, append(withdrawn.States, stored))
	}
}

// replay passes states of a key to the handlers, which know an earlier one. It returns the last state.
func (s *storeSink) replay(k watch.Key, known *wire.Object, states []*wire.Object) *wire.Object {
	for _, next := range states {
		s.informer.notifyHandlers(delta.Change{Key: k, Old: known, New: next, Cause: s.listCause()})
		known = next
	}
	return known
}
