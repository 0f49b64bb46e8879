package wire

import (
	"slices"
)

// baseSearch finds the base of one object.
type baseSearch struct {
	*scratch

	// object is the result. Once it is marked as patched, it points to the best
	// base so far, and scratch.best is the patch for that base.
	object *Object

	// raw holds the object's bytes.
	raw []byte

	// cost is the length of the best patch, plus any penalty: see try.
	cost int

	// tried has room for the four candidates: the previous version, a sibling, a
	// template and a root. Several of them may lead to the same base.
	tried [4]*Object
}

// try makes a patch for a base, which may be nil, and accepts it if it is the
// best so far. It returns true if the patch is good enough to end the search.
func (s *baseSearch) try(base *Object) (good bool) {
	// An object that was not offered as a base stands for its own base. So
	// chains do not grow with each update.
	if base != nil && !base.indexed {
		base = base.base
	}
	if base == nil || !s.object.mayReferTo(base) {
		return false
	}
	if slices.Contains(s.tried[:], base) {
		return false
	}
	s.tried[slices.Index(s.tried[:], nil)] = base

	// Add up the bytes that a read of the chain expands, those that it keeps in
	// memory, and those in earlier versions that no other object has used.
	size := len(s.raw)
	var expanded, retained, ownVersions int
	for b := base; b != nil; b = b.base {
		expanded += b.Size()
		retained += b.StoredSize() + len(b.labels.entries)
		if !b.shared && b.Key() == s.object.Key() {
			ownVersions += b.StoredSize()
		}
	}
	if expanded > 8*size || retained > size*3/2 {
		// Reading or keeping the bases would cost too much.
		return false
	}

	s.encode(base)
	cost := len(s.patch)

	// The bases stay in memory after their deletion, so they must be worth it.
	// An update must not keep much of the old data.
	isWorthKeeping := retained <= min((size-cost)*3/2, 3*s.encoder.fromBase)
	keepsOldData := ownVersions+cost > size+size/50
	if !isWorthKeeping || keepsOldData {
		return false
	}

	// A good patch has little more than the times and IDs of the object.
	good = cost <= 128+size/12
	if !good && base.base != nil {
		// Favor a root as the base. The object could then become a template, and
		// save these bytes for others.
		cost = 2*cost + ownVersions
	}
	if !s.object.patched || cost < s.cost {
		s.cost = cost
		s.accept(base)
	}
	return good
}

// encode sets s.patch to the patch for a base, which may be nil.
func (s *baseSearch) encode(base *Object) {
	s.window = s.window[:0]
	begin := s.expand(base)
	baseEnd := len(s.window) - begin

	// The patch sees the base, the object's identity and the object itself, but
	// not the bases of the base. expand builds the same window for a read.
	s.window = append(s.object.appendIdentity(s.window), s.raw...)
	window := s.window[begin:]
	s.patch = s.encoder.appendPatch(s.patch[:0], window, baseEnd, len(window)-len(s.raw))
}

// accept makes the result of the last encode the best patch.
func (s *baseSearch) accept(base *Object) {
	s.object.base = base
	s.object.patched = true
	s.best, s.patch = s.patch, s.best
}

// mayReferTo reports whether base may be the object's base. A base outlives its
// deletion, so the objects of another namespace must not refer to a Secret.
func (o *Object) mayReferTo(base *Object) bool {
	if o.secret || base.secret {
		return o.Key().Namespace == base.Key().Namespace
	}
	return true
}

// depth returns the number of the object's bases.
func (o *Object) depth() (n int) {
	for ; o.base != nil; o = o.base {
		n++
	}
	return n
}
