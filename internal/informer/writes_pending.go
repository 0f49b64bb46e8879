package informer

import (
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/gocampus/hark/internal/chans"
	"github.com/gocampus/hark/watch"
)

// Write describes a write whose result the Store may lack.
type Write struct {
	// Key is that of the object. Without a name it stands for the objects of its namespace whose names begin with
	// NamePrefix, and without a namespace for those of all.
	Key        watch.Key
	NamePrefix string
	// Metadata is a state of the object, if the write changes neither its labels nor its owners. It may be nil.
	Metadata *watch.Object
	// Version is set if the watch will bring the result: the Store has it when it has reached this resourceVersion,
	// and has no object for which IsOutdated is true. IsOutdated may be nil.
	Version    uint64
	IsOutdated func(*watch.Object) bool
}

// Doubt says that the Store cannot answer for the objects of a Write. It ends when the watch brings Write.Version, after
// a consistent list that has begun later, or by Settle.
type Doubt struct {
	write    Write
	informer *Informer
	watcher  *watcher
	since    time.Time
	// reason is set if the doubt is about all objects of the watcher, and the informer itself lists to end it.
	reason string
	// list is the number of the first consistent list that ends the doubt: see storeSink.listsBegun.
	list    atomic.Uint64
	settled chan struct{} // closed when the doubt has left Informer.doubts
	failed  chan struct{} // closed by Fail
}

// doubts has the doubts of an informer that have not been settled.
type doubts struct {
	mu sync.Mutex // held while list changes
	// list has the oldest first. The slice is replaced, never modified, so readers take no lock.
	list atomic.Pointer[[]*Doubt]
}

// maxDoubts bounds the doubts about writes. Beyond it the informer lists again.
const maxDoubts = 4096

// The values of Doubt.reason.
const (
	reasonBehind   = "it is too far behind the writes of this process, and lists again"
	reasonFailing  = "the requests for this namespace keep failing, so it may be out of date"
	reasonRestored = "the API server was restored from a backup, so it lists again"
)

func (d *doubts) all() []*Doubt {
	if list := d.list.Load(); list != nil {
		return *list
	}
	return nil
}

// add appends a doubt. The caller holds mu.
func (d *doubts) add(doubt *Doubt) { d.list.Store(new(append(slices.Clip(d.all()), doubt))) }

// settle removes the doubts that match.
func (d *doubts) settle(matches func(*Doubt) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	var left []*Doubt
	for _, doubt := range d.all() {
		if matches(doubt) {
			close(doubt.settled)
		} else {
			left = append(left, doubt)
		}
	}
	d.list.Store(&left)
}

func (i *Informer) newDoubt(w *watcher, write Write) *Doubt {
	d := &Doubt{write: write, informer: i, watcher: w, since: time.Now(), settled: make(chan struct{}), failed: make(chan struct{})}
	d.list.Store(w.sink.listsBegun.Load() + 1)
	return d
}

// AddDoubt makes the readers of a write's objects wait. It returns nil if the caller has nothing more to do: the
// Store has the result, or will get it by a list.
func (i *Informer) AddDoubt(write Write) *Doubt {
	watchers := i.parts.watchersFor(write.Key.Namespace)
	if len(watchers) == 0 {
		return nil
	}
	d := i.newDoubt(watchers[0], write)
	if d.isOver() {
		return nil
	}
	if len(i.doubts.all()) >= maxDoubts {
		i.doubtAll(d.watcher, reasonBehind)
		return nil
	}
	i.doubts.mu.Lock()
	i.doubts.add(d)
	i.doubts.mu.Unlock()
	if d.isOver() { // settleDoubts may have missed it
		d.Settle()
	}
	return d
}

// doubtAll makes all readers of a watcher wait for a consistent list that begins after the call, and starts that list.
func (i *Informer) doubtAll(w *watcher, reason string) {
	d, isNew := i.addDoubtOfAll(w, reason)
	if !isNew {
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	if i.state != started {
		return
	}
	ctx := i.run
	i.running.Go(func() {
		for !chans.IsClosed(d.settled) && w.reflector.Refresh(ctx) == nil {
			i.settleDoubts()
			_ = i.await(ctx, func() bool { return !w.hasFailed() }) // the reflector has its own pauses
		}
	})
}

// addDoubtOfAll adds such a doubt, or lets the one that exists wait for a later list.
func (i *Informer) addDoubtOfAll(w *watcher, reason string) (d *Doubt, isNew bool) {
	i.doubts.mu.Lock()
	defer i.doubts.mu.Unlock()
	d = i.newDoubt(w, Write{Key: watch.Key{Namespace: w.name}})
	d.reason = reason
	for _, other := range i.doubts.all() {
		if other.watcher == w && other.reason != "" {
			other.list.Store(d.list.Load())
			return other, false
		}
	}
	i.doubts.add(d)
	return d, true
}

// listAfterRestore handles a report of Options.Restores.
func (i *Informer) listAfterRestore() {
	for _, w := range i.parts.allWatchers() {
		if chans.IsClosed(w.reflector.Synced()) {
			i.doubtAll(w, reasonRestored)
		}
	}
}

// settleDoubts ends the doubts that the watches have answered.
func (i *Informer) settleDoubts() {
	if slices.ContainsFunc(i.doubts.all(), (*Doubt).isOver) {
		i.doubts.settle((*Doubt).isOver)
	}
}

// isOver reports whether the doubt's watcher has the result of the write, or is no longer read.
func (d *Doubt) isOver() bool {
	w := d.watcher
	if w.sink.listsEnded.Load() >= d.list.Load() || w.isRetired.Load() {
		return true
	}
	if d.write.Version == 0 {
		return false
	}
	hasReached := w.store.HasReached(d.write.Version) // first: the object must not be older than that
	object, exists := w.store.Get(d.write.Key)
	if !exists {
		return hasReached
	}
	if d.write.IsOutdated != nil && d.write.IsOutdated((*watch.Object)(object)) {
		return false
	}
	return hasReached || object.Version().Number() >= d.write.Version
}

// concerns reports whether the answer to a read may depend on the write.
func (d *Doubt) concerns(r Read) bool {
	written := d.write.Key
	bothHaveNamespaces := written.Namespace != "" && r.Key.Namespace != ""
	switch {
	case bothHaveNamespaces && written.Namespace != r.Key.Namespace:
		return false
	case r.Key.Name == "":
		return r.Matches == nil || d.mayBeIn(r.Matches)
	case written.Name == "":
		return strings.HasPrefix(r.Key.Name, d.write.NamePrefix)
	}
	return written.Name == r.Key.Name
}

// mayBeIn reports whether the written object may be in a list, or the Store shows it there.
func (d *Doubt) mayBeIn(matches func(*watch.Object) bool) bool {
	if d.write.Metadata == nil || matches(d.write.Metadata) {
		return true
	}
	shown, exists := d.watcher.store.Get(d.write.Key)
	return exists && matches((*watch.Object)(shown))
}

// Settle ends the doubt, after the caller has passed the result of the write to Informer.Assume.
func (d *Doubt) Settle() {
	d.informer.doubts.settle(func(other *Doubt) bool { return other == d })
}

// Settled is closed when the doubt has ended.
func (d *Doubt) Settled() <-chan struct{} { return d.settled }

// Fail says that the doubt will not end soon, so that no reconcile blocks its worker for it. Calls must not overlap.
func (d *Doubt) Fail() {
	if !chans.IsClosed(d.failed) {
		close(d.failed)
	}
}
