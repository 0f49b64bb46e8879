package controller

import (
	"iter"
	"slices"

	"github.com/gocampus/hark/internal/encoding/wire"
	"github.com/gocampus/hark/internal/informer"
	"github.com/gocampus/hark/internal/support/chans"
)

// The scope of an informer is the set of namespaces that it caches at the
// moment. Namespaces enter and leave it in parts. A part is a single namespace,
// or a shard: all namespaces that one Lease stands for.
//
// A key can be reconciled only while its part is open. That means that the part
// is cached by the key's primary source, and by the secondary sources with the
// same scope, apart from those that isLeftOutOf excuses. The reconcile pins the
// namespace in these informers, so that it cannot leave meanwhile.
//
// Suppose that the namespace "a" enters the scope of a controller that watches
// Deployments and their pods:
//
//	the Deployments are listed   a/web cannot run, and is dropped if it is due
//	the pods are listed too      the part opens, and all its keys are queued
//	"a" leaves the scope         its keys are forgotten
//
// The cost of opening a part depends only on the size of that part.

// Part is a namespace or a shard of one primary source.
type Part struct {
	source *addedSource
	name   string
}

// partOf returns the part of a primary source to which a namespace belongs.
func (s *addedSource) partOf(namespace string) Part {
	return Part{source: s, name: s.Informer.PartOf(namespace)}
}

// Has reports whether a key belongs to the part.
func (p Part) Has(k Key) bool {
	return p.source.selects(k) && p.source.Informer.PartOf(k.Namespace) == p.name
}

// Objects iterates over the objects of the part with their keys, in no
// particular order.
func (p Part) Objects() iter.Seq2[Key, *wire.Object] {
	return func(yield func(Key, *wire.Object) bool) {
		for _, object := range p.source.Informer.Store().InPart(p.name) {
			if !yield(p.source.keyOf(object.Key()), object) {
				return
			}
		}
	}
}

// Namespace returns the name of the part, and reports whether the part is a
// namespace rather than a shard.
func (p Part) Namespace() (string, bool) {
	return p.name, p.source.Informer.Scope().Namespaces != nil
}

// neededInformers returns the informers that must cache a part before its keys
// can run. It returns none if the scope is all namespaces, because then no
// namespace can leave.
func (set *sourceSet) neededInformers(p Part) []*informer.Informer {
	primary := p.source
	primaryScope := primary.Informer.Scope()
	if primaryScope.IsAll() {
		return nil
	}

	needed := []*informer.Informer{primary.Informer}
	for _, s := range set.all() {
		isNeeded := !s.Primary && s.Informer.Scope() == primaryScope && !s.isLeftOutOf(p)
		if isNeeded && !slices.Contains(needed, s.Informer) {
			needed = append(needed, s.Informer)
		}
	}
	return needed
}

// isLeftOutOf reports whether the keys of a part run without waiting for s.
// That is so if s has not synced or cannot list the part, provided that
// reconciles read s. Such a read fails until s can answer, so only the keys
// that need s wait for it.
func (s *addedSource) isLeftOutOf(p Part) bool {
	if isReadByReconcile := s.Form != nil; !isReadByReconcile {
		return false
	}
	return !chans.IsClosed(s.Informer.Synced()) || s.Informer.CannotList(p.name)
}

// pinNamespace keeps the namespace of a key in the informers that it needs,
// until unpin is called. If one of them lacks it, ok is false and nothing is
// pinned. primary is the source that selects the key. If it is nil, there is
// nothing to pin.
func (set *sourceSet) pinNamespace(primary *addedSource, k Key) (unpin func(), ok bool) {
	unpin = func() {}
	if primary == nil {
		return unpin, true
	}

	for _, i := range set.neededInformers(primary.partOf(k.Namespace)) {
		unpinOthers := unpin
		unpinThis, ok := i.Pin(k.Namespace)
		if !ok {
			unpinOthers()
			return nil, false
		}
		unpin = func() {
			unpinThis()
			unpinOthers()
		}
	}
	return unpin, true
}

// withNamespace calls f with the namespace of a key pinned in the stores, so
// that f can trust the absence of an object. If the stores lack the namespace,
// it returns false without calling f.
func (set *sourceSet) withNamespace(k Key, f func()) bool {
	unpin, ok := set.pinNamespace(set.primaryOf(k), k)
	if ok {
		defer unpin()
		f()
	}
	return ok
}

// HasNamespace reports whether the stores have the namespace of a key now.
func (set *sourceSet) HasNamespace(k Key) bool { return set.withNamespace(k, func() {}) }

// serialOf returns 0 while a part is not open, and a different number each time
// that it opens. By comparing these numbers, scopeFollower notices even a
// part that has closed and opened again since it last looked.
func (set *sourceSet) serialOf(p Part) (hash uint64) {
	for _, i := range set.neededInformers(p) {
		serial, _ := i.Serial(p.name)
		if serial == 0 {
			return 0
		}

		// Hash the serials, because a plain sum could repeat an earlier result
		// when a source is left out.
		const prime = 1_000_003
		hash = hash*prime + serial
	}
	return hash
}

// allParts stands for all parts in place of the name of one, as it does in
// informer.Informer.NotifyParts.
const allParts = ""

// partsNamed returns the parts with the given names, for each primary source
// that does not watch all namespaces. A name may be allParts.
func (set *sourceSet) partsNamed(names ...string) (parts []Part) {
	for _, s := range set.primaries() {
		if s.Informer.Scope().IsAll() {
			continue
		}
		all := names
		if slices.Contains(names, allParts) {
			all = slices.Concat(names, s.Informer.Parts())
		}
		for _, name := range all {
			parts = append(parts, Part{source: s, name: name})
		}
	}
	return parts
}
