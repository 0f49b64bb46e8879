package controller

import (
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/gocampus/hark/watch"
)

// references says which objects of a source have named keys in which parts, while these objects exist. So a part that
// opens maps only them. The zero value is empty. It is safe for concurrent use.
type references struct {
	mu       sync.Mutex
	byPart   map[Part]map[watch.Key]bool // no inner map is empty
	byObject map[watch.Key][]Part        // the same pairs
}

func (r *references) add(object watch.Key, p Part) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.byPart[p][object] {
		return
	}
	if r.byPart == nil {
		r.byPart = map[Part]map[watch.Key]bool{}
		r.byObject = map[watch.Key][]Part{}
	}
	object = object.Clone()
	p.name = strings.Clone(p.name)
	if r.byPart[p] == nil {
		r.byPart[p] = map[watch.Key]bool{}
	}
	r.byPart[p][object] = true
	r.byObject[object] = append(r.byObject[object], p)
}

func (r *references) remove(object watch.Key) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, p := range r.byObject[object] {
		delete(r.byPart[p], object)
		if len(r.byPart[p]) == 0 {
			delete(r.byPart, p)
		}
	}
	delete(r.byObject, object)
}

// to returns the objects that have named keys in a part.
func (r *references) to(p Part) []watch.Key {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.byPart[p]))
}
