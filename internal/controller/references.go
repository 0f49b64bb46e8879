package controller

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/watch"
)

// references remembers, for each object of a source, the parts (namespaces or
// shards: see Part) of the keys to which it was last mapped. When a part opens,
// that is, enters the caches, mapper.remap needs to map only the objects
// that refer to it.
//
// For example, if a Node maps to pods in the namespaces a and b, it is mapped
// again when a or b opens, but not when c does.
//
// The zero value is empty. It is safe for concurrent use.
type references struct {
	mu       sync.Mutex
	byPart   map[Part]map[watch.Key]bool // the objects that refer to each part; no set is empty
	byObject map[watch.Key][]Part        // the inverse: the parts to which each object refers
}

// set replaces the parts to which an object refers. Without parts, it forgets
// the object.
func (r *references) set(objectKey watch.Key, parts []Part) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Equal(r.byObject[objectKey], parts) {
		return
	}
	r.remove(objectKey)
	r.add(objectKey, parts)
}

// remove removes all references of an object. The caller holds mu.
func (r *references) remove(objectKey watch.Key) {
	for _, p := range r.byObject[objectKey] {
		delete(r.byPart[p], objectKey)
		if len(r.byPart[p]) == 0 {
			delete(r.byPart, p)
		}
	}
	delete(r.byObject, objectKey)
}

// add records that an object refers to parts. The caller holds mu.
func (r *references) add(objectKey watch.Key, parts []Part) {
	if r.byPart == nil {
		r.byPart = map[Part]map[watch.Key]bool{}
		r.byObject = map[watch.Key][]Part{}
	}

	// The names may point into the bytes of an object, which the maps must not
	// keep alive.
	objectKey = objectKey.Clone()
	for _, p := range parts {
		p.name = strings.Clone(p.name)
		if r.byPart[p] == nil {
			r.byPart[p] = map[watch.Key]bool{}
		}
		r.byPart[p][objectKey] = true
		r.byObject[objectKey] = append(r.byObject[objectKey], p)
	}
}

// has reports whether an object refers to any part.
func (r *references) has(objectKey watch.Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.byObject[objectKey]) > 0
}

// to returns the keys of the objects that refer to a part, in no particular
// order.
func (r *references) to(p Part) []watch.Key {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.byPart[p]))
}
