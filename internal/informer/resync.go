package informer

import (
	"context"
	"slices"
	"time"

	"github.com/gocampus/hark/internal/informer/delta"
	"github.com/gocampus/hark/watch"
)

// A resync passes the stored objects to a handler again, as Modified events
// whose old and new states are the same. Unlike a relist, it sends no request.
// Each handler has its own interval: see HandlerOptions.Resync.

// resyncLoop calls Resync at each interval, until ctx ends or the handler is
// closed.
func (h *Handler) resyncLoop(ctx context.Context) {
	ticker := time.NewTicker(h.options.Resync)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			h.Resync()
		case <-h.closing:
			return
		case <-ctx.Done():
			return
		}
	}
}

// resyncBatch is the number of keys that Resync queues each time it takes
// Informer.mu.
const resyncBatch = 256

// Resync queues a Modified event for each stored object. It works in batches,
// so that the watch can store changes in between. Unless the handler's FIFO is
// unbounded, an object that already has a waiting event gets no further one.
func (h *Handler) Resync() {
	var keys []watch.Key
	for _, object := range h.informer.store.allStored() {
		keys = append(keys, object.Key())
	}

	for batch := range slices.Chunk(keys, resyncBatch) {
		h.resyncKeys(batch)
	}
}

// resyncKeys queues the current state of each key that still exists. It looks
// the objects up under the informer's lock, so that it never queues an outdated
// version behind a newer one.
func (h *Handler) resyncKeys(keys []watch.Key) {
	i := h.informer
	i.mu.Lock()
	defer i.mu.Unlock()

	for _, k := range keys {
		if object := i.store.GetStored(k); object != nil {
			h.fifo.Push(delta.Change{
				Key:      k,
				Old:      object,
				New:      object,
				Cause:    watch.CauseResync,
				Received: time.Now(),
			})
		}
	}
	h.fifo.Wake()
}
