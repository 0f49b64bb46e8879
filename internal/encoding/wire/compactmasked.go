package wire

import (
	"cmp"
	"weak"

	"github.com/gocampus/hark/internal/encoding/dedup"
)

// This file is the part of Compactor for masked objects, which hold only the
// fields that a program reads (see Mask). Such an object is stored twice: as
// bytes, and as a decoded Go struct, its view. Both forms are made smaller:
//
//   - The bytes become a patch, which holds only their differences from a
//     similar object, the base. Objects with equal labels, called siblings,
//     share one base.
//   - The view shares its equal strings, slices and maps with the views of
//     similar objects.
//
// See contributing/decisions/0030-views.md.

// compactMasked compacts the bytes and the view of s.object. old is the stored
// version of that object, and sibling is an object with the same labels. Both
// may be nil.
func (c *Compactor) compactMasked(s *baseSearch, old, sibling *Object) {
	o := s.object
	if sibling != nil && sibling.Key() == o.Key() {
		sibling = nil // it is only an earlier version of o
	}

	// Share the view with that of another object. Without a sibling, a recent
	// object with other labels is the best guess.
	if !o.isSmallUpdateOf(old) {
		o.shareView(cmp.Or(sibling, c.lastMasked.Value()))
	}

	// The previous version comes last, so that its parts replace those that
	// were just chosen. They may already be shared with more objects.
	o.shareView(old)

	// If there is no suitable base, make a patch without one. That still saves
	// memory, because a patch need not repeat the labels, the name and the UID.
	if !s.tryMasked(maskedBase(o, old, sibling)) {
		s.encode(nil)
		s.accept(nil)
	}
	o.setStorage(s.squeeze(o, storage{data: unsafeString(s.best), base: o.base, patched: o.patched}).clone())

	// Later siblings find their base through the object that byLabels holds.
	// The first object with these labels has no base, so the first sibling that
	// has one replaces it in the index. Otherwise maskedBase would make another
	// copy of the first object for each sibling.
	hasNewBase := o.base != nil && sibling != nil && sibling.base == nil
	if sibling == nil || hasNewBase {
		c.byLabels.add(o, asEntries(s.labels))
		c.lastMasked = weak.Make(o)
	}
}

// isSmallUpdateOf reports whether the object has the labels of old, which may
// be nil, and has grown by at most an eighth. Comparing its view with those of
// other objects would then find little that the view of old does not share
// already.
func (o *Object) isSmallUpdateOf(old *Object) bool {
	return old != nil && old.labels == o.labels && o.Size() <= old.Size()*9/8
}

// shareView makes the object's view use the equal parts of the view of similar.
// It does nothing if similar is nil, or if one of the two is a Secret and they
// are in different namespaces.
func (o *Object) shareView(similar *Object) {
	if similar != nil && o.mayReferTo(similar) {
		o.view = dedup.Share(o.view, similar.view)
	}
}

// maskedBase returns the base for a masked object, or nil. It prefers the base
// that a sibling or the previous version already has, so that all objects with
// these labels share one.
//
// If there is none yet, it makes one by copying the sibling. The sibling itself
// would be a poor base, because a base stays in memory after its object has
// changed, and would keep the outdated view there. The result has no base of
// its own.
func maskedBase(o, old, sibling *Object) *Object {
	hasMaskedBase := func(other *Object) bool {
		return other != nil && other.masked && other.base != nil
	}

	switch {
	case hasMaskedBase(sibling):
		return sibling.base
	case hasMaskedBase(old) && old.labels == o.labels:
		return old.base
	case sibling != nil && sibling.masked:
		return sibling.withoutValues()
	}
	return nil
}

// withoutValues returns a copy that has neither a view nor decoded values. It
// lists the fields one by one, because copying the whole struct would race with
// readers that write to o.decoded.
func (o *Object) withoutValues() *Object {
	return &Object{
		identity:     o.identity,
		nameAt:       o.nameAt,
		uidAt:        o.uidAt,
		version:      o.version,
		long:         o.long,
		data:         o.data,
		labels:       o.labels,
		base:         o.base,
		patched:      o.patched,
		mayBeBase:    o.mayBeBase,
		usedByOthers: o.usedByOthers,
		encoding:     o.encoding,
		size:         o.size,
		metadataEnd:  o.metadataEnd,
		deleting:     o.deleting,
		secret:       o.secret,
		text:         o.text,
		payload:      o.payload,
		masked:       o.masked,
	}
}

// tryMasked makes a patch against a result of maskedBase, which may be nil. It
// accepts the patch and returns true, unless the object must not refer to that
// base, or the base costs too much to read or to keep.
func (s *baseSearch) tryMasked(base *Object) bool {
	size := len(s.raw)
	if base == nil || !s.object.mayReferTo(base) {
		return false
	}
	if base.Size() > maxExpansion*size {
		return false
	}

	s.encode(base)

	// The base and the patch must stay within what Compact
	// promises, and the patch must make good use of the base.
	maxRetained := min(size*3/2-len(s.patch), maxRetainedPerCopied*s.encoder.fromBase)
	if base.StoredSize() > maxRetained {
		return false
	}
	s.accept(base)
	return true
}
