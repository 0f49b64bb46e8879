package engine

import (
	"errors"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/internal/encoding/wire"
)

// backlog counts the objects of one namespace that have left the cache, and
// wait for the program's first run for that removal. It lasts from the first
// such object until none is left.
//
// Each waiting removal keeps its object in memory. Objects that are older than
// the backlog take no more memory than they did in the cache, so they are not
// limited, and even the deletion of a whole cache loses no run. But objects
// that are created and deleted faster than the program runs could take all
// memory, so their bytes are limited. Each namespace has its own limit, so that
// one tenant cannot use up that of another.
type backlog struct {
	removals int // the number of waiting objects
	bytes    int // the sum of their instance.backlogBytes
}

// maxBacklogBytes limits backlog.bytes. Once it is reached, the program does
// not run for the removal of an object that was created during the backlog. The
// last object that is admitted may take the sum beyond the limit.
const maxBacklogBytes = 64 << 20

var errBacklogFull = errors.New(
	"objects of this namespace are created and deleted faster than the program runs")

// maxRemovals bounds the removed objects of one name that wait for their runs.
const maxRemovals = 1024

var errTooManyRemovals = errors.New("too many earlier objects of this name wait for their run")

// admitRemoval decides whether the removal of an object gets a run. If so, it
// sets inst.backlogBytes and returns nil. Otherwise it returns the reason. The
// caller holds mu, and has already added inst to box.removed.
func (e *Engine) admitRemoval(k controller.Key, box *mailbox, inst *instance) error {
	if len(box.removed) > maxRemovals {
		return errTooManyRemovals
	}

	// Only objects that were created during the current backlog count against
	// its bound.
	inst.backlogBytes = 0
	b := e.backlogs[k.Namespace]
	if b == nil || inst.createdDuring != b {
		return nil
	}

	if b.bytes >= maxBacklogBytes {
		return errBacklogFull
	}
	inst.backlogBytes = inst.objectBytes()
	return nil
}

// objectBytes returns the size of the states that an instance keeps in memory.
func (inst *instance) objectBytes() (bytes int) {
	// Consecutive causes share a state, which must count only once.
	states := map[*wire.Object]bool{inst.object: true}
	for _, c := range inst.causes {
		states[c.Old] = true
		states[c.New] = true
	}
	delete(states, nil)

	for object := range states {
		bytes += object.Size()
	}
	return bytes
}

// recountBacklog updates the share that a mailbox has in the backlog of its
// namespace. It creates the backlog for the first removal, and deletes it after
// the last. The caller holds mu.
func (e *Engine) recountBacklog(k controller.Key, box *mailbox) {
	var share backlog
	for _, inst := range box.removed {
		if inst.removal == removalAwaited {
			share.removals++
			share.bytes += inst.backlogBytes
		}
	}
	if share == box.backlogShare {
		return
	}

	b := e.backlogs[k.Namespace]
	if b == nil {
		b = &backlog{}
		e.backlogs[k.Namespace] = b
	}

	b.removals += share.removals - box.backlogShare.removals
	b.bytes += share.bytes - box.backlogShare.bytes
	box.backlogShare = share

	if b.removals == 0 {
		delete(e.backlogs, k.Namespace)
	}
}
