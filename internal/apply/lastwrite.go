package apply

import (
	"maps"
	"reflect"
	"slices"
	"sync"
	"weak"

	"github.com/gocampus/hark/internal/encoding/protobuf"
	"github.com/gocampus/hark/internal/encoding/view"
	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/watch"
)

// LastWrites remember what the server has made of the last configuration of each child.
// While a child is still that, the same configuration is not sent again, even if the
// server or a webhook has stored something else than it says. An entry names the child
// by its content, because a webhook that stamps each write and a controller that answers
// it would keep changing the version.
//
// LastWrites serve one kind and one field manager, and are safe for concurrent use.
type LastWrites struct {
	Manager string

	// These say how the children are cached.
	GoType             reflect.Type
	DropsManagedFields bool

	// IsCached reports whether the cache has an object. The entries of other objects are
	// dropped whenever the number of entries has doubled.
	IsCached func(watch.Key) bool

	mu    sync.Mutex
	byKey map[writeKey]lastWrite
	swept int // the number of entries after the last sweep
}

type writeKey struct {
	watch.Key
	isStatus bool
}

type lastWrite struct {
	config  digest // of the configuration or the status
	content digest // of the response to the apply, or 0 if none was sent

	// owner is the key of the reconcile that has sent the apply.
	owner watch.Key

	// confirmed is the last cached object that was found to need no write.
	confirmed weak.Pointer[wire.Object]
}

// Forget must be called before a child is written. The write may succeed although its
// response is lost, and without managedFields the child does not show which labels it has set.
func (l *LastWrites) Forget(child watch.Key) {
	l.mu.Lock()
	defer l.mu.Unlock()
	delete(l.byKey, writeKey{Key: child})
}

// ForgetOwners is like Forget, for the children of the owners that another replica may
// reconcile from now on.
func (l *LastWrites) ForgetOwners(matches func(owner watch.Key) bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	maps.DeleteFunc(l.byKey, func(_ writeKey, last lastWrite) bool { return last.content != 0 && matches(last.owner) })
}

// Add records the response to an apply. owner must not keep an object in memory.
func (l *LastWrites) Add(config *Config, owner watch.Key, applied *wire.Object) {
	if l.DropsManagedFields {
		applied = applied.WithoutManagedFields()
	}
	l.store(writeKey{Key: config.Key}, lastWrite{config: config.digest, content: l.contentOf(config, applied), owner: owner})
}

// NeedsNoWrite reports whether the owner controls a cached child, and applying a
// configuration would not change it. It remembers a positive answer, so that the next
// call for the same object need not compare again. typed is as for IsApplied.
func (l *LastWrites) NeedsNoWrite(config *Config, owner Owner, child *wire.Object, typed any) bool {
	last := l.load(writeKey{Key: config.Key}, config.digest)
	if last.confirmed.Value() == child {
		return true
	}

	if !owner.Controls(child) || owner.mustDetach(child) {
		return false
	}
	isUnchanged := last.content != 0 && last.content == l.contentOf(config, child)
	if !isUnchanged && !config.IsApplied(l.Manager, child, typed) {
		return false
	}

	last.confirmed = weak.Make(child)
	l.store(writeKey{Key: config.Key}, last)
	return true
}

// largeObject is the size from which it is worth an entry not to look for the status again.
const largeObject = 4 << 10

// HasStatus reports whether a cached object is that of a Status, and has the same status.
func (l *LastWrites) HasStatus(s *Status, cached *wire.Object) bool {
	if cached.Size() < largeObject {
		return s.isStoredIn(cached)
	}

	key := writeKey{Key: s.Key, isStatus: true}
	last := l.load(key, digestOf([]any{string(s.object.GetUID()), s.status}))
	if last.confirmed.Value() == cached {
		return true
	}
	if !s.isStoredIn(cached) {
		return false
	}

	last.confirmed = weak.Make(cached)
	l.store(key, last)
	return true
}

// contentOf returns a digest of all that an apply could change in a child, or 0 if the
// child cannot be decoded.
func (l *LastWrites) contentOf(config *Config, child *wire.Object) digest {
	// If the cache has only a part, any new version may have drifted.
	if l.GoType == metadataType || view.KindType(l.GoType) != nil {
		return digestOf([]any{child.UID(), child.ResourceVersion()})
	}

	// The Go type of a custom resource may lack some fields.
	goType := unstructuredType
	if protobuf.PlanFor(l.GoType).IsObject() {
		goType = l.GoType
	}
	fields, err := fieldsAs(config.Kind, child, goType)
	if err != nil {
		return 0
	}
	owners, err := ownersOf(child, l.Manager)
	if err != nil {
		return 0
	}

	// Leave out what the child's own controller writes in answer to an apply.
	fields["metadata"] = valuesAt(config.fields["metadata"], fields["metadata"])
	if config.fields["status"] == nil {
		delete(fields, "status")
	}
	return digestOf([]any{child.UID(), fields, owners.own.String(), owners.needsTakeover()})
}

// valuesAt returns a tree with the maps of given, and the other values of live.
func valuesAt(given, live any) any {
	fields, isMap := given.(map[string]any)
	if !isMap {
		return live
	}
	values := map[string]any{}
	for name, field := range fields {
		values[name] = valuesAt(field, fieldOf(live, name))
	}
	return values
}

// load returns the entry of an object, or an empty one if that is for another
// configuration.
func (l *LastWrites) load(key writeKey, config digest) lastWrite {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last := l.byKey[key]; last.config == config {
		return last
	}
	return lastWrite{config: config}
}

// minSweep is the number of entries up to which none is dropped.
const minSweep = 64

func (l *LastWrites) store(key writeKey, latest lastWrite) {
	var toCheck []writeKey
	l.mu.Lock()
	if l.byKey == nil {
		l.byKey = map[writeKey]lastWrite{}
	}
	if len(l.byKey) > max(minSweep, 2*l.swept) {
		toCheck = slices.Collect(maps.Keys(l.byKey))
		l.swept = len(l.byKey) // so that no other call sweeps too
	}
	l.byKey[writeKey{key.Clone(), key.isStatus}] = latest
	l.mu.Unlock()

	if toCheck != nil {
		l.drop(slices.DeleteFunc(toCheck, func(key writeKey) bool { return l.IsCached(key.Key) }))
	}
}

func (l *LastWrites) drop(keys []writeKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, key := range keys {
		delete(l.byKey, key)
	}
	l.swept = len(l.byKey)
}
