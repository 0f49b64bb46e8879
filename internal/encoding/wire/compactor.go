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
// then the most similar template or root. See basesearch.go for how a candidate
// is judged, patch.go for the format, and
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

	// lastMasked is the masked object that was last added to byLabels. See
	// compactMasked.
	lastMasked weak.Pointer[Object]
}

const (
	// maxBases limits the length of a chain of bases, because a read has to
	// expand them all.
	maxBases = 3

	// maxCompact is the size limit of compacted objects. It is more than etcd
	// accepts.
	maxCompact = 4 << 20
)

// Compact returns an object that is equal to o and is not borrowed. old is the
// stored version, or nil. The result keeps at most 1.5 times its own bytes in
// memory, all its bases included.
func (c *Compactor) Compact(o, old *Object) *Object {
	if o.IsCompact() {
		return o.Clone()
	}

	work := scratchPool.Get().(*scratch)
	defer work.release()

	// The strings of o may be borrowed, so the result must not keep them.
	result := new(*o)
	result.borrowed = false
	if old != nil && old.identity == o.identity {
		result.identity = old.identity
	} else {
		result.identity = strings.Clone(o.identity)
	}

	// Share the labels with the previous version or a sibling, if possible.
	work.labels = o.appendEntries(work.labels[:0], metaLabels)
	labels := asEntries(work.labels)
	sibling := c.byLabels.get(labels)
	result.labels = existingLabels(labels, old, sibling)
	hasNewLabels := result.labels == nil
	if hasNewLabels {
		result.labels = &Labels{entries: stringEntries(work.labels)} // a copy
	}

	search := baseSearch{scratch: work, object: result, raw: unsafeBytes(o.data)}
	if o.masked {
		c.compactMasked(&search, old, sibling)
		return result
	}

	// The two likely bases come first, because they need no sketch.
	found := search.try(old) || search.try(sibling)
	if !found {
		c.searchBySketch(&search)
	}

	// Offer the result to later siblings, unless they already have a good base. If
	// it is too deep to be a base, they still share its labels, and try its own
	// base.
	if !found || hasNewLabels {
		result.mayBeBase = result.depth() < maxBases
		c.byLabels.add(result)
	}

	search.commit()
	return result
}

// existingLabels returns the Labels of old if they equal entries, or else those
// of sibling, or nil. Both objects may be nil. A sibling has these labels by
// definition.
func existingLabels(entries stringEntries, old, sibling *Object) *Labels {
	isCompacted := old != nil && old.labels != nil
	switch {
	case isCompacted && old.labels.entries == entries:
		return old.labels
	case sibling != nil:
		return sibling.labels
	}
	return nil
}

// searchBySketch continues a search with the most similar template and root. If
// neither is a good base, the object may become a template or a root itself.
func (c *Compactor) searchBySketch(s *baseSearch) {
	sketch := newSketch(s.raw)
	root, rootDistance := c.roots.useNearest(&sketch, s.object)
	template, templateDistance := c.templates.useNearest(&sketch, s.object)

	// A template makes the chain longer, so it must be clearly nearer than the
	// root.
	prefersTemplate := templateDistance < rootDistance-rootDistance/4
	found := (prefersTemplate && s.try(template)) || s.try(root)

	o := s.object

	// A root is stored whole, but may shorten the patches of later templates. So
	// another is added only when the templates since the last one have taken more
	// memory than it would. The budget grows with each root, to keep them few.
	templateBudget := 2 * len(c.roots) * o.Size()
	switch depth := o.depth(); {
	case found || depth > 1:
		// The object has a good base, or is too deep to be a template.
	case depth == 1 && c.templateBytes < templateBudget:
		c.templates.add(sketch, o)
		c.templateBytes += len(s.best)
	default:
		// Either no root fits, or the templates have grown large enough to pay
		// for another. The first root may have been an unusual object.
		c.roots.add(sketch, o)
		c.templateBytes = 0

		// A root has no base, so drop any patch that the search has accepted.
		o.base = nil
		o.patched = false

		// A root may still repeat itself. Text is left to deflate, which saves more.
		if depth == 0 && !o.text {
			s.tryWithoutBase()
		}
	}
}
