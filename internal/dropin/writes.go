package dropin

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/internal/informer/writes"
	"github.com/gocampus/hark/watch"
)

// ownWrites shows the responses to the writes of the process to the readers. It implements writes.Subscriber.
//
// A response needs the transform and the index functions, and these may take a lock that the writer holds. So the
// writer only queues it for a goroutine of the informer, and a reader waits for that unless it is blocked. A response
// that lacks the new state is left to the watch.
type ownWrites struct {
	informer *SharedIndexInformer
	added    chan struct{} // has a value after queue has grown
	logOnce  sync.Once

	mu          sync.Mutex
	hub         *writes.Hub // the first that a request of the informer has passed, or nil
	unsubscribe func()      // set with hub
	isStopped   bool
	queue       []queuedWrite // the oldest first; a write stays until it is done
}

type queuedWrite struct {
	*writes.Write
	done chan struct{}
}

// maxQueuedWrites is reached only while a callback is blocked. Further writes are left to the watch.
const maxQueuedWrites = 4096

// follow is the argument of writes.FindHub.
func (o *ownWrites) follow(hub *writes.Hub, c writes.Collection) {
	o.informer.selection.Store(o.informer.source.selectionOf(c))
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.hub == nil && !o.isStopped {
		o.hub = hub
		o.unsubscribe = hub.Subscribe(c.Resource.Group, o)
	}
}

// logIfUnseen is called after a request has succeeded.
func (o *ownWrites) logIfUnseen() {
	o.mu.Lock()
	isUnseen := o.hub == nil && !o.isStopped
	o.mu.Unlock()
	if isUnseen && o.informer.source.isDirect {
		o.logOnce.Do(func() {
			o.informer.logger().Info("Reads show the writes of this process only when the watch brings them; " +
				"to see them at once, make all clients from one result of clientgo.WrapConfig, or from the config of harkctrl.NewManager")
		})
	}
}

// Resource implements writes.Subscriber.
func (o *ownWrites) Resource() string { return o.informer.Kind().GVR.Resource }

// Current implements writes.Subscriber.
func (o *ownWrites) Current(k watch.Key) *watch.Object {
	object, _ := o.informer.core.Store().Get(k)
	return object
}

// Apply implements writes.Subscriber.
func (o *ownWrites) Apply(w *writes.Write, _ *watch.Object) {
	hasState := w.Effect == writes.Removed || w.Effect == writes.Stored && !w.MayBeRemoved()
	if !hasState || !o.informer.Selection().Covers(w.Key) {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.isStopped && len(o.queue) < maxQueuedWrites {
		o.queue = append(o.queue, queuedWrite{w, make(chan struct{})})
		chans.TrySignal(o.added)
	}
}

// run shows the queued writes until ctx ends.
func (o *ownWrites) run(ctx context.Context) {
	for {
		select {
		case <-o.added:
			o.showQueued()
		case <-ctx.Done():
			o.stop()
			o.showQueued()
			return
		}
	}
}

func (o *ownWrites) stop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.isStopped = true
	if o.hub != nil {
		o.unsubscribe()
	}
}

func (o *ownWrites) showQueued() {
	o.mu.Lock()
	batch := o.queue
	o.mu.Unlock()
	for _, w := range batch {
		o.show(w.Write)
		close(w.done)
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue = slices.Delete(o.queue, 0, len(batch))
}

func (o *ownWrites) show(w *writes.Write) {
	i := o.informer
	if i.core.OverlayIsFull(w.Key.Namespace) {
		return
	}
	known := uint64(0) // the version that readers have of the written object
	if current := o.Current(w.Key); current != nil && current.UID() == w.UID {
		known = (*wire.Object)(current).Version().Number()
	}
	if w.Effect == writes.Removed {
		i.core.AssumeRemoval(w.Key, w.UID, max(w.Version, known, 1)) // without a version, only the UID is hidden
		return
	}
	if known >= w.Version {
		return
	}
	switch isSelected, isCertain := i.Selection().SelectsResponse(w, w.Object); {
	case !isCertain:
	case !isSelected:
		i.core.AssumeAbsence(w.Key, w.Version)
	case i.Selection().CanStore(w, w.Object):
		o.assume(i.source.decode((*wire.Object)(w.Object)))
	}
}

// assume ignores errors, which are logged when the watch brings the same state.
func (o *ownWrites) assume(a arrival) {
	if a.err != nil {
		return
	}
	if object, err := o.informer.accept(a.value); err == nil {
		o.informer.core.Assume(object)
	}
}

// await returns when the store has the writes to a key that are queued now, or a callback is blocked. The zero key stands for all.
func (o *ownWrites) await(k watch.Key) {
	done := o.lastWriteTo(k)
	for done != nil && !o.informer.callbacks.isBlocked() {
		select {
		case <-done:
			return
		case <-time.After(blockedAfter / 4):
		}
	}
}

func (o *ownWrites) lastWriteTo(k watch.Key) (done <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, w := range slices.Backward(o.queue) {
		if k == w.Key || k == (watch.Key{}) {
			return w.done
		}
	}
	return nil
}
