package harkctrl

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/gocampus/hark/internal/controller"
	"github.com/gocampus/hark/observe"
	"github.com/gocampus/hark/watch"
	"github.com/gocampus/hark/workqueue"
)

// requested has the keys that a handler or a reconcile has asked for, and that have not run since. The core has two habits
// that a stock controller lacks, and this layer evens them out:
//
//   - It queues every object at the start. But a predicate may have refused the object, so a key that is not here is skipped.
//   - It drops a key before the start, and while its namespace is not listed. So these keys are queued again afterwards.
type requested struct {
	mu   sync.Mutex
	keys map[watch.Key]request // nil while it is empty, because a Go map never becomes smaller
}

// request is the merger of all requests for a key.
type request struct {
	due   time.Time
	class workqueue.Class
}

func (r *requested) add(k watch.Key, o workqueue.AddOptions) {
	next := request{time.Now().Add(o.After), o.Class}
	r.mu.Lock()
	defer r.mu.Unlock()
	if earlier, exists := r.keys[k]; exists {
		next.class = max(next.class, earlier.class)
		if earlier.due.Before(next.due) {
			next.due = earlier.due
		}
	}
	if r.keys == nil {
		r.keys = map[watch.Key]request{}
	}
	r.keys[k] = next
}

// take reports whether a key is requested, and how long it must still wait. It removes a key that is due.
func (r *requested) take(k watch.Key) (wait time.Duration, exists bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	found, exists := r.keys[k]
	wait = time.Until(found.due)
	if wait > 0 {
		return wait, true
	}
	r.removeLocked(k)
	return 0, exists
}

func (r *requested) remove(k watch.Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.removeLocked(k)
}

func (r *requested) removeLocked(k watch.Key) {
	delete(r.keys, k)
	if len(r.keys) == 0 {
		r.keys = nil
	}
}

func (r *requested) all() map[watch.Key]request {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.keys)
}

// requestListener implements controller.TermListener and controller.ScopeListener.
type requestListener struct{ *harkController }

func (l requestListener) TermBegins(_ context.Context, t *controller.Term) {
	l.enqueueRequested(t.Has, observe.ReasonInitial)
}

func (l requestListener) PartOpened(p controller.Part) {
	l.enqueueRequested(p.Has, observe.ReasonScope)
}

func (requestListener) TermCloses(context.Context, *controller.Term) {}
func (requestListener) TermEnded(*controller.Term)                   {}
func (requestListener) PartLeft(controller.Part)                     {}

// enqueueRequested queues some of the requested keys. It leaves routine work on objects to the core, which takes the newest first.
func (l requestListener) enqueueRequested(wanted func(controller.Key) bool, reason observe.Reason) {
	all := l.requested.all()
	for _, name := range slices.SortedFunc(maps.Keys(all), watch.Key.Compare) {
		k := l.keyOf(name)
		r := all[name]
		isLeftToCore := r.class == workqueue.Routine && l.core.Object(k) != nil
		if wanted(k) && !isLeftToCore {
			_ = l.core.Enqueue(k, controller.CauseWithoutObject(reason), workqueue.AddOptions{Class: r.class, After: time.Until(r.due)})
		}
	}
}
