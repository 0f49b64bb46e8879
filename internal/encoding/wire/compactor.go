package wire

import (
	"bytes"
	"slices"
	"strings"
	"sync"
	"weak"
)

// Compactor stores each object as a patch of a similar one, its base. A base may
// be a patch itself. For example, four pods may end up like this:
//
//	a/db-0                 a root: it has no base
//	└─ a/web-1             a template: the first pod of another application
//	   └─ b/web-1          the same application, with other labels
//	      └─ b/web-2       a sibling: it has the labels of b/web-1
//
// The patch of b/web-2 holds little more than its timestamps and IDs. To read
// it, all four are expanded from the top down.
//
// The search for a base tries the object's previous version, then a sibling, and
// then the most similar template or root. See patch.go for the format, and
// contributing/decisions/0009-compact-store.md for the reasons.
//
// A Compactor keeps no object in memory, and its objects stay valid without it.
// It is not safe for concurrent use. The zero value is ready to use.
type Compactor struct {
	// byLabels finds a sibling, which is an object with the same labels.
	byLabels labelIndex

	// roots and templates hold the objects for which no good base was found. A
	// root has no base, and a template is a patch of a root.
	roots, templates sketchIndex

	// templateBytes is the total size of the patches of the templates that were
	// added since the last root.
	templateBytes int

	// lastMasked is the masked object that was last added to byLabels.
	lastMasked weak.Pointer[Object]
}

const (
	// maxBases limits the length of a chain of bases, because a read has to
	// expand them all.
	maxBases = 3
	// maxCompact is the size limit of compacted objects. It is more than etcd
	// accepts.
	maxCompact = 4 << 20
	// blockSize is the size of the blocks in which long data is stored. The
	// allocator would round a single piece up by as much as a quarter.
	blockSize = 2 << 10
)

// Compact returns an object that is equal to o and is not borrowed. old is the
// stored version, or nil. The result keeps at most 1.5 times its own bytes in
// memory, all its bases included.
func (c *Compactor) Compact(o, old *Object) *Object {
	if o.IsCompact() {
		return o.Clone()
	}

	b := scratchPool.Get().(*scratch)
	defer b.release()

	// The strings of o may be borrowed, so the result must not keep them.
	result := new(*o)
	result.borrowed = false
	if old != nil && old.identity == o.identity {
		result.identity = old.identity
	} else {
		result.identity = strings.Clone(o.identity)
	}

	// Share the labels with the previous version or a sibling, if possible.
	b.labels = o.appendEntries(b.labels[:0], metaLabels)
	labels := stringEntries(unsafeString(b.labels))
	sibling := c.byLabels.get(labels)
	newLabels := false
	switch {
	case old != nil && old.labels != nil && old.labels.entries == labels:
		result.labels = old.labels
	case sibling != nil:
		result.labels = sibling.labels
	default:
		result.labels = &Labels{entries: stringEntries(b.labels)}
		newLabels = true
	}

	s := baseSearch{scratch: b, object: result, raw: unsafeBytes(o.data)}
	if o.masked {
		c.compactMasked(&s, old, sibling)
		return result
	}

	// The two likely bases come first, because they need no sketch.
	found := s.try(old) || s.try(sibling)
	if !found {
		c.searchBySketch(&s)
	}

	// Offer the result to later siblings, unless they already have a good base.
	if !found || newLabels {
		result.indexed = result.depth() < maxBases
		c.byLabels.add(result)
	}

	// Mark the bases that belong to other objects as shared: see try.
	for base := result.base; base != nil; base = base.base {
		base.shared = base.shared || base.Key() != result.Key()
	}

	data := s.raw
	if result.patched {
		data = b.best
	}
	if result.text {
		data, result.deflated = deflate(data)
	}
	result.setData(data)
	return result
}

// searchBySketch continues a search with all similar objects, and offers the
// result as a base for others.
func (c *Compactor) searchBySketch(s *baseSearch) {
	sketch := newSketch(s.raw)
	root, rootDistance := c.roots.useNearest(&sketch, s.object)
	template, distance := c.templates.useNearest(&sketch, s.object)

	// A template makes the chain longer, so it must be clearly nearer than the
	// root.
	prefersTemplate := distance < rootDistance-rootDistance/4
	found := prefersTemplate && s.try(template) || s.try(root)

	o := s.object
	switch depth := o.depth(); {
	case found || depth > 1:
		// The object has a good base, or is too deep to be a template.
	case depth == 1 && c.templateBytes < 2*len(c.roots)*o.Size():
		c.templates.add(sketch, o)
		c.templateBytes += len(s.best)
	default:
		// Either no root fits, or the templates have grown large enough to pay
		// for another. The first root may have been an unusual object.
		c.roots.add(sketch, o)
		c.templateBytes = 0
		o.base = nil
		o.patched = false

		// A root that repeats itself is stored as a patch without a base. Text
		// is left to deflate, which saves more.
		if depth == 0 && !o.text {
			s.encode(nil)
			if len(s.patch) <= o.Size()/3 {
				s.accept(nil)
			}
		}
	}
}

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

// scratch is the working memory for compacting or expanding one object.
type scratch struct {
	window, patch, best, labels []byte
	encoder                     patchEncoder
}

var scratchPool = sync.Pool{New: func() any { return new(scratch) }}

// release returns b to the pool, unless its window is far larger than its last
// use needed. Small objects would otherwise keep a huge buffer alive.
func (b *scratch) release() {
	if cap(b.window) <= max(keepBuffer, 16*len(b.window)) {
		scratchPool.Put(b)
	}
}

// expand appends the bases of an object to the window, and then the object's own
// bytes. It returns the position at which the latter begin. o may be nil.
func (b *scratch) expand(o *Object) (begin int) {
	switch {
	case o == nil:
		return len(b.window)
	case o.patched:
		base := b.expand(o.base)
		b.patch = o.appendData(b.patch[:0])
		b.window = appendPatched(o.appendIdentity(b.window), base, b.patch, o.Size())
	default:
		b.window = o.appendData(b.window)
	}
	return len(b.window) - o.Size()
}

// appendIdentity appends the strings that the object keeps besides its patch, so
// the patch need not repeat them.
func (o *Object) appendIdentity(window []byte) []byte {
	return append(append(window, o.labels.entries...), o.identity...)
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

// setData stores a copy of the object's bytes or patch.
func (o *Object) setData(data []byte) {
	if len(data) > blockSize {
		blocks := make([]*[blockSize]byte, len(data)/blockSize)
		for i := range blocks {
			blocks[i] = (*[blockSize]byte)(bytes.Clone(data[:blockSize]))
			data = data[blockSize:]
		}
		o.blocks = &blocks
	}
	o.data = string(data)
}

// appendData appends the object's bytes or patch.
func (o *Object) appendData(dst []byte) []byte {
	if o.deflated {
		return appendInflated(dst, o.appendStored(nil))
	}
	return o.appendStored(dst)
}

// appendStored appends the blocks and the data.
func (o *Object) appendStored(dst []byte) []byte {
	if o.blocks != nil {
		dst = slices.Grow(dst, o.StoredSize())
		for _, block := range *o.blocks {
			dst = append(dst, block[:]...)
		}
	}
	return append(dst, o.data...)
}

// StoredSize returns the length of the object's bytes or patch in memory. It
// does not count the bases.
func (o *Object) StoredSize() int {
	if o.blocks == nil {
		return len(o.data)
	}
	return len(*o.blocks)*blockSize + len(o.data)
}
