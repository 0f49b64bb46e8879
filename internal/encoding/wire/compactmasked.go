package wire

import (
	"cmp"
	"weak"

	"github.com/gocampus/hark/internal/encoding/dedup"
)

// This file is the part of Compactor for masked objects, which hold only the
// fields that a program reads (see Mask). Such an object is stored twice: as
// bytes, and as a decoded Go struct, its view. The bytes become a patch, and
// the view shares its equal parts with the views of similar objects. See
// contributing/decisions/0030-views.md.

// compactMasked stores s.object and its view. old is its stored version, and
// sibling is an object with the same labels. Both may be nil.
func (c *Compactor) compactMasked(s *baseSearch, old, sibling *Object) {
	o := s.object
	if sibling != nil && sibling.Key() == o.Key() {
		sibling = nil // it is only an earlier version of o
	}

	// Without a sibling, a recent object with other labels is the best guess.
	if !o.isSmallUpdateOf(old) {
		o.shareView(cmp.Or(sibling, c.lastMasked.Value()))
	}

	// The previous version comes last, so that its parts win. They may already
	// be shared with more objects.
	o.shareView(old)

	// Even without a base, a patch need not repeat the labels and the identity.
	if !s.tryMasked(maskedBase(o, old, sibling)) {
		s.encode(nil)
		s.accept(nil)
	}
	o.setData(s.best)

	// Later siblings find their base through the object in the index. The first
	// object with these labels has none, so the second takes its place. Otherwise
	// maskedBase would copy the first one again for each sibling.
	hasNewBase := o.base != nil && sibling != nil && sibling.base == nil
	if sibling == nil || hasNewBase {
		c.byLabels.add(o)
		c.lastMasked = weak.Make(o)
	}
}

// isSmallUpdateOf reports whether the object has the labels of old, which may be
// nil, and has hardly grown. Comparing it with other objects would then find
// little that old does not share already.
func (o *Object) isSmallUpdateOf(old *Object) bool {
	return old != nil && old.labels == o.labels && o.Size() <= old.Size()*9/8
}

// shareView lets the object's view use the equal parts of another one's. similar
// may be nil.
func (o *Object) shareView(similar *Object) {
	if similar != nil && o.mayReferTo(similar) {
		o.view = dedup.Share(o.view, similar.view)
	}
}

// maskedBase returns the base for a masked object, or nil. It is a copy of the
// first object with these labels. It has no view, which would stay in memory
// after that object has changed, and no base of its own.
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
// cannot copy the whole struct, because readers may be writing its field decoded.
func (o *Object) withoutValues() *Object {
	return &Object{
		identity:     o.identity,
		nameAt:       o.nameAt,
		uidAt:        o.uidAt,
		version:      o.version,
		blocks:       o.blocks,
		data:         o.data,
		labels:       o.labels,
		base:         o.base,
		patched:      o.patched,
		deflated:     o.deflated,
		mayBeBase:    o.mayBeBase,
		usedByOthers: o.usedByOthers,
		encoding:     o.encoding,
		size:         o.size,
		head:         o.head,
		deleting:     o.deleting,
		secret:       o.secret,
		text:         o.text,
		masked:       o.masked,
	}
}

// tryMasked accepts a result of maskedBase and returns true, unless that base
// costs too much to read or to keep.
func (s *baseSearch) tryMasked(base *Object) bool {
	size := len(s.raw)
	if base == nil || !s.object.mayReferTo(base) {
		return false
	}
	if base.Size() > maxExpansion*size {
		return false
	}

	s.encode(base)

	// The base and the patch must stay within the 1.5 times that Compact
	// promises, and the patch must make good use of the base.
	if base.StoredSize() > min(size*3/2-len(s.patch), maxRetainedPerCopied*s.encoder.fromBase) {
		return false
	}
	s.accept(base)
	return true
}
