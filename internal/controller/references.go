package controller

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/watch"
)

// references remembers, for each object of a source, the parts (namespaces or
// shards) of the keys to which it was last mapped. When a part opens, that is,
// enters the caches, Controller.remap needs to map only the objects that refer
// to it.
//
// For example, if a Node maps to pods in the namespaces a and b, it is mapped
// again when a or b opens, but not when c does.
//
// The zero value is empty. It is safe for concurrent use.
type references struct {
	mu       sync.Mutex
	byPart   map[Part]map[watch.Key]bool // no inner map is empty
	byObject map[watch.Key][]Part        // the same pairs
}

// set replaces the parts of an object.
func (r *references) set(object watch.Key, parts []Part) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if slices.Equal(r.byObject[object], parts) {
		return
	}
	r.remove(object)
	r.add(object, parts)
}

// remove removes all references of an object. The caller holds mu.
func (r *references) remove(object watch.Key) {
	for _, p := range r.byObject[object] {
		delete(r.byPart[p], object)
		if len(r.byPart[p]) == 0 {
			delete(r.byPart, p)
		}
	}
	delete(r.byObject, object)
}

// add records that an object refers to parts. The caller holds mu.
func (r *references) add(object watch.Key, parts []Part) {
	if r.byPart == nil {
		r.byPart = map[Part]map[watch.Key]bool{}
		r.byObject = map[watch.Key][]Part{}
	}

	// The names may point into the bytes of an object, which the maps must not
	// keep alive.
	object = object.Clone()
	for _, p := range parts {
		p.name = strings.Clone(p.name)
		if r.byPart[p] == nil {
			r.byPart[p] = map[watch.Key]bool{}
		}
		r.byPart[p][object] = true
		r.byObject[object] = append(r.byObject[object], p)
	}
}

// has reports whether an object refers to any part.
func (r *references) has(object watch.Key) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.byObject[object]) > 0
}

// to returns the objects that refer to a part.
func (r *references) to(p Part) []watch.Key {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.byPart[p]))
}
