package informer

import (
	"cmp"
	"iter"
	"math"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/internal/informer/store"
	"github.com/gocampus/hark/watch"
)

// Readers see the writes of this process before handlers do: see
// Informer.Assume. If the watch then breaks off, the relist may skip such a
// state. Handlers must still get it, because a worker may have acted on it.
// This file puts the skipped states and the changes of the list into one order.
//
// Suppose that handlers know the pod "old". While the watch is down, somebody
// deletes it, and the process creates "a", deletes "a", and creates "b". All
// three have the same IP address in turn. The list has only "b". Handlers get:
//
//	delete old   first, the deletions of objects that they know
//	add a        then the skipped states, in the order of their versions,
//	delete a     each followed by its deletion, if it was its object's last
//	add b        finally, the current objects, in the order of the list
//
// A list does not say when an object was deleted, so each deletion comes as
// early as it can. If "delete old" came after "add b", a handler that keeps
// pods by their address would remove the entry of "b".

// rankedChange is a change with its place in the order shown above. Handlers
// get lower ranks first.
type rankedChange struct {
	delta.Change

	// rank is rankKnown, the version of a skipped state, or rankCurrent. A deletion
	// has the rank of the state that it ends.
	rank uint64
}

const (
	rankKnown   = 0              // a state that handlers already know
	rankCurrent = math.MaxUint64 // the state that is now stored
)

// notifyInOrder passes the changes that were just stored to the handlers, along
// with the skipped states. changes must have at most one element for each key.
// notifyInOrder may modify skipped. The caller holds Informer.writing and
// Informer.mu.
func (w *watcher) notifyInOrder(changes iter.Seq[delta.Change], skipped []store.Skipped) {
	// The watcher of all namespaces also assumes the writes to namespaces that it
	// does not store (see partSet.watchersFor). It ignores their events, so those
	// writes only seem to be skipped.
	skipped = slices.DeleteFunc(skipped, func(s store.Skipped) bool {
		return !w.stateOf(s.Key.Namespace).IsStored()
	})

	// client-go leaves an object that has replaced another at its place in the list.
	if len(skipped) == 0 && w.informer.options.LikeClientGo {
		for change := range changes {
			w.informer.notifyHandlers(change)
		}
		return
	}

	for _, r := range w.orderChanges(changes, skipped) {
		w.informer.notifyHandlers(r.Change)
	}
}

// orderChanges merges changes and skipped states into the order shown above. It
// sorts skipped in place.
func (w *watcher) orderChanges(changes iter.Seq[delta.Change], skipped []store.Skipped) []rankedChange {
	slices.SortFunc(skipped, func(a, b store.Skipped) int {
		return cmp.Or(cmp.Compare(a.Version, b.Version), a.Key.Compare(b.Key))
	})
	byKey := map[watch.Key][]store.Skipped{}
	for _, s := range skipped {
		byKey[s.Key] = append(byKey[s.Key], s)
	}

	var ranked []rankedChange
	for change := range changes {
		ranked = appendHistory(ranked, change, byKey[change.Key])
		delete(byKey, change.Key)
	}

	// The remaining keys have skipped states but no change, for example because
	// an object was both created and deleted while the watch was down. Their
	// history ends at the stored state at which it began.
	for _, s := range skipped {
		if states := byKey[s.Key]; states != nil {
			stored := w.writer.GetStored(s.Key)
			unchanged := delta.Change{Key: s.Key, Old: stored, New: stored, Cause: w.listCause()}
			ranked = appendHistory(ranked, unchanged, states)
			delete(byKey, s.Key)
		}
	}

	// A stable sort keeps the order of the list, and keeps each deletion behind the
	// state that it ends.
	byRank := func(a, b rankedChange) int { return cmp.Compare(a.rank, b.rank) }
	slices.SortStableFunc(ranked, byRank)
	return ranked
}

// appendHistory appends to ranked the steps that lead from whole.Old through
// the skipped states to whole.New. skipped holds the states of that one key,
// the oldest first.
func appendHistory(
	ranked []rankedChange, whole delta.Change, skipped []store.Skipped,
) []rankedChange {
	// known is the state that handlers have after the steps so far.
	known := whole.Old
	rankOfKnown := uint64(rankKnown)

	// moveTo appends the steps from known to next, which is nil for an absence.
	moveTo := func(next *wire.Object, rank uint64) {
		hasEnded := known != nil && (next == nil || next.HasOtherUID(known))
		if hasEnded {
			deletion := delta.Change{Key: whole.Key, Old: known, Cause: whole.Cause}

			// The object of a DELETED event belongs to the last step only. The
			// deletions before it are inferred, and have no final state.
			if rank == rankCurrent {
				deletion.Final = whole.Final
			}
			ranked = append(ranked, rankedChange{Change: deletion, rank: rankOfKnown})
			known = nil
		}

		if next != nil {
			step := delta.Change{Key: whole.Key, Old: known, New: next, Cause: whole.Cause}
			ranked = append(ranked, rankedChange{Change: step, rank: rank})
			known = next
			rankOfKnown = rank
		}
	}

	for _, s := range skipped {
		moveTo(s.Object, s.Version)
	}
	moveTo(whole.New, rankCurrent)
	return ranked
}
