package harkctrl

import (
	"time"

	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/informer/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// A kind can be cached in several forms: typed, unstructured, as metadata, or in another version. Each has its own watch.
// If the event of one form starts a reconcile that reads another too early, no further event follows, and the change is
// lost. So an event waits a moment for the other forms. If one is later than that, the handlers get a resync of the object
// when it has caught up. The same update twice would mislead handlers that count.

const (
	// maxEventDelay counts from the arrival of an event, so the delays of several do not add up.
	maxEventDelay    = time.Second
	formPollInterval = 2 * time.Millisecond
	// latePollInterval is for events that have gone ahead. Beyond maxLateEvents of them, further ones get no resync.
	latePollInterval = 250 * time.Millisecond
	maxLateEvents    = 10_000
)

// awaitOtherForms returns when the readers of the kind's other forms can see an event, or these forms are faulty.
func (i *cachedInformer) awaitOtherForms(e informer.Event) {
	if e.Cause == watch.CauseResync {
		return
	}
	kind := i.Kind().GVK.GroupKind()
	i.cache.mu.Lock()
	forms := i.cache.forms[kind]
	i.cache.mu.Unlock()
	for _, other := range forms {
		if other != i && other.hasReaders.Load() && other.expects(e, i) {
			other.await(e)
			if other.HasSynced() && !other.shows(e) { // otherwise its readers block
				i.resyncLater(other, e)
			}
		}
	}
}

// expects reports whether the watch will bring the event of another form too. Their selectors may differ.
func (i *cachedInformer) expects(e informer.Event, from *cachedInformer) bool {
	if _, exists := i.Core().Store().Get(e.Key); exists {
		return true
	}
	isSelected, isCertain := i.Selection().SelectsByMetadata(e.Object())
	hasSameFields := i.Selection().Options().FieldSelector == from.Selection().Options().FieldSelector
	return isSelected && (isCertain || hasSameFields)
}

func (i *cachedInformer) await(e informer.Event) {
	for !i.shows(e) && i.keepsUp() {
		if time.Since(e.Received) >= maxEventDelay {
			i.overdue.Store(versionOf(e.Object()))
			return
		}
		time.Sleep(formPollInterval)
	}
}

// lateObject is an object whose event another form lacks.
type lateObject struct {
	form *cachedInformer
	key  watch.Key
}

// resyncLater has the object of an event resynced when another form shows the event.
func (i *cachedInformer) resyncLater(other *cachedInformer, e informer.Event) {
	i.lateMu.Lock()
	defer i.lateMu.Unlock()
	if i.late == nil {
		i.late = map[lateObject]informer.Event{}
		time.AfterFunc(latePollInterval, i.resyncCaughtUp)
	}
	if len(i.late) < maxLateEvents {
		i.late[lateObject{other, e.Key}] = e
	}
}

func (i *cachedInformer) resyncCaughtUp() {
	i.lateMu.Lock()
	defer i.lateMu.Unlock()
	for object, e := range i.late {
		if object.form.shows(e) || object.form.IsStopped() {
			i.Core().ResyncObject(e)
			delete(i.late, object)
		}
	}
	if len(i.late) == 0 || i.IsStopped() {
		i.late = nil
		return
	}
	time.AfterFunc(latePollInterval, i.resyncCaughtUp)
}

// shows reports whether reads return the state of an event, or a later one.
func (i *cachedInformer) shows(e informer.Event) bool {
	version := versionOf(e.Object())
	stored, exists := i.Core().Store().Get(e.Key)
	if e.FinalStateUnknown { // the version is from before the deletion
		return !exists || stored.UID() != e.Object().UID()
	}
	isStored := exists && versionOf(stored) >= version
	return isStored || i.hasReached(version)
}

// keepsUp reports whether the watch works, and is not known to be late.
func (i *cachedInformer) keepsUp() bool {
	isRunning := i.HasSynced() && !i.IsStopped()
	return isRunning && i.hasReached(i.overdue.Load()) && i.Status().Reflector.Reason == nil
}

func (i *cachedInformer) hasReached(version uint64) bool {
	return wire.ParseVersion(i.LastSyncResourceVersion()).Number() >= version
}

// versionOf returns 0 if the resourceVersion is no number.
func versionOf(object *watch.Object) uint64 { return (*wire.Object)(object).Version().Number() }
