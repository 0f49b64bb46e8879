package wire

import (
	"slices"
)

// baseSearch finds the base of one object for a Compactor. The base is a
// similar object, and this object is stored as a patch that holds only the
// differences from it. The Compactor calls try for each candidate until one is
// good enough, and then commit.
//
// The shortest patch is not always the best. A base may have bases of its own.
// Each read expands that whole chain, and the chain stays in memory as long as
// the patch does, even if its objects are deleted.
type baseSearch struct {
	*scratch

	// object is the Object that Compact will return. Its field patched is false
	// until a patch has been accepted. From then on, its field base is the best
	// base so far, and scratch.best is the patch for that base.
	object *Object

	// raw holds the object's bytes.
	raw []byte

	// cost is the length of the best patch, plus the penalty that try may have
	// added. It is valid only once try has accepted a patch.
	cost int

	// tried holds the bases that have been tried, followed by nils. Several
	// candidates may lead to the same base, which is then encoded only once.
	// There is room for the four candidates that a Compactor has: the previous
	// version, an object with the same labels, a template and a root.
	tried [4]*Object
}

const (
	// maxExpansion limits the bytes of the bases that a read expands, as a
	// multiple of the object's own size.
	maxExpansion = 8

	// maxRetainedPerCopied limits the bytes that bases keep in memory for each
	// byte that the patch copies from them.
	maxRetainedPerCopied = 4

	// encode first tries a payload of minQuickPayload bytes or more with little effort. It
	// keeps the result only up to maxQuickPatch bytes, which limits what that can waste.
	minQuickPayload = 4 << 10
	maxQuickPatch   = 400

	// maxAllowance limits the result of allowance.
	maxAllowance = 1 << 10
)

// allowance returns the bytes that an object of a size may keep in memory beyond 1.5 times
// that size. Pods of unrelated applications share about a kilobyte of defaults, which is too
// small a part of them to pay for a base otherwise.
func allowance(size int) int { return min(size/2, maxAllowance) }

// try makes a patch for a candidate, which may be nil. It accepts the patch if
// the chain of bases is not too costly, and the patch is the best so far. It
// returns true if the search can end, because the patch is allowed and short
// enough.
func (s *baseSearch) try(candidate *Object) (good bool) {
	base := s.claimBase(candidate)
	if base == nil {
		return false
	}

	// Before the work of encoding, rule out a chain that is too slow to read,
	// or that alone keeps more in memory than Compact promises.
	size := len(s.raw)
	chain := s.measureChain(base)
	if chain.expanded > maxExpansion*size || chain.retained > size*3/2+allowance(size) {
		return false
	}

	s.encode(base)
	cost := len(s.patch)

	// The bases stay in memory after their deletion, so they must be worth it.
	// The first bound keeps the bases and the patch together within the
	// promise. The second bound is needed because a patch may be
	// short only because the object repeats itself, in which case it hardly
	// uses its base.
	maxRetained := min((size-cost)*3/2+allowance(size), maxRetainedPerCopied*s.encoder.fromBase)

	// Earlier versions of this object that no other object uses would stay in
	// memory only for this patch. So those versions and the patch together may
	// take at most 2% more than storing the object whole would.
	keepsOldData := chain.ownVersions+cost > size+size/50
	if chain.retained > maxRetained || keepsOldData {
		return false
	}

	// A good patch holds little more than the times and IDs of the object.
	good = cost <= 128+size/12
	if !good && base.currentBase() != nil {
		// The patch is mediocre, and its base is a patch itself. Penalize it in
		// favor of a base that is not. With such a base, the object can become
		// a template (see Compactor), whose bytes later objects need not
		// repeat.
		cost = 2*cost + chain.ownVersions
	}
	if !s.object.patched || cost < s.cost {
		s.cost = cost
		s.accept(base)
	}
	return good
}

// claimBase returns the base to try for a candidate, and records it in s.tried.
// It returns nil if the candidate yields no base, if mayReferTo forbids the
// base, or if the base has been tried before.
func (s *baseSearch) claimBase(candidate *Object) *Object {
	// If the candidate may not be a base, use its own base instead. That is the
	// usual case for a previous version, so chains do not grow with each
	// update.
	base := candidate
	if base != nil && !base.mayBeBase {
		base = base.currentBase()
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
	// expanded is the full size of the bases, which each read has to restore.
	expanded int
	// retained is the memory that the bases take, with their labels.
	retained int
	// ownVersions is the stored size of those bases that are earlier versions of
	// the object, and that no other object has used.
	ownVersions int
}

// measureChain returns the size of the chain that begins with base.
func (s *baseSearch) measureChain(base *Object) (chain chainSize) {
	for ; base != nil; base = base.currentBase() {
		chain.expanded += base.Size()
		chain.retained += base.StoredSize() + base.labels.size()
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
	s.window = append(s.object.appendLabelsAndIdentity(s.window), s.raw...)
	window := s.window[begin:]
	size := len(s.raw)
	start := len(window) - size

	// A long payload is often a copy of its base, with other metadata or a few edits. Most of
	// the time for such a patch would go into indexing the base, so try without that first.
	// The result counts only if it is so short that a better one would save next to nothing.
	if s.object.isMostlyPayload() && size >= minQuickPayload {
		quick := effort{dense: 1 << 10, probes: min(400+size/32, maxProbes)}
		s.patch = s.encoder.appendPatch(s.patch[:0], window, baseEnd, start, quick)
		if len(s.patch) <= min(128+size/256, maxQuickPatch) {
			return
		}
	}
	s.patch = s.encoder.appendPatch(s.patch[:0], window, baseEnd, start, fullEffort)
}

// accept makes the result of the last encode the best patch.
func (s *baseSearch) accept(base *Object) {
	s.object.base = base
	s.object.patched = true
	s.best, s.patch = s.patch, s.best
}

// squeezeBest returns the stored form of the best patch, or of the whole bytes if no patch
// was accepted. The result is valid until the next use of the scratch.
func (s *baseSearch) squeezeBest() storage {
	if s.object.patched {
		return s.squeeze(s.object, storage{data: unsafeString(s.best), base: s.object.base, patched: true})
	}
	return s.squeeze(s.object, storage{data: unsafeString(s.raw)})
}

// commit ends the search, and stores the result of squeezeBest in the object.
func (s *baseSearch) commit(best storage) {
	// Mark the bases that now serve an object with another key, so that
	// measureChain no longer counts them in ownVersions.
	o := s.object
	for base := o.base; base != nil; base = base.currentBase() {
		base.usedByOthers = base.usedByOthers || base.Key() != o.Key()
	}
	o.setStorage(best.clone())
}

// mayReferTo reports whether the object may share memory with base. If either
// is a Secret, both must be in the same namespace. Otherwise a tenant could
// keep another tenant's deleted Secret in memory, or learn about it from the
// size of a patch.
func (o *Object) mayReferTo(base *Object) bool {
	if o.secret || base.secret {
		return o.Key().Namespace == base.Key().Namespace
	}
	return true
}

// depth returns the number of the object's bases.
func (o *Object) depth() (n int) {
	for base := o.currentBase(); base != nil; base = base.currentBase() {
		n++
	}
	return n
}
