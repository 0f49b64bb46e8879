// Package versions says what has changed in an object since its last reconcile.
//
// The dashboard and the traces show why each reconcile runs. Hark's own event
// handlers record that, but those of controller-runtime only add a key to the
// queue. So package harkctrl infers the cause, by comparing the object with the
// version that the previous reconcile began with.
package versions

import (
	"sync"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/telemetry"
	"github.com/gocampus/hark/kube"
	"github.com/gocampus/hark/watch"
)

// Store is the part of a telemetry.Controller that provides its objects.
type Store interface {
	Objects(yield func(watch.Key) bool)
	Object(watch.Key) (*wire.Object, bool)
}

// Last remembers the object with which each key's last reconcile began. It is
// safe for concurrent use.
type Last struct {
	store Store

	// mu guards byKey. It is also held while the store is read, so that an entry
	// cannot be added after Forget was called for the object's deletion.
	mu    sync.Mutex
	byKey map[watch.Key]version
}

// version is the object of a key's last reconcile, or that of the first list.
type version struct {
	object *wire.Object
	hasRun bool // false if the object is from the first list
}

// New returns a Last without objects.
func New(store Store) *Last { return &Last{store: store, byKey: map[watch.Key]version{}} }

// RememberFirstList records the objects that exist at the start, so that they do
// not count as newly created. It must be called before the first Advance.
func (l *Last) RememberFirstList() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for k := range l.store.Objects {
		if object, exists := l.store.Object(k); exists {
			l.byKey[object.Key()] = version{object: object}
		}
	}
}

// Forget drops the entry of a key, unless its object has been created again. It
// must be called after each deletion.
func (l *Last) Forget(k watch.Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, isBack := l.store.Object(k); !isBack {
		delete(l.byKey, k)
	}
}

// State returns telemetry.Unreconciled if no reconcile of the object has begun,
// and telemetry.Outdated if the object has changed since the last one began. It
// returns "" if the object is unchanged or does not exist.
func (l *Last) State(k watch.Key) telemetry.State {
	l.mu.Lock()
	defer l.mu.Unlock()

	object, exists := l.store.Object(k)
	switch last := l.byKey[k]; {
	case !exists:
		return ""
	case !last.hasRun, last.object.UID() != object.UID():
		return telemetry.Unreconciled
	case last.object.ResourceVersion() != object.ResourceVersion():
		return telemetry.Outdated
	}
	return ""
}

// Advance records that a reconcile of k begins. It returns the current object,
// and how that has changed since the last reconcile. The cause has no times,
// because no event was seen, and is zero if no change is known.
//
// If the object does not exist, Advance records nothing, and returns nil and
// the zero cause.
func (l *Last) Advance(kind *kube.Kind, k watch.Key) (*wire.Object, telemetry.Cause) {
	l.mu.Lock()
	defer l.mu.Unlock()

	object, exists := l.store.Object(k)
	if !exists {
		return nil, telemetry.Cause{}
	}
	before := l.byKey[k]
	l.byKey[object.Key()] = version{object: object, hasRun: true}

	cause := telemetry.Cause{
		Reason: telemetry.ReasonWatch,
		Kind:   kind,
		Key:    k,
		Type:   watch.EventAdded,
		New:    object,
	}
	switch {
	case before.object == nil, before.object.UID() != object.UID():
		// The object is new, or has replaced another one of the same name.
	case before.object.ResourceVersion() != object.ResourceVersion():
		cause.Type = watch.EventModified
		cause.Old = before.object
	case !before.hasRun:
		// The object is as it was in the first list.
		cause.Reason = telemetry.ReasonInitial
	default:
		// The object is unchanged, so something else has queued the key.
		cause = telemetry.Cause{}
	}
	return object, cause
}
