package wire

import (
	"strings"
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
