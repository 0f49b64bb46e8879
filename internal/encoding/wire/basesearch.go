package wire

import (
	"slices"
)

// baseSearch finds the base of one object for a Compactor. The base is a
// similar object, against which this one is stored as a patch. The Compactor
// calls try for each candidate until one is good enough, and then commit.
//
// The shortest patch is not always the best. A base may have bases of its own.
// Each read expands that whole chain, and the chain stays in memory as long as
// the patch does, even if its objects are deleted.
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

const (
	// maxExpansion limits the bytes of the bases that a read expands, as a
	// multiple of the object's own size.
	maxExpansion = 8

	// maxRetainedPerCopied limits the bytes that bases keep in memory for each
	// byte that the patch copies from them.
	maxRetainedPerCopied = 3
)

// try makes a patch for a candidate, which may be nil, and accepts it if it is
// the best so far. It returns true if the patch is short enough to end the
// search.
func (s *baseSearch) try(candidate *Object) (good bool) {
	base := s.claimBase(candidate)
	if base == nil {
		return false
	}

	// Compact promises to keep at most 1.5 times the object's size in memory.
	size := len(s.raw)
	chain := s.measureChain(base)
	if chain.expanded > maxExpansion*size || chain.retained > size*3/2 {
		return false
	}

	s.encode(base)
	cost := len(s.patch)

	// The bases stay in memory after their deletion, so they must be worth it. The
	// first bound keeps them and the patch within the promised 1.5 times. The
	// second is needed because a patch may be short merely since the object
	// repeats itself, and then hardly uses its base.
	maxRetained := min((size-cost)*3/2, maxRetainedPerCopied*s.encoder.fromBase)

	// Earlier versions that no other object uses stay in memory only for this
	// patch. With them, it may take only 2% more than the whole object would.
	keepsOldData := chain.ownVersions+cost > size+size/50
	if chain.retained > maxRetained || keepsOldData {
		return false
	}

	// A good patch holds little more than the times and IDs of the object.
	good = cost <= 128+size/12
	if !good && base.base != nil {
		// Favor a base that has none itself. The object could then become a
		// template (see Compactor), and save these bytes for others.
		cost = 2*cost + chain.ownVersions
	}
	if !s.object.patched || cost < s.cost {
		s.cost = cost
		s.accept(base)
	}
	return good
}

// claimBase returns the base that a candidate stands for, and records it as
// tried. It returns nil if there is none, or if it is forbidden or was tried before.
func (s *baseSearch) claimBase(candidate *Object) *Object {
	// An object that was not offered as a base stands for its own base, so that
	// chains do not grow with each update.
	base := candidate
	if base != nil && !base.mayBeBase {
		base = base.base
	}
	if base == nil || !s.object.mayReferTo(base) {
		return nil
	}

	if slices.Contains(s.tried[:], base) {
		return nil
	}
	free := slices.Index(s.tried[:], nil)
	s.tried[free] = base
	return base
}

// chainSize is what a base and its own bases cost, in bytes.
type chainSize struct {
	expanded    int // by each read
	retained    int // in memory
	ownVersions int // in earlier versions of the object that no other object has used
}

// measureChain returns the size of the chain that begins with base.
func (s *baseSearch) measureChain(base *Object) (chain chainSize) {
	for ; base != nil; base = base.base {
		chain.expanded += base.Size()
		chain.retained += base.StoredSize() + len(base.labels.entries)
		if !base.usedByOthers && base.Key() == s.object.Key() {
			chain.ownVersions += base.StoredSize()
		}
	}
	return chain
}

// tryWithoutBase accepts a patch without a base if the object repeats itself so
// much that it shrinks to a third.
func (s *baseSearch) tryWithoutBase() {
	s.encode(nil)
	if len(s.patch) <= s.object.Size()/3 {
		s.accept(nil)
	}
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

// commit ends the search. It stores the best patch in the object, or the whole
// bytes if no patch was accepted.
func (s *baseSearch) commit() {
	// Tell measureChain which bases no longer serve only their own later versions.
	o := s.object
	for base := o.base; base != nil; base = base.base {
		base.usedByOthers = base.usedByOthers || base.Key() != o.Key()
	}

	data := s.raw
	if o.patched {
		data = s.best
	}
	if o.text {
		data, o.deflated = deflate(data)
	}
	o.setData(data)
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
